# SPDX-License-Identifier: Apache-2.0
"""Storage test doubles that are slow or unreliable, and helpers that read a storage's contents."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from random import Random
from typing import Protocol

import pytest

from holdfast.barrier.barrier import Barrier, View
from holdfast.barrier.keyring import Keyring
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import Item, Storage, StorageError, Unavailable, Version

_KEYRING = Keyring.generate()


class Slow:
    """In-memory storage that yields before and after every call, sometimes for up to 50 ms, like a database.

    `failing` is the fraction of calls that fail without effect. It may be changed at any time.
    """

    storage_type = "inmem"
    steady = False
    value_limit = 0
    shared = False
    high_availability = membership = snapshots = None

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Ignore the listener: the state is never replaced."""

    async def reserve(self, cluster_id: str) -> None:
        """Do nothing: the storage is not shared."""

    async def give_back(self, cluster_id: str) -> None:
        """Do nothing: the storage is not shared."""

    def __init__(self, seed: int = 1, failing: float = 0.0) -> None:
        self.failing = failing
        self._inner = InmemStorage()
        self._random = Random(seed)

    async def start(self) -> None:
        """Do nothing: there is nothing to open."""

    async def stop(self) -> None:
        """Do nothing: there is nothing to close."""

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
    """An in-memory `storage.database.Table` whose calls complete out of order and randomly fail without effect."""

    longest_key = 32_768
    owned = True
    epoch = 0

    def __init__(self, seed: int = 1, failing: float = 0.0) -> None:
        self._rows: dict[str, bytes] = {}
        self._random = Random(seed)
        self.failing = failing

    async def open(self) -> None:
        """Do nothing: there is nothing to open."""

    async def close(self) -> None:
        """Do nothing: there is nothing to close."""

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Ignore the listener: the state is never replaced."""

    async def room(self) -> float:
        """Report unlimited free space."""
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
    """Return a view of the whole storage, as an engine sees its mount. All such views use the same encryption keys."""
    barrier = Barrier(storage)
    barrier.open(_KEYRING)
    return barrier.view("")


async def keys_of(storage: Readable, prefix: str = "") -> list[str]:
    """Return every key that starts with `prefix`."""
    return [key async for page in storage.scan(prefix) for key in page]


async def value_of(storage: Readable, key: str) -> bytes:
    """Return the value at `key`, which must exist."""
    item = await storage.get(key)
    assert item is not None, f"there is nothing at {key}"
    return item.value


async def values_of(storage: Readable, prefix: str = "") -> dict[str, bytes]:
    """Return all keys under `prefix` with their values."""
    return {key: await value_of(storage, key) for key in await keys_of(storage, prefix)}


# The parameters of a fixture that runs its tests on both. The second run belongs to the slow suite.
BACKENDS = [InmemStorage, pytest.param(Slow, marks=pytest.mark.slow)]
