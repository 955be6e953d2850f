# SPDX-License-Identifier: Apache-2.0
"""A limit on the share of each event loop iteration that unauthenticated clients can use.

It covers TLS handshakes and requests without a valid token, and holds however many clients there are and however fast
they send.
"""

from __future__ import annotations

import asyncio
from collections import deque

_SLOTS_PER_ITERATION = 4  # unauthenticated requests or handshakes per loop iteration, each well under a millisecond

_Waiting = dict[str, deque[asyncio.Future[None]]]  # by address, in round-robin order


class FairScheduler:
    """A round-robin scheduler for unauthenticated work. All listeners share it, and only the event loop may use it."""

    def __init__(self) -> None:
        self._left = _SLOTS_PER_ITERATION
        self._running = False  # whether `_next` is scheduled for the next iteration
        self._first: _Waiting = {}
        self._then: _Waiting = {}

    async def turn(self, address: str, *, hurried: bool = False) -> None:
        """Wait until the unauthenticated client at `address` may use the event loop.

        Client addresses are served round-robin.

        Set `hurried` if the client sent this request before it got its previous response. Such requests are served
        last.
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
        """Wake as many waiting clients as may run in this iteration of the event loop."""
        self._left = _SLOTS_PER_ITERATION
        while self._left > 0 and (queues := self._first or self._then):
            address = next(iter(queues))
            queue = queues.pop(address)
            future = queue.popleft()
            if queue:
                queues[address] = queue  # move to the back
            if not future.done():  # a cancelled waiter uses no slot
                future.set_result(None)
                self._left -= 1
        self._running = self._left < _SLOTS_PER_ITERATION
        if self._running:
            asyncio.get_running_loop().call_soon(self._next)
