# SPDX-License-Identifier: Apache-2.0
"""What the status endpoints show of the stored state. It is kept in memory: they never wait for storage."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable

from holdfast.seals.registry import SHAMIR
from holdfast.seals.types import RECOVERY_CONFIG_KEY, SEAL_CONFIG_KEY, SealConfig, SealError
from holdfast.storage.types import Item, Storage, StorageError

_POLL = 0.1  # seconds between two looks for a state that is on its way, or for storage that does not answer


class SealConfigCache:
    """The seal configuration as it was last read. `stored`: there is one, readable or not; `config`: None for neither.

    `holders`: how many shares its keepers have, and need: those that unseal or, with auto-unseal, the recovery shares.
    """

    def __init__(self, storage: Storage, logger: logging.Logger) -> None:
        self._storage = storage
        self._logger = logger
        self._states = 0  # how often the state was replaced
        self._task: asyncio.Task[None] | None = None
        self.stored = False
        self.config: SealConfig | None = None
        self.holders: SealConfig | None = None
        self._unreadable = b""  # what has been complained of

    async def load(self) -> None:
        """Read it. Raises StorageError; what is known stays known then."""
        while True:
            states = self._states
            item = await self._storage.get(SEAL_CONFIG_KEY)
            recovery = await self._storage.get(RECOVERY_CONFIG_KEY)
            if states == self._states:
                break
        self.stored = item is not None
        self.config = self.holders = self._read(item, 1)
        if self.config is not None and self.config.type != SHAMIR:
            self.holders = self._read(recovery, 0)

    def _read(self, item: Item | None, least: int) -> SealConfig | None:
        if item is None:
            return None
        try:
            return SealConfig.from_bytes(item.value, least)
        except SealError as error:
            if item.value != self._unreadable:
                self._unreadable = item.value
                self._logger.error("%s", error)
            return None

    async def look(self) -> None:
        """It may have been changed, by another server too: read it now where that does not wait, else in the background."""
        if self._storage.steady:
            with contextlib.suppress(StorageError):
                await self.load()
        elif self._task is None or self._task.done():
            self._follow(lambda: True)

    def replaced(self) -> None:
        """The state has been replaced: read again, until storage answers."""
        self._states += 1
        self._follow(lambda: True)

    def expect(self) -> None:
        """The state of a cluster is on its way here: read until there is one."""
        self._follow(lambda: self.stored)

    def _follow(self, enough: Callable[[], bool]) -> None:
        async def follow() -> None:
            while True:
                with contextlib.suppress(StorageError):
                    await self.load()
                    if enough():
                        return
                await asyncio.sleep(_POLL)

        self.stop()
        self._task = asyncio.get_running_loop().create_task(follow())

    def stop(self) -> None:
        """End background work."""
        if self._task is not None:
            self._task.cancel()
            self._task = None
