# SPDX-License-Identifier: Apache-2.0
"""Pacing for long work in a thread, so that the event loop's thread can get the GIL."""

from __future__ import annotations

import time

_WORK_S = 0.004  # seconds of work between pauses
_SLEEP_S = 0.001


class Pace:
    """A callable that sleeps for 1 ms after every 4 ms of work, to release the GIL. Call it between pieces of work.

    Without the sleep, another thread waits 5 ms for the GIL (`sys.getswitchinterval`), and does so again after each of
    its system calls.
    """

    def __init__(self) -> None:
        self._until = time.perf_counter() + _WORK_S

    def __call__(self) -> None:
        if time.perf_counter() >= self._until:
            time.sleep(_SLEEP_S)
            self._until = time.perf_counter() + _WORK_S
