# SPDX-License-Identifier: Apache-2.0
"""Storage in tests: one that takes its time, what an engine sees of one, and looks at everything in it."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from random import Random
from typing import Protocol

from holdfast.barrier.barrier import Barrier, View
from holdfast.barrier.keyring import Keyring
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import Item, Storage, StorageError, Unavailable, Version

_KEYRING = Keyring.generate()


class Slow:
    """As `inmem`, but like a database: others run before and after every read and write, now and then for up to 50 ms.

    `failing` is the share of calls that fail, with nothing changed; it may be set at any time.
    """

    storage_type = "inmem"
    steady = False
    value_limit = 0
    shared = False
    high_availability = membership = snapshots = None

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Nothing replaces it."""

    async def reserve(self, cluster_id: str) -> None:
        """Nothing is shared."""

    async def give_back(self, cluster_id: str) -> None:
        """Nothing is shared."""

    def __init__(self, seed: int = 1, failing: float = 0.0) -> None:
        self.failing = failing
        self._inner = InmemStorage()
        self._random = Random(seed)

    async def start(self) -> None:
        """There is nothing to open."""

    async def stop(self) -> None:
        """There is nothing to close."""

    async def _pass(self, *, fail: bool = True) -> None:
        chance = self._random.random()
        await asyncio.sleep(0.05 if chance < 0.001 else 0.001 if chance < 0.02 else 0)
        if fail and self._random.random() < self.failing:
            raise StorageError("the database is away")

    async def get(self, key: str) -> Item | None:
        await self._pass()
        found = await self._inner.get(key)
        await self._pass()
        return found

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        await self._pass()
        async for page in self._inner.scan(prefix, after):
            for start in range(0, len(page), 7):  # pages are small, so that much happens between them
                await self._pass()
                yield page[start : start + 7]

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        await self._pass()
        found = await self._inner.list(prefix, after, limit)
        await self._pass()
        return found

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        await self._pass()
        version = await self._inner.transaction(dict(preconditions), dict(puts), list(deletes))
        await self._pass(fail=False)
        return version

    async def read_barrier(self) -> None:
        await self._pass()


class SlowTable:
    """A `storage.database.Table` in one map: its calls overtake each other, and fail at random with nothing changed."""

    longest_key = 32_768
    owned = True
    epoch = 0

    def __init__(self, seed: int = 1, failing: float = 0.0) -> None:
        self._rows: dict[str, bytes] = {}
        self._random = Random(seed)
        self.failing = failing

    async def open(self) -> None:
        """There is nothing to open."""

    async def close(self) -> None:
        """There is nothing to close."""

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Nothing replaces it."""

    async def room(self) -> float:
        """There is no limit."""
        return math.inf

    async def confirm(self) -> None:
        await self._pass()

    async def _pass(self, *, fail: bool = True) -> None:
        for _ in range(self._random.choice((0, 1, 1, 2, 9))):
            await asyncio.sleep(0)
        if self._random.random() < 0.02:
            await asyncio.sleep(0.002)
        if fail and self._random.random() < self.failing:
            raise Unavailable("the database is away")

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        await self._pass()
        found = {key: self._rows[key] for key in keys if key in self._rows}
        await self._pass()
        return found

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        await self._pass()
        return sorted(key for key in self._rows if key.startswith(prefix) and key > after)[:limit]

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        return {prefix for prefix in prefixes if await self.keys(prefix, "", 1)}

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        await self._pass()
        heads = {key[len(prefix) :].partition("/")[:2] for key in self._rows if key.startswith(prefix)}
        return sorted(child for child in map("".join, heads) if child > after)[: limit or None]

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        await self._pass()
        self._rows.update(puts)
        for key in deletes:
            self._rows.pop(key, None)
        await self._pass(fail=False)


class Readable(Protocol):
    """A storage, a barrier or a view."""

    async def get(self, key: str) -> Item | None: ...

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]: ...


def view_of(storage: Storage) -> View:
    """All of a storage, as an engine sees its mount; every view has the same keys."""
    barrier = Barrier(storage)
    barrier.open(_KEYRING)
    return barrier.view("")


async def keys_of(storage: Readable, prefix: str = "") -> list[str]:
    """Every key that starts with `prefix`."""
    return [key async for page in storage.scan(prefix) for key in page]


async def value_of(storage: Readable, key: str) -> bytes:
    """The value at `key`, which must be there."""
    item = await storage.get(key)
    assert item is not None, f"there is nothing at {key}"
    return item.value


async def values_of(storage: Readable, prefix: str = "") -> dict[str, bytes]:
    """Every value below `prefix` by its key."""
    return {key: await value_of(storage, key) for key in await keys_of(storage, prefix)}
