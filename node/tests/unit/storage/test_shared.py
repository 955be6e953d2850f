# SPDX-License-Identifier: Apache-2.0
"""Tests that a leader which cannot use the shared storage hands over leadership."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Collection, Mapping
from typing import Any

import pytest

from holdfast.storage import shared
from holdfast.storage.types import NoSpace, StorageError, Unavailable
from tests.polling import eventually
from tests.stores import SlowTable


class Elector:
    """A fake elector that leads until it hands over. If `alone`, no other server takes over."""

    membership = None

    def __init__(self) -> None:
        self.high_availability: Any = self
        self.leads, self.alone, self.asked = True, False, 0

    async def start(self) -> None: ...

    async def stop(self) -> None: ...

    async def read_barrier(self) -> None: ...

    def is_leader(self) -> bool:
        return self.leads

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        self.asked += 1
        if self.alone:
            raise StorageError("there is no other server")
        self.leads = False


class Table(SlowTable):
    """A table whose reads always work. `error` is raised by a claim ("confirm") or a write."""

    rewriting = 0.0

    def __init__(self, fails: str, error: Exception | None) -> None:
        super().__init__()
        self.fails, self.error = fails, error
        self.owned = fails != "confirm"
        self.tries = 0

    async def reserve(self, cluster_id: str) -> bool:
        return True

    async def give_back(self, cluster_id: str) -> None: ...

    async def _refuse(self, call: str) -> None:
        if call == self.fails:
            self.tries += 1
            if self.error is None:
                await asyncio.Event().wait()
            else:
                raise self.error

    async def confirm(self) -> None:
        await self._refuse("confirm")

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        await self._refuse("write")
        await super().write(puts, deletes, epoch)


@pytest.fixture(autouse=True)
def soon(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shared, "_CHECK_INTERVAL_S", 0.02)
    monkeypatch.setattr(shared, "_STEP_DOWN_AFTER_S", 0.1)


@pytest.mark.parametrize("error", [Unavailable("its file system is read-only"), None])
@pytest.mark.parametrize("fails", ["confirm", "write"])
async def test_a_leader_that_reads_and_cannot_write_hands_over_and_says_why(
    fails: str, error: Exception | None, caplog: pytest.LogCaptureFixture
) -> None:
    elector = Elector()
    storage = shared.Shared("file", Table(fails, error), elector)
    await storage.start()
    await eventually(lambda: not elector.leads, 30)
    storage._task.cancel()
    (record,) = [record for record in caplog.records if record.levelno == logging.WARNING]
    assert record.fields == {"reason": str(error) if error else "the storage does not respond in time"}


async def test_a_failure_of_the_first_check_causes_no_handover(monkeypatch: pytest.MonkeyPatch) -> None:
    """The grace period begins when the server starts, not when the machine did."""
    monkeypatch.setattr(shared, "_STEP_DOWN_AFTER_S", time.monotonic())
    elector = Elector()
    table = Table("write", Unavailable("away"))
    storage = shared.Shared("file", table, elector)
    await storage.start()
    await eventually(lambda: elector.asked or table.tries >= 3)
    await storage.stop()
    assert elector.asked == 0


async def test_a_leader_alone_goes_on_trying(caplog: pytest.LogCaptureFixture) -> None:
    elector = Elector()
    elector.alone = True
    storage = shared.Shared("file", Table("write", Unavailable("away")), elector)
    await storage.start()
    await eventually(lambda: elector.asked >= 3, 30)
    await storage.stop()
    assert "no other server has taken over" in caplog.text


@pytest.mark.parametrize("error", [NoSpace("full"), Unavailable("away")])
async def test_full_storage_or_another_active_leader_causes_no_handover(error: Exception) -> None:
    elector = Elector()
    elector.leads = isinstance(error, NoSpace)
    table = Table("write", error)
    storage = shared.Shared("file", table, elector)
    await storage.start()
    await eventually(lambda: not elector.leads or table.tries >= 20, 30)
    await asyncio.sleep(0.2)
    await storage.stop()
    assert elector.asked == 0
    assert (table.tries > 0) == elector.leads  # a server that does not lead writes nothing
