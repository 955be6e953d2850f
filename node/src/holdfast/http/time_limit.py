# SPDX-License-Identifier: Apache-2.0
"""A cheap time limit for requests. One timer serves all of them, whereas asyncio.timeout sets one for each."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from functools import cached_property
from typing import Any, TypeVar

T = TypeVar("T")


class TimeLimit:
    """A timeout for coroutines, which cancels each one after `limit` seconds (0: no limit).

    It belongs to one event loop, and a task may have only one call of `run` in progress.
    """

    def __init__(self, limit: float) -> None:
        self.limit = limit
        self._due: dict[Any, float] = {}  # The deadline of each task. Oldest first, since all have the same limit.
        self._timer: asyncio.TimerHandle | None = None

    def __len__(self) -> int:
        """Return the number of `run` calls whose deadlines are tracked."""
        return len(self._due)

    @cached_property
    def _loop(self) -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()  # This makes a system call each time.

    async def run(self, work: Awaitable[T]) -> T:
        """Return the result of `work`. If it takes too long, cancel it and raise TimeoutError."""
        if not self.limit:
            return await work
        loop = self._loop
        task = asyncio.current_task(loop)
        self._due[task] = loop.time() + self.limit
        if self._timer is None:
            self._timer = loop.call_later(self.limit, self._expire)
        try:
            return await work
        except asyncio.CancelledError:
            if task is not None and task not in self._due and task.uncancel() == 0:
                raise TimeoutError from None
            raise
        finally:
            self._due.pop(task, None)

    def _expire(self) -> None:
        self._timer = None
        now = self._loop.time()
        while self._due:
            task, due = next(iter(self._due.items()))
            if due > now:
                self._timer = self._loop.call_at(due, self._expire)
                return
            del self._due[task]
            task.cancel()
