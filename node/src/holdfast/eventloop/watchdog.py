# SPDX-License-Identifier: Apache-2.0
"""A watchdog that detects slow event loop steps (callbacks), which block every client.

It is enabled by setting HOLDFAST_STEP_LIMIT to a number of milliseconds. A step that takes longer is logged with its
stack. Tests with real processes enable it and fail if anything is logged. It measures CPU time, because wall-clock time
is meaningless on a busy machine.
"""

from __future__ import annotations

import asyncio
import gc
import logging
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from functools import cache
from typing import Any

import uvloop

VARIABLE = "HOLDFAST_STEP_LIMIT"
MESSAGE = "the event loop was held"
# Protocol methods that uvloop's C code calls directly.
_CALLBACKS = (
    "connection_made",
    "data_received",
    "buffer_updated",
    "eof_received",
    "connection_lost",
    "pause_writing",
    "resume_writing",
)
_FRAMES = 12  # stack frames to log


class StepWatchdog:
    """A monitor of the CPU time of each event loop step in the thread that creates it. `limit` is in seconds."""

    def __init__(self, limit: float, logger: logging.Logger) -> None:
        self._limit = limit
        self._logger = logger
        self._thread = threading.get_ident()
        self._clock = time.pthread_getcpuclockid(self._thread)
        self._began: float | None = None  # the thread's CPU time when the current step began
        self._collecting = 0.0
        self._collected = 0.0  # seconds of garbage collection in the current step
        self._apart = ""
        self._stack = ""
        self.watching = False  # False during startup
        gc.callbacks.append(self._garbage)
        threading.Thread(target=self._sample_stacks, name="steps", daemon=True).start()

    def run(self, callback: Callable[..., Any], *args: Any) -> Any:
        """Run an event loop callback, and log it if it uses too much CPU time.

        A nested call counts towards the outer one.
        """
        if self._began is not None:
            return callback(*args)
        self._apart = self._stack = ""
        self._collected = 0.0
        self._began = time.thread_time()
        try:
            return callback(*args)
        finally:
            took = time.thread_time() - self._began - self._collected
            self._began = None
            if took > self._limit and self.watching:
                self._report(took)

    def apart(self, reason: str) -> None:
        """Mark the running event loop callback as expected to be slow.

        It is then logged with `reason` at debug level.
        """
        self._apart = reason

    def _report(self, took: float) -> None:
        fields = {"milliseconds": round(took * 1000)}
        if self._apart:
            self._logger.debug("a long step of the event loop", extra={"fields": {**fields, "reason": self._apart}})
        else:
            self._logger.error(MESSAGE, extra={"fields": {**fields, "stack": self._stack or "not seen"}})

    def _garbage(self, phase: str, _: Any) -> None:
        if threading.get_ident() != self._thread:
            return
        if phase == "start":
            self._collecting = time.thread_time()
        else:
            self._collected += time.thread_time() - self._collecting

    def _sample_stacks(self) -> None:
        """Record the stack of any event loop callback that has used half of its CPU time limit.

        This runs in a background thread.
        """
        while True:
            time.sleep(self._limit / 4)
            began = self._began
            if began is None or time.clock_gettime(self._clock) - began < self._limit / 2:
                continue
            frame = sys._current_frames().get(self._thread)
            if frame is not None and self._began == began:
                places = traceback.extract_stack(frame)[-_FRAMES:]
                self._stack = " < ".join(f"{place.name} {place.filename}:{place.lineno}" for place in reversed(places))


_steps: StepWatchdog | None = None


def watch() -> None:
    """Start logging event loop callbacks that take too long, if the watchdog is enabled. Call this after startup."""
    if _steps is not None:
        _steps.watching = True
        _steps.apart("starting")


def watched(protocol: Any) -> Any:
    """Return the asyncio `protocol`, changed so that the watchdog times its callbacks if the watchdog is enabled."""
    if _steps is not None:
        kind: Any = type(protocol)
        protocol.__class__ = _watched_class(kind)
    return protocol


@cache
def _watched_class(kind: Any) -> Any:
    """Return a subclass of `kind` whose protocol callbacks are measured.

    Wrapping them on each instance instead would create a reference cycle that only the garbage collector frees.
    """
    watching = {name: _step(method) for name in _CALLBACKS if (method := getattr(kind, name, None)) is not None}
    return type(kind.__name__, (kind,), {"__slots__": (), **watching})


def _step(method: Callable[..., Any]) -> Callable[..., Any]:
    def run(protocol: Any, *args: Any) -> Any:
        return method(protocol, *args) if _steps is None else _steps.run(method, protocol, *args)

    return run


_Uvloop: Any = uvloop.Loop  # typed as Any, because the overrides below only pass their arguments on


class _Loop(_Uvloop):  # type: ignore[misc]
    """A uvloop event loop that measures every callback. Tasks and futures are scheduled through these methods too."""

    def __init__(self, steps: StepWatchdog) -> None:
        super().__init__()
        self._steps = steps

    def call_soon(self, callback: Any, *args: Any, context: Any = None) -> Any:
        return super().call_soon(self._steps.run, callback, *args, context=context)

    def call_soon_threadsafe(self, callback: Any, *args: Any, context: Any = None) -> Any:
        return super().call_soon_threadsafe(self._steps.run, callback, *args, context=context)

    def call_later(self, delay: float, callback: Any, *args: Any, context: Any = None) -> Any:
        return super().call_later(delay, self._steps.run, callback, *args, context=context)

    def add_reader(self, fd: Any, callback: Any, *args: Any) -> None:
        super().add_reader(fd, self._steps.run, callback, *args)

    def add_writer(self, fd: Any, callback: Any, *args: Any) -> None:
        super().add_writer(fd, self._steps.run, callback, *args)

    async def create_server(self, factory: Any, *args: Any, **more: Any) -> Any:
        return await super().create_server(lambda: watched(factory()), *args, **more)

    async def create_connection(self, factory: Any, *args: Any, **more: Any) -> Any:
        return await super().create_connection(lambda: watched(factory()), *args, **more)

    async def connect_accepted_socket(self, factory: Any, *args: Any, **more: Any) -> Any:
        return await super().connect_accepted_socket(lambda: watched(factory()), *args, **more)


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a new uvloop event loop, with the watchdog if HOLDFAST_STEP_LIMIT is set."""
    global _steps
    limit = os.environ.get(VARIABLE, "")
    if not limit:
        return uvloop.new_event_loop()
    _steps = StepWatchdog(float(limit) / 1000, logging.getLogger("holdfast.steps"))
    return _Loop(_steps)
