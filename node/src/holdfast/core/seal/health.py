# SPDX-License-Identifier: Apache-2.0
"""A periodic health check of the seal on an unsealed server.

Without it, a broken seal would be noticed only at the next restart.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time

from holdfast.barrier.memory import wipe
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.seals.registry import SHAMIR
from holdfast.seals.types import SEAL_CONFIG_KEY, UNSEAL_KEYS_KEY, SealConfig, SealError
from holdfast.storage.types import Storage, StorageError

# The seconds between two checks: while the seal works, while it fails, and when clients ask for them.
_HEALTHY_INTERVAL_S = 30.0
_FAILING_INTERVAL_S = 5.0
_MIN_INTERVAL_S = 1.0


class SealHealth:
    """A background task that checks the seal from `start` until `stop`, on both leaders and standbys."""

    def __init__(self, storage: Storage, seals: ConfiguredSeals, logger: logging.Logger) -> None:
        self._storage = storage
        self._seals = seals
        self._logger = logger
        self._task: asyncio.Task[None] | None = None
        self._since: float | None = None
        self._reason = ""
        self._requested = asyncio.Event()
        self._next_result = asyncio.Event()

    @property
    def failing_for(self) -> float | None:
        """Return the seconds since the seal began to fail, or None while it works."""
        return None if self._since is None else time.monotonic() - self._since

    def start(self) -> None:
        """Start the periodic health checks of the seal.

        They run even without a seal block, because another server may migrate the cluster to auto-unseal.
        """
        self.stop()
        self._task = asyncio.get_running_loop().create_task(self._run())

    def stop(self) -> None:
        """Stop the seal's health checks and clear any recorded failure."""
        if self._task is not None:
            self._task.cancel()
        self._next_result.set()
        self._next_result = asyncio.Event()
        self._task, self._since, self._reason = None, None, ""

    async def check_now(self) -> None:
        """Wait for a new check. Callers need no token, so they share one, and cannot flood the key service."""
        if self._task is not None and not self._task.done():
            self._requested.set()
            await self._next_result.wait()

    async def _run(self) -> None:
        while True:
            interval = _HEALTHY_INTERVAL_S if self._since is None else _FAILING_INTERVAL_S
            pause = min(interval, _MIN_INTERVAL_S)
            await asyncio.sleep(pause)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(interval - pause):
                    await self._requested.wait()
            self._requested.clear()
            result = self._next_result
            self._next_result = asyncio.Event()
            try:
                await self._check()
            finally:
                result.set()

    async def _check(self) -> None:
        try:
            await self._test()
        except StorageError:
            return
        except SealError as error:
            self._failed(str(error))
        else:
            if self._since is not None:
                self._logger.info("the seal works again")
            self._since, self._reason = None, ""

    async def _test(self) -> None:
        """Try the seal operations that a restart and a snapshot need. Raises SealError and StorageError."""
        config, root_key = await self._storage.get(SEAL_CONFIG_KEY), await self._storage.get(UNSEAL_KEYS_KEY)
        if config is None or root_key is None or (kind := SealConfig.from_bytes(config.value).type) == SHAMIR:
            return
        seal = await self._seals.usable(kind)
        await self._seals.check_files(kind)
        wipe(await seal.unwrap(root_key.value))
        await seal.wrap(b"test")

    def _failed(self, reason: str) -> None:
        if self._since is None:
            self._since = time.monotonic()
        if reason != self._reason:
            self._reason = reason
            self._logger.error("the seal does not work, so this server would stay sealed after a restart: %s", reason)
