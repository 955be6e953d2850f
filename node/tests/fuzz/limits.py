# SPDX-License-Identifier: Apache-2.0
"""What one input may cost, in processor time and memory."""

from __future__ import annotations

import resource
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

CPU = 5.0  # seconds for an input of a few KiB, instrumented; a parser that is linear takes milliseconds
MEMORY = 512 * 1024 * 1024  # bytes for all that a run keeps


class TooSlow(BaseException):
    """Not an Exception, so that no parser takes it for a fault of its input."""


def timed(one: Callable[[bytes], None], seconds: float = CPU) -> Callable[[bytes], None]:
    """`one`, which ends with TooSlow after `seconds` of this process's processor time."""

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
    """From now on this process gets MEMORY bytes more, then MemoryError."""
    status = Path("/proc/self/status").read_text(encoding="ascii")
    used = int(status.partition("VmData:")[2].split()[0]) * 1024
    resource.setrlimit(resource.RLIMIT_DATA, (used + MEMORY, resource.getrlimit(resource.RLIMIT_DATA)[1]))
