# SPDX-License-Identifier: Apache-2.0
"""The record of the current leader in shared storage.

With `ha_storage`, a joining server finds the leader's address here.
"""

from __future__ import annotations

import json

from holdfast.barrier.barrier import Barrier

LEADER_KEY = "core/leader"


async def announce(barrier: Barrier, node_id: str, api_addr: str) -> None:
    """Store this server's ID and API address as the leader record. Raises StorageError."""
    await barrier.transaction({}, {LEADER_KEY: json.dumps({"node_id": node_id, "api_addr": api_addr}).encode()})


async def address(barrier: Barrier) -> str:
    """Return the API address of the most recent leader, or "" if there is no record.

    Raises StorageError and BarrierError.
    """
    item = await barrier.get(LEADER_KEY)
    try:
        return str(json.loads(item.value)["api_addr"]) if item is not None else ""
    except (ValueError, LookupError, TypeError):
        return ""
