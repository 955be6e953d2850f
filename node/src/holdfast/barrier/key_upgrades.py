# SPDX-License-Identifier: Apache-2.0
"""How a server that is unsealed takes up keys that another one has made (reference/formats.md: Barrier).

The data keys are in the keyring, under the root key. When that has changed too, the new one is at `core/root-key`,
under the active data key; and whoever does not have that finds at `core/upgrade/<term>` the key that came after his.
"""

from __future__ import annotations

from typing import Final

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from holdfast.barrier.keyring import (
    KEYRING_KEY,
    BarrierError,
    DataKey,
    Keyring,
    decrypt_secret,
    encrypt_value,
    read_secrets,
    write_secrets,
)
from holdfast.barrier.memory import Key
from holdfast.storage.types import ABSENT, Storage, Version

ROOT_KEY_KEY: Final = "core/root-key"
UPGRADES: Final = "core/upgrade/"
_NEVER = "0001-01-01T00:00:00Z"


class KeysReplaced(BarrierError):
    """The keys in memory do not lead to the stored keyring. Only the seal opens it."""


def traces(before: Keyring, after: Keyring) -> dict[str, bytes]:
    """What to store with the keyring `after`, so that servers with `before`, or with an earlier one, can open it."""
    root = DataKey(1, after.root_key, _NEVER)
    found = {ROOT_KEY_KEY: _seal(after, after.active_term, ROOT_KEY_KEY, root)}
    if after.active_term != before.active_term:
        name = f"{UPGRADES}{before.active_term}"
        found[name] = _seal(before, before.active_term, name, after.active)
    return found


def _seal(keyring: Keyring, term: int, name: str, key: DataKey) -> bytes:
    return encrypt_value(keyring.ciphers[term], term, name, write_secrets(key.fields(), [key.value]))


async def follow(storage: Storage, known: Keyring) -> tuple[Keyring, Version]:
    """The stored keyring and its version, opened with what is `known`.

    Raises KeysReplaced when that leads nowhere (the keys are another cluster's, or too much has changed since), and
    StorageError.
    """
    while True:
        item = await storage.get(KEYRING_KEY)
        value, version = (item.value, item.version) if item else (b"", ABSENT)
        try:
            return Keyring.open(known.root_key, value), version
        except BarrierError as error:
            root_key = await _new_root_key(storage, known)
            try:
                if root_key is not None:
                    return Keyring.open(root_key, value), version
            except BarrierError:
                pass
            again = await storage.get(KEYRING_KEY)
            if (again.version if again else ABSENT) == version:  # else these were keys of two states
                raise KeysReplaced(str(error)) from None


async def _new_root_key(storage: Storage, known: Keyring) -> Key | None:
    ciphers, term = dict(known.ciphers), known.active_term
    try:
        while (item := await storage.get(f"{UPGRADES}{term}")) is not None:
            key = _open(ciphers, f"{UPGRADES}{term}", item.value)
            term += 1
            ciphers[term] = AESGCM(key.value)
        item = await storage.get(ROOT_KEY_KEY)
        return _open(ciphers, ROOT_KEY_KEY, item.value).value if item else None
    except BarrierError:
        return None


def _open(ciphers: dict[int, AESGCM], name: str, value: bytes) -> DataKey:
    try:
        return DataKey.of_fields(*read_secrets(decrypt_secret(ciphers, name, value)))
    except (ValueError, LookupError, TypeError, AttributeError):
        raise BarrierError(f"the key at {name} has an unknown form") from None
