# SPDX-License-Identifier: Apache-2.0
"""The seal interfaces, and the stored forms of the seal configuration and the root key.

The manual has the details (develop/formats.md: Seal and shares).
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol, TypeGuard

from holdfast.barrier.memory import Buffer, Key, wipe

SEAL_CONFIG_KEY = "core/seal-config"
SEAL_KEY_KEY = "core/shamir-kek"  # The key that was split into the unseal key shares. It is stored behind the barrier.
UNSEAL_KEYS_KEY = "core/hsm/barrier-unseal-keys"
# The configuration of the recovery keys, in the format of SEAL_CONFIG_KEY.
RECOVERY_CONFIG_KEY = "core/recovery-config"
RECOVERY_KEY_KEY = "core/recovery-key"  # The key that was split into the recovery key shares, encrypted by the seal.
KEY_SIZE = 32
_ROOT_KEY = re.compile(rb'\s*\[\s*"([A-Za-z0-9+/]+=*)"')  # A JSON parser would leave a copy of the key in memory.


class SealError(ValueError):
    """A failure to encrypt or decrypt with a seal. The message contains no secrets."""


class WrongSealKey(SealError):
    """An error for a value that was sealed with a different key or seal type. The message says which."""


class SealUnavailable(SealError):
    """An error for a seal that cannot be used now. A later attempt may succeed."""


class Seal(Protocol):
    """An open seal that encrypts and decrypts values.

    `kind` is its type in the stored configuration and in seal-status.
    """

    kind: str

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """Encrypt `data`, and return it as a BlobInfo. Raises SealUnavailable."""

    async def unwrap(self, blob: bytes, aad: bytes = b"") -> bytes | bytearray:
        """Decrypt a blob that `wrap` made with the same `aad`.

        If the result is a bytearray, the caller can wipe it after use.

        Raises SealError if the key is wrong or the blob is damaged, and SealUnavailable.
        """

    async def current(self, blob: bytes) -> bool:
        """Return whether `blob` was sealed with the key that `wrap` uses now. If not, the caller should seal it again.

        Raises the same errors as `unwrap`.
        """

    async def close(self) -> None:
        """Release the seal's resources."""


class AutoSeal(Protocol):
    """The parsed `seal` block of an auto-unseal seal. Implementations are frozen dataclasses that compare by value.

    - `keys`: non-secret identifiers of the keys that this block can decrypt with, starting with the one that `wrap`
      uses. Servers report them to each other, and nothing is sealed with a key that any server lacks.
    - `secret_files`: the files that hold the seal's secrets, which must not be included in a copy of the data.
    - `weakness`: the reason why a new cluster must not use this seal, or "". A cluster that already uses it still
      starts.
    """

    @property
    def kind(self) -> str: ...

    @property
    def keys(self) -> tuple[str, ...]: ...

    @property
    def secret_files(self) -> tuple[Path, ...]: ...

    @property
    def weakness(self) -> str: ...

    async def open(self) -> Seal:
        """Return a `Seal` that is ready to encrypt and decrypt.

        Raises SealUnavailable if the caller should retry later.
        """


@dataclass(frozen=True, slots=True)
class SealConfig:
    """The seal's type, the number of `shares` that its key is split into, and the `threshold` needed to combine them.

    An auto-unseal seal has 1 of 1. The configuration of the recovery keys has the same form, with 0 of 0 if there are
    none.
    """

    shares: int
    threshold: int
    type: str = "shamir"

    def as_dict(self) -> dict[str, Any]:
        """Return the seal configuration as the JSON that OpenBao stores and `bootstrap/challenge` returns."""
        return {
            "type": self.type,
            "secret_shares": self.shares,
            "secret_threshold": self.threshold,
            "pgp_keys": None,
            "nonce": "",
            "backup": False,
        }

    def to_bytes(self) -> bytes:
        """Serialise the configuration as it is stored, unencrypted, at core/seal-config."""
        return json.dumps(self.as_dict()).encode()

    @classmethod
    def from_dict(cls, fields: Any, least: int = 1) -> SealConfig:
        """Parse the output of `as_dict`, ignoring unknown fields.

        Raises SealError if it is invalid or has fewer than `least` shares.
        """
        if not isinstance(fields, dict):
            raise SealError("the seal configuration is not a JSON object")
        kind, shares, threshold = (fields.get(name) for name in ("type", "secret_shares", "secret_threshold"))
        if not isinstance(kind, str) or not (_is_count(shares) and _is_count(threshold)):
            raise SealError("the cluster's seal record has an invalid type, number of shares or threshold")
        if not least <= shares or not min(1, shares) <= threshold <= shares:
            raise SealError("the cluster's seal record has an invalid type, number of shares or threshold")
        return cls(shares, threshold, kind)

    @classmethod
    def from_bytes(cls, value: bytes, least: int = 1) -> SealConfig:
        """Parse a stored seal configuration. Raises SealError if it is invalid or has fewer than `least` shares."""
        try:
            return cls.from_dict(json.loads(value), least)
        except ValueError as error:
            raise SealError(f"the cluster's seal record cannot be read: {error}") from None


def _is_count(value: Any) -> TypeGuard[int]:
    return isinstance(value, int) and not isinstance(value, bool) and 0 <= value <= 255


async def seal_root_key(seal: Seal, root_key: Buffer) -> bytes:
    """Seal the root key, and return the value for core/hsm/barrier-unseal-keys.

    The plaintext is a JSON list of one base64 key.
    """
    text = Key(root_key).base64()
    plaintext = Key(len(text) + 4)
    plaintext[:2], plaintext[2:-2], plaintext[-2:] = b'["', text, b'"]'
    return await seal.wrap(plaintext)


async def open_root_key(seal: Seal, sealed: bytes) -> Key:
    """Decrypt the value of core/hsm/barrier-unseal-keys, and return the 32-byte root key. Raises SealError."""
    plaintext = await seal.unwrap(sealed)
    try:
        found = _ROOT_KEY.match(plaintext)
        if found is None:
            raise SealError("the stored root key has an unknown format")
        root_key = Key.from_base64(memoryview(plaintext)[slice(*found.span(1))])
    except ValueError:
        raise SealError("the stored root key has an unknown format") from None
    finally:
        wipe(plaintext)
    if len(root_key) != KEY_SIZE:
        raise SealError("the stored root key has the wrong size")
    return root_key
