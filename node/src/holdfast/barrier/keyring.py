# SPDX-License-Identifier: Apache-2.0
"""The keyring: data keys by term, kept under the root key in OpenBao's JSON form (reference/formats.md: Barrier)."""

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
_SMALLEST = _BODY + TAG_SIZE
_ROOT_TERM = 1  # the keyring itself always says term 1
# Secrets are taken out of a text before json reads it, and put in after json has written it.
_SECRET = re.compile(rb'"(?:MasterKey|Value)"\s*:\s*"([A-Za-z0-9+/]+=*)"')
# AES-GCM with random nonces is good for 2^32 values under one key; a tenth is left for what nobody has counted.
MOST_USES, FEWEST_USES = 3_865_470_566, 1_000_000
SHORTEST_INTERVAL = 86_400.0  # seconds


class BarrierError(Exception):
    """A value cannot be decrypted: wrong key, unknown term, moved or damaged. The text holds no secret."""


class UnknownTerm(BarrierError):
    """There is no key of this term here: another server may have made one since."""


def encrypt_value(cipher: AESGCM, term: int, key: str, plaintext: Buffer) -> bytes:
    """4-byte big-endian term, version 2, 12-byte nonce, AES-256-GCM output; `key` (the storage path) is bound to it."""
    nonce = os.urandom(NONCE_SIZE)  # what secrets.token_bytes calls, without two Python calls a value
    return _HEADER.pack(term, VERSION) + nonce + cipher.encrypt(nonce, plaintext, key.encode())


def decrypt_value(ciphers: Mapping[int, AESGCM], key: str, value: bytes) -> bytes:
    """The plaintext of what `encrypt_value` made, with the cipher of its term. Raises BarrierError.

    In one piece, for every secret that is read passes here.
    """
    if len(value) < _SMALLEST:
        raise BarrierError("the stored value is too short")
    term, version = _HEADER.unpack_from(value)
    if version == VERSION:
        aad = key.encode()
    elif version == 1:
        aad = None
    else:
        raise BarrierError("the stored value has an unknown version")
    cipher = ciphers.get(term)
    if cipher is None:
        raise UnknownTerm(f"no key for term {term}")
    try:
        return cipher.decrypt(value[HEADER_SIZE:_BODY], value[_BODY:], aad)
    except InvalidTag:
        raise BarrierError("cipher: message authentication failed") from None


def decrypt_secret(ciphers: Mapping[int, AESGCM], key: str, value: bytes) -> Key:
    """As `decrypt_value`, for what must not stay in the heap."""
    plaintext = Key(max(0, len(value) - _SMALLEST))
    into = {term: _Into(cipher, plaintext) for term, cipher in ciphers.items()}
    decrypt_value(cast("Mapping[int, AESGCM]", into), key, value)
    return plaintext


class _Into:
    """A cipher whose plaintext goes to a buffer."""

    def __init__(self, cipher: AESGCM, buffer: bytearray) -> None:
        self._cipher = cipher
        self._buffer = buffer

    def decrypt(self, nonce: bytes, data: bytes, aad: bytes | None) -> None:
        self._cipher.decrypt_into(nonce, data, aad, self._buffer)


@dataclass(frozen=True, slots=True)
class DataKey:
    """One data key. `installed` is RFC 3339. `encryptions`: it has been used for so many values, or for fewer."""

    term: int
    value: Key = field(repr=False)
    installed: str
    encryptions: int = 0
    version: int = 1

    @classmethod
    def new(cls, term: int) -> DataKey:
        """A random key, installed now."""
        return cls(term, Key.random(KEY_SIZE), datetime.now(UTC).isoformat().replace("+00:00", "Z"))

    def age(self) -> float:
        """Seconds since it was installed; 0 where that is not known."""
        try:
            return (datetime.now(UTC) - datetime.fromisoformat(self.installed)).total_seconds()
        except (ValueError, TypeError):
            return 0.0

    def fields(self) -> dict[str, Any]:
        """The object that is stored, with a letter for the key itself: for `write_secrets`."""
        return {
            "Term": self.term,
            "Version": self.version,
            "Value": "A",
            "InstallTime": self.installed,
            **({"encryptions": self.encryptions} if self.encryptions else {}),
        }

    @classmethod
    def of_fields(cls, fields: Any, secrets: Sequence[Key]) -> DataKey:
        """From what `read_secrets` has found. Raises ValueError, LookupError or TypeError for another form."""
        return cls(
            int(fields["Term"]),
            secrets[int(fields["Value"])],
            str(fields.get("InstallTime", "")),
            int(fields.get("encryptions") or 0),
            int(fields.get("Version", 1)),
        )


def write_secrets(fields: dict[str, Any], secrets: Sequence[Key]) -> Key:
    """The JSON text of `fields`, with `secrets` in the places of their letters, in order."""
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
    """The object in a JSON text, in which a number stands for each secret, and these. The text is written over.

    Raises ValueError for another form.
    """
    secrets: list[Key] = []
    for number, found in enumerate(_SECRET.finditer(plaintext)):
        start, end = found.span(1)
        secrets.append(Key.from_base64(memoryview(plaintext)[start:end]))
        plaintext[start:end] = str(number).zfill(end - start).encode()
    return json.loads(plaintext), secrets


@dataclass(frozen=True, slots=True)
class RotationConfig:
    """When the active key is replaced by itself: before so many uses, and after `interval` seconds (0: never)."""

    max_operations: int = MOST_USES
    interval: float = 0.0
    enabled: bool = True

    def fields(self) -> dict[str, Any]:
        """The object that is stored."""
        return {
            "Disabled": not self.enabled,
            "MaxOperations": self.max_operations,
            "Interval": round(self.interval * 10**9),
        }

    @classmethod
    def of_fields(cls, fields: Any) -> RotationConfig:
        """From what is stored: what is missing or out of bounds becomes what is allowed."""
        if not isinstance(fields, dict):
            return cls()
        uses, interval = int(fields.get("MaxOperations") or MOST_USES), int(fields.get("Interval") or 0) / 10**9
        return cls(
            min(max(uses, FEWEST_USES), MOST_USES),
            max(interval, SHORTEST_INTERVAL) if interval > 0 else 0.0,
            not fields.get("Disabled"),
        )


class Keyring:
    """The root key and every data key. New values use the highest term. It never changes: there is another one then."""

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
        """A new root key and a first data key, term 1."""
        return cls(Key.random(KEY_SIZE), [DataKey.new(1)])

    @property
    def active(self) -> DataKey:
        """The key that new values are encrypted with."""
        return self.keys[self.active_term]

    def rotated(self) -> Keyring:
        """With a new active key."""
        known = [replace(key, encryptions=0) for key in self.keys.values()]
        return Keyring(self.root_key, [*known, DataKey.new(self.active_term + 1)], self.rotation)

    def renewed(self) -> Keyring:
        """Return this keyring with a new root key and a new active key. Either alone would give the other away."""
        return self.rotated().rooted(Key.random(KEY_SIZE))

    def counted(self, encryptions: int) -> Keyring:
        """With so many uses of the active key."""
        known = self.keys | {self.active_term: replace(self.active, encryptions=encryptions)}
        return Keyring(self.root_key, list(known.values()), self.rotation)

    def configured(self, rotation: RotationConfig) -> Keyring:
        """With other settings."""
        return Keyring(self.root_key, list(self.keys.values()), rotation)

    def rooted(self, root_key: Key) -> Keyring:
        """Under another root key."""
        return Keyring(root_key, list(self.keys.values()), self.rotation)

    def encrypt(self, key: str, plaintext: Buffer) -> bytes:
        """Encrypt a value with the active key, without counting the use."""
        return encrypt_value(self.ciphers[self.active_term], self.active_term, key, plaintext)

    def decrypt(self, key: str, value: bytes) -> bytes:
        """The plaintext of a value stored at `key`. Raises BarrierError."""
        return decrypt_value(self.ciphers, key, value)

    def seal(self) -> bytes:
        """The value of core/keyring."""
        fields = {
            "MasterKey": "A",
            "Keys": [key.fields() for key in self.keys.values()],
            "RotationConfig": self.rotation.fields(),
        }
        plaintext = write_secrets(fields, [self.root_key, *(key.value for key in self.keys.values())])
        return encrypt_value(AESGCM(self.root_key), _ROOT_TERM, KEYRING_KEY, plaintext)

    @classmethod
    def open(cls, root_key: Buffer, value: bytes) -> Keyring:
        """Decrypt the value of core/keyring with the root key. Raises BarrierError when it does not fit."""
        plaintext = decrypt_secret({_ROOT_TERM: AESGCM(root_key)}, KEYRING_KEY, value)
        try:
            fields, secrets = read_secrets(plaintext)
            keys = [DataKey.of_fields(key, secrets) for key in fields["Keys"]]
            stored_root = secrets[int(fields["MasterKey"])]
            rotation = RotationConfig.of_fields(fields.get("RotationConfig"))
        except (ValueError, LookupError, TypeError, AttributeError):
            raise BarrierError("the keyring has an unknown form") from None
        if any(len(key.value) != KEY_SIZE for key in keys):
            raise BarrierError("the keyring contains a key of the wrong size")
        return cls(stored_root, keys, rotation)
