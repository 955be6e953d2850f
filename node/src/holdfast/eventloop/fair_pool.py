# SPDX-License-Identifier: Apache-2.0
"""The division of a pool's cores between client addresses."""

from __future__ import annotations

import asyncio
from collections import Counter, OrderedDict, deque
from collections.abc import Callable
from functools import partial
from itertools import islice
from typing import Any, NamedTuple, TypeVar

from holdfast.eventloop.compute import ComputePool

T = TypeVar("T")


class _Job(NamedTuple):
    work: Callable[[], Any]
    result: asyncio.Future[Any]


class FairPool:
    """A queue in front of a pool, which gives each free core to the waiting address that has the fewest.

    Addresses with equally many take turns. Only the event loop may use it.
    """

    def __init__(self, pool: ComputePool) -> None:
        self._pool = pool
        self._waiting: OrderedDict[str, deque[_Job]] = OrderedDict()  # By address, in the order of their turns.
        self._running: dict[asyncio.Task[Any], str] = {}  # The values are addresses.

    async def run(self, address: str, work: Callable[[], T]) -> T:
        """Return the result of `work`, which runs in a thread.

        If the caller is cancelled, waiting work is dropped. Work that has begun keeps its core until it ends.
        """
        result: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._waiting.setdefault(address, deque()).append(_Job(work, result))
        self._fill_cores()
        return await result

    def _fill_cores(self) -> None:
        while self._waiting and len(self._running) < self._pool.capacity():
            address = self._next_address()
            if job := self._take_job(address):
                task = asyncio.create_task(self._pool.run(job.work))
                self._running[task] = address
                task.add_done_callback(partial(self._finish, job))

    def _next_address(self) -> str:
        cores = Counter(self._running.values())
        candidates = islice(self._waiting, len(cores) + 1)  # Among so many, one has no core.
        return min(candidates, key=lambda address: cores[address])

    def _take_job(self, address: str) -> _Job | None:
        """Remove and return the first job of an address that is not cancelled."""
        jobs = self._waiting.pop(address)
        while jobs and jobs[0].result.cancelled():
            jobs.popleft()
        job = jobs.popleft() if jobs else None
        if jobs:
            self._waiting[address] = jobs
        return job

    def _finish(self, job: _Job, task: asyncio.Task[Any]) -> None:
        address = self._running.pop(task)
        if address in self._waiting:
            self._waiting.move_to_end(address)
        _pass_on(task, job.result)
        self._fill_cores()


def _pass_on(task: asyncio.Task[T], result: asyncio.Future[T]) -> None:
    if task.cancelled():
        result.cancel()
        return
    error = task.exception()  # asyncio logs an exception that nobody has retrieved.
    if result.cancelled():
        return
    if error is None:
        result.set_result(task.result())
    else:
        result.set_exception(error)
