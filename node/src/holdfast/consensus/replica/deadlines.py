# SPDX-License-Identifier: Apache-2.0
"""Futures with a timeout that share one timer. A separate asyncio.timeout would take a tenth of a read's time."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any


class Deadlines:
    """A factory for futures that fail with `error()` after `limit` seconds. It needs a running event loop."""

    def __init__(self, limit: float, error: Callable[[], Exception]) -> None:
        self._limit = limit
        self._error = error
        self._loop = asyncio.get_running_loop()
        self._waiting: deque[tuple[float, asyncio.Future[Any]]] = deque()  # oldest first, which is deadline order
        self._timer: asyncio.TimerHandle | None = None

    def __len__(self) -> int:
        """Return the number of futures whose timeouts are being tracked."""
        return len(self._waiting)

    def future(self) -> asyncio.Future[Any]:
        """Return a new future whose timeout starts now."""
        waiting = self._waiting
        while waiting and waiting[0][1].done():
            waiting.popleft()
        future: asyncio.Future[Any] = self._loop.create_future()
        waiting.append((self._loop.time() + self._limit, future))
        if self._timer is None:
            self._timer = self._loop.call_later(self._limit, self._expire)
        return future

    def _expire(self) -> None:
        self._timer = None
        now = self._loop.time()
        while self._waiting:
            due, future = self._waiting[0]
            if not future.done():
                if due > now:
                    self._timer = self._loop.call_at(due, self._expire)
                    return
                future.set_exception(self._error())
            self._waiting.popleft()
