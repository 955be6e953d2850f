# SPDX-License-Identifier: Apache-2.0
"""Tests of the shared `file` backend: writes by a deposed leader, and damaged files."""

from __future__ import annotations

import asyncio
import errno
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.state.machine import State
from holdfast.storage.database import Database
from holdfast.storage.directory import DataLock
from holdfast.storage.file import FileStorage
from holdfast.storage.generations import GenerationName, Generations
from holdfast.storage.shared_file import SharedFileTable
from holdfast.storage.types import NoSpace, NotLeader, OutcomeUnknown, StorageError
from tests.stores import keys_of, value_of, values_of


class Raft:
    """A fake Raft that reports its term, or None on a standby. A paused server keeps its stale view."""

    def __init__(self, term: int | None = None, cluster_id: str = "c") -> None:
        self.term, self.cluster_id = term, cluster_id
        self.deposed = False

    def leads(self) -> tuple[str, int] | None:
        return None if self.term is None else (self.cluster_id, self.term)

    async def confirm(self) -> None:
        if self.deposed:
            raise NotLeader("another one leads")


async def server(path: Path, raft: Raft) -> Database:
    found = Database("file", SharedFileTable(path, raft.leads, raft.confirm))
    await found.start()
    return found


async def test_writes_of_a_deposed_leader_are_discarded(tmp_path: Path) -> None:
    old, new, standby = Raft(1), Raft(), Raft()
    first, second, third = [await server(tmp_path, raft) for raft in (old, new, standby)]
    await first.transaction({}, {"k": b"1", "gone": b"1"})
    assert await value_of(third, "k") == b"1"
    await first.transaction({}, {"k": b"2"}, ["gone"])
    assert await values_of(third) == {"k": b"2"}
    new.term = 2
    await second.transaction({}, {"l": b"3"})
    old.deposed = True  # and does not know it yet
    with pytest.raises(OutcomeUnknown):
        await first.transaction({}, {"k": b"late"})
    for storage in (second, third):
        assert await values_of(storage) == {"k": b"2", "l": b"3"}
    with pytest.raises(NotLeader):
        await first.transaction({}, {"k": b"later"})
    old.term = None
    assert await values_of(first) == {"k": b"2", "l": b"3"}
    old.term, old.deposed = 3, False
    await first.transaction({}, {"k": b"4"})
    assert await values_of(third) == {"k": b"4", "l": b"3"}
    for storage in (first, second, third):
        await storage.stop()


async def test_a_late_leader_does_not_replace_a_newer_one(tmp_path: Path) -> None:
    first = await server(tmp_path, Raft(1))
    await first.transaction({}, {"k": b"1"})
    paused = await server(tmp_path, Raft(2))
    files: Any = paused._table._files
    begin = files.begin

    def late(*arguments: Any) -> Any:
        other = Generations(tmp_path / "shared")
        state, changes, _ = other.read(paused._table._known)
        assert (state, changes) == (None, [])
        other.begin(type(arguments[0])(3, 0), arguments[1])
        other.append(({"k": b"3"}, []))
        other.close()
        return begin(*arguments)

    files.begin = late
    await paused.read_barrier()
    reader = await server(tmp_path, Raft())
    assert await values_of(reader) == {"k": b"3"}
    for storage in (first, paused, reader):
        await storage.stop()


async def test_a_second_cluster_is_refused(tmp_path: Path) -> None:
    first, second = await server(tmp_path, Raft(5)), await server(tmp_path, Raft(9, "other"))
    await first.transaction({}, {"k": b"1"})
    with pytest.raises(NotLeader, match="belongs to another cluster"):
        await second.transaction({}, {"k": b"2"})
    table: Any = second._table
    assert not await table.reserve("other")
    (tmp_path / "shared" / "cluster").unlink()  # as docs/reference/storage.md says, when every Raft directory is lost
    assert await table.reserve("new")
    await table.give_back("new")
    late = await server(tmp_path, Raft(1, "other"))  # its terms begin anew
    await late.transaction({}, {"l": b"2"})
    assert await values_of(second) == {"k": b"1", "l": b"2"}
    for storage in (first, second, late):
        await storage.stop()


async def test_ownership_survives_a_power_loss(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    synced: dict[int, int] = {}  # inode: size
    fsync, link = os.fsync, os.link

    def recorded(descriptor: int) -> None:
        fsync(descriptor)
        found = os.fstat(descriptor)
        synced[found.st_ino] = found.st_size

    def checked(source: Path, target: Path) -> None:
        found = source.stat()
        assert found.st_size > 0
        assert synced.get(found.st_ino) == found.st_size
        link(source, target)

    monkeypatch.setattr(os, "fsync", recorded)
    monkeypatch.setattr(os, "link", checked)
    raft = Raft(1)
    storage = await server(tmp_path, raft)
    await storage.transaction({}, {"k": b"1"})
    file = tmp_path / "shared" / "cluster"
    for damaged in ("", "{}", "[]"):
        file.write_text(damaged)
        raft.term = (raft.term or 0) + 1
        with pytest.raises(StorageError, match=r"shared/cluster is damaged, .* remove that file"):
            await storage.transaction({}, {"k": b"2"})
    await storage.stop()
    file.unlink()
    storage = await server(tmp_path, raft)
    await storage.transaction({}, {"l": b"2"})
    assert await values_of(storage) == {"k": b"1", "l": b"2"}
    await storage.stop()


async def test_a_torn_record_is_skipped_and_damage_is_reported(tmp_path: Path) -> None:
    first = await server(tmp_path, Raft(1))
    for number in range(3):
        await first.transaction({}, {f"k{number}": b"x" * 50})
    await first.stop()
    (log,) = (tmp_path / "shared").glob("*.log")
    whole = log.read_bytes()
    for rest in (b"", bytes(20), b"HFr1\x40"):
        log.write_bytes(whole[:-7] + rest)
        assert await keys_of(await server(tmp_path, Raft())) == ["k0", "k1"]
    for place in (2, 6, 30):  # mark, length, value
        log.write_bytes(whole[:place] + b"\xee" + whole[place + 1 :])
        with pytest.raises(StorageError, match=r"\.log is damaged at offset 0; restore a copy"):
            await keys_of(await server(tmp_path, Raft()))


@pytest.mark.parametrize(
    ("call", "error", "kind"),
    [
        ("write", errno.ENOSPC, NoSpace),
        ("fdatasync", errno.ENOSPC, OutcomeUnknown),
        ("write", errno.EIO, OutcomeUnknown),
    ],
)
async def test_a_disk_that_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, call: str, error: int, kind: type[StorageError]
) -> None:
    storage = await server(tmp_path, Raft(1))
    await storage.transaction({}, {"good": b"1"})

    def fail(*_: Any) -> None:
        raise OSError(error, os.strerror(error))

    with monkeypatch.context() as patched:
        patched.setattr(os, call, fail)
        with pytest.raises(kind):
            await storage.transaction({}, {"bad": b"1"})
    await storage.transaction({}, {"better": b"1"})
    reader = await server(tmp_path, Raft())
    assert await keys_of(reader) == await keys_of(storage)
    assert (
        {"good", "better"}
        <= set(await keys_of(reader))
        <= {"good", "better", *(["bad"] if kind is not NoSpace else [])}
    )


async def test_a_long_log_is_compacted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("holdfast.storage.shared_file._MAX_LOG_BYTES", 1000)
    storage, reader = await server(tmp_path, Raft(1)), await server(tmp_path, Raft())
    for number in range(100):
        await storage.transaction({}, {"k": b"%03d" % number * 20})
        assert await value_of(reader, "k") == b"%03d" % number * 20
    assert sum(file.stat().st_size for file in (tmp_path / "shared").iterdir()) < 3000


async def test_standalone_data_is_imported_once(tmp_path: Path) -> None:
    alone = FileStorage(tmp_path)
    await alone.start()
    await alone.transaction({}, {"a/b": b"1", "c": b""})
    await alone.stop()
    for _ in range(2):
        storage = await server(tmp_path, Raft())
        assert await values_of(storage) == {"a/b": b"1", "c": b""}
        await storage.stop()
    with pytest.raises(StorageError, match="belongs to servers with ha_storage"):
        await FileStorage(tmp_path).start()


async def test_standalone_data_written_in_between_is_not_discarded(tmp_path: Path) -> None:
    raft = Raft()
    storage = await server(tmp_path, raft)
    alone = FileStorage(tmp_path)
    await alone.start()
    await alone.transaction({}, {"k": b"1"})
    raft.term = 1
    table: Any = storage._table
    for call in (storage.transaction({}, {"k": b"2"}), table.reserve("c")):
        with pytest.raises(StorageError, match=r"a server without ha_storage was started here .*holdfast\.db"):
            await call
    await alone.stop()
    await storage.stop()
    storage = await server(tmp_path, raft)
    assert await values_of(storage) == {"k": b"1"}
    await storage.transaction({}, {"k": b"2"})
    await storage.stop()
    file = tmp_path / "holdfast.db"
    (tmp_path / "holdfast.db.before-ha_storage").rename(file)
    with pytest.raises(StorageError, match="move that file elsewhere"):
        await server(tmp_path, Raft())
    assert file.exists()


async def test_an_interrupted_import_resumes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    alone = FileStorage(tmp_path)
    await alone.start()
    await alone.transaction({}, {"k": b"1"})
    await alone.stop()
    with monkeypatch.context() as patched:
        patched.setattr("holdfast.storage.shared_file.set_aside", lambda _: None)
        await (await server(tmp_path, Raft())).stop()
    assert (tmp_path / "holdfast.db").exists()
    storage = await server(tmp_path, Raft(1))
    await storage.transaction({}, {"l": b"2"})
    assert await values_of(storage) == {"k": b"1", "l": b"2"}
    await storage.stop()


async def test_a_server_that_was_killed_in_its_first_start_has_left_nothing(tmp_path: Path) -> None:
    (tmp_path / "holdfast.db").touch()
    storage = await server(tmp_path, Raft(1))
    await storage.transaction({}, {"k": b"1"})
    assert await values_of(storage) == {"k": b"1"}
    await storage.stop()


async def test_servers_that_start_at_once_wait_for_each_other(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lock = DataLock(tmp_path)
    refused = asyncio.Event()
    sleep = asyncio.sleep

    async def noted(seconds: float) -> None:
        refused.set()
        await sleep(seconds)

    monkeypatch.setattr(asyncio, "sleep", noted)
    starting = asyncio.create_task(server(tmp_path, Raft(1)))
    await asyncio.wait({starting, asyncio.create_task(refused.wait())}, return_when=asyncio.FIRST_COMPLETED)
    assert not starting.done()
    lock.release()
    await (await starting).stop()
    lock = DataLock(tmp_path)
    monkeypatch.setattr("holdfast.storage.shared_file._OPEN_TIMEOUT_S", 0)
    with pytest.raises(StorageError, match="in use by another holdfast process"):
        await server(tmp_path, Raft(1))
    lock.release()


def test_the_millionth_generation_of_a_leadership_is_the_latest(tmp_path: Path) -> None:
    generations = Generations(tmp_path)
    for part in (999_999, 1_000_000, 1_000_001):
        generations.begin(GenerationName(1, part), State())
        assert generations.latest() == (1, part)
    generations.close()
    assert {file.name for file in tmp_path.iterdir()} == {f"{1:016}-1000001.{kind}" for kind in ("state", "log")}


async def test_a_nearly_full_shared_disk_accepts_deletions_and_frees_space(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The next leader rewrites all data once, so space must remain for that."""
    storage, total = await server(tmp_path, Raft(1)), 40_000_000

    def free(_: Any) -> Any:
        used = sum(file.stat().st_size for file in tmp_path.rglob("*") if file.is_file())
        return SimpleNamespace(f_bavail=total - used, f_blocks=total, f_frsize=1)

    monkeypatch.setattr(os, "statvfs", free)
    writes = [storage.transaction({}, {f"k{number}": b"x" * 1_000_000}) for number in range(40)]
    outcomes = [await asyncio.gather(write, return_exceptions=True) for write in writes]
    written = sum(not isinstance(outcome, NoSpace) for (outcome,) in outcomes)
    assert 10 < written < 20
    for deleted in range(written):
        await storage.transaction({}, {}, [f"k{deleted}"])
    await storage.transaction({}, {"k": b"x" * 1_000_000})
    await storage.stop()


async def test_the_last_free_space_of_a_shared_disk_is_reserved_for_freeing_space(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The exhausted quota is one that the file system does not report."""
    storage = await server(tmp_path, Raft(1))
    await storage.transaction({}, {"old": b"1"})
    table: Any = storage._table
    kept, append = tmp_path / "holdfast.reserve", table._files.append

    def full(change: Any, *_: Any) -> Any:
        if kept.exists():
            raise OSError(errno.EDQUOT, "Disk quota exceeded")
        return append(change)

    with monkeypatch.context() as patch:
        patch.setattr(table._files, "append", full)
        patch.setattr(os, "posix_fallocate", full)
        await storage.transaction({}, {}, ["old"])
        with pytest.raises(NoSpace, match="the disk is nearly full"):
            await storage.transaction({}, {"new": b"1"})
        await storage.transaction({}, {}, ["older"])
    await storage.transaction({}, {"new": b"1"})
    assert kept.exists()
    await storage.stop()
