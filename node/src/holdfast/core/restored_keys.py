# SPDX-License-Identifier: Apache-2.0
"""Finds out whether a restore has changed which unseal keys or recovery keys are valid."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from holdfast.barrier.keyring import BarrierError
from holdfast.barrier.memory import Key
from holdfast.core.keyholders import Keyholders
from holdfast.logical.answer import ApiError
from holdfast.seals.registry import SHARED
from holdfast.seals.types import RECOVERY_KEY_KEY, SEAL_CONFIG_KEY, SEAL_KEY_KEY, SealConfig, SealError
from holdfast.storage.types import StorageError

if TYPE_CHECKING:
    from holdfast.core.core import HoldfastCore

_UNKNOWN = (
    "it could not be checked whether the snapshot has the same unseal keys or recovery keys: keep both the present keys and "
    "those that were valid when it was saved"
)
_FAILURES = (ApiError, BarrierError, SealError, StorageError)


async def watch(core: HoldfastCore) -> Callable[[], Awaitable[list[str]]]:
    """Note the valid keys. Return a function to call after the restore, which returns its warnings and never raises."""
    before: tuple[str, Key | None] | None = None
    with contextlib.suppress(*_FAILURES):
        before = await _present(core)

    async def compare() -> list[str]:
        with contextlib.suppress(*_FAILURES):
            if before is not None:
                return await _changes(core, *before)
        return [_UNKNOWN]

    return compare


async def _kind(core: HoldfastCore) -> str:
    item = await core.storage.get(SEAL_CONFIG_KEY)
    return SealConfig.from_bytes(item.value if item else b"").type


def _holders(core: HoldfastCore, kind: str) -> Keyholders:
    """Return key holders that need no open barrier, since the restore may seal this server."""
    return Keyholders(core.storage, lambda: core.seals.usable(kind))


async def _present(core: HoldfastCore) -> tuple[str, Key | None]:
    """Return the kind of seal, and the key that its holders share. Auto-unseal may have no such key."""
    kind = await _kind(core)
    if kind == SHARED:
        return kind, await core.unsealed().barrier.secret(SEAL_KEY_KEY)
    if await core.storage.get(RECOVERY_KEY_KEY) is None:
        return kind, None
    return kind, await _holders(core, kind).recovery_key()


async def _changes(core: HoldfastCore, kind_before: str, key: Key | None) -> list[str]:
    kind = await _kind(core)
    if kind != kind_before:
        return [
            f"the snapshot has the seal {kind}, not {kind_before}: from now on the servers need the seal and the keys that the "
            "cluster had when it was saved"
        ]
    if key is None and kind == SHARED:
        return [_UNKNOWN]
    if key is None and await core.storage.get(RECOVERY_KEY_KEY) is None:
        return []
    try:
        if key is not None:
            await _holders(core, kind).prove(key)
            return []
    except ApiError as error:
        if error.status != 400:
            return ["another key of the seal protects the snapshot: the servers stay sealed until they have that key"]
    name = "unseal keys" if kind == SHARED else "recovery keys"
    return [
        f"the restore has changed the {name}: only those that were valid when the snapshot was saved work now. "
        "If they were retired, run a rekey with them"
    ]
