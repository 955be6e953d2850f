# SPDX-License-Identifier: Apache-2.0
"""A `Storage` on top of a database that only this process writes, shared by the `file` and `postgresql` backends.

Writes use group commit: while one group is being committed, the next one accumulates. Values are cached in memory, up
to a limit, for as long as this process owns the table (`Table.owned`).
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import time
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Protocol

from holdfast.storage.space_freeing import is_freeing_space
from holdfast.storage.types import (
    ABSENT,
    PAGE,
    EntryTooLarge,
    Item,
    NoSpace,
    NotLeader,
    OutcomeUnknown,
    PreconditionFailed,
    StorageError,
    Unavailable,
    Version,
)

log = logging.getLogger("holdfast.storage")

MAX_KEY = 32_768  # bytes, as in Raft storage
_GROUP_SIZE = 1_000  # maximum transactions per commit
_GROUP_BYTES = 16_777_216  # maximum size of the values in one commit
_CACHE_BYTES = 33_554_432  # maximum size of the cached keys and values
_ITEM_OVERHEAD_BYTES = 200  # bytes per cached item in addition to its key and value
STORAGE_REVERTED = "the storage has gone back to an earlier state, which is being loaded; try again"
_STOPPED = "the server is stopping"
_FULL = "the disk is nearly full: writes are refused until there is room"
_UNEXPECTED = "an unexpected storage error occurred; see the server's log"
_GROUP_ERRORS = (
    Unavailable,
    NoSpace,
    NotLeader,
    OutcomeUnknown,
)  # errors that affect the whole group, not one transaction


class Table(Protocol):
    """A table of keys and values in a database, sorted by code point.

    Any call may raise StorageError or Unavailable.
    """

    @property
    def longest_key(self) -> int:
        """Return the maximum length of a new key in bytes."""

    @property
    def owned(self) -> bool:
        """Return whether only this process can write to the table now, so that reads may be cached."""

    @property
    def epoch(self) -> int:
        """Return a number that changes whenever this process becomes, or stops being, the table's only writer.

        Values read before such a change are stale.
        """

    async def open(self) -> None:
        """Connect to the database, and create its tables if they are missing.

        Raises StorageError if the data belongs to another program.
        """

    async def close(self) -> None: ...

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Register `listener` to be called if the database loses acknowledged writes, for example in a failover.

        `epoch` has already changed when it is called.
        """

    async def confirm(self) -> None:
        """Confirm that this process owned the table at some point after the call began.

        Raises TakenOver or NotLeader if another process owns it.
        """

    async def room(self) -> float:
        """Return how many more bytes of values the database has space for. A result below 1 means that it is full.

        This excludes the space that is reserved for deletions (storage/space_freeing.py).
        """

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """Return the values of the keys that exist."""

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return up to `limit` sorted keys that start with `prefix` and follow `after`."""

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return the sorted immediate children of `prefix`, like `Storage.list`."""

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """Return those of `prefixes` under which at least one key is stored."""

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        """Write and delete keys atomically and durably. May also raise NoSpace or OutcomeUnknown.

        `epoch` is the epoch in which the preconditions were checked. If it has changed, nothing is written, and
        TakenOver or NotLeader is raised.
        """


class _Transaction:
    __slots__ = ("deletes", "done", "frees", "preconditions", "puts", "size")

    def __init__(
        self,
        preconditions: Mapping[str, Version],
        puts: Mapping[str, bytes],
        deletes: Collection[str],
        done: asyncio.Future[Version],
    ) -> None:
        self.preconditions = preconditions
        self.puts = puts
        self.deletes = deletes
        self.done = done
        self.size = sum(map(len, puts.values()))
        self.frees = is_freeing_space() or not puts


_Group = list[_Transaction]


def version_of(value: bytes) -> Version:
    """Return the version of a value, which is its hash.

    OpenBao's table has no version column. A hash works because the barrier never produces the same ciphertext twice.
    Versions stay in this process: they are neither stored nor sent to another server.
    """
    return Version(hashlib.sha256(value).digest()[:16])


class Cache:
    """An LRU cache of items by key, which stores None for a key that is known to be absent.

    A write can overtake a read. Each read therefore starts with `reading`, and its result is cached only if no write of
    that key was in progress at any time since.
    """

    def __init__(self, limit: int = _CACHE_BYTES) -> None:
        self._limit = limit
        self._items: OrderedDict[str, Item | None] = OrderedDict()
        self._size = 0
        self._writing: dict[str, int] = {}  # key -> number of writes in progress
        self._reading: dict[str, set[object]] = {}

    def get(self, key: str, default: Any) -> Any:
        """Return the cached item, None if the key is known to be absent, or `default` if it is not cached."""
        found = self._items.get(key, default)
        if found is not default:
            self._items.move_to_end(key)
        return found

    def reading(self, keys: Iterable[str]) -> dict[str, object]:
        """Note that a database read of `keys` is starting.

        A concurrent write can then keep its result out of the cache.

        Return one marker per key, to pass to `read` with the result.
        """
        marks: dict[str, object] = {}
        for key in keys:
            if key not in self._writing:
                mark = marks[key] = object()
                self._reading.setdefault(key, set()).add(mark)
        return marks

    def read(self, marks: Mapping[str, object], found: Mapping[str, Item] | None) -> None:
        """Cache the result of a database read, except for keys that were written during it.

        `marks` is the result of `reading`. `found` is None if the read failed.
        """
        for key, mark in marks.items():
            others = self._reading.get(key)
            if others is None or mark not in others:
                continue  # a write of the key has begun meanwhile
            others.discard(mark)
            if not others:
                del self._reading[key]
            if found is not None:
                self._put(key, found.get(key))

    def writing(self, keys: Iterable[str]) -> None:
        """Register the start of a write of `keys`. Their reads in progress will not be cached."""
        for key in keys:
            self._writing[key] = self._writing.get(key, 0) + 1
            self._reading.pop(key, None)

    def written(self, items: Mapping[str, Item | None], *, known: bool) -> None:
        """Cache the `items` of a database write that has ended.

        If its outcome is not `known`, evict their keys instead.
        """
        for key, item in items.items():
            left = self._writing.pop(key) - 1
            if left:
                self._writing[key] = left
            self._drop(key)
            if known and not left:
                self._put(key, item)

    def clear(self) -> None:
        """Empty the cache. Reads in progress will not be cached."""
        self._items.clear()
        self._reading.clear()
        self._size = 0

    def _drop(self, key: str) -> None:
        if key in self._items:
            self._size -= _weight(key, self._items.pop(key))

    def _put(self, key: str, item: Item | None) -> None:
        self._drop(key)
        weight = _weight(key, item)
        if weight > self._limit // 8:
            return
        self._items[key] = item
        self._size += weight
        while self._size > self._limit:
            oldest, gone = self._items.popitem(last=False)
            self._size -= _weight(oldest, gone)


def _weight(key: str, item: Item | None) -> int:
    return _ITEM_OVERHEAD_BYTES + len(key) + (len(item.value) if item is not None else 0)


_UNKNOWN = object()


class Database:
    """A single-process `Backend` on top of `table`, without high availability, membership or snapshots."""

    steady = False
    value_limit = 0
    shared = False
    high_availability = membership = snapshots = None

    def __init__(self, storage_type: str, table: Table, cache: int = _CACHE_BYTES) -> None:
        self.storage_type = storage_type
        self._table = table
        self._cache = Cache(cache)
        self._epoch = table.epoch  # the epoch of the cached items
        self._waiting: list[_Transaction] = []
        self._worker: asyncio.Task[None] | None = None
        self._stopped = False
        self._listeners: list[Callable[[], None]] = []
        self._times_replaced = 0
        table.on_replaced(self._replaced)
        self.written_at = float("-inf")  # monotonic time of the last successful write

    async def start(self) -> None:
        """Open the table. Raises StorageError."""
        await self._table.open()

    async def stop(self) -> None:
        """Finish the commit in progress, fail the queued transactions and close the table."""
        self._stopped = True
        for waiting in self._waiting:
            _fail(waiting, StorageError(_STOPPED))
        self._waiting.clear()
        if self._worker is not None:
            await asyncio.gather(self._worker, return_exceptions=True)
        await self._table.close()

    async def reserve(self, cluster_id: str) -> None:
        """Do nothing, because only storage that several servers share has to be reserved for a cluster."""

    async def give_back(self, cluster_id: str) -> None:
        """Do nothing, because only storage that several servers share has a reservation to release."""

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Register `listener` for when the database reverts to an earlier state and loses acknowledged writes."""
        self._listeners.append(listener)

    def _replaced(self) -> None:
        """Fail the queued transactions and notify the listeners.

        This is called when the database has lost acknowledged writes, as after a failover.

        Those transactions are based on data that is gone, and may be encrypted with keys that are gone too.
        """
        self._times_replaced += 1
        for waiting in self._waiting:
            _fail(waiting, Unavailable(STORAGE_REVERTED))
        self._waiting.clear()
        for listener in self._listeners:
            listener()

    def _usable_cache(self) -> Cache | None:
        """Return the cache, or None unless this process owns the table. A stale cache is cleared first."""
        owned, epoch = self._table.owned, self._table.epoch
        if not owned or epoch != self._epoch:
            self._cache.clear()
            self._epoch = epoch
        return self._cache if owned else None

    async def get(self, key: str) -> Item | None:
        """Return the item at `key`, or None. See `Storage.get`."""
        cache = self._usable_cache()
        if cache is not None:
            found = cache.get(key, _UNKNOWN)
            if found is not _UNKNOWN:
                item: Item | None = found
                return item
        return (await self._read((key,))).get(key)

    async def get_many(self, keys: Sequence[str]) -> dict[str, Item]:
        """Return the items for the keys that exist. See `bulk.get_many`."""
        return await self._read(keys) if keys else {}

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """Return those of `prefixes` under which at least one key is stored. See `bulk.occupied`."""
        return await self._table.occupied(prefixes) if prefixes else set()

    async def _read(self, keys: Collection[str]) -> dict[str, Item]:
        kept, found = self._usable_cache(), None
        cache, epoch = self._cache, self._epoch
        marks = cache.reading(keys) if kept is not None else {}
        try:
            values = await self._table.read(keys)
            found = {key: Item(value, version_of(value)) for key, value in values.items()}
            return found
        finally:
            self._usable_cache()  # drops the markers if ownership was lost meanwhile
            cache.read(marks, found if self._epoch == epoch else None)

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Yield sorted pages of the keys that start with `prefix`. See `Storage.scan`."""
        full = True
        while full and (keys := await self._table.keys(prefix, after, PAGE)):
            full = len(keys) == PAGE
            yield keys
            after = keys[-1]

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the sorted immediate children of `prefix`. See `Storage.list`."""
        return await self._table.children(prefix, after, limit)

    async def read_barrier(self) -> None:
        """Confirm that this process is the database's only writer. The first call makes it the writer."""
        await self._table.confirm()

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Atomically store `puts` and remove `deletes` if the preconditions hold. See `Storage.transaction`."""
        if self._stopped:
            raise StorageError(_STOPPED)
        for keys, longest in ((puts, self._table.longest_key), (deletes, MAX_KEY)):
            if any(len(key.encode("utf-8")) > longest for key in keys):
                raise EntryTooLarge(f"put failed due to key being too large, max key size is {longest}")
        if not self._table.owned:
            await self.read_barrier()
        done: asyncio.Future[Version] = asyncio.get_running_loop().create_future()
        self._waiting.append(_Transaction(preconditions, puts, deletes, done))
        if self._worker is None or self._worker.done():
            self._worker = asyncio.get_running_loop().create_task(self._work())
        return await done

    async def try_write(self) -> None:
        """Test that the table accepts writes, using an empty transaction. Raises like `transaction`."""
        await self.transaction({}, {})

    # -- committing

    async def _work(self) -> None:
        while self._waiting:
            group = self._next()
            try:
                await self._settle(group)
            except BaseException:
                for transaction in group:
                    _fail(transaction, OutcomeUnknown(_STOPPED))
                raise

    async def _settle(self, group: _Group, *, doubtful: bool = False) -> None:
        """Commit a `group` of transactions in one database write.

        If the database rejects it, retry each half, so that only the faulty transaction fails. `doubtful` means that
        the group may already have been committed, so a failed precondition proves nothing.
        """
        problem: StorageError
        try:
            return await self._commit(group, doubtful=doubtful)
        except _GROUP_ERRORS as error:
            for transaction in group:
                _fail(transaction, error)
            return
        except StorageError as error:
            problem = error
        except Exception as error:
            # Log only the type, because the message may contain keys or values.
            log.error("a write failed in an unexpected way", extra={"fields": {"error": type(error).__name__}})
            problem, doubtful = OutcomeUnknown(_UNEXPECTED), True
        if len(group) == 1:
            _fail(group[0], problem)
            return
        middle, replaced = len(group) // 2, self._times_replaced
        await self._settle(group[:middle], doubtful=doubtful)
        if replaced == self._times_replaced:
            await self._settle(group[middle:], doubtful=doubtful)
        else:
            for transaction in group[middle:]:
                _fail(transaction, Unavailable(STORAGE_REVERTED))

    def _next(self) -> _Group:
        group: _Group = []
        size = taken = 0
        for transaction in self._waiting:
            if len(group) == _GROUP_SIZE or (group and size + transaction.size > _GROUP_BYTES):
                break
            taken += 1
            if not transaction.done.done():  # otherwise its caller was cancelled
                group.append(transaction)
                size += transaction.size
        del self._waiting[:taken]
        return group

    async def _commit(self, group: _Group, *, doubtful: bool) -> None:
        """Commit the transactions together, evaluating them in order so that each sees the writes before it."""
        if not self._table.owned:
            await self._table.confirm()
        epoch = self._table.epoch
        now = await self._current({key for transaction in group for key in transaction.preconditions})
        changed: dict[str, Item | None] = {}
        committed: list[tuple[_Transaction, Version]] = []
        refused: list[tuple[_Transaction, StorageError]] = []
        room = 0.0 if all(transaction.frees for transaction in group) else await self._table.room()
        for transaction in group:
            failed = next((key for key, version in transaction.preconditions.items() if now[key] != version), None)
            if failed is not None:
                refused.append((transaction, OutcomeUnknown(_UNEXPECTED) if doubtful else PreconditionFailed(failed)))
                continue
            if not transaction.frees:
                room -= max(1, transaction.size)
                if room < 0:
                    refused.append((transaction, NoSpace(_FULL)))
                    continue
            version = ABSENT
            for key, value in transaction.puts.items():
                version = now[key] = version_of(value)
                changed[key] = Item(value, version)
            for key in transaction.deletes:
                now[key], changed[key] = ABSENT, None
            committed.append((transaction, version))
        if committed:
            await self._store(changed, epoch)
        for transaction, error in refused:  # only now, because the conflicting write had to be stored first
            _fail(transaction, error)
        for transaction, version in committed:
            if not transaction.done.done():
                transaction.done.set_result(version)

    async def _current(self, keys: Collection[str]) -> dict[str, Version]:
        cache, now, missing = self._usable_cache(), {}, []
        for key in keys:
            item: Any = cache.get(key, _UNKNOWN) if cache is not None else _UNKNOWN
            if item is _UNKNOWN:
                missing.append(key)
            else:
                now[key] = ABSENT if item is None else item.version
        if missing:
            found = await self._read(missing)
            for key in missing:
                now[key] = found[key].version if key in found else ABSENT
        return now

    async def _store(self, changed: Mapping[str, Item | None], epoch: int) -> None:
        puts = {key: item.value for key, item in changed.items() if item is not None}
        deletes = [key for key, item in changed.items() if item is None]
        cache = self._cache
        cache.writing(changed)
        known = False
        try:
            await self._table.write(puts, deletes, epoch)
            known, self.written_at = True, time.monotonic()
        finally:
            cache.written(changed, known=known and self._usable_cache() is not None and self._epoch == epoch)


def _fail(transaction: _Transaction, error: StorageError) -> None:
    if not transaction.done.done():
        transaction.done.set_exception(error)
