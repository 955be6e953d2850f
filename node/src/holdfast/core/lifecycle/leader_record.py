# SPDX-License-Identifier: Apache-2.0
"""Who leads, in the storage that all servers reach (`ha_storage`): a server that joins looks here, for it gets no address."""

from __future__ import annotations

import json

from holdfast.barrier.barrier import Barrier

LEADER_KEY = "core/leader"


async def announce(barrier: Barrier, node_id: str, api_addr: str) -> None:
    """Write it. Raises StorageError."""
    await barrier.transaction({}, {LEADER_KEY: json.dumps({"node_id": node_id, "api_addr": api_addr}).encode()})


async def address(barrier: Barrier) -> str:
    """The API address of the server that led last; "" when none has said so. Raises StorageError and BarrierError."""
    item = await barrier.get(LEADER_KEY)
    try:
        return str(json.loads(item.value)["api_addr"]) if item is not None else ""
    except (ValueError, LookupError, TypeError):
        return ""
