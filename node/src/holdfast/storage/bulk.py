# SPDX-License-Identifier: Apache-2.0
"""Bulk reads of many keys. A database serves each with one query, and in-memory storage uses a loop."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.storage.types import Item, Storage


@runtime_checkable
class BulkReads(Protocol):
    """A storage that can look up many keys or prefixes in one call.

    Each single read costs a database round trip.
    """

    async def get_many(self, keys: Sequence[str]) -> dict[str, Item]: ...

    async def occupied(self, prefixes: Sequence[str]) -> set[str]: ...


async def get_many(storage: Storage, keys: Sequence[str]) -> dict[str, Item]:
    """Return the items for the keys that exist. Pass a few hundred keys at most. Raises like `Storage.get`."""
    if isinstance(storage, BulkReads):
        return await storage.get_many(keys)
    return {key: item for key in keys if (item := await storage.get(key)) is not None}


async def occupied(storage: Storage, prefixes: Sequence[str]) -> set[str]:
    """Return the prefixes that contain at least one key.

    Pass a few hundred at most, each ending in "/". Raises like `Storage.list`.
    """
    if isinstance(storage, BulkReads):
        return await storage.occupied(prefixes)
    found = set()
    with TimeSlicer() as rest:
        for prefix in prefixes:
            await rest()
            if await storage.list(prefix, limit=1):
                found.add(prefix)
    return found
