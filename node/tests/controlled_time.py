# SPDX-License-Identifier: Apache-2.0
"""The clock and the event loop of the asynchronous unit tests.

Time passes when the loop has nothing to do: the clock then jumps to the next timer. So a sleep costs almost nothing,
and neither slow code nor a stalled process lets a timeout expire. While a thread works, idle time passes at its real
speed. The loop cannot see the work of other processes, so a test that awaits one needs the marker `real_clock`.

`datetime.now` and `time.perf_counter` remain real.
"""

from __future__ import annotations

import asyncio
import concurrent.futures.thread
import heapq
import itertools
import math
import select
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import uvloop

from holdfast.eventloop import clock as raft_clock

_READING_S = 1e-6  # Two readings of the clock always differ.
_ITERATION_S = 2e-5  # Timers also fire while a task keeps the loop busy.
_QUIET_ITERATIONS = 3  # uvloop's own callbacks are invisible here, and need a few iterations.
_THREAD_STEP_S = 0.004
# Before a jump, the kernel gets this share of it in real time, to deliver what was sent on loopback.
_GRACE_SHARE = 0.05
_LONGEST_GRACE_S = 0.5


class Clock:
    """A monotonic clock that the loop advances, with a record of the work that goes on outside the loop."""

    def __init__(self) -> None:
        self.now = 0.0
        self.installed = False
        self._jobs: set[Any] = set()
        self._earlier_threads: set[threading.Thread] = set()

    def read(self) -> float:
        self.now += _READING_S
        return self.now

    def install(self, patch: pytest.MonkeyPatch) -> None:
        """Replace the monotonic clock, the wall clock and Raft's clock for one test."""
        self.now = max(self.now, time.monotonic())
        self._jobs = set()
        self._earlier_threads = set(threading.enumerate())
        wall_offset = math.floor(time.time()) - self.now  # Rounding to seconds gives the same result in each run.
        patch.setattr(self, "installed", True)
        patch.setattr(time, "monotonic", self.read)
        patch.setattr(raft_clock, "now", self.read)
        patch.setattr(time, "time", lambda: self.read() + wall_offset)
        patch.setattr(time, "time_ns", lambda: int((self.read() + wall_offset) * 1e9))
        patch.setattr(ThreadPoolExecutor, "submit", self.tracking(ThreadPoolExecutor.submit))
        patch.setattr(asyncio, "wrap_future", self.tracking(asyncio.wrap_future))

    def tracking(self, start_job: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a function that returns a future, so that the clock does not jump until that is done."""

        def start_tracked_job(*arguments: Any, **options: Any) -> Any:
            future = start_job(*arguments, **options)
            self._jobs.add(future)
            future.add_done_callback(self._jobs.discard)
            return future

        return start_tracked_job

    def may_jump(self) -> bool:
        new_threads = set(threading.enumerate()) - self._earlier_threads
        return not self._jobs and not any(map(_may_be_working, new_threads))


def _may_be_working(thread: threading.Thread) -> bool:
    if thread in concurrent.futures.thread._threads_queues:
        return False  # The jobs of a pool are tracked instead.
    if thread.name == "raft-journal" and (write := getattr(thread, "_target", None)):
        return write.__self__._flushing
    return True


CLOCK = Clock()


class ControlledLoop(uvloop.Loop):
    """The server's event loop, with timers that follow CLOCK."""

    run_in_executor = CLOCK.tracking(uvloop.Loop.run_in_executor)

    def __init__(self) -> None:
        super().__init__()
        self._timers: list[tuple[float, int, asyncio.TimerHandle]] = []
        self._order = itertools.count()
        self._quiet_iterations = 0
        self._advancing = False

    def time(self) -> float:
        return CLOCK.read()

    def call_soon(self, callback: Any, *arguments: Any, context: Any = None) -> Any:
        self._quiet_iterations = 0
        return super().call_soon(callback, *arguments, context=context)

    def call_later(self, delay: float, callback: Any, *arguments: Any, context: Any = None) -> Any:
        return self.call_at(CLOCK.now + delay, callback, *arguments, context=context)

    def call_at(self, when: float, callback: Any, *arguments: Any, context: Any = None) -> Any:
        timer = asyncio.TimerHandle(when, callback, arguments, self, context)
        heapq.heappush(self._timers, (when, next(self._order), timer))
        if not self._advancing:
            self._advancing = True
            self.call_soon(self._advance)
        return timer

    def _timer_handle_cancelled(self, timer: asyncio.TimerHandle) -> None:
        """Leave the timer to `_advance`, which drops it. asyncio calls this."""

    def _advance(self) -> None:
        """Move the clock and run the timers that are due, once in each iteration."""
        while self._timers and self._timers[0][2].cancelled():
            heapq.heappop(self._timers)
        if not self._timers:
            self._advancing = False
            return
        CLOCK.now += _ITERATION_S
        self._quiet_iterations += 1
        if self._quiet_iterations > _QUIET_ITERATIONS:
            self._idle(max(0.0, self._timers[0][0] - CLOCK.now))
        elif self._quiet_iterations > 1:
            self._wait_for_input(0)
        due_timers = []
        while self._timers and self._timers[0][0] <= CLOCK.now:
            due_timers.append(heapq.heappop(self._timers)[2])
        for timer in due_timers:
            self._quiet_iterations = 0
            if not timer.cancelled():
                timer._run()
        super().call_soon(self._advance)

    def _idle(self, seconds: float) -> None:
        """Let up to `seconds` pass, unless a socket or a thread has something for the loop."""
        if CLOCK.may_jump():
            real_seconds = min(seconds * _GRACE_SHARE, _LONGEST_GRACE_S)
        else:
            seconds = real_seconds = min(seconds, _THREAD_STEP_S)
        if not self._wait_for_input(real_seconds):
            CLOCK.now += seconds

    def _wait_for_input(self, real_seconds: float) -> bool:
        readable, _, _ = select.select([self._get_backend_id()], [], [], real_seconds)
        if readable:
            self._quiet_iterations = 0
        return bool(readable)


def new_event_loop() -> uvloop.Loop:
    """Return the loop that matches the clock of the current test."""
    return ControlledLoop() if CLOCK.installed else uvloop.new_event_loop()
