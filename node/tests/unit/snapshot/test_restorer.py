# SPDX-License-Identifier: Apache-2.0
"""Tests of restores that exceed a resource limit or whose client or forwarding standby disconnects."""

from __future__ import annotations

import asyncio
import gzip
import io
import os
import random
import threading
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from holdfast.snapshot import restore as restore_module
from holdfast.snapshot.archive import SnapshotError
from holdfast.snapshot.restore import Restorer
from holdfast.state.records import decode_entries
from holdfast.storage.types import NoSpace
from tests.polling import eventually


class Gated:
    """A fake `Snapshots` whose restore blocks until `gate` is set."""

    def __init__(self) -> None:
        self.gate = asyncio.Event()
        self.restored = 0
        self.free = [1] * 1000  # successive return values of `spare`
        self.most = 1 << 30  # the largest state that fits, in bytes

    def fits(self, size: int, entries: int) -> bool:
        return size + 400 * entries < self.most

    def spare(self) -> int:
        return self.free.pop()

    async def restore(self, path: Path, sha256: str, size: int, progress: Callable[[str, int, int], None]) -> int:
        progress("replicating", 0, size)
        await self.gate.wait()
        assert path.stat().st_size == size
        self.restored += 1
        return 99


async def whole(data: bytes) -> AsyncIterator[bytes]:
    yield data


async def endless(data: bytes) -> AsyncIterator[bytes]:
    yield data
    await asyncio.Event().wait()


async def reaches(restorer: Restorer, stage: str) -> None:
    await eventually(lambda: restorer.status.stage == stage, interval=0.005)


@pytest.fixture
async def snapshots() -> Gated:
    return Gated()


@pytest.fixture
def restorer(snapshots: Any, tmp_path: Path) -> Restorer:
    sealer: Any = SimpleNamespace(watch_keys=AsyncMock(return_value=AsyncMock(return_value=[])))
    return Restorer(snapshots, sealer, tmp_path / "spool", frozenset())


@pytest.fixture
def data(make_archive: Callable[..., bytes]) -> bytes:
    return make_archive([("logical/a", b"1")])


async def test_a_restore_continues_after_a_disconnect_during_replication(
    restorer: Restorer, snapshots: Gated, data: bytes, tmp_path: Path
) -> None:
    asking = asyncio.create_task(restorer.restore(whole(data), True))
    await reaches(restorer, "replicating")
    asking.cancel()
    await asyncio.wait({asking})
    assert restorer.status.stage == "replicating"
    with pytest.raises(SnapshotError, match="running already"):
        await restorer.restore(whole(data), True)
    snapshots.gate.set()
    await reaches(restorer, "done")
    assert (restorer.status.index, restorer.status.last_error, snapshots.restored) == (99, "", 1)
    assert list((tmp_path / "spool").iterdir()) == []
    assert await restorer.restore(whole(data), True) == 99


async def test_the_spool_file_is_complete_at_its_sync(
    restorer: Restorer, snapshots: Gated, data: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced_sizes = []
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced_sizes.append(os.fstat(descriptor).st_size))
    asking = asyncio.create_task(restorer.restore(whole(data), True))
    await reaches(restorer, "replicating")
    sizes = [file.stat().st_size for file in (tmp_path / "spool").iterdir()]
    snapshots.gate.set()
    await asking
    assert synced_sizes == sizes


async def test_a_restore_fails_with_a_reason_after_a_disconnect_during_upload(
    restorer: Restorer, snapshots: Gated, data: bytes, tmp_path: Path
) -> None:
    asking = asyncio.create_task(restorer.restore(endless(data[:50]), True))
    await reaches(restorer, "receiving")
    asking.cancel()
    await asyncio.wait({asking})
    assert restorer.status.stage == "failed"
    assert restorer.status.last_error.startswith("the upload was interrupted")
    assert list((tmp_path / "spool").iterdir()) == []
    snapshots.gate.set()
    assert await restorer.restore(whole(data), True) == 99


async def test_a_disconnect_before_the_spool_file_exists_leaves_none(
    restorer: Restorer, data: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    began, may_go_on, created = threading.Event(), threading.Event(), threading.Event()
    make_sink = restore_module._Sink

    def slow_sink(*arguments: object) -> object:
        began.set()
        may_go_on.wait()
        sink = make_sink(*arguments)
        created.set()
        return sink

    monkeypatch.setattr(restore_module, "_Sink", slow_sink)
    asking = asyncio.create_task(restorer.restore(endless(data[:50]), True))
    await asyncio.to_thread(began.wait)
    asking.cancel()
    await asyncio.wait({asking}, timeout=0.1)
    may_go_on.set()
    await asyncio.to_thread(created.wait)
    await asyncio.wait({asking})
    assert list((tmp_path / "spool").iterdir()) == []


def packed(archive: bytes) -> bytes:
    """Return the archive compressed. Our own archives use no compression."""
    return gzip.compress(gzip.decompress(archive), 1)


async def test_records_without_a_key_are_refused_at_the_first(
    restorer: Restorer, make_archive: Callable[..., bytes]
) -> None:
    """A small archive can hold gigabytes of them."""
    with pytest.raises(SnapshotError, match="has no key"):
        await restorer.restore(whole(make_archive([("", b"")] * 100_000)), True)


@pytest.mark.slow
async def test_an_archive_that_holds_more_than_the_disk_is_refused_while_it_is_unpacked(
    restorer: Restorer, snapshots: Gated, make_archive: Callable[..., bytes], tmp_path: Path
) -> None:
    bomb = packed(make_archive((f"logical/{number}", bytes(1_000_000)) for number in range(40)))
    assert len(bomb) < 1_000_000
    snapshots.free = [-1, 1, 1]
    with pytest.raises(NoSpace, match="unpack"):
        await restorer.restore(whole(bomb), True)
    assert snapshots.free == []
    assert list((tmp_path / "spool").iterdir()) == []


@pytest.mark.slow
async def test_unpacking_stops_when_the_client_disconnects(
    restorer: Restorer, snapshots: Gated, make_archive: Callable[..., bytes], tmp_path: Path
) -> None:
    bomb = packed(make_archive((f"logical/{number}", bytes(1_000_000)) for number in range(200)))
    asking = asyncio.create_task(restorer.restore(whole(bomb), True))
    await eventually(lambda: len(snapshots.free) <= 995, interval=0.001)
    asking.cancel()
    await asyncio.wait({asking})
    assert len(snapshots.free) > 960  # out of 50 free space checks
    assert restorer.status.stage == "failed"
    assert list((tmp_path / "spool").iterdir()) == []


async def test_a_state_that_outgrows_the_memory_is_refused(restorer: Restorer, snapshots: Gated, data: bytes) -> None:
    """Otherwise the server would run out of memory, and again on every start."""
    snapshots.most = 400
    with pytest.raises(NoSpace, match="needs more memory than this server may use; nothing was changed"):
        await restorer.restore(whole(data), True)
    assert snapshots.restored == 0


async def in_pieces(data: bytes) -> AsyncIterator[bytes]:
    for start in range(0, len(data), 70_001):
        yield data[start : start + 70_001]


async def test_the_batches_of_a_large_upload_are_spooled_in_order(
    restorer: Restorer, snapshots: Gated, make_archive: Callable[..., bytes], tmp_path: Path
) -> None:
    entries = [(f"logical/{number:04}", random.randbytes(5000)) for number in range(1200)]
    asking = asyncio.create_task(restorer.restore(in_pieces(make_archive(entries)), True))
    await reaches(restorer, "replicating")
    (spooled,) = (tmp_path / "spool").iterdir()
    assert list(decode_entries(io.BytesIO(spooled.read_bytes()))) == entries
    snapshots.gate.set()
    assert await asking == 99


@pytest.mark.parametrize("position", [0, 500, 1000, 1199])
async def test_a_bad_record_in_any_batch_is_reported(
    restorer: Restorer, snapshots: Gated, make_archive: Callable[..., bytes], tmp_path: Path, position: int
) -> None:
    """The worker thread finds it while the next batch arrives."""
    entries = [("" if number == position else f"logical/{number:04}", bytes(5000)) for number in range(1200)]
    with pytest.raises(SnapshotError, match="has no key"):
        await restorer.restore(in_pieces(make_archive(entries)), True)
    assert snapshots.restored == 0
    assert list((tmp_path / "spool").iterdir()) == []
