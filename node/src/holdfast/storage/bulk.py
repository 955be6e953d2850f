# SPDX-License-Identifier: Apache-2.0
"""Reads of many keys at once. A database answers each with one query; for a storage in memory they are a loop."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.storage.types import Item, Storage


@runtime_checkable
class BulkReads(Protocol):
    """A storage whose reads cost a round trip each. See the functions below."""

    async def get_many(self, keys: Sequence[str]) -> dict[str, Item]: ...

    async def occupied(self, prefixes: Sequence[str]) -> set[str]: ...


async def get_many(storage: Storage, keys: Sequence[str]) -> dict[str, Item]:
    """Return the items of those of a few hundred keys that exist. Raises as `Storage.get`."""
    if isinstance(storage, BulkReads):
        return await storage.get_many(keys)
    return {key: item for key in keys if (item := await storage.get(key)) is not None}


async def occupied(storage: Storage, prefixes: Sequence[str]) -> set[str]:
    """Return those of a few hundred prefixes that have a key below them. Each ends in "/". Raises as `Storage.list`."""
    if isinstance(storage, BulkReads):
        return await storage.occupied(prefixes)
    found = set()
    with TimeSlicer() as rest:
        for prefix in prefixes:
            await rest()
            if await storage.list(prefix, limit=1):
                found.add(prefix)
    return found
