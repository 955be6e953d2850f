# SPDX-License-Identifier: Apache-2.0
"""What every seal offers, the stored seal configuration, and the stored root key (reference/formats.md: Seal and shares)."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol, TypeGuard

from holdfast.barrier.memory import Buffer, Key, wipe

SEAL_CONFIG_KEY = "core/seal-config"
SEAL_KEY_KEY = "core/shamir-kek"  # behind the barrier: the key that was split into the unseal shares
UNSEAL_KEYS_KEY = "core/hsm/barrier-unseal-keys"
RECOVERY_CONFIG_KEY = "core/recovery-config"  # as SEAL_CONFIG_KEY, of the recovery shares
RECOVERY_KEY_KEY = "core/recovery-key"  # the key that they make, wrapped by the seal
KEY_SIZE = 32
_ROOT_KEY = re.compile(rb'\s*\[\s*"([A-Za-z0-9+/]+=*)"')  # json would leave a copy in the heap


class SealError(ValueError):
    """Something wrapped cannot be unwrapped with this seal. The text holds no secret."""


class WrongSealKey(SealError):
    """Another key, or another kind of seal, has sealed it; the text names that."""


class SealUnavailable(SealError):
    """The seal cannot be used now; it may answer when it is asked again."""


class Seal(Protocol):
    """A seal that can be used. `kind` is its name in the stored configuration and in seal-status."""

    kind: str

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """`data` sealed: a BlobInfo. Raises SealAway."""

    async def unwrap(self, blob: bytes, aad: bytes = b"") -> bytes | bytearray:
        """The data that `wrap` sealed with the same `aad`. Raises SealError for another key or damaged bytes, and SealAway.

        A key in it can be wiped after use when it is a bytearray.
        """

    async def current(self, blob: bytes) -> bool:
        """Whether `blob` was sealed with the key that `wrap` uses now; else it is sealed anew. Raises as `unwrap`."""

    async def close(self) -> None:
        """The server is stopping."""


class AutoSeal(Protocol):
    """What the `seal` block of a seal that needs no shares has become (auto-unseal): a frozen dataclass, equal to one that means
    the same.

    `keys`: names, without secrets, of what a server with this block can unwrap, that of `wrap` first. Servers tell them each
    other, and nothing is sealed with a key that one of them lacks.
    `secret_files`: files in which somebody who copies the data must not find a key.
    `weakness`: why no new cluster may get this seal, or "". A cluster that has it already still starts.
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
        """The seal. Raises SealAway when it cannot be used yet: it is asked for again then."""


@dataclass(frozen=True, slots=True)
class SealConfig:
    """The kind of seal, and into how many `shares` its key is split, `threshold` of which are needed (1 of 1 with auto-unseal).

    That of the recovery shares has the same form; there may be none (0 of 0).
    """

    shares: int
    threshold: int
    type: str = "shamir"

    def as_dict(self) -> dict[str, Any]:
        """The JSON object that OpenBao stores and that `bootstrap/challenge` returns."""
        return {
            "type": self.type,
            "secret_shares": self.shares,
            "secret_threshold": self.threshold,
            "pgp_keys": None,
            "nonce": "",
            "backup": False,
        }

    def to_bytes(self) -> bytes:
        """The plaintext value of core/seal-config."""
        return json.dumps(self.as_dict()).encode()

    @classmethod
    def from_dict(cls, fields: Any, least: int = 1) -> SealConfig:
        """The inverse of `as_dict`; further fields are ignored. Raises SealError for anything impossible, and fewer shares than
        `least`."""
        if not isinstance(fields, dict):
            raise SealError("the seal configuration is not a JSON object")
        kind, shares, threshold = (fields.get(name) for name in ("type", "secret_shares", "secret_threshold"))
        if not isinstance(kind, str) or not (_is_count(shares) and _is_count(threshold)):
            raise SealError("the seal configuration is not valid")
        if not least <= shares or not min(1, shares) <= threshold <= shares:
            raise SealError("the seal configuration is not valid")
        return cls(shares, threshold, kind)

    @classmethod
    def from_bytes(cls, value: bytes, least: int = 1) -> SealConfig:
        """Parse the stored value. Raises as `from_dict`."""
        try:
            return cls.from_dict(json.loads(value), least)
        except ValueError as error:
            raise SealError(f"the seal configuration cannot be read: {error}") from None


def _is_count(value: Any) -> TypeGuard[int]:
    return isinstance(value, int) and not isinstance(value, bool) and 0 <= value <= 255


async def seal_root_key(seal: Seal, root_key: Buffer) -> bytes:
    """The value of core/hsm/barrier-unseal-keys: a JSON list with the base64 root key, sealed."""
    text = Key(root_key).base64()
    plaintext = Key(len(text) + 4)
    plaintext[:2], plaintext[2:-2], plaintext[-2:] = b'["', text, b'"]'
    return await seal.wrap(plaintext)


async def open_root_key(seal: Seal, sealed: bytes) -> Key:
    """The 32-byte root key from the value of core/hsm/barrier-unseal-keys. Raises SealError."""
    plaintext = await seal.unwrap(sealed)
    try:
        found = _ROOT_KEY.match(plaintext)
        if found is None:
            raise SealError("the stored keys have an unknown form")
        root_key = Key.from_base64(memoryview(plaintext)[slice(*found.span(1))])
    except ValueError:
        raise SealError("the stored keys have an unknown form") from None
    finally:
        wipe(plaintext)
    if len(root_key) != KEY_SIZE:
        raise SealError("the stored root key has the wrong size")
    return root_key
