# SPDX-License-Identifier: Apache-2.0
"""The `file` backend: one SQLite database in a directory that belongs to one server.

SQLite runs in WAL mode with `synchronous = FULL`, so every commit is synced before it returns. Writes and reads have
separate connections and threads, so reads never wait for a sync.
"""

from __future__ import annotations

import asyncio
import os
import sqlite3
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import TypeVar

from holdfast.consensus.wal.disk_space import spare
from holdfast.state.machine import State
from holdfast.storage.database import MAX_KEY, Database
from holdfast.storage.directory import DataLock, sync
from holdfast.storage.ranges import children, end_of
from holdfast.storage.reserve import ensure_reserve, release_reserve
from holdfast.storage.types import NoSpace, OutcomeUnknown, StorageError, Unavailable

T = TypeVar("T")

_FILE = "holdfast.db"
SHARED = "shared"  # the subdirectory that storage/shared_file.py uses
_APPLICATION = 0x686F6C64  # "hold", in the header of the file
_SCHEMA_VERSION = 1  # schema version
_WAL_BYTES = 4_194_304  # size in bytes at which SQLite's write-ahead log restarts
# Bytes reserved for deletions. The contents of SQLite's log may still have to be copied into the database.
DELETION_RESERVE_BYTES = 2 * _WAL_BYTES
_LOW_SPACE_BYTES = 268_435_456  # with fewer free bytes than this, check the disk before every commit
_SPACE_CHECK_INTERVAL_S = 0.5  # seconds between disk checks otherwise
_KEYS_PER_QUERY = 500  # keys per query
# Files that reveal a directory of OpenBao or Vault. Their file backend stores each value in a file whose name starts
# with "_".
_FOREIGN_FILES = (
    Path("core/_keyring"),
    Path("core/_seal-config"),
    Path("core/_shamir-kek"),
    Path("vault.db"),
    Path("raft"),
)


class FileStorage(Database):
    """The `file` storage backend in the directory `path`, which the caller has already locked."""

    def __init__(self, path: Path, lock: DataLock | None = None) -> None:
        super().__init__("file", FileTable(path))
        self._lock = lock

    async def stop(self) -> None:
        """Stop the database and unlock the directory."""
        try:
            await super().stop()
        finally:
            lock, self._lock = self._lock, None
            if lock is not None:
                lock.release()


class FileTable:
    """A `Table` in one SQLite file."""

    longest_key = MAX_KEY
    owned = True
    epoch = 0

    def __init__(self, path: Path) -> None:
        self._path = path
        self._writer: sqlite3.Connection | None = None
        self._reader: sqlite3.Connection | None = None
        self._writes = ThreadPoolExecutor(1, "storage-write")
        self._reads = ThreadPoolExecutor(1, "storage-read")
        self._left, self._asked = 0, 0.0  # bytes that may be written, and when that was so (monotonic)
        self._broken = ""  # the reason why writes are disabled, or ""

    async def open(self) -> None:
        """Open the SQLite database, and create it if it is missing. See `Table.open`."""
        await self._run(self._writes, self._open)

    async def close(self) -> None:
        """Close the connections to the SQLite database, and stop their threads."""
        for threads, connection in ((self._reads, self._reader), (self._writes, self._writer)):
            if connection is not None:
                await self._run(threads, connection.close)
            threads.shutdown(wait=False)
        self._reader = self._writer = None

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Do nothing, because a local directory never reverts to an earlier state."""

    async def confirm(self) -> None:
        """Return at once, because the directory lock ensures that no other process writes to the database."""

    async def room(self) -> float:
        """Return how many bytes of values may be written now. See `Table.room`."""
        if self._left < _LOW_SPACE_BYTES or time.monotonic() - self._asked > _SPACE_CHECK_INTERVAL_S:
            self._left, self._asked = await self._run(self._writes, self._room), time.monotonic()
        return self._left

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """Return the values of the keys that exist. See `Table.read`."""
        return await self._ask(lambda connection: _read(connection, list(keys)))

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return up to `limit` sorted keys that start with `prefix` and follow `after`. See `Table.keys`."""
        return await self._ask(lambda connection: _keys(connection, prefix, after, limit))

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """Return those of `prefixes` under which at least one key is stored. See `Table.occupied`."""
        return await self._ask(lambda connection: {prefix for prefix in prefixes if _keys(connection, prefix, "", 1)})

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return the sorted immediate children of `prefix`. See `Table.children`."""
        return await self._ask(lambda connection: _children(connection, prefix, after, limit))

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        """Write and delete keys atomically and durably. See `Table.write`."""
        if self._broken:
            raise Unavailable(self._broken)
        await self._run(self._writes, lambda: self._write(puts, deletes))

    async def _ask(self, question: Callable[[sqlite3.Connection], T]) -> T:
        connection = self._reader
        if connection is None:
            raise StorageError("the storage is not open")

        def ask() -> T:
            try:
                return question(connection)
            except sqlite3.Error as error:
                raise self._failure(error) from None

        return await self._run(self._reads, ask)

    @staticmethod
    async def _run(threads: ThreadPoolExecutor, work: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(threads, work)

    # -- run in the worker threads

    def _open(self) -> None:
        file = self._path / _FILE
        if any((self._path / SHARED).glob("*.state")):
            raise StorageError(
                f"{self._path} belongs to servers with ha_storage; nothing was changed: "
                "add an ha_storage block to this server's configuration too"
            )
        if not file.exists():
            reject_foreign_data(self._path)
        try:
            os.close(os.open(file, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600))
            try:
                self._connect(file)
            except sqlite3.Error:
                if not release_reserve(self._path):
                    raise
                self._connect(file)
        except OSError as error:
            raise StorageError(f"cannot open {file}: {error.strerror}") from None
        except sqlite3.Error as error:
            raise StorageError(f"cannot open {file}: {error}") from None

    def _connect(self, file: Path) -> None:
        self._writer = _connect(file)
        _check(self._writer, file)
        _set_up(self._writer)
        _prepare(self._writer, file)
        self._reader = _connect(file)
        _set_up(self._reader)

    def _room(self) -> int:
        """Return how many bytes of values may be written.

        Data takes space twice: first in SQLite's log, then in free or new pages of the database.
        """
        connection = self._writer
        if connection is None:
            raise StorageError("the storage is not open")
        try:
            pages, size, unused = (
                connection.execute(f"PRAGMA {name}").fetchone()[0]
                for name in ("page_count", "page_size", "freelist_count")
            )
            kept = ensure_reserve(self._path, DELETION_RESERVE_BYTES)
            log = self._path / f"{_FILE}-wal"
            to_come = max(0, _WAL_BYTES - (log.stat().st_size if log.exists() else 0))
            to_come += max(0, pages * size - (self._path / _FILE).stat().st_size)
            disk = os.statvfs(self._path)
        except sqlite3.Error as error:
            raise self._failure(error) from None
        except OSError as error:
            raise Unavailable(f"{self._path} cannot be used: {error.strerror}") from None
        free = disk.f_bavail * disk.f_frsize - to_come
        if free < 0 or not kept:
            return 0
        return int(spare(free, disk.f_blocks * disk.f_frsize) + unused * size) // 2

    def _write(self, puts: Mapping[str, bytes], deletes: Collection[str]) -> None:
        try:
            self._commit(puts, deletes)
        except NoSpace:
            self._left = 0  # the file system may still report free space, because it ignores quotas
            if not release_reserve(self._path):
                raise
            self._commit(puts, deletes)

    def _commit(self, puts: Mapping[str, bytes], deletes: Collection[str]) -> None:
        connection = self._writer
        if connection is None:
            raise StorageError("the storage is not open")
        try:
            connection.execute("BEGIN IMMEDIATE")
            connection.executemany("DELETE FROM entries WHERE key = ?", [(key,) for key in deletes])
            connection.executemany("INSERT OR REPLACE INTO entries VALUES (?, ?)", puts.items())
        except sqlite3.Error as error:
            self._roll_back(connection)
            raise self._failure(error) from None
        try:
            connection.execute("COMMIT")
        except sqlite3.Error as error:
            failure = self._failure(error)
            self._roll_back(connection)
            if not isinstance(failure, NoSpace):
                # After a failed sync the contents of the disk are unknown, even if a later sync succeeds.
                self._broken = f"the storage takes no writes after a disk error ({failure}); restart the server"
                raise OutcomeUnknown(str(failure)) from None
            raise failure from None

    def _roll_back(self, connection: sqlite3.Connection) -> None:
        try:
            if connection.in_transaction:
                connection.execute("ROLLBACK")
        except sqlite3.Error as error:
            self._broken = f"the storage takes no writes after a disk error ({error}); restart the server"

    def _failure(self, error: sqlite3.Error) -> StorageError:
        extended = getattr(error, "sqlite_errorcode", 0)
        code = extended & 0xFF
        if code == sqlite3.SQLITE_FULL or extended == sqlite3.SQLITE_IOERR_WRITE:  # the latter is reported for a quota
            return NoSpace("the disk is full: writes are refused until there is room")
        if code == sqlite3.SQLITE_READONLY:
            return Unavailable(f"{self._path / _FILE} cannot be written: its file system is read-only")
        if code in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB):
            return StorageError(f"{self._path / _FILE} is damaged; stop the server and restore a copy of it")
        return Unavailable(f"{self._path / _FILE} cannot be used: {error}")


def reject_foreign_data(path: Path) -> None:
    """Raise StorageError if the directory holds the data of another program or backend."""
    for other in _FOREIGN_FILES:
        if (path / other).exists():
            raise StorageError(
                f"{path} holds the data of OpenBao, Vault or another storage ({other}); "
                "nothing was changed: give holdfast a directory of its own"
            )


def single_server_file(path: Path) -> Path:
    """Return the path of the database file that a single server uses in directory `path`."""
    return path / _FILE


def read_single_server_state(path: Path) -> State | None:
    """Return the data that a server without `ha_storage` left in its SQLite file in `path`.

    Return None if there is no such file.

    Call `set_aside` once they are stored elsewhere. Raises StorageError.
    """
    file = path / _FILE
    if not file.exists():
        return None
    try:
        with closing(_connect(file)) as connection:
            _check(connection, file)
            if not _tables(connection):  # the server was killed during its first start
                return State()
            found = connection.execute("SELECT key, value FROM entries ORDER BY key")
            return State.load((key, (value, 0)) for key, value in found)
    except sqlite3.Error as error:
        raise StorageError(f"cannot read {file}: {error}") from None


def set_aside(path: Path) -> None:
    """Rename a single server's SQLite file with the suffix ".before-ha_storage", once its values are migrated."""
    (path / _FILE).rename(path / f"{_FILE}.before-ha_storage")
    release_reserve(path)
    sync(path)


def _connect(file: Path) -> sqlite3.Connection:
    # unix-excl limits access to one process, which keeps the log's index in memory. With a memory-mapped index file, a
    # full copy-on-write disk would kill the process with SIGBUS. isolation_level=None leaves transaction control to
    # this code.
    address = f"{file.absolute().as_uri()}?vfs=unix-excl"
    return sqlite3.connect(address, uri=True, isolation_level=None, check_same_thread=False, cached_statements=32)


def _set_up(connection: sqlite3.Connection) -> None:
    for setting in ("journal_mode = WAL", "synchronous = FULL", "busy_timeout = 5000", "cell_size_check = ON"):
        connection.execute(f"PRAGMA {setting}")
    connection.execute("PRAGMA cache_size = -8192")  # KiB


def _check(connection: sqlite3.Connection, file: Path) -> None:
    """Raise StorageError if the SQLite file belongs to another program or a newer holdfast version.

    The file is not changed.
    """
    application, form = (
        connection.execute(f"PRAGMA {name}").fetchone()[0] for name in ("application_id", "user_version")
    )
    tables = _tables(connection)
    if application != _APPLICATION and (application or tables):
        raise StorageError(f"{file} is the database of another program; nothing was changed")
    if form > _SCHEMA_VERSION:
        raise StorageError(f"{file} was written by a later version of holdfast; nothing was changed")


def _tables(connection: sqlite3.Connection) -> int:
    found: int = connection.execute("SELECT count(*) FROM sqlite_master").fetchone()[0]
    return found


def _prepare(connection: sqlite3.Connection, file: Path) -> None:
    """Create the table if the database is new."""
    if not _tables(connection):
        connection.execute("BEGIN IMMEDIATE")
        connection.execute("CREATE TABLE entries (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID")
        connection.execute(f"PRAGMA application_id = {_APPLICATION}")
        connection.execute(f"PRAGMA user_version = {_SCHEMA_VERSION}")
        connection.execute("COMMIT")
        sync(file.parent)


def _read(connection: sqlite3.Connection, keys: list[str]) -> dict[str, bytes]:
    found: dict[str, bytes] = {}
    for start in range(0, len(keys), _KEYS_PER_QUERY):
        some = keys[start : start + _KEYS_PER_QUERY]
        marks = ", ".join("?" * len(some))
        found.update(connection.execute(f"SELECT key, value FROM entries WHERE key IN ({marks})", some))  # noqa: S608
    return found


def _keys(connection: sqlite3.Connection, prefix: str, after: str, limit: int) -> list[str]:
    condition, values = "key >= ? AND key > ?", [prefix, after]
    end = end_of(prefix)
    if end is not None:
        condition, values = condition + " AND key < ?", [*values, end]
    query = f"SELECT key FROM entries WHERE {condition} ORDER BY key LIMIT ?"  # noqa: S608
    return [key for (key,) in connection.execute(query, [*values, limit])]


def _children(connection: sqlite3.Connection, prefix: str, after: str, limit: int) -> list[str]:
    end = end_of(prefix)
    below = "" if end is None else "AND key < ?"
    query = f"SELECT key FROM entries WHERE key >= ? {below} ORDER BY key LIMIT ?"  # noqa: S608

    def page(first: str, size: int) -> list[str]:
        values = (first, size) if end is None else (first, end, size)
        return [key for (key,) in connection.execute(query, values)]

    return children(page, prefix, after, limit)
