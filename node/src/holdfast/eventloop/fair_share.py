# SPDX-License-Identifier: Apache-2.0
"""What strangers ask for costs the event loop a small part of each of its rounds, however many they are and however fast they ask.

A stranger is a client that has shown no valid token: requests without one, and TLS handshakes.
"""

from __future__ import annotations

import asyncio
from collections import deque

_EACH = 4  # requests or handshakes of strangers in one round of the loop, each well below a millisecond

_Waiting = dict[str, deque[asyncio.Future[None]]]  # by address; the next in turn comes first


class FairScheduler:
    """Shared by all listeners. Used on the event loop only."""

    def __init__(self) -> None:
        self._left = _EACH
        self._running = False  # whether the next round is going to be noticed
        self._first: _Waiting = {}
        self._then: _Waiting = {}

    async def turn(self, address: str, *, hurried: bool = False) -> None:
        """Return in this round of the loop or a later one, in turn with other addresses.

        `hurried`: the client has not waited for its last answer, so those who have come first.
        """
        loop = asyncio.get_running_loop()
        if not self._running:
            self._running = True
            loop.call_soon(self._next)
        if self._left > 0:
            self._left -= 1
            return
        future = loop.create_future()
        (self._then if hurried else self._first).setdefault(address, deque()).append(future)
        await future

    def _next(self) -> None:
        """A round has begun."""
        self._left = _EACH
        while self._left > 0 and (queues := self._first or self._then):
            address = next(iter(queues))
            queue = queues.pop(address)
            future = queue.popleft()
            if queue:
                queues[address] = queue  # behind the others
            if not future.done():  # who has gone takes nothing
                future.set_result(None)
                self._left -= 1
        self._running = self._left < _EACH
        if self._running:
            asyncio.get_running_loop().call_soon(self._next)
