# SPDX-License-Identifier: Apache-2.0
"""Rate limiting for log lines that unauthenticated clients can trigger.

This way, they cannot fill the disk or bury other lines.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Mapping

# Seconds after which the number of dropped lines is logged, unless another line has reported it.
_SUMMARY_DELAY_S = 10.0


class RateLimitedLog:
    """A logger that allows bursts of `burst` lines and an average of `rate` lines per second.

    Excess lines are dropped, and the next line that is logged reports their number.
    """

    def __init__(
        self,
        logger: logging.Logger,
        burst: int = 100,
        rate: float = 2.0,
        now: Callable[[], float] = time.monotonic,
        level: int = logging.WARNING,
    ) -> None:
        self._logger = logger
        self._level = level
        self._burst = burst
        self._rate = rate
        self._now = now
        self._tokens = float(burst)
        self._at = now()
        self._left_out = 0
        self._timer: asyncio.TimerHandle | None = None

    def line(self, message: str, fields: Mapping[str, object]) -> None:
        """Log a message with its fields, or count it as dropped if the rate limit is exceeded."""
        now = self._now()
        self._tokens = min(self._burst, self._tokens + (now - self._at) * self._rate)
        self._at = now
        if self._tokens < 1:
            self._left_out += 1
            if self._timer is None:
                with contextlib.suppress(RuntimeError):  # No event loop is running.
                    self._timer = asyncio.get_running_loop().call_later(_SUMMARY_DELAY_S, self._log_dropped)
            return
        self._tokens -= 1
        left_out, self._left_out = self._left_out, 0
        more = {"left_out": left_out} if left_out else {}
        self._logger.log(self._level, message, extra={"fields": {**fields, **more}})

    def _log_dropped(self) -> None:
        self._timer = None
        if self._left_out:
            more = {"fields": {"left_out": self._left_out}}
            self._logger.log(self._level, "similar log lines were dropped by the rate limit", extra=more)
            self._left_out = 0
