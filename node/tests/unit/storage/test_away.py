# SPDX-License-Identifier: Apache-2.0
"""Tests of a leader that is the only server to lose access to the shared storage."""

from __future__ import annotations

import asyncio
from collections.abc import Collection

import pytest

from holdfast.storage import shared
from holdfast.storage.types import Unavailable
from tests.polling import eventually
from tests.stores import SlowTable


class Raft:
    """A fake Raft that leads until leadership is transferred."""

    leads = True
    membership = object()

    @property
    def high_availability(self) -> Raft:
        return self

    def is_leader(self) -> bool:
        return self.leads

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        self.leads = False

    async def start(self) -> None:
        pass

    async def stop(self) -> None:
        pass

    async def read_barrier(self) -> None:
        pass


class Table(SlowTable):
    """A table that can be made unreachable."""

    trouble = ""
    rewriting = 0.0

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        assert keys
        if self.trouble == "silent":
            await asyncio.sleep(60)
        elif self.trouble:
            raise Unavailable(self.trouble)
        return {}


@pytest.mark.parametrize("trouble", ["the database cannot be reached", "silent"])
async def test_a_leader_that_cannot_reach_the_storage_hands_over(monkeypatch: pytest.MonkeyPatch, trouble: str) -> None:
    """Otherwise all writes would fail during the outage, although the other servers can reach the storage."""
    monkeypatch.setattr(shared, "_CHECK_INTERVAL_S", 0.01)
    monkeypatch.setattr(shared, "_STEP_DOWN_AFTER_S", 0.1)
    raft, table = Raft(), Table()
    storage = shared.Shared("postgresql", table, raft)
    await storage.start()
    try:
        await asyncio.sleep(0.3)
        assert raft.leads
        table.trouble = trouble
        await eventually(lambda: not raft.leads)
    finally:
        await storage.stop()
