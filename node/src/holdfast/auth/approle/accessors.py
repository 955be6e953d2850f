# SPDX-License-Identifier: Apache-2.0
"""A sorted index of the accessors of a role's secret IDs. It is needed because the storage orders them by hash."""

from __future__ import annotations

import asyncio
import weakref
from bisect import bisect_left, insort

from holdfast.eventloop.time_slice import free_in_slices


class AccessorIndex:
    """A sorted index of the accessors of one role's secret IDs, in the leader's memory.

    It may contain stale entries, so check each against the storage before listing it. `complete` is True once it
    includes every secret ID of the role. Hold `loading` while filling it from the storage.
    """

    def __init__(self, *, complete: bool = False) -> None:
        self.complete = complete
        self.loading = asyncio.Lock()
        self._entries: list[tuple[str, str]] = []  # Pairs of an accessor and the hash of its secret ID.
        weakref.finalize(self, free_in_slices, self._entries)

    def add(self, accessor: str, hashed: str) -> None:
        """Add a secret ID's accessor and hash to the index, unless the accessor is already in it."""
        if self._position(accessor) is None:
            insort(self._entries, (accessor, hashed))

    def remove(self, accessor: str) -> None:
        """Remove a secret ID's accessor from the index, if it is present."""
        if (position := self._position(accessor)) is not None:
            del self._entries[position]

    def after(self, accessor: str) -> tuple[str, str] | None:
        """Return the first accessor that sorts after `accessor`, with the hash of its secret ID, or None."""
        position = bisect_left(self._entries, (accessor + "\0",))
        return self._entries[position] if position < len(self._entries) else None

    def _position(self, accessor: str) -> int | None:
        position = bisect_left(self._entries, (accessor,))
        return position if position < len(self._entries) and self._entries[position][0] == accessor else None
