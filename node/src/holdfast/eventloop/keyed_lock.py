# SPDX-License-Identifier: Apache-2.0
"""Per-key locks that serialise writers, so that a busy token, policy or secret causes no wasted consensus rounds."""

from __future__ import annotations

import asyncio
from types import TracebackType


class KeyedLock:
    """A set of FIFO locks by name, used as `async with locks.turn(name):`. An unused name takes no memory."""

    def __init__(self) -> None:
        self._locks: dict[str, tuple[asyncio.Lock, list[None]]] = {}  # name -> (lock, one item per holder or waiter)

    def __len__(self) -> int:
        """Return the number of locks that are currently held or waited for."""
        return len(self._locks)

    def __contains__(self, name: str) -> bool:
        return name in self._locks

    def turn(self, name: str) -> KeyedLockHold:
        """Return a context manager that holds the lock for `name`."""
        return KeyedLockHold(self._locks, name)


class KeyedLockHold:
    """The async context manager that acquires and releases one name of a `KeyedLock`."""

    __slots__ = ("_lock", "_locks", "_name")

    def __init__(self, locks: dict[str, tuple[asyncio.Lock, list[None]]], name: str) -> None:
        self._locks = locks
        self._name = name

    async def __aenter__(self) -> None:
        known = self._locks.get(self._name)
        if known is None:
            known = self._locks[self._name] = asyncio.Lock(), []
        self._lock, there = known
        there.append(None)
        try:
            await self._lock.acquire()
        except BaseException:
            self._leave()
            raise

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._lock.release()
        self._leave()

    def _leave(self) -> None:
        there = self._locks[self._name][1]
        there.pop()
        if not there:
            del self._locks[self._name]
