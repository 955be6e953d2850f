# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of a recovery that has begun to write. It has names, and no values.

Without it, a repeated run could take a new snapshot of the half-recovered folder. It could also not tell a half-written
history from a secret that somebody has written again.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import pathlib
import typing as t

from ..._base import durable
from .names import Wanted


class Journal:
    """The record for one set of items.

    The interrupted run used snapshots from `before`, and was to create the objects in `unfinished`.
    """

    def __init__(self, home: str, wanted: Wanted) -> None:
        digest = hashlib.sha256(json.dumps(sorted(wanted.targets.items())).encode()).hexdigest()
        self.path = pathlib.Path(home, f"recovery-{digest[:12]}.json")
        self.before = 0
        self.unfinished: t.AbstractSet[str] = frozenset()
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            stored = json.loads(self.path.read_text(encoding="utf-8"))
            before = int(stored["before"])
            self.unfinished = frozenset(stored["unfinished"])
            self.before = before  # A damaged record is ignored as a whole.

    def begin(self, before: int, unfinished: t.Iterable[str]) -> None:
        """Write the record, or raise OSError."""
        durable.write(str(self.path), json.dumps({"before": before, "unfinished": list(unfinished)}).encode())

    def end(self) -> None:
        durable.remove(str(self.path))
