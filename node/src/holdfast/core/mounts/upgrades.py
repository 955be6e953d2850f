# SPDX-License-Identifier: Apache-2.0
"""Upgrading a secrets engine to a version that stores its data differently (docs/decisions/0029).

The data is converted into a copy under a new UUID, and one transaction then makes the mount use that copy. Until then,
the original is unchanged and the copy is marked as the data of a disabled mount. After a crash or a leader change, the
next leader therefore deletes the partial copy and starts again.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping
from dataclasses import replace

from holdfast.barrier.barrier import Barrier
from holdfast.core.mounts.entry import UNMOUNTED_PREFIX, MountEntry
from holdfast.core.mounts.table import MountTable
from holdfast.engines.registry import ENGINES
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import EntryTooLarge, NoSpace, PreconditionFailed, Version

_READ_KEYS = 50  # Number of values that are read at once.
# A transaction is sent once it has this many values or bytes.
_WRITE_KEYS, _WRITE_BYTES = 200, 256 * 1024


class MountUpgrades:
    """The component that upgrades the mounts whose entries have `next_options`.

    `failures` holds the reason why the last upgrade of a mount was given up, by accessor.
    """

    def __init__(self, barrier: Barrier, table: MountTable, logger: logging.Logger) -> None:
        self._barrier = barrier
        self._table = table
        self._logger = logger
        self._lock = asyncio.Lock()
        self.failures: dict[str, str] = {}

    async def finish(self) -> None:
        """Carry out all pending upgrades, one at a time. Raises StorageError, and must then be called again."""
        table = self._table
        async with self._lock:
            while pending := next((mount.entry for mount in table.all() if mount.entry.next_options), None):
                async with table.lock:  # An earlier attempt may have succeeded although it reported an error.
                    entry = await table.refresh(pending.accessor)
                await table.finish()  # Delete the partial copies of earlier attempts.
                if entry is not None and entry.next_options:
                    await self._upgrade(entry)
                    await table.finish()

    async def _upgrade(self, entry: MountEntry) -> None:
        """Try to upgrade one mount. If the converted data cannot be stored, the mount stays at its old version."""
        copy = MountEntry(entry.path, entry.type)
        mark = UNMOUNTED_PREFIX + copy.uuid
        self._table.copies.add(copy.uuid)
        try:
            await self._table.running.over(entry.uuid)  # Writes that began before the upgrade must be in the copy.
            marked = {mark: await self._barrier.transaction({}, {mark: copy.to_bytes()})}
            await self._copy(entry, copy, marked)
            await self._switch(entry, copy, marked)
        except PreconditionFailed:  # `finish` tries again.
            await asyncio.sleep(0)
        except (EntryTooLarge, NoSpace) as error:
            await self._give_up(entry, str(error))
        finally:
            self._table.copies.discard(copy.uuid)

    async def _copy(self, entry: MountEntry, copy: MountEntry, marked: Mapping[str, Version]) -> None:
        """Convert all data of the mount `entry`, and store it as that of `copy`, if `marked` is unchanged."""
        convert, start = ENGINES[entry.type].upgraded, len(entry.data)
        puts: list[tuple[str, bytes]] = []
        size = 0
        with TimeSlicer() as rest:
            async for page in self._barrier.scan(entry.data):
                for first in range(0, len(page), _READ_KEYS):
                    async for key, item in self._barrier.get_many(page[first : first + _READ_KEYS]):
                        await rest()
                        for name, value in convert(key[start:], item.value).items():
                            puts.append((copy.data + name, value))
                            size += len(name) + len(value)
                        if len(puts) >= _WRITE_KEYS or size >= _WRITE_BYTES:
                            await self._store(puts, marked)
                            puts, size = [], 0
        if puts:
            await self._store(puts, marked)

    async def _store(self, puts: list[tuple[str, bytes]], marked: Mapping[str, Version]) -> None:
        """Store values, in several transactions if they are too large for one."""
        try:
            await self._barrier.transaction(marked, dict(puts))
        except EntryTooLarge:
            if len(puts) == 1:
                raise
            await self._store(puts[: len(puts) // 2], marked)
            await self._store(puts[len(puts) // 2 :], marked)

    async def _switch(self, entry: MountEntry, copy: MountEntry, marked: Mapping[str, Version]) -> None:
        """Make the mount use the copy, and mark its old data for deletion. Do nothing if it has been disabled."""
        async with self._table.lock:
            if (item := await self._barrier.get(entry.key)) is not None:
                entry = MountEntry.from_bytes(item.value)  # It may have been tuned or moved in the meantime.
                new = replace(entry, uuid=copy.uuid, options=entry.next_options, next_options=None)
                old = replace(copy, uuid=entry.uuid)
                await self._barrier.transaction(
                    {entry.key: item.version, **marked},
                    {new.key: new.to_bytes(), UNMOUNTED_PREFIX + old.uuid: old.to_bytes()},
                    (entry.key, *marked),
                )
            await self._table.refresh(entry.accessor)

    @frees_space
    async def _give_up(self, entry: MountEntry, reason: str) -> None:
        """Make the mount serve its unchanged data with its old options again."""
        self.failures[entry.accessor] = reason
        self._logger.error(
            "the upgrade of the mount %s failed, so it keeps its version and data: %s", entry.path, reason
        )
        async with self._table.lock:
            if (item := await self._barrier.get(entry.key)) is not None:
                unchanged = replace(MountEntry.from_bytes(item.value), next_options=None)
                await self._barrier.transaction({entry.key: item.version}, {entry.key: unchanged.to_bytes()})
            await self._table.refresh(entry.accessor)
