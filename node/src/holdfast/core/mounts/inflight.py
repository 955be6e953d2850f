# SPDX-License-Identifier: Apache-2.0
"""Writes that engines are working on, so that what is taken away from below them leaves nothing behind."""

from __future__ import annotations

import asyncio

_LATEST = 10_000  # owners that are remembered after their write


class InflightWrites:
    """By owner: the UUID of a mount, or the id of a token's cubbyhole."""

    def __init__(self) -> None:
        self._counts: dict[str, int] = {}
        self._ended = asyncio.Event()
        self._latest: dict[str, None] = {}

    def begin(self, owner: str) -> None:
        """A write begins; `end` has to follow, whatever becomes of it."""
        self._counts[owner] = self._counts.get(owner, 0) + 1
        self._latest.pop(owner, None)  # it comes to the end
        self._latest[owner] = None
        if len(self._latest) > _LATEST:
            del self._latest[next(iter(self._latest))]

    def end(self, owner: str) -> None:
        """It is over."""
        if self._counts[owner] == 1:
            del self._counts[owner]
            self._ended.set()
        else:
            self._counts[owner] -= 1

    async def over(self, owner: str) -> None:
        """Wait for those that have begun."""
        while owner in self._counts:
            self._ended.clear()
            await self._ended.wait()

    def wrote(self, owner: str) -> bool:
        """Whether the owner has written anything lately."""
        return owner in self._latest or owner in self._counts
