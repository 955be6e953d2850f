# SPDX-License-Identifier: Apache-2.0
"""The way an unsealed server picks up keys that another server has rotated (develop/formats.md: Barrier).

The data keys are in the keyring, which is encrypted with the root key. If the root key has changed too, the new one is
at `core/root-key`, encrypted with the active data key. A server that lacks that data key follows `core/upgrade/<term>`,
which holds the next data key encrypted with the key of `<term>`.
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
    """A stored keyring that the keys in memory cannot decrypt. Only the seal can open it."""


def upgrade_entries(before: Keyring, after: Keyring) -> dict[str, bytes]:
    """Return the entries with which other unsealed servers get from keyring `before` to `after`.

    One holds the root key. If the active data key has changed, another holds the new data key, encrypted with the
    previous one.
    """
    root = DataKey(1, after.root_key, _NEVER)
    found = {ROOT_KEY_KEY: _seal(after, after.active_term, ROOT_KEY_KEY, root)}
    if after.active_term != before.active_term:
        name = f"{UPGRADES}{before.active_term}"
        found[name] = _seal(before, before.active_term, name, after.active)
    return found


def _seal(keyring: Keyring, term: int, name: str, key: DataKey) -> bytes:
    return encrypt_value(keyring.ciphers[term], term, name, write_secrets(key.fields(), [key.value]))


async def follow(storage: Storage, known: Keyring) -> tuple[Keyring, Version]:
    """Decrypt the stored keyring, starting from the keys in the older keyring `known`. Return it and its version.

    Raises KeysReplaced if that is impossible, because the stored keyring is another cluster's or the key upgrade
    records that lead to it were deleted. Also raises StorageError.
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
            if (again.version if again else ABSENT) == version:  # otherwise it changed between the reads, so retry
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
        raise BarrierError(f"the encryption key stored at {name} has an unknown format") from None
