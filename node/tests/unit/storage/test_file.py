# SPDX-License-Identifier: Apache-2.0
"""Tests of the `file` backend: which data it accepts as its own, and how it reports disk failures."""

from __future__ import annotations

import asyncio
import os
import resource
import sqlite3
import stat
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.storage.file import FileStorage, FileTable
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import NoSpace, OutcomeUnknown, StorageError, Unavailable
from tests.stores import value_of


async def test_only_the_owner_can_read_the_files(tmp_path: Path) -> None:
    before = os.umask(0)
    try:
        storage = FileStorage(tmp_path)
        await storage.start()
        await storage.transaction({}, {"k": b"1"})
        files = list(tmp_path.iterdir())
        assert {file.name for file in files} >= {"holdfast.db", "holdfast.db-wal"}
        assert {stat.S_IMODE(file.stat().st_mode) for file in files} == {0o600}
        await storage.stop()
    finally:
        os.umask(before)


@pytest.mark.parametrize("name", ["core/_keyring", "core/_seal-config", "vault.db", "raft/raft.db"])
async def test_the_directory_of_another_program_is_refused_untouched(tmp_path: Path, name: str) -> None:
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text("x")
    before = sorted(tmp_path.rglob("*"))
    with pytest.raises(
        StorageError, match=r"holds the data of OpenBao, Vault or another storage .*nothing was changed"
    ):
        await FileStorage(tmp_path).start()
    assert sorted(tmp_path.rglob("*")) == before


async def test_a_database_of_another_program_is_refused_untouched(tmp_path: Path) -> None:
    with sqlite3.connect(tmp_path / "holdfast.db") as other:
        other.execute("CREATE TABLE theirs (x)")
    other.close()
    before = (tmp_path / "holdfast.db").read_bytes()
    with pytest.raises(StorageError, match="is the database of another program; nothing was changed"):
        await FileStorage(tmp_path).start()
    assert (tmp_path / "holdfast.db").read_bytes() == before
    assert [file.name for file in tmp_path.iterdir()] == ["holdfast.db"]


async def test_a_later_format_is_refused(tmp_path: Path) -> None:
    storage = FileStorage(tmp_path)
    await storage.start()
    await storage.stop()
    with sqlite3.connect(tmp_path / "holdfast.db") as found:
        found.execute("PRAGMA user_version = 2")
    found.close()
    with pytest.raises(StorageError, match="was written by a later version of holdfast"):
        await FileStorage(tmp_path).start()


@pytest.mark.parametrize(
    "content", [b"this is no database, but it is long enough to be taken for one" * 100, b"SQLite"]
)
async def test_a_file_that_is_no_database_is_refused(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "holdfast.db").write_bytes(content)
    with pytest.raises(StorageError, match=r"cannot open .*holdfast\.db: file is not a database"):
        await FileStorage(tmp_path).start()
    assert (tmp_path / "holdfast.db").read_bytes() == content


async def test_a_full_disk_refuses_writes_until_there_is_room(tmp_path: Path) -> None:
    storage = FileStorage(tmp_path)
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    table: Any = storage._table
    writer = table._writer
    pages = writer.execute("PRAGMA page_count").fetchone()[0]
    writer.execute(f"PRAGMA max_page_count = {pages + 1}")
    with pytest.raises(NoSpace, match="the disk is full"):
        await storage.transaction({}, {"big": b"x" * 100_000})
    assert (await value_of(storage, "k"), await storage.get("big")) == (b"1", None)
    writer.execute("PRAGMA max_page_count = 1000000")
    await storage.transaction({}, {"big": b"x" * 100_000})
    assert len(await value_of(storage, "big")) == 100_000
    await storage.stop()


async def test_a_quota_refuses_writes_until_there_is_room(tmp_path: Path) -> None:
    """SQLite reports an exhausted quota as a disk error. A file size limit has the same effect."""
    storage = FileStorage(tmp_path)
    await storage.start()
    await storage.transaction({}, {"k": b"1", "old": b"1"})
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, ((tmp_path / "holdfast.db-wal").stat().st_size + 50_000, before[1]))
    try:
        for _ in range(2):
            with pytest.raises(NoSpace, match="the disk is"):
                await storage.transaction({}, {"big": b"x" * 100_000})
        await storage.transaction({}, {}, ["old"])
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)
    await storage.transaction({}, {"big": b"x" * 100_000})
    assert [await storage.get(key) is not None for key in ("k", "old", "big")] == [True, False, True]
    await storage.stop()


async def test_nothing_on_the_disk_is_mapped(tmp_path: Path) -> None:
    """On a full copy-on-write file system, writing to a mapped page would kill the process."""
    storage = FileStorage(tmp_path)
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    assert await storage.list("") == ["k"]
    assert str(tmp_path) not in Path("/proc/self/maps").read_text()
    await storage.stop()


class _Failing:
    """A connection whose COMMIT fails as a disk's sync does."""

    def __init__(self, inner: sqlite3.Connection) -> None:
        self._inner = inner
        self.in_transaction = True

    def execute(self, statement: str, *values: Any) -> Any:
        if statement == "COMMIT":
            error = sqlite3.OperationalError("disk I/O error")
            error.sqlite_errorcode = sqlite3.SQLITE_IOERR
            raise error
        return self._inner.execute(statement, *values)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._inner, name)


async def test_after_a_sync_that_failed_nothing_is_written_any_more(tmp_path: Path) -> None:
    storage = FileStorage(tmp_path)
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    table: Any = storage._table
    inner = table._writer
    table._writer = _Failing(inner)
    with pytest.raises(OutcomeUnknown, match="disk I/O error"):
        await storage.transaction({}, {"k": b"2"})
    table._writer = inner
    with pytest.raises(Unavailable, match=r"takes no writes after a disk error .*restart the server"):
        await storage.transaction({}, {"k": b"3"})
    assert await value_of(storage, "k") == b"1"
    await storage.stop()


async def test_a_storage_that_is_not_open_says_so(tmp_path: Path) -> None:
    table = FileTable(tmp_path)
    for refused in (table.read(["k"]), table.write({"k": b""}, (), 0)):
        with pytest.raises(StorageError, match="the storage is not open"):
            await refused
    await table.close()


MIB = 1_048_576


class Disk:
    """A fake that reports free disk space."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, free: int) -> None:
        self.free = free
        monkeypatch.setattr(
            os, "statvfs", lambda _: SimpleNamespace(f_bavail=self.free, f_blocks=100 * MIB, f_frsize=1)
        )


async def started(path: Path) -> FileStorage:
    storage = FileStorage(path)
    await storage.start()
    return storage


async def test_a_nearly_full_disk_accepts_writes_that_free_space(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk = Disk(monkeypatch, 50 * MIB)
    storage = await started(tmp_path)
    await storage.transaction({}, {f"k{number}": b"x" * 100_000 for number in range(100)})
    disk.free = 5 * MIB

    @frees_space
    async def revoke() -> None:
        await storage.transaction({}, {"token": b"revoked"}, ["k0"])

    with pytest.raises(NoSpace, match="the disk is nearly full"):
        await storage.transaction({}, {"new": b"1"})
    with pytest.raises(NoSpace, match="the disk is nearly full"):  # whatever else is committed with it
        await asyncio.gather(revoke(), storage.transaction({}, {"new": b"1"}), storage.transaction({}, {}, ["k1"]))
    assert (await storage.get("k0"), await storage.get("k1"), await storage.get("new")) == (None, None, None)
    assert await value_of(storage, "token") == b"revoked"
    await storage.transaction({}, {}, [f"k{number}" for number in range(100)])
    await storage.transaction({}, {"new": b"1"})  # into what is free in the database, although the disk has no more
    await storage.stop()


async def test_reserved_space_is_used_when_the_disk_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Other programs fill disks too."""
    disk = Disk(monkeypatch, 50 * MIB)
    storage = await started(tmp_path)
    await storage.transaction({}, {"k": b"1"})
    kept = tmp_path / "holdfast.reserve"
    assert kept.stat().st_size == kept.stat().st_blocks * 512 == 8 * MIB
    disk.free = 0
    table: Any = storage._table
    commit = table._commit

    def full(*arguments: Any) -> None:
        if kept.exists():
            raise NoSpace("the disk is full")
        commit(*arguments)

    monkeypatch.setattr(table, "_commit", full)
    await storage.transaction({}, {}, ["k"])
    assert not kept.exists()
    monkeypatch.setattr(table, "_commit", commit)
    disk.free = 50 * MIB
    await storage.transaction({}, {"k": b"2"})
    assert kept.exists()
    await storage.stop()
