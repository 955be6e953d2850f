# SPDX-License-Identifier: Apache-2.0
"""The keyring: data keys by term, stored as OpenBao's JSON and encrypted with the root key.

The manual has the details (develop/formats.md: Barrier).
"""

from __future__ import annotations

import json
import os
import re
import struct
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any, cast

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from holdfast.barrier.memory import Buffer, Key

KEYRING_KEY = "core/keyring"
KEY_SIZE = 32
NONCE_SIZE = 12
TAG_SIZE = 16
VERSION = 2  # the key path is additional data; version 1 had none
_HEADER = struct.Struct(">IB")
HEADER_SIZE = _HEADER.size
_BODY = HEADER_SIZE + NONCE_SIZE
_MIN_VALUE_BYTES = _BODY + TAG_SIZE
_ROOT_TERM = 1  # the encrypted keyring itself is always marked as term 1
# Secrets are cut out before JSON is parsed and inserted after it is written, so that they never become strings.
_SECRET = re.compile(rb'"(?:MasterKey|Value)"\s*:\s*"([A-Za-z0-9+/]+=*)"')
# AES-GCM with random nonces is safe for 2^32 values per key. A tenth is kept as a margin for uncounted uses.
MAX_KEY_USES, MIN_KEY_USES = 3_865_470_566, 1_000_000
MIN_ROTATION_INTERVAL_S = 86_400.0  # seconds


class BarrierError(Exception):
    """A value that cannot be decrypted: the key is wrong, or the value was moved or damaged.

    No secret is in the message.
    """


class UnknownTerm(BarrierError):
    """An error for a value that was encrypted with a data key (term) that this keyring lacks.

    Another server may have rotated the data key since the keyring was loaded.
    """


def encrypt_value(cipher: AESGCM, term: int, key: str, plaintext: Buffer) -> bytes:
    """Encrypt a value, with its storage path `key` as additional authenticated data.

    The result is the 4-byte big-endian term, the version byte 2, a 12-byte nonce and the AES-256-GCM output.
    """
    nonce = os.urandom(NONCE_SIZE)  # the source of secrets.token_bytes, without two extra calls per value
    return _HEADER.pack(term, VERSION) + nonce + cipher.encrypt(nonce, plaintext, key.encode())


def decrypt_value(ciphers: Mapping[int, AESGCM], key: str, value: bytes) -> bytes:
    """Decrypt the result of `encrypt_value` with the cipher for its term. Raises BarrierError.

    It calls no helper functions, because every read of a secret passes through it.
    """
    if len(value) < _MIN_VALUE_BYTES:
        raise BarrierError("the stored value is too short to be a valid ciphertext")
    term, version = _HEADER.unpack_from(value)
    if version == VERSION:
        aad = key.encode()
    elif version == 1:
        aad = None
    else:
        raise BarrierError("the stored value has an unknown encryption format version")
    cipher = ciphers.get(term)
    if cipher is None:
        raise UnknownTerm(f"the stored value cannot be decrypted: the keyring has no data key for term {term}")
    try:
        return cipher.decrypt(value[HEADER_SIZE:_BODY], value[_BODY:], aad)
    except InvalidTag:
        raise BarrierError("cipher: message authentication failed") from None


def authenticated_term(value: bytes) -> int | None:
    """Return the term that an encrypted value names, or None unless its format authenticates additional data."""
    if len(value) < _MIN_VALUE_BYTES:
        return None
    term, version = _HEADER.unpack_from(value)
    return int(term) if version == VERSION else None


def decrypt_secret(ciphers: Mapping[int, AESGCM], key: str, value: bytes) -> Key:
    """Decrypt like `decrypt_value`, but into a wipeable `Key` so that no copy stays on the heap."""
    plaintext = Key(max(0, len(value) - _MIN_VALUE_BYTES))
    into = {term: _BufferCipher(cipher, plaintext) for term, cipher in ciphers.items()}
    decrypt_value(cast("Mapping[int, AESGCM]", into), key, value)
    return plaintext


class _BufferCipher:
    """A cipher wrapper that decrypts into an existing buffer."""

    def __init__(self, cipher: AESGCM, buffer: bytearray) -> None:
        self._cipher = cipher
        self._buffer = buffer

    def decrypt(self, nonce: bytes, data: bytes, aad: bytes | None) -> None:
        self._cipher.decrypt_into(nonce, data, aad, self._buffer)


@dataclass(frozen=True, slots=True)
class DataKey:
    """One data encryption key. `installed` is an RFC 3339 time, and `encryptions` is an upper bound on its uses."""

    term: int
    value: Key = field(repr=False)
    installed: str
    encryptions: int = 0
    version: int = 1

    @classmethod
    def new(cls, term: int) -> DataKey:
        """Return a new random data key with the number `term` and the current time as its install time."""
        return cls(term, Key.random(KEY_SIZE), datetime.now(UTC).isoformat().replace("+00:00", "Z"))

    def age(self) -> float:
        """Return the seconds since the key was installed, or 0 if that is unknown."""
        try:
            return (datetime.now(UTC) - datetime.fromisoformat(self.installed)).total_seconds()
        except (ValueError, TypeError):
            return 0.0

    def fields(self) -> dict[str, Any]:
        """Return this data key as a JSON object for storage.

        The secret is a placeholder, which `write_secrets` fills in.
        """
        return {
            "Term": self.term,
            "Version": self.version,
            "Value": "A",
            "InstallTime": self.installed,
            **({"encryptions": self.encryptions} if self.encryptions else {}),
        }

    @classmethod
    def of_fields(cls, fields: Any, secrets: Sequence[Key]) -> DataKey:
        """Build a data key from its stored JSON, as parsed by `read_secrets`.

        Raises ValueError, LookupError or TypeError if malformed.
        """
        return cls(
            int(fields["Term"]),
            secrets[int(fields["Value"])],
            str(fields.get("InstallTime", "")),
            int(fields.get("encryptions") or 0),
            int(fields.get("Version", 1)),
        )


def write_secrets(fields: dict[str, Any], secrets: Sequence[Key]) -> Key:
    """Encode `fields` as JSON in a buffer that can be zeroed.

    Its placeholders are replaced with the keys in `secrets` (base64).
    """
    text = json.dumps(fields).encode()
    pieces = [secret.base64() for secret in secrets]
    plaintext = Key(len(text) + sum(len(piece) - 1 for piece in pieces))
    done = at = 0
    for found, piece in zip(_SECRET.finditer(text), pieces, strict=True):
        start, end = found.span(1)
        for part in (text[done:start], piece):
            plaintext[at : at + len(part)] = part
            at += len(part)
        done = end
    plaintext[at:] = text[done:]
    return plaintext


def read_secrets(plaintext: Key) -> tuple[Any, list[Key]]:
    """Parse JSON that contains encryption keys, and return the object and the list of those keys.

    In the object, each key is replaced by its index in the list. The keys in `plaintext` are overwritten. Raises
    ValueError if it is malformed.
    """
    secrets: list[Key] = []
    for number, found in enumerate(_SECRET.finditer(plaintext)):
        start, end = found.span(1)
        secrets.append(Key.from_base64(memoryview(plaintext)[start:end]))
        plaintext[start:end] = str(number).zfill(end - start).encode()
    return json.loads(plaintext), secrets


@dataclass(frozen=True, slots=True)
class RotationConfig:
    """The settings for automatic key rotation.

    The active key is rotated before `max_operations` uses, and after `interval` seconds unless that is 0.
    """

    max_operations: int = MAX_KEY_USES
    interval: float = 0.0
    enabled: bool = True

    def fields(self) -> dict[str, Any]:
        """Return the key rotation settings as the JSON object that is stored in the keyring."""
        return {
            "Disabled": not self.enabled,
            "MaxOperations": self.max_operations,
            "Interval": round(self.interval * 10**9),
        }

    @classmethod
    def of_fields(cls, fields: Any) -> RotationConfig:
        """Build the key rotation settings from their stored JSON.

        Missing values get their defaults, and those out of range are clamped.
        """
        if not isinstance(fields, dict):
            return cls()
        uses, interval = int(fields.get("MaxOperations") or MAX_KEY_USES), int(fields.get("Interval") or 0) / 10**9
        return cls(
            min(max(uses, MIN_KEY_USES), MAX_KEY_USES),
            max(interval, MIN_ROTATION_INTERVAL_S) if interval > 0 else 0.0,
            not fields.get("Disabled"),
        )


class Keyring:
    """An immutable set of the root key and all data keys. New values are encrypted with the highest term."""

    def __init__(self, root_key: Key, keys: list[DataKey], rotation: RotationConfig | None = None) -> None:
        if not keys:
            raise BarrierError("the keyring contains no key")
        self.root_key = root_key
        self.keys = {key.term: key for key in keys}
        self.active_term = max(self.keys)
        self.ciphers = {key.term: AESGCM(key.value) for key in keys}
        self.rotation = rotation or RotationConfig()

    @classmethod
    def generate(cls) -> Keyring:
        """Return a keyring with a new root key and one data key for term 1."""
        return cls(Key.random(KEY_SIZE), [DataKey.new(1)])

    @property
    def active(self) -> DataKey:
        """Return the key that encrypts new values."""
        return self.keys[self.active_term]

    def rotated(self) -> Keyring:
        """Return a copy of the keyring with a new active data key added."""
        known = [replace(key, encryptions=0) for key in self.keys.values()]
        return Keyring(self.root_key, [*known, DataKey.new(self.active_term + 1)], self.rotation)

    def renewed(self) -> Keyring:
        """Return a copy of the keyring with a new root key and a new active data key.

        Both are replaced together, because either old key could decrypt the replacement of the other.
        """
        return self.rotated().rooted(Key.random(KEY_SIZE))

    def counted(self, encryptions: int) -> Keyring:
        """Return a copy of the keyring that records `encryptions` as the usage count of the active data key."""
        known = self.keys | {self.active_term: replace(self.active, encryptions=encryptions)}
        return Keyring(self.root_key, list(known.values()), self.rotation)

    def configured(self, rotation: RotationConfig) -> Keyring:
        """Return a copy of the keyring with new settings for automatic key rotation."""
        return Keyring(self.root_key, list(self.keys.values()), rotation)

    def rooted(self, root_key: Key) -> Keyring:
        """Return a copy of the keyring with a different root key."""
        return Keyring(root_key, list(self.keys.values()), self.rotation)

    def encrypt(self, key: str, plaintext: Buffer) -> bytes:
        """Encrypt a value with the active data key, without adding to that key's count of encryptions."""
        return encrypt_value(self.ciphers[self.active_term], self.active_term, key, plaintext)

    def decrypt(self, key: str, value: bytes) -> bytes:
        """Return the plaintext of a value stored at `key`. Raises BarrierError."""
        return decrypt_value(self.ciphers, key, value)

    def seal(self) -> bytes:
        """Return the keyring encrypted with the root key, for storing at core/keyring."""
        fields = {
            "MasterKey": "A",
            "Keys": [key.fields() for key in self.keys.values()],
            "RotationConfig": self.rotation.fields(),
        }
        plaintext = write_secrets(fields, [self.root_key, *(key.value for key in self.keys.values())])
        return encrypt_value(AESGCM(self.root_key), _ROOT_TERM, KEYRING_KEY, plaintext)

    @classmethod
    def open(cls, root_key: Buffer, value: bytes) -> Keyring:
        """Decrypt the value of core/keyring with the root key. Raises BarrierError if the key is wrong."""
        plaintext = decrypt_secret({_ROOT_TERM: AESGCM(root_key)}, KEYRING_KEY, value)
        try:
            fields, secrets = read_secrets(plaintext)
            keys = [DataKey.of_fields(key, secrets) for key in fields["Keys"]]
            stored_root = secrets[int(fields["MasterKey"])]
            rotation = RotationConfig.of_fields(fields.get("RotationConfig"))
        except (ValueError, LookupError, TypeError, AttributeError):
            raise BarrierError("the keyring has an unknown format") from None
        if any(len(key.value) != KEY_SIZE for key in keys):
            raise BarrierError("the keyring contains a key of the wrong size")
        return cls(stored_root, keys, rotation)
