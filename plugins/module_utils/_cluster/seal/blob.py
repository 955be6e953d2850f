# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The format in which a seal stores a value (BlobInfo), and its encryption with a known key."""

from __future__ import annotations

import os
import traceback

from ..._base import protobuf
from ..._base.errors import MissingLibrary

# Field numbers of a protobuf BlobInfo, and of the KeyInfo in it.
CIPHERTEXT = 1
IV = 2
KEY_INFO = 5
KEY_ID = 3
WRAPPED_KEY = 5
IV_SIZE = 12


def decrypt_blob(key: bytes, blob: bytes) -> bytes | None:
    """Decrypt a BlobInfo with AES-GCM.

    Return None for a wrong key. The Shamir seal puts the IV before the ciphertext.
    """
    return decrypt_aes_gcm(key, protobuf.field(blob, IV) + protobuf.field(blob, CIPHERTEXT), None)


def decrypt_aes_gcm(key: bytes, sealed: bytes, associated: bytes | None) -> bytes | None:
    """Decrypt an IV and the ciphertext that follows it. Return None for a wrong key."""
    try:
        from cryptography.exceptions import InvalidTag  # pylint: disable=import-outside-toplevel
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # pylint: disable=import-outside-toplevel
    except ImportError:
        raise MissingLibrary("cryptography", traceback.format_exc()) from None
    try:
        return bytes(AESGCM(key).decrypt(sealed[:IV_SIZE], sealed[IV_SIZE:], associated))
    except (InvalidTag, ValueError):
        return None


def replace_in_blob(key: bytes, blob: bytes, plaintext: bytes) -> bytes:
    """Return a BlobInfo like `blob`, which `key` has decrypted, with other content."""
    fields = dict(protobuf.fields(blob))
    sealed = encrypt_aes_gcm(key, plaintext, None)
    if fields.get(IV):
        fields[IV] = sealed[:IV_SIZE]
        fields[CIPHERTEXT] = sealed[IV_SIZE:]
    else:
        fields[CIPHERTEXT] = sealed
    return protobuf.encode(fields)


def encrypt_aes_gcm(key: bytes, plaintext: bytes, associated: bytes | None) -> bytes:
    """Return a new IV and the ciphertext. The key has decrypted something before, so the library is there."""
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # pylint: disable=import-outside-toplevel

    iv = os.urandom(IV_SIZE)
    return iv + bytes(AESGCM(key).encrypt(iv, plaintext, associated))
