# SPDX-License-Identifier: Apache-2.0
"""The schedule of token expiries, and a guard against forward jumps of the wall clock."""

from __future__ import annotations

import heapq
import time

from holdfast.eventloop import clock
from holdfast.eventloop.time_slice import free_in_slices

MAX_CLOCK_JUMP_S = 60.0  # Seconds that the wall clock may jump ahead of the monotonic clock and still be trusted.
CLOCK_DISTRUST_S = 900.0  # Seconds after which a larger jump is accepted as correct.
_MAX_STALE_ENTRIES = 1000  # Number of stale heap entries that are tolerated without a clean-up.
_CLEANUP_STEP = 8  # Number of heap entries that one call cleans up.


class ExpiryQueue:
    """A priority queue of token expiry times, with one time per token however often it is renewed.

    A renewed token comes due at its old time, and the caller then schedules it again. No call scans the whole queue:
    stale entries are cleaned up a few at a time, by moving the live ones to a new heap.
    """

    def __init__(self) -> None:
        self._due: dict[str, float] = {}
        self._heap: list[tuple[float, str]] = []
        self._old: list[tuple[float, str]] = []  # The heap that is being cleaned up.

    def __len__(self) -> int:
        """Return the number of token expiry times in the queue, including those of removed or rescheduled tokens."""
        return len(self._heap) + len(self._old)

    def put(self, due: float, salted: str) -> bool:
        """Schedule a token's expiry for the Unix time `due`, unless it is already scheduled earlier.

        Return whether this token is now the next one to expire.
        """
        if due >= self._due.get(salted, float("inf")):
            return False
        self._due[salted] = due
        heapq.heappush(self._heap, (due, salted))
        return len(self._due) == 1 or self._earlier()[0][1] == salted

    def drop(self, salted: str) -> None:
        """Remove a token from the schedule, and clean up a few stale entries."""
        self._due.pop(salted, None)
        if not self._old and len(self._heap) > 2 * len(self._due) + _MAX_STALE_ENTRIES:
            self._old, self._heap = self._heap, []
        for _ in range(min(_CLEANUP_STEP, len(self._old))):
            due, other = self._old.pop()  # Removing the last element keeps the heap valid.
            if self._due.get(other) == due:
                heapq.heappush(self._heap, (due, other))

    def clear(self) -> None:
        """Remove all tokens from the expiry schedule."""
        for items in (self._due, self._heap, self._old):
            free_in_slices(items)
        self._due, self._heap, self._old = {}, [], []

    def first(self) -> float | None:
        """Return the earliest scheduled expiry as a Unix time, or None if no token is scheduled.

        The time may belong to a token that has since been removed or rescheduled.
        """
        return self._earlier()[0][0] if self._due else None

    def pop(self) -> str | None:
        """Remove the earliest scheduled expiry and return its token's salted ID.

        Return None if that token has since been removed or rescheduled.
        """
        due, salted = heapq.heappop(self._earlier())
        if self._due.get(salted) != due:
            return None
        del self._due[salted]
        return salted

    def _earlier(self) -> list[tuple[float, str]]:
        return self._old if self._old and (not self._heap or self._old[0] < self._heap[0]) else self._heap


class WallClock:
    """A detector of forward jumps of the wall clock.

    Such a jump may be a temporary error, and anything deleted as expired because of it would be lost for good.
    """

    def __init__(self) -> None:
        self._offset = time.time() - clock.now()  # `clock.now` includes the time during which the machine is suspended.
        self._doubted: float | None = None  # When the current jump was first seen.

    def steady(self) -> bool:
        """Return whether the wall clock can be trusted.

        After a forward jump, return False until the clock is corrected or `CLOCK_DISTRUST_S` seconds pass.
        """
        now = clock.now()
        offset = time.time() - now
        if offset - self._offset > MAX_CLOCK_JUMP_S:
            self._doubted = now if self._doubted is None else self._doubted
            if now - self._doubted < CLOCK_DISTRUST_S:
                return False
        # Accept gradual adjustments, backward steps, and a jump that has persisted.
        self._offset, self._doubted = offset, None
        return True
