# SPDX-License-Identifier: Apache-2.0
"""Threads for slow computations, such as password hashes and RSA keys.

Each pool may always use half of the cores. All pools share the other half, but only while the event loop has little
to do. The threads keep the normal priority: one with a lower priority could lose its core while it holds the
interpreter's lock, and so stop the event loop.
"""

from __future__ import annotations

import asyncio
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

_INTERVAL_S = 0.1  # The shortest time over which the event loop's load is measured.
_BUSY_SHARE = 0.2  # The event loop is busy if it uses more than this share of a core.

T = TypeVar("T")


class Cores:
    """The division of the machine's cores between the pools and the event loop."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.for_each_pool = max(1, count // 2)
        self._shared = threading.Semaphore(count - self.for_each_pool)
        self._borrowers: list[ComputePool] = []  # One item for each shared core in use.
        self._is_loop_busy = False
        self._measured_at = time.monotonic()
        self._loop_seconds = time.thread_time()

    def measure_loop(self) -> None:
        """Record whether the event loop was busy since the last measurement. Call this in its thread."""
        now = time.monotonic()
        elapsed = now - self._measured_at
        if elapsed < _INTERVAL_S:
            return
        loop_seconds = time.thread_time()
        self._is_loop_busy = loop_seconds - self._loop_seconds > elapsed * _BUSY_SHARE
        self._measured_at = now
        self._loop_seconds = loop_seconds

    def available_to(self, pool: ComputePool) -> int:
        """Return the number of cores that `pool` may use now, including those that it is using."""
        if self._is_loop_busy:
            return self.for_each_pool
        return self.count - sum(borrower is not pool for borrower in self._borrowers.copy())

    def take_shared(self, pool: ComputePool) -> bool:
        """Take one of the shared cores if it is free and the event loop is not busy. Return whether it was taken."""
        if self._is_loop_busy or not self._shared.acquire(blocking=False):
            return False
        self._borrowers.append(pool)
        return True

    def release_shared(self, pool: ComputePool) -> None:
        """Give back the core of `take_shared`."""
        self._borrowers.remove(pool)
        self._shared.release()


def usable_cores() -> int:
    """Return the number of cores on which this process may run."""
    if hasattr(os, "sched_getaffinity"):  # macOS does not have it.
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


_CORES = Cores(usable_cores())


class ComputePool:
    """A pool of threads for one kind of work, so that it never waits for another kind."""

    def __init__(self, name: str, cores: Cores = _CORES) -> None:
        self._cores = cores
        self._own_cores = threading.Semaphore(cores.for_each_pool)
        self._threads = ThreadPoolExecutor(cores.count, name)

    def capacity(self) -> int:
        """Return how many computations can run at once now. Call this in the event loop's thread."""
        self._cores.measure_loop()
        return self._cores.available_to(self)

    async def run(self, work: Callable[[], T]) -> T:
        """Return the result of `work`, which runs in a thread."""
        self._cores.measure_loop()
        try:
            return await asyncio.wrap_future(self._threads.submit(self._on_a_core, work))
        finally:
            self._cores.measure_loop()

    def _on_a_core(self, work: Callable[[], T]) -> T:
        if self._cores.take_shared(self):
            try:
                return work()
            finally:
                self._cores.release_shared(self)
        with self._own_cores:
            return work()
