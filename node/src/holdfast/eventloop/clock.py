# SPDX-License-Identifier: Apache-2.0
"""The Raft layer's clock, which is monotonic and keeps running while the machine is suspended (CLOCK_BOOTTIME).

With CLOCK_MONOTONIC, a leader that was suspended for a minute would wake up and still consider its quorum and lease
valid.
"""

from __future__ import annotations

import time

_CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)


def now() -> float:
    """Return the seconds since an arbitrary moment before this process started."""
    return time.clock_gettime(_CLOCK)
