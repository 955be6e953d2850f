# SPDX-License-Identifier: Apache-2.0
"""A cheap time limit for requests. One timer serves all of them, whereas asyncio.timeout sets one for each."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable
from typing import Any, TypeVar

T = TypeVar("T")
_CLEANUP_THRESHOLD = 1000  # The number of finished jobs that may accumulate before a cleanup.


class _Job:
    __slots__ = ("due", "expired", "task")

    def __init__(self, due: float, task: asyncio.Task[Any] | None) -> None:
        self.due = due
        self.task = task  # None once the job has finished
        self.expired = False


class TimeLimit:
    """A timeout for coroutines, which cancels each one after `limit` seconds (0: no limit)."""

    def __init__(self, limit: float) -> None:
        self.limit = limit
        self._jobs: deque[_Job] = deque()  # Oldest first, since all have the same limit.
        self._full = _CLEANUP_THRESHOLD
        self._timer: asyncio.TimerHandle | None = None

    def __len__(self) -> int:
        """Return the number of `run` calls whose deadlines are tracked, including finished ones that are not cleaned up
        yet.
        """
        return len(self._jobs)

    async def run(self, work: Awaitable[T]) -> T:
        """Return the result of `work`. If it takes too long, cancel it and raise TimeoutError."""
        if not self.limit:
            return await work
        job = self._begin()
        try:
            return await work
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if job.expired and task is not None and task.uncancel() == 0:
                raise TimeoutError from None
            raise
        finally:
            job.task = None

    def _begin(self) -> _Job:
        jobs, loop = self._jobs, asyncio.get_running_loop()
        while jobs and jobs[0].task is None:
            jobs.popleft()
        if len(jobs) >= self._full:  # One slow job keeps all later finished ones in the queue.
            self._jobs = jobs = deque(job for job in jobs if job.task is not None)
            self._full = 2 * len(jobs) + _CLEANUP_THRESHOLD
        job = _Job(loop.time() + self.limit, asyncio.current_task(loop))
        jobs.append(job)
        if self._timer is None:
            self._timer = loop.call_later(self.limit, self._expire, loop)
        return job

    def _expire(self, loop: asyncio.AbstractEventLoop) -> None:
        self._timer = None
        now = loop.time()
        while self._jobs:
            job = self._jobs[0]
            if job.task is not None:
                if job.due > now:
                    self._timer = loop.call_at(job.due, self._expire, loop)
                    return
                job.expired = True
                job.task.cancel()
            self._jobs.popleft()
