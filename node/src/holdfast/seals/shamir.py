# SPDX-License-Identifier: Apache-2.0
"""The Shamir seal: AES-256-GCM under a key that exists only as shares (reference/formats.md: Seal and shares)."""

from __future__ import annotations

import secrets

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from holdfast.barrier import blob
from holdfast.barrier.memory import Buffer, Key
from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.seals.types import KEY_SIZE, SealError, WrongSealKey

KIND = "shamir"
_IV_SIZE, _TAG_SIZE = 12, 16


class Shamir:
    """The seal of the key that the shares make (the KEK)."""

    kind = KIND

    def __init__(self, kek: Buffer) -> None:
        self._kek = kek if isinstance(kek, Key) else Key(kek)

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """As `Seal.wrap`."""
        return encrypt(self._kek, data, aad)

    async def unwrap(self, blob: bytes, aad: bytes = b"") -> Key:
        """As `Seal.unwrap`."""
        return decrypt(self._kek, blob, aad)

    async def current(self, blob: bytes) -> bool:
        """There is one key, and another one makes another seal."""
        return True

    async def close(self) -> None:
        """Nothing is open."""


def check(block: Block) -> None:
    """`seal "shamir" {}` has no settings. Raises ConfigError for any."""
    for key, _ in block.items():
        raise ConfigError(f"{block.where(key)}: the Shamir seal has no setting {key}; remove it")


def encrypt(kek: Buffer, plaintext: Buffer, aad: bytes = b"") -> bytes:
    """Seal `plaintext` under the 32-byte KEK: BlobInfo of 12-byte IV and AES-256-GCM output."""
    iv = secrets.token_bytes(_IV_SIZE)
    return blob.encode(iv + AESGCM(kek).encrypt(iv, plaintext, aad or None))


def decrypt(kek: Buffer, sealed: bytes, aad: bytes = b"") -> Key:
    """Open what `encrypt` made. Raises SealError when the key is wrong or the bytes are damaged."""
    if len(kek) != KEY_SIZE:
        raise SealError(f"invalid key size {len(kek)}")
    try:
        info = blob.parse(sealed)
        ciphertext = info.iv + info.ciphertext
        plaintext = Key(max(0, len(ciphertext) - _IV_SIZE - _TAG_SIZE))
        AESGCM(kek).decrypt_into(ciphertext[:_IV_SIZE], ciphertext[_IV_SIZE:], aad or None, plaintext)
        return plaintext
    except blob.BlobError as error:
        raise SealError(f"not a sealed value: {error}") from None
    except (InvalidTag, ValueError):  # ValueError: too short to hold a nonce and a tag
        if info.key_id:
            raise WrongSealKey(f"it was sealed with the key {info.key_id} of an auto-unseal seal") from None
        raise SealError("cipher: message authentication failed") from None
