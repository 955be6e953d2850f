# SPDX-License-Identifier: GPL-3.0-or-later
"""The polling function of the collection's tests."""

from __future__ import annotations

import time
import typing as t

Value = t.TypeVar("Value")
LONGEST_PAUSE = 0.2  # seconds


def until(
    condition: t.Callable[[], Value],
    explain: t.Callable[[], object] | None = None,
    seconds: float = 120,
    ignore: tuple[type[Exception], ...] = (OSError,),
) -> Value:
    """Call `condition` until it returns a true value, and return that value.

    The exceptions in `ignore` count as false; those of requests are OSErrors. After `seconds`, raise TimeoutError
    with the result of `explain`. The default is generous, because the machine may be busy.
    """
    deadline = time.monotonic() + seconds
    pause = 0.01
    while True:
        error = None
        try:
            if value := condition():
                return value
        except ignore as ignored:
            error = ignored
        if time.monotonic() > deadline:
            raise TimeoutError(explain() if explain else f"the condition is false after {seconds:g} s") from error
        time.sleep(pause)
        pause = min(pause * 1.2, LONGEST_PAUSE)
