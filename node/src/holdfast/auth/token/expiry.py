# SPDX-License-Identifier: Apache-2.0
"""When tokens are to be looked at because their time is over, and whether the wall clock that says so can be believed."""

from __future__ import annotations

import heapq
import time

from holdfast.eventloop import clock
from holdfast.eventloop.time_slice import free_in_turns

JUMP = 60.0  # seconds by which the wall clock may part from the other one before it is doubted
DOUBT = 900.0  # seconds until it is believed all the same
_SPARE = 1000  # outdated entries that are not worth a clean-up
_MOVED = 8  # entries that one call cleans up


class ExpiryQueue:
    """One time a token, however often that is renewed: whoever is called up too early is entered again.

    No call takes longer with more tokens. Outdated entries are cleaned up a few at a time, by moving the others to a new heap.
    """

    def __init__(self) -> None:
        self._due: dict[str, float] = {}
        self._heap: list[tuple[float, str]] = []
        self._old: list[tuple[float, str]] = []  # a heap that is being cleaned up

    def __len__(self) -> int:
        """How many entries there are in memory."""
        return len(self._heap) + len(self._old)

    def put(self, due: float, salted: str) -> bool:
        """Call `salted` up at `due` (Unix seconds), or earlier when that was asked before. Whether it is the first of all now."""
        if due >= self._due.get(salted, float("inf")):
            return False
        self._due[salted] = due
        heapq.heappush(self._heap, (due, salted))
        return len(self._due) == 1 or self._earlier()[0][1] == salted

    def drop(self, salted: str) -> None:
        """The token is gone."""
        self._due.pop(salted, None)
        if not self._old and len(self._heap) > 2 * len(self._due) + _SPARE:
            self._old, self._heap = self._heap, []
        for _ in range(min(_MOVED, len(self._old))):
            due, other = self._old.pop()  # Without its last entry it is still a heap.
            if self._due.get(other) == due:
                heapq.heappush(self._heap, (due, other))

    def clear(self) -> None:
        """Forget all."""
        for items in (self._due, self._heap, self._old):
            free_in_turns(items)
        self._due, self._heap, self._old = {}, [], []

    def first(self) -> float | None:
        """Return when `pop` has to be called next, or None if no token is waiting."""
        return self._earlier()[0][0] if self._due else None

    def pop(self) -> str | None:
        """Remove the entry that `first` spoke of. Return its token, or None if the entry was outdated."""
        due, salted = heapq.heappop(self._earlier())
        if self._due.get(salted) != due:
            return None
        del self._due[salted]
        return salted

    def _earlier(self) -> list[tuple[float, str]]:
        return self._old if self._old and (not self._heap or self._old[0] < self._heap[0]) else self._heap


class WallClock:
    """Whether the wall clock has leapt ahead since this process has looked at it first: what it says then may be wrong for a moment,
    and what is deleted because of it is gone for good."""

    def __init__(self) -> None:
        self._offset = time.time() - clock.now()  # which counts the time when the machine sleeps
        self._doubted: float | None = None  # since when

    def steady(self) -> bool:
        """False after a leap, for as long as it lasts, but no longer than `DOUBT`."""
        now = clock.now()
        offset = time.time() - now
        if offset - self._offset > JUMP:
            self._doubted = now if self._doubted is None else self._doubted
            if now - self._doubted < DOUBT:
                return False
        self._offset, self._doubted = offset, None  # it is being set slowly, or has gone back
        return True
