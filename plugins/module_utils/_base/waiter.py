# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Polling until a condition holds or a monotonic deadline passes."""

from __future__ import annotations

import time
import typing as t

from .errors import TimedOut, Untrusted

T = t.TypeVar("T")

FIRST_PAUSE = 0.02
LONGEST_PAUSE = 1.0
PAUSE_SHARE = 0.05  # A pause is this share of the time already waited, so polling adds little to any wait.


class Waiter:
    """A deadline that all waits of one module run share. `timeout` is in seconds."""

    def __init__(self, timeout: float) -> None:
        self.timeout = timeout
        self._deadline = time.monotonic() + timeout

    def left(self) -> float:
        """Return the seconds until the deadline, or 0 if it has passed."""
        return max(0.0, self._deadline - time.monotonic())

    def at_most(self, seconds: float) -> Waiter:
        """Return a waiter for a shorter wait, which also ends at this one's deadline."""
        return Waiter(min(seconds, self.left()))

    def rounds(self, interval: float = 0.0) -> t.Iterator[None]:
        """Yield at once, and again after each pause until the deadline. Without `interval`, the pauses grow."""
        began = time.monotonic()
        yield
        while self.left():
            pause = FIRST_PAUSE + (time.monotonic() - began) * PAUSE_SHARE
            pause = interval or min(pause, LONGEST_PAUSE)
            time.sleep(min(pause, self.left()))
            yield

    def poll(self, read: t.Callable[[], T], done: t.Callable[[T], bool]) -> T:
        """Return the first value of `read` for which `done` is true, or its last value at the deadline."""
        for _round in self.rounds():
            value = read()
            if done(value):
                break
        return value

    def retry(self, read: t.Callable[[], T], what: str, tolerate: tuple[type[Exception], ...]) -> T:
        """Return the value of the first call of `read` that succeeds. Raise like `until`."""
        return self.until(read, lambda _value: True, what, tolerate)

    def until(
        self,
        read: t.Callable[[], T],
        done: t.Callable[[T], bool],
        what: str,
        tolerate: tuple[type[Exception], ...] = (),
        describe: t.Callable[[T], str] | None = None,
    ) -> T:
        """Poll `read` and return the first value for which `done` is true.

        Exceptions in `tolerate` cause a retry, except Untrusted, which retrying cannot fix. At the deadline, raises
        TimedOut. Its message contains `what`, and either the last value (formatted by `describe`) or the last tolerated
        exception.
        """
        last = ""
        for _round in self.rounds():
            try:
                value = read()
                if done(value):
                    return value
                last = describe(value) if describe else ""
            except Untrusted:
                raise
            except tolerate as exc:
                last = str(exc)
        reason = f" (last state: {last})" if last else ""
        raise TimedOut(f"timed out after {self.timeout:g} s waiting for {what}{reason}")
