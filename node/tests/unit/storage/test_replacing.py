# SPDX-License-Identifier: Apache-2.0
"""Tests of replacing the state during a restore.

No partial state is read, and two states are never in memory at once.
"""

from __future__ import annotations

import asyncio
import gc
import hashlib
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any, BinaryIO
from unittest import mock

import pytest

from holdfast.consensus.replica import fsm, restore
from holdfast.consensus.types import Chunk
from holdfast.state.records import decode_entries, encode_entry
from holdfast.storage.raft.backend import RaftStorage
from holdfast.storage.types import NoSpace, NotLeader, StorageError, Unavailable
from tests.polling import eventually
from tests.stores import keys_of, values_of

from .conftest import Group


class Gate:
    """A gate that pauses the loading of a restore file at its first record."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.reached, self.open = threading.Event(), threading.Event()
        monkeypatch.setattr(fsm, "decode_entries", self._decode)

    def _decode(self, file: BinaryIO) -> Iterator[tuple[str, bytes]]:
        for number, entry in enumerate(decode_entries(file)):
            if number == 1:
                self.reached.set()
                assert self.open.wait(20)
            yield entry


async def begin_restore(storage: RaftStorage, path: Path, content: bytes) -> asyncio.Task[int]:
    path.write_bytes(content)
    sha = hashlib.sha256(content).hexdigest()
    return asyncio.create_task(storage.snapshots.restore(path, sha, len(content), lambda *_: None))


async def test_reads_are_refused_and_nothing_of_the_old_state_is_held(
    group: Group, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fsm, "_REPLACE_WAIT_S", 0.05)
    storage = await group.first()
    await storage.transaction({}, {"core/seal": b"mine", "data/old": b"x" * 2000})
    download = await storage.snapshots.open()
    half = download.entries()
    assert next(half) == ("core/seal", b"mine")
    running = storage._life.replica
    assert running is not None

    gone: list[bytes] = []

    class Watched(bytes):
        def __del__(self) -> None:
            gone.append(bytes(self))

    for number in range(200):  # several leaves; another download holds them all
        running.machine.state._items.put(f"data/watched{number:03}", (Watched(b"%d" % number), 9))
    whole = await storage.snapshots.open()
    gate = Gate(monkeypatch)
    task = await begin_restore(
        storage, tmp_path / "s", encode_entry("core/seal", b"new") + encode_entry("data/new", b"y")
    )
    await eventually(gate.reached.is_set)
    gc.collect()
    assert len(gone) == 200  # before anything of the new state is there
    for read in (
        storage.get("data/old"),
        storage.get("data/new"),
        storage.list("data/"),
        storage.list(""),
        keys_of(storage),
    ):
        with pytest.raises(Unavailable, match="replaced"):
            await read
    for entries in (half, download.entries()):
        with pytest.raises(Unavailable, match="replaced"):
            list(entries)
    for call in (storage.transaction({}, {"a": b""}), storage.read_barrier(), storage.snapshots.open()):
        with pytest.raises(Unavailable, match="try again"):
            await call
    item = await storage.get("core/seal")  # how this server is unsealed stays known
    assert item is not None
    assert item.value == b"mine"
    download.close()
    whole.close()
    gate.open.set()
    await task
    assert await values_of(storage) == {"core/seal": b"new", "data/new": b"y"}
    await storage.transaction({}, {"a": b""})
    assert len(list((await storage.snapshots.open()).entries())) == 3


async def test_a_request_waits_for_a_state_that_is_replaced_quickly(
    group: Group, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    storage = await group.first()
    gate = Gate(monkeypatch)
    task = await begin_restore(storage, tmp_path / "s", encode_entry("a", b"1") + encode_entry("b", b"2"))
    await eventually(gate.reached.is_set)
    barrier = asyncio.create_task(storage.read_barrier())
    await asyncio.sleep(0)
    gate.open.set()
    await asyncio.gather(task, barrier)
    assert await storage.list("") == ["a", "b"]


async def test_a_read_on_its_way_is_refused_when_the_new_state_takes_long(
    group: Group, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fsm, "_REPLACE_WAIT_S", 0.2)
    storage = await group.first()

    async def at_once() -> None:
        """Behave as if the replacement began right after the read arrived."""

    monkeypatch.setattr(storage._life.replica, "whole", at_once)
    gate = Gate(monkeypatch)
    task = await begin_restore(storage, tmp_path / "s", encode_entry("a", b"1") + encode_entry("b", b"2"))
    await eventually(gate.reached.is_set)
    with pytest.raises(Unavailable, match="being replaced"):
        await storage.read_barrier()
    gate.open.set()
    await task
    await storage.read_barrier()


async def test_a_snapshot_that_is_being_written_gives_the_old_state_up(
    group: Group, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    storage = await group.first()
    await storage.transaction({}, {f"k{n}": bytes(900) for n in range(300)})
    running = storage._life.replica
    assert running is not None
    writing, go_on = threading.Event(), threading.Event()
    real: Any = fsm.files.write

    def slow(path: Path, items: Any, pause: Any) -> Any:
        def hold() -> None:
            writing.set()
            assert go_on.wait(20)

        return real(path, items, hold)

    monkeypatch.setattr(fsm.files, "write", slow)
    running.raft.request_snapshot()
    await eventually(writing.is_set)
    await (await begin_restore(storage, tmp_path / "s", encode_entry("new", b"1")))
    go_on.set()
    await eventually(lambda: not running.raft.saving)
    assert running.raft.snapshot is None
    assert not list((group.folder / "n1" / "raft").glob("*snap-*"))
    monkeypatch.setattr(fsm.files, "write", real)
    running.raft._snapshot_after = 0.0
    await eventually(lambda: running.raft.snapshot is not None)  # the one that follows a restore
    assert group.fatal == []


async def test_a_stop_does_not_wait_for_a_snapshot(group: Group, monkeypatch: pytest.MonkeyPatch) -> None:
    """The snapshot could no longer be recorded in the log, so its file would be discarded at the next start."""
    storage = await group.first()
    await storage.transaction({}, {f"k{n}": bytes(900) for n in range(1000)})
    running = storage._life.replica
    assert running is not None
    writing, go_on = threading.Event(), threading.Event()
    real: Any = fsm.files.write
    pieces = 0

    def slow(path: Path, items: Any, pause: Any) -> Any:
        def hold() -> None:
            nonlocal pieces
            pieces += 1
            writing.set()
            assert go_on.wait(20)

        return real(path, items, hold)

    monkeypatch.setattr(fsm.files, "write", slow)
    running.raft.request_snapshot()
    await eventually(writing.is_set)
    view = next(iter(running.machine._views))
    stopping = asyncio.create_task(storage.stop())
    await eventually(lambda: view._leaves is None)
    go_on.set()
    await stopping
    assert pieces < 4
    assert not list((group.folder / "n1" / "raft").glob("*snap-*"))
    again = group.storage("n1")
    await again.start()
    assert len(await again.list("")) == 1000


async def test_a_verified_file_that_cannot_be_loaded_stops_the_server(group: Group, tmp_path: Path) -> None:
    storage = await group.first()
    await storage.transaction({}, {"old": b"1"})
    task = await begin_restore(storage, tmp_path / "s", b"\x05no records")
    await eventually(lambda: group.fatal)
    assert "cannot be loaded" in group.fatal[0]
    with pytest.raises(Unavailable):
        await storage.get("old")
    task.cancel()
    with pytest.raises((asyncio.CancelledError, StorageError)):
        await task


async def test_a_lack_of_memory_for_the_new_state_is_named(group: Group, tmp_path: Path, monkeypatch) -> None:
    storage = await group.first()
    monkeypatch.setattr(fsm.State, "load", mock.Mock(side_effect=MemoryError))
    task = await begin_restore(storage, tmp_path / "s", encode_entry("a", b"1"))
    await eventually(lambda: group.fatal)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert "cannot be loaded: MemoryError" in group.fatal[0]


async def test_a_restore_file_is_deleted_once_a_snapshot_covers_it(group: Group, tmp_path: Path) -> None:
    """The snapshot that follows is usually of the very index of the restore."""
    storage = await group.first()
    await (await begin_restore(storage, tmp_path / "s", encode_entry("a", b"1")))
    running = storage._life.replica
    assert running is not None
    await eventually(lambda: running.raft.snapshot is not None)
    await storage.membership.flush()
    await storage.transaction({}, {"b": b"2"})
    await eventually(lambda: not list((group.folder / "n1" / "raft").glob("restore-*")))
    await storage.stop()
    again = group.storage("n1")
    await again.start()
    assert await again.list("") == ["a", "b"]


async def test_a_snapshot_that_fails_for_whatever_reason_is_tried_again(
    group: Group, monkeypatch: pytest.MonkeyPatch
) -> None:
    storage = await group.first()
    running = storage._life.replica
    assert running is not None
    tries: list[int] = []
    write = fsm.files.write

    def broken(*arguments: Any) -> tuple[int, str]:
        tries.append(1)
        if len(tries) == 1:
            raise RuntimeError("a mistake")
        return write(*arguments)

    monkeypatch.setattr(fsm.files, "write", broken)
    monkeypatch.setattr("holdfast.consensus.raft.snapshots._RETRY_DELAY_S", 0.0)
    running.raft.request_snapshot()
    await eventually(lambda: tries and not running.raft.saving)
    running.raft.request_snapshot()
    await eventually(lambda: running.raft.snapshot is not None)


async def restored(group: Group, folder: Path, content: bytes) -> tuple[RaftStorage, StorageError | None]:
    """Restore on the current leader, which may change on a busy machine. Return the leader and the error, if any."""
    while True:
        leader = await eventually(
            lambda: next((s for s in group.running.values() if s.high_availability.is_leader()), None), 60
        )
        try:
            await (await begin_restore(leader, folder / "s", content))
        except NotLeader:
            continue
        except StorageError as error:
            return leader, error
        return leader, None


async def test_a_restore_for_which_a_majority_has_no_room_is_refused(
    group: Group, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the restore would wait forever and block every later restore."""
    leader = await group.first()
    others = [await group.join(name, leader) for name in ("n2", "n3")]
    await eventually(lambda: len([s for s in leader.membership.servers() if s.voter]) == 3)
    content = b"".join(encode_entry(f"data/{n}", bytes(1000)) for n in range(300))
    free = len(content) - 1
    for server in (leader, *others):  # whoever leads has the file already
        monkeypatch.setattr(server._life.need().disk, "free", lambda: free)
        monkeypatch.setattr(server._life.need().raft, "has_space", lambda _size: True)  # entries still fit
    leader, refusal = await restored(group, tmp_path, content)
    assert isinstance(refusal, NoSpace)
    assert "lack space for the 30" in str(refusal)
    left = {file.name for file in (group.folder / leader.membership.node_id / "raft").glob("restore-*")}
    assert left <= {name for _, name in leader._life.need().raft._garbage}  # it goes with the next flush of the journal
    free = len(content)
    assert (await restored(group, tmp_path, content))[1] is None
    await eventually(lambda: any(s._life.need().figures()["keys"] >= 300 for s in group.running.values()))


async def test_a_stalled_restore_is_abandoned(group: Group, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    leader = await group.first()
    for other in [await group.join(name, leader) for name in ("n2", "n3")] + [leader]:
        other._life.need().raft._handlers[Chunk] = lambda *_: None
    monkeypatch.setattr(restore, "STALL_TIMEOUT_S", 0.3)
    _, refusal = await restored(group, tmp_path, encode_entry("a", b"1"))
    assert "have received no snapshot data" in str(refusal)
