# SPDX-License-Identifier: Apache-2.0
"""The Shamir seal, which uses AES-256-GCM with a key that is split into unseal key shares.

The manual has the details (develop/formats.md: Seal and shares).
"""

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
    """A `Seal` that uses the key-encryption key (KEK) combined from the unseal key shares."""

    kind = KIND

    def __init__(self, kek: Buffer) -> None:
        self._kek = kek if isinstance(kek, Key) else Key(kek)

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """Encrypt `data` with the KEK. See `Seal.wrap`."""
        return encrypt(self._kek, data, aad)

    async def unwrap(self, blob: bytes, aad: bytes = b"") -> Key:
        """Decrypt a sealed value with the KEK. See `Seal.unwrap`."""
        return decrypt(self._kek, blob, aad)

    async def current(self, blob: bytes) -> bool:
        """Return True, because a Shamir seal has only one key. A rekey creates a new seal."""
        return True

    async def close(self) -> None:
        """Do nothing, because this seal holds no resources."""


def check(block: Block) -> None:
    """Raise ConfigError if a `seal "shamir"` block has any settings, since it supports none."""
    for key, _ in block.items():
        raise ConfigError(f"{block.where(key)}: the Shamir seal has no setting {key}; remove it")


def encrypt(kek: Buffer, plaintext: Buffer, aad: bytes = b"") -> bytes:
    """Encrypt `plaintext` with the 32-byte KEK.

    Return a BlobInfo that holds the 12-byte IV and the AES-256-GCM output.
    """
    iv = secrets.token_bytes(_IV_SIZE)
    return blob.encode(iv + AESGCM(kek).encrypt(iv, plaintext, aad or None))


def decrypt(kek: Buffer, sealed: bytes, aad: bytes = b"") -> Key:
    """Decrypt the output of `encrypt`. Raises SealError if the key is wrong or the data is damaged."""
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
    except (InvalidTag, ValueError):  # ValueError means that the data is too short for a nonce and a tag.
        if info.key_id:
            raise WrongSealKey(
                f"the value was sealed with the key {info.key_id} of an auto-unseal seal, not with unseal keys"
            ) from None
        raise SealError("cipher: message authentication failed") from None
