# SPDX-License-Identifier: Apache-2.0
"""CPU time and memory limits for fuzzing."""

from __future__ import annotations

import resource
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

CPU = 5.0  # seconds for an input of a few KiB, instrumented; a parser that is linear takes milliseconds
MEMORY = 512 * 1024 * 1024  # bytes for all that a run keeps


class TooSlow(BaseException):
    """An input exceeded its CPU limit. This is a BaseException so that parsers cannot mistake it for invalid input."""


def timed(one: Callable[[bytes], None], seconds: float = CPU) -> Callable[[bytes], None]:
    """Wrap `one` so that it raises TooSlow after `seconds` of CPU time."""

    def expired(*_: Any) -> None:
        raise TooSlow(f"one input has taken {seconds} s of processor time")

    def run(data: bytes) -> None:
        signal.setitimer(signal.ITIMER_VIRTUAL, seconds)
        try:
            one(data)
        finally:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)

    signal.signal(signal.SIGVTALRM, expired)
    return run


def limit_memory() -> None:
    """Limit this process to MEMORY more bytes, beyond which allocations raise MemoryError."""
    status = Path("/proc/self/status").read_text(encoding="ascii")
    used = int(status.partition("VmData:")[2].split()[0]) * 1024
    resource.setrlimit(resource.RLIMIT_DATA, (used + MEMORY, resource.getrlimit(resource.RLIMIT_DATA)[1]))
