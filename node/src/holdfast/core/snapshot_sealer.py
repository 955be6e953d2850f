# SPDX-License-Identifier: Apache-2.0
"""Sealing of snapshots with the cluster's current seal, and detection of restores that change which keys are valid."""

from __future__ import annotations

import contextlib

from holdfast.barrier.keyring import BarrierError
from holdfast.barrier.memory import Key, wipe
from holdfast.core.core import HoldfastCore
from holdfast.core.errors import sealed, translate
from holdfast.core.seal.key_holders import KeyHolders
from holdfast.logical.response import ApiError
from holdfast.seals.registry import SHAMIR
from holdfast.seals.types import (
    RECOVERY_KEY_KEY,
    SEAL_CONFIG_KEY,
    SEAL_KEY_KEY,
    UNSEAL_KEYS_KEY,
    Seal,
    SealConfig,
    SealError,
    SealUnavailable,
)
from holdfast.snapshot.sealer import Check
from holdfast.storage.types import StorageError

_UNKNOWN = (
    "the server could not check whether the restore changed the unseal keys or recovery keys: keep both the current "
    "keys and those that were valid when the snapshot was saved"
)
_MISSING_SEAL_KEY = (
    "a different seal key protects the snapshot: no server can be unsealed until it has that key (for the static seal, "
    "as previous_key)"
)
_EARLIER_SEAL_KEY = (
    "an earlier key of the seal protects the snapshot: that key can decrypt new data until the leader has replaced it, "
    "which needs "
    'every member. Look for "the root key is protected by its new key" in the log'
)
_FAILURES = (ApiError, BarrierError, SealError, StorageError)


class CurrentSeal:
    """A `snapshot.sealer.Sealer` that always uses the cluster's current seal."""

    def __init__(self, core: HoldfastCore) -> None:
        self._core = core

    async def seal_wrap(self, data: bytes) -> bytes:
        """Encrypt `data` with the seal, and return a BlobInfo as stored in SHA256SUMS.sealed.

        Raises ApiError 503 if the server is sealed, and SealUnavailable.
        """
        return await (await self._current()).wrap(data)

    async def seal_open(self, blob: bytes) -> bytes:
        """Decrypt a blob from `seal_wrap`.

        Raises ValueError if another seal made it, and ApiError 503 if the seal is unavailable.
        """
        try:
            return bytes(await (await self._current()).unwrap(blob))
        except SealUnavailable as error:
            raise translate(error) from None

    async def watch_keys(self) -> Check:
        """Record the valid keys before a restore, and return a function that warns if they changed.

        See `Sealer.watch_keys`.
        """
        return await watch(self._core)

    async def _current(self) -> Seal:
        state = self._core.unsealed_state
        if state is None:
            raise sealed()
        try:
            return await state.seal()
        except BarrierError as error:
            raise self._core.translate(error) from None


async def watch(core: HoldfastCore) -> Check:
    """Record the cluster's seal type and its unseal or recovery key before a snapshot restore.

    Return a function to call after the restore. It returns warnings about changed keys and never raises.
    """
    before: tuple[str, Key | None] | None = None
    with contextlib.suppress(*_FAILURES):
        before = await _current_keys(core)

    async def compare() -> list[str]:
        with contextlib.suppress(*_FAILURES):
            if before is not None:
                return await _changes(core, *before)
        return [_UNKNOWN]

    return compare


async def _kind(core: HoldfastCore) -> str:
    item = await core.storage.get(SEAL_CONFIG_KEY)
    return SealConfig.from_bytes(item.value if item else b"").type


def _holders(core: HoldfastCore, kind: str) -> KeyHolders:
    """Return a `KeyHolders` for checking unseal or recovery keys that works even if the restore seals this server."""
    return KeyHolders(core.storage, lambda: core.seals.usable(kind))


async def _current_keys(core: HoldfastCore) -> tuple[str, Key | None]:
    """Return the seal type and the current unseal or recovery key.

    The key is None for auto-unseal without recovery keys.
    """
    kind = await _kind(core)
    if kind == SHAMIR:
        return kind, await core.unsealed().barrier.secret(SEAL_KEY_KEY)
    if await core.storage.get(RECOVERY_KEY_KEY) is None:
        return kind, None
    return kind, await _holders(core, kind).recovery_key()


async def _changes(core: HoldfastCore, kind_before: str, key: Key | None) -> list[str]:
    kind = await _kind(core)
    if kind != kind_before:
        return [
            f"the snapshot has the seal {kind}, not {kind_before}, so the cluster "
            "is back to the seal and keys from when it was saved. "
            "Check sys/seal-status before any restart: the seal migration may have to be repeated"
        ]
    if key is None and kind == SHAMIR:
        return [_UNKNOWN]
    warnings = [] if kind == SHAMIR else await _seal_key_warnings(core, kind)
    if _MISSING_SEAL_KEY in warnings or await _still_valid(core, kind, key):
        return warnings
    name = "unseal keys" if kind == SHAMIR else "recovery keys"
    changed = (
        f"the restore has changed the {name}: only those that were valid when the snapshot was saved work now. "
        "If they were retired, run a rekey with them"
    )
    return [changed, *warnings]


async def _seal_key_warnings(core: HoldfastCore, kind: str) -> list[str]:
    seal, item = await core.seals.usable(kind), await core.storage.get(UNSEAL_KEYS_KEY)
    blob = item.value if item is not None else b""
    try:
        wipe(await seal.unwrap(blob))
    except SealUnavailable:
        raise
    except SealError:
        return [_MISSING_SEAL_KEY]
    return [] if await seal.current(blob) else [_EARLIER_SEAL_KEY]


async def _still_valid(core: HoldfastCore, kind: str, key: Key | None) -> bool:
    if key is None:
        return await core.storage.get(RECOVERY_KEY_KEY) is None
    try:
        await _holders(core, kind).prove(key)
    except ApiError as error:
        if error.status != 400:
            raise
        return False
    return True
