# SPDX-License-Identifier: GPL-3.0-or-later
"""Measurement of the time that servers wait for a CPU, so that a busy machine is not counted against them."""

from __future__ import annotations

import bisect
import contextlib
import os
import threading
import time

from .ledger import Span

EVERY = 0.1  # Seconds between samples.


class Waits:
    """A sampler that watches all servers descended from this process until the program exits."""

    def __init__(self) -> None:
        self._times = [time.monotonic()]
        self._totals = [0.0]
        threading.Thread(target=self._watch, daemon=True).start()

    def during(self, span: Span) -> float:
        """Return the total seconds that all servers waited during `span`."""
        first, last = (bisect.bisect_left(self._times, moment) for moment in span)
        return self._totals[min(last, len(self._totals) - 1)] - self._totals[max(first - 1, 0)]

    def _watch(self) -> None:
        before: dict[str, int] = {}
        while True:
            now = threads()
            waited = sum(delay - before.get(thread, delay) for thread, delay in now.items())
            before = now
            self._totals.append(self._totals[-1] + waited / 1e9)
            self._times.append(time.monotonic())
            time.sleep(EVERY)


def threads() -> dict[str, int]:
    """Return the nanoseconds that each server thread has waited for a CPU."""
    delays = {}
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):  # The process may have exited.
            if _read(f"/proc/{pid}/comm") == b"holdfast\n":
                for thread in os.listdir(f"/proc/{pid}/task"):
                    delays[thread] = int(_read(f"/proc/{pid}/task/{thread}/schedstat").split()[1])
    return delays


def _read(path: str) -> bytes:
    """Read a short file. This happens a thousand times a second, which is too often for pathlib."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.read(descriptor, 256)
    finally:
        os.close(descriptor)
