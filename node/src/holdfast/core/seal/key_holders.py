# SPDX-License-Identifier: Apache-2.0
"""Who may decide about the cluster together: the holders of the unseal shares or, with auto-unseal, of the recovery shares."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from holdfast.barrier.memory import Key
from holdfast.logical.response import ApiError
from holdfast.seals.registry import SHAMIR, seal_of_shares
from holdfast.seals.types import (
    RECOVERY_CONFIG_KEY,
    RECOVERY_KEY_KEY,
    SEAL_CONFIG_KEY,
    UNSEAL_KEYS_KEY,
    Seal,
    SealConfig,
    SealError,
    SealUnavailable,
    open_root_key,
)
from holdfast.storage.types import Storage

_WRONG = "these shares do not make this cluster's key; begin again with the first share"
_NOBODY = "this cluster has no recovery shares, so nobody can prove to hold enough of them"


class KeyHolders:
    """Of the cluster in `storage`; `seal` is its current seal. What is asked is read anew, for a rekey or a restore may have been."""

    def __init__(self, storage: Storage, seal: Callable[[], Awaitable[Seal]]) -> None:
        self._storage = storage
        self._seal = seal

    async def unseal(self) -> bool:
        """Whether the shares are those that unseal; recovery shares do not."""
        item = await self._storage.get(SEAL_CONFIG_KEY)
        return item is not None and _config(item.value).type == SHAMIR

    async def config(self) -> SealConfig:
        """How many shares there are, and how many are needed. Raises ApiError 400 where there are none, and StorageError."""
        item = await self._storage.get(SEAL_CONFIG_KEY if await self.unseal() else RECOVERY_CONFIG_KEY)
        if item is None or not (found := _config(item.value)).shares:
            raise ApiError(400, _NOBODY)
        return found

    async def threshold(self) -> int:
        """How many shares are needed. Raises as `config`."""
        return (await self.config()).threshold

    async def prove(self, key: Key) -> None:
        """Raises ApiError 400 unless `key`, combined of enough shares, is the one that was split, and StorageError."""
        if not (await self._proved(key)):
            raise ApiError(400, _WRONG)

    async def _proved(self, key: Key) -> bool:
        if not await self.unseal():
            return await self.recovery_key() == key
        stored = await self._storage.get(UNSEAL_KEYS_KEY)
        try:
            await open_root_key(seal_of_shares(key), stored.value if stored else b"")
        except SealError:
            return False
        return True

    async def recovery_key(self) -> Key:
        """Return the key of the recovery shares. Raises ApiError 400 for none, 500 for another seal, and SealAway."""
        stored = await self._storage.get(RECOVERY_KEY_KEY)
        if stored is None:
            raise ApiError(400, _NOBODY)
        try:
            return Key(await (await self._seal()).unwrap(stored.value))
        except SealUnavailable:
            raise
        except SealError as error:
            raise ApiError(500, f"the seal does not open the recovery key: {error}") from None


def _config(value: bytes) -> SealConfig:
    try:
        return SealConfig.from_bytes(value, 0)
    except SealError as error:
        raise ApiError(500, str(error)) from None
