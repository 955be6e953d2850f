# SPDX-License-Identifier: Apache-2.0
"""An in-memory copy of the seal configuration, so that the status endpoints never wait for storage."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
from collections.abc import Callable

from holdfast.seals.registry import SHAMIR
from holdfast.seals.types import RECOVERY_CONFIG_KEY, SEAL_CONFIG_KEY, SealConfig, SealError
from holdfast.storage.types import Item, Storage, StorageError

_POLL_INTERVAL_S = 0.1  # Seconds between reads while the state has not arrived yet or the storage is failing.
_parse = functools.lru_cache(maxsize=2)(SealConfig.from_bytes)  # Each status request reads both configurations again.


class SealConfigCache:
    """The seal configuration as it was last read from storage.

    - `stored`: whether a configuration exists, even an unreadable one.
    - `config`: the configuration, or None if it is missing or unreadable.
    - `holders`: the number and threshold of the unseal keys or, with auto-unseal, of the recovery keys.
    """

    def __init__(self, storage: Storage, logger: logging.Logger) -> None:
        self._storage = storage
        self._logger = logger
        self._states = 0  # Number of times that the state was replaced.
        self._task: asyncio.Task[None] | None = None
        self.stored = False
        self.config: SealConfig | None = None
        self.holders: SealConfig | None = None
        self._unreadable = b""  # The last unreadable value that was logged.

    async def load(self) -> None:
        """Read the seal configuration from storage into this cache.

        Raises StorageError, and the cache is then unchanged.
        """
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
            return _parse(item.value, least)
        except SealError as error:
            if item.value != self._unreadable:
                self._unreadable = item.value
                self._logger.error("%s", error)
            return None

    async def refresh(self) -> None:
        """Refresh the cached seal configuration, since any server may have changed it.

        Read immediately if the storage can respond without waiting, and otherwise in the background.
        """
        if self._storage.steady:
            with contextlib.suppress(StorageError):
                await self.load()
        elif self._task is None or self._task.done():
            self._follow(lambda: True)

    def replaced(self) -> None:
        """Reload the seal configuration in the background after the stored state was replaced.

        Retry until it succeeds.
        """
        self._states += 1
        self._follow(lambda: True)

    def expect(self) -> None:
        """Poll in the background until a seal configuration appears in storage."""
        self._follow(lambda: self.stored)

    def _follow(self, enough: Callable[[], bool]) -> None:
        async def follow() -> None:
            while True:
                with contextlib.suppress(StorageError):
                    await self.load()
                    if enough():
                        return
                await asyncio.sleep(_POLL_INTERVAL_S)

        self.stop()
        self._task = asyncio.get_running_loop().create_task(follow())

    def stop(self) -> None:
        """Stop reloading the seal configuration from storage in the background."""
        if self._task is not None:
            self._task.cancel()
            self._task = None
