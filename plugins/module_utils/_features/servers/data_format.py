# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The test for a cluster of holdfast whose data format is too old for a rolling change or a migration (decision 14).

It protects stored data. A newer leader raises that format for good, and stored policies gain rights on a newer server.
"""

from __future__ import annotations

import typing as t

from ..._base.errors import ApiError
from ..._base.products import HOLDFAST, version_numbers
from ..._cluster.session import RAFT
from ..._http.client import Client

OLDEST = 7
FIRST_VERSION = (0, 6)  # the first that reads this format
FIRST_TO_RAISE = (0, 10)  # the first version that never stays at an older format
PROBLEM = f"writes a data format below {OLDEST}, which is too old for this run"
ADVICE = "Upgrade it with version 0.9.0 of this collection, and finish there with holdfast_finish_upgrade=true"
# The status if the storage has no format number, or if the token may not read it.
UNKNOWN = (400, 403, 404)


def is_old_version(product: str, version: str) -> bool:
    """Return whether a server's version alone shows that its data format is too old."""
    return product == HOLDFAST.name and version_numbers(version) < FIRST_VERSION


def may_keep_old(version: str) -> bool:
    """Return whether a cluster of this holdfast version can still have an old format."""
    return version_numbers(version) < FIRST_TO_RAISE


def is_old(versions: t.Iterable[str], leader: Client | None) -> bool:
    """Return whether servers of holdfast with these `versions` are known to write an old format.

    Without the number, the versions decide. That is safe: newer servers enforce all features, and the leader logs the
    policies that gain a right.
    """
    if any(is_old_version(HOLDFAST.name, version) for version in versions):
        return True
    if leader is None:
        return False
    try:
        return int(leader.get(f"{RAFT}/upgrade").data["format"]) < OLDEST
    except ApiError as exc:
        if exc.status in UNKNOWN:
            return False
        raise
