# SPDX-License-Identifier: Apache-2.0
"""Logging of rejected cluster connections. It is rate-limited, because anyone who reaches the port can trigger it."""

from __future__ import annotations

import logging
from collections.abc import Callable

from holdfast.eventloop import clock
from holdfast.telemetry.rate_limit import RateLimitedLog

log = logging.getLogger("holdfast.cluster")


class RejectLog:
    """A rate-limited log of rejected connections."""

    def __init__(self, burst: int = 100, rate: float = 2.0, now: Callable[[], float] = clock.now) -> None:
        self._lines = RateLimitedLog(log, burst, rate, now)

    def note(self, peer: str, address: str, reason: str) -> None:
        """Log a rejected connection, or only count it if over the rate limit.

        `peer` is the name in its certificate, or "" if there is none.
        """
        self._lines.line("cluster connection refused", {"peer": peer, "address": address, "reason": reason})


refusals = RejectLog()
