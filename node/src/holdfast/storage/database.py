# SPDX-License-Identifier: Apache-2.0
"""A `Storage` over a database that only this process writes: what `file` and `postgresql` have in common.

Writes are committed in groups: while one group is on its way the next one gathers, so that many writers share a commit.
What was read or written stays in memory, up to a limit, for as long as the table belongs to this process (`Table.owned`).
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import time
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Protocol

from holdfast.storage.space_freeing import making_room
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
_GROUP_SIZE = 1_000  # transactions in one commit, at most
_GROUP_BYTES = 16_777_216  # of their values
_CACHE = 33_554_432  # bytes of keys and values that are kept
_ITEM = 200  # bytes that an item of the cache takes beside what it holds
WENT_BACK = "the storage has gone back to an earlier state, which is being loaded; try again"
_STOPPED = "the server is stopping"
_FULL = "the disk is nearly full: writes are refused until there is room"
_UNEXPECTED = "an unexpected error of the storage; see the server's log"
_ALL = (Unavailable, NoSpace, NotLeader, OutcomeUnknown)  # errors of the database, and not of what one caller writes


class Table(Protocol):
    """Keys and values in a database; keys sort by code points. Every call may raise Unavailable or StorageError."""

    @property
    def longest_key(self) -> int:
        """Bytes that a new key may have."""

    @property
    def owned(self) -> bool:
        """Whether nothing but this process writes to it now, so that what was read may be kept."""

    @property
    def epoch(self) -> int:
        """Changes whenever the table becomes this process's, or ceases to be: what was read before says nothing of now."""

    async def open(self) -> None:
        """Connect, and make what is missing. Raises StorageError for a place that is another program's."""

    async def close(self) -> None: ...

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Have `listener` told when the table holds less than it has acknowledged; `epoch` has changed then."""

    async def confirm(self) -> None:
        """Return when it was certain after this call began that this process owns the table.

        Raises TakenOver or NotLeader when another one does.
        """

    async def room(self) -> float:
        """Bytes of values that may be written now, so that what makes room still can (storage/space_freeing.py); below 1: none."""

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """The values of those that are there."""

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """See `Storage.scan`: one page."""

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        """See `Storage.list`."""

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """See `bulk.occupied`."""

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        """All of it, or nothing; durable when it returns. Raises NoSpace and OutcomeUnknown too.

        It was decided in `epoch`: in another one nothing is written, and TakenOver or NotLeader is raised.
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
        self.frees = making_room() or not puts


_Group = list[_Transaction]


def version_of(value: bytes) -> Version:
    """Of a value: its hash. A table of OpenBao's form has no column for one; what the barrier has encrypted never comes twice."""
    return Version(hashlib.blake2b(value, digest_size=16).digest())


class Cache:
    """Items by key, None for keys that are absent; the least recently used ones go first.

    A read may be overtaken by a write. So a read begins with `reading`, and its result is kept only when no write of that key
    was under way since.
    """

    def __init__(self, limit: int = _CACHE) -> None:
        self._limit = limit
        self._items: OrderedDict[str, Item | None] = OrderedDict()
        self._size = 0
        self._writing: dict[str, int] = {}  # keys whose write is under way: in how many groups
        self._reading: dict[str, set[object]] = {}

    def get(self, key: str, default: Any) -> Any:
        """The item, None when the key is known to be absent, `default` when nothing is known."""
        found = self._items.get(key, default)
        if found is not default:
            self._items.move_to_end(key)
        return found

    def reading(self, keys: Iterable[str]) -> dict[str, object]:
        """The database is being asked for `keys`; give the result to `read`."""
        marks: dict[str, object] = {}
        for key in keys:
            if key not in self._writing:
                mark = marks[key] = object()
                self._reading.setdefault(key, set()).add(mark)
        return marks

    def read(self, marks: Mapping[str, object], found: Mapping[str, Item] | None) -> None:
        """What `reading` has brought; None: it failed."""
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
        """A write of `keys` begins. Reads that are under way are not kept."""
        for key in keys:
            self._writing[key] = self._writing.get(key, 0) + 1
            self._reading.pop(key, None)

    def written(self, items: Mapping[str, Item | None], *, known: bool) -> None:
        """The write is over; not `known`: nobody can tell whether it has taken effect."""
        for key, item in items.items():
            left = self._writing.pop(key) - 1
            if left:
                self._writing[key] = left
            self._drop(key)
            if known and not left:
                self._put(key, item)

    def clear(self) -> None:
        """Forget everything; reads that are under way are not kept."""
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
    return _ITEM + len(key) + (len(item.value) if item is not None else 0)


_UNKNOWN = object()


class Database:
    """A `Storage` without high availability, membership and snapshots: the `Backend` of one process over `table`."""

    steady = False
    value_limit = 0
    shared = False
    high_availability = membership = snapshots = None

    def __init__(self, storage_type: str, table: Table, cache: int = _CACHE) -> None:
        self.storage_type = storage_type
        self._table = table
        self._cache = Cache(cache)
        self._epoch = table.epoch  # of what is in the cache
        self._waiting: list[_Transaction] = []
        self._worker: asyncio.Task[None] | None = None
        self._stopped = False
        self._listeners: list[Callable[[], None]] = []
        self._times_replaced = 0
        table.on_replaced(self._replaced)
        self.written_at = float("-inf")  # monotonic: when the table took a write last

    async def start(self) -> None:
        """Open the table. Raises StorageError."""
        await self._table.open()

    async def stop(self) -> None:
        """Commit what is under way, refuse what waits, and close."""
        self._stopped = True
        for waiting in self._waiting:
            _fail(waiting, StorageError(_STOPPED))
        self._waiting.clear()
        if self._worker is not None:
            await asyncio.gather(self._worker, return_exceptions=True)
        await self._table.close()

    async def reserve(self, cluster_id: str) -> None:
        """See `Backend.reserve`: nothing is shared."""

    async def give_back(self, cluster_id: str) -> None:
        """See `Backend.give_back`: nothing is shared."""

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """See `Backend.on_replaced`."""
        self._listeners.append(listener)

    def _replaced(self) -> None:
        """What waits was decided on a state that is gone, and perhaps encrypted with keys that are gone too."""
        self._times_replaced += 1
        for waiting in self._waiting:
            _fail(waiting, Unavailable(WENT_BACK))
        self._waiting.clear()
        for listener in self._listeners:
            listener()

    def _kept(self) -> Cache | None:
        """The cache, where it may be used."""
        owned, epoch = self._table.owned, self._table.epoch
        if not owned or epoch != self._epoch:
            self._cache.clear()
            self._epoch = epoch
        return self._cache if owned else None

    async def get(self, key: str) -> Item | None:
        """See `Storage.get`."""
        cache = self._kept()
        if cache is not None:
            found = cache.get(key, _UNKNOWN)
            if found is not _UNKNOWN:
                item: Item | None = found
                return item
        return (await self._read((key,))).get(key)

    async def get_many(self, keys: Sequence[str]) -> dict[str, Item]:
        """See `bulk.get_many`."""
        return await self._read(keys) if keys else {}

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """See `bulk.occupied`."""
        return await self._table.occupied(prefixes) if prefixes else set()

    async def _read(self, keys: Collection[str]) -> dict[str, Item]:
        kept, found = self._kept(), None
        cache, epoch = self._cache, self._epoch
        marks = cache.reading(keys) if kept is not None else {}
        try:
            values = await self._table.read(keys)
            found = {key: Item(value, version_of(value)) for key, value in values.items()}
            return found
        finally:
            self._kept()  # forgets the marks when the table was lost meanwhile
            cache.read(marks, found if self._epoch == epoch else None)

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """See `Storage.scan`."""
        full = True
        while full and (keys := await self._table.keys(prefix, after, PAGE)):
            full = len(keys) == PAGE
            yield keys
            after = keys[-1]

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """See `Storage.list`."""
        return await self._table.children(prefix, after, limit)

    async def read_barrier(self) -> None:
        """See `Storage.read_barrier`; the first one makes this process the owner of the table."""
        await self._table.confirm()

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """See `Storage.transaction`."""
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
        """Return when the table has taken a write, one that changes nothing. Raises as `transaction`."""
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
        """Commit `group`. When it is refused for what is in it, commit its halves: only the caller at fault gets the error.

        `doubtful`: it may have been committed before, so a precondition that fails says nothing.
        """
        problem: StorageError
        try:
            return await self._commit(group, doubtful=doubtful)
        except _ALL as error:
            for transaction in group:
                _fail(transaction, error)
            return
        except StorageError as error:
            problem = error
        except Exception as error:
            # Its text may hold keys or values.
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
                _fail(transaction, Unavailable(WENT_BACK))

    def _next(self) -> _Group:
        group: _Group = []
        size = taken = 0
        for transaction in self._waiting:
            if len(group) == _GROUP_SIZE or (group and size + transaction.size > _GROUP_BYTES):
                break
            taken += 1
            if not transaction.done.done():  # else its caller has gone
                group.append(transaction)
                size += transaction.size
        del self._waiting[:taken]
        return group

    async def _commit(self, group: _Group, *, doubtful: bool) -> None:
        """One after the other, as if each were alone: the state that each one meets holds what those before it wrote."""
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
        for transaction, error in refused:  # not before: what has changed the key is only now written
            _fail(transaction, error)
        for transaction, version in committed:
            if not transaction.done.done():
                transaction.done.set_result(version)

    async def _current(self, keys: Collection[str]) -> dict[str, Version]:
        cache, now, missing = self._kept(), {}, []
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
            cache.written(changed, known=known and self._kept() is not None and self._epoch == epoch)


def _fail(transaction: _Transaction, error: StorageError) -> None:
    if not transaction.done.done():
        transaction.done.set_exception(error)
