# SPDX-License-Identifier: Apache-2.0
"""The sorted names of all entities or all groups. Storage keys have them only as hashes. This module does no I/O."""

from __future__ import annotations

from bisect import bisect_left, bisect_right


class Names:
    """A sorted list of names. Changes that arrive while it is being read from storage are applied afterwards."""

    def __init__(self) -> None:
        self._sorted: list[str] = []
        self._waiting: dict[str, bool] = {}
        self.complete = False

    def fill(self, names: list[str]) -> None:
        """Adopt the sorted names that were read from storage."""
        self._sorted = names
        self.complete = True
        while self._waiting:
            self.set(*self._waiting.popitem())

    def set(self, name: str, exists: bool) -> None:
        """Add a name, or remove it."""
        if not self.complete:
            self._waiting[name] = exists
            return
        start = bisect_left(self._sorted, name)
        end = bisect_right(self._sorted, name)
        self._sorted[start:end] = [name] if exists else []

    def page(self, after: str, limit: int) -> list[str]:
        """Return the names that follow `after`, up to `limit`, or all of them if that is 0."""
        first = bisect_right(self._sorted, after)
        end = first + limit if limit else None
        return self._sorted[first:end]
