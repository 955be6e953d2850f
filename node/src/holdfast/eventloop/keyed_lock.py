# SPDX-License-Identifier: Apache-2.0
"""Writers of one thing, one after the other: a busy token, policy or secret costs no futile rounds through consensus."""

from __future__ import annotations

import asyncio
from types import TracebackType


class KeyedLock:
    """`async with queues.turn(name):` waits for those that came before under the same name. A name nobody uses costs nothing."""

    def __init__(self) -> None:
        self._locks: dict[str, tuple[asyncio.Lock, list[None]]] = {}  # the lock, and an item for each that is there

    def __len__(self) -> int:
        """How many names are in use."""
        return len(self._locks)

    def __contains__(self, name: str) -> bool:
        return name in self._locks

    def turn(self, name: str) -> KeyedLockHold:
        """One's place in the queue."""
        return KeyedLockHold(self._locks, name)


class KeyedLockHold:
    """See `KeyedLock`."""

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
