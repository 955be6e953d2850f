# SPDX-License-Identifier: Apache-2.0
"""The log line of a refused connection. Anything that reaches the cluster port can cause one, so they are rationed."""

from __future__ import annotations

import logging
from collections.abc import Callable

from holdfast.eventloop import clock
from holdfast.telemetry.rate_limit import RateLimitedLog

log = logging.getLogger("holdfast.cluster")


class RejectLog:
    """As `RateLimitedLog`."""

    def __init__(self, burst: int = 100, rate: float = 2.0, now: Callable[[], float] = clock.now) -> None:
        self._lines = RateLimitedLog(log, burst, rate, now)

    def note(self, peer: str, address: str, reason: str) -> None:
        """Log that a connection was refused, or count it. `peer`: what its certificate says, "" for none."""
        self._lines.line("cluster connection refused", {"peer": peer, "address": address, "reason": reason})


refusals = RejectLog()
