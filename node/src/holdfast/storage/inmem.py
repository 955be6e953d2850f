# SPDX-License-Identifier: Apache-2.0
"""The `inmem` backend for development servers and unit tests. Its data is lost when the process exits."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Mapping

from holdfast.state.machine import State
from holdfast.storage.types import ABSENT, PAGE, Item, PreconditionFailed, Version, as_item


class InmemStorage:
    """A `Storage` in memory. A value's version is the number of the transaction that wrote it."""

    storage_type = "inmem"
    steady = True
    value_limit = 0
    shared = False
    high_availability = membership = snapshots = None

    def __init__(self) -> None:
        self._state = State()
        self._count = 0

    async def start(self) -> None:
        """Do nothing, because there is nothing to open."""

    async def stop(self) -> None:
        """Do nothing, because there is nothing to close."""

    async def reserve(self, cluster_id: str) -> None:
        """Do nothing, because only storage that several servers share has to be reserved for a cluster."""

    async def give_back(self, cluster_id: str) -> None:
        """Do nothing, because only storage that several servers share has a reservation to release."""

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Do nothing, because this storage is never replaced."""

    async def get(self, key: str) -> Item | None:
        """Return the item at `key`, or None. See `Storage.get`."""
        found = self._state.get(key)
        return as_item(found) if found else None

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Yield sorted pages of the keys that start with `prefix`. See `Storage.scan`."""
        full = True
        while full and (keys := self._state.keys(prefix, after, PAGE)):
            full = len(keys) == PAGE
            yield keys
            after = keys[-1]

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the sorted immediate children of `prefix`. See `Storage.list`."""
        return self._state.children(prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Atomically store `puts` and remove `deletes` if the preconditions hold. See `Storage.transaction`."""
        for key, version in preconditions.items():
            found = self._state.get(key)
            if (Version(found[1]) if found else ABSENT) != version:
                raise PreconditionFailed(key)
        self._count += 1
        for key, value in puts.items():
            self._state.put(key, value, self._count)
        for key in deletes:
            self._state.delete(key)
        return Version(self._count)

    async def read_barrier(self) -> None:
        """Return at once, because every read is already up to date."""
