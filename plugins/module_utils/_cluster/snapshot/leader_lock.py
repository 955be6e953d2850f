# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A copy of a snapshot that does not lead to its cluster's leader.

After a restore, a Vault standby contacts the holder of the snapshot's leader lock. If that server still leads another
cluster, it replies that the standby is no member. The standby then marks itself as removed, and can never be unsealed
again.
"""

from __future__ import annotations

import typing as t

from . import editing
from .metadata import LEADER_LOCK, records

# The start of the lock's record. The length of the holder's ID follows in one byte, and then the ID, which is not
# encrypted.
LOCK_RECORD = b"\x0a%c%b\x12" % (len(LEADER_LOCK), LEADER_LOCK)


def cleared(path: str) -> t.ContextManager[str]:
    """Provide a temporary copy of a verified snapshot, in which no server holds the lock.

    The copy's sealed checksums are outdated, so only the endpoint `snapshot-force` accepts it.
    """
    return editing.rewritten(path, "Vault", _cleared_state)


def _cleared_state(state: t.IO[bytes]) -> t.Iterator[bytes]:
    """Yield `state.bin` with zeros in place of the lock holder's ID. Its size stays the one that `meta.json` states."""
    start = len(LOCK_RECORD) + 1
    for length, record in records(state):
        if record.startswith(LOCK_RECORD):
            size = record[start - 1]
            record = record[:start] + b"0" * size + record[start + size :]
        yield length + record
