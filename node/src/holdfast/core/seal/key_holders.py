# SPDX-License-Identifier: Apache-2.0
"""Verification of a quorum of key holders, who hold the unseal keys or, with auto-unseal, the recovery keys."""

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

_WRONG_SHARES = "these key shares do not combine to this cluster's key; submit the keys again, starting with the first"
_NO_RECOVERY_KEYS = "this cluster has no recovery keys, which this operation needs; generate recovery keys first"


class KeyHolders:
    """Access to the key share configuration of the cluster in `storage`. `seal` returns the cluster's current seal.

    Nothing is cached, because a rekey or a restore can change the configuration at any time.
    """

    def __init__(self, storage: Storage, seal: Callable[[], Awaitable[Seal]]) -> None:
        self._storage = storage
        self._seal = seal

    async def unseal(self) -> bool:
        """Return True if the key shares are unseal keys, and False if they are recovery keys."""
        item = await self._storage.get(SEAL_CONFIG_KEY)
        return item is not None and _config(item.value).type == SHAMIR

    async def config(self) -> SealConfig:
        """Return the number of key shares and their threshold.

        Raises ApiError 400 if there are no shares, and StorageError.
        """
        item = await self._storage.get(SEAL_CONFIG_KEY if await self.unseal() else RECOVERY_CONFIG_KEY)
        if item is None or not (found := _config(item.value)).shares:
            raise ApiError(400, _NO_RECOVERY_KEYS)
        return found

    async def threshold(self) -> int:
        """Return the number of key shares required. Raises the same errors as `config`."""
        return (await self.config()).threshold

    async def prove(self, key: Key) -> None:
        """Check that `key`, combined from shares, is the cluster's unseal or recovery key.

        Raises ApiError 400 if not, and StorageError.
        """
        if not (await self._proved(key)):
            raise ApiError(400, _WRONG_SHARES)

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
        """Return the stored recovery key, decrypted with the seal.

        Raises ApiError 400 if there is none, ApiError 500 if the seal cannot decrypt it, and SealUnavailable.
        """
        stored = await self._storage.get(RECOVERY_KEY_KEY)
        if stored is None:
            raise ApiError(400, _NO_RECOVERY_KEYS)
        try:
            return Key(await (await self._seal()).unwrap(stored.value))
        except SealUnavailable:
            raise
        except SealError as error:
            raise ApiError(500, f"the seal cannot decrypt the stored recovery key: {error}") from None


def _config(value: bytes) -> SealConfig:
    try:
        return SealConfig.from_bytes(value, 0)
    except SealError as error:
        raise ApiError(500, str(error)) from None
