# SPDX-License-Identifier: Apache-2.0
"""The static seal, which uses AES-256-GCM with a key that the operator supplies (OpenBao: `seal "static"`).

The settings, environment variables and storage format are OpenBao's, with two extensions. A key in an environment
variable may also be `file://…`. A path may start with $CREDENTIALS_DIRECTORY, where systemd puts a service's
credentials.
"""

from __future__ import annotations

import hmac
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from holdfast import decoding
from holdfast.barrier import blob
from holdfast.barrier.memory import Key
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import scalars, unknown
from holdfast.seals.secret_source import NoCredentials, SecretSource
from holdfast.seals.shamir import decrypt
from holdfast.seals.types import KEY_SIZE, Seal, SealError, SealUnavailable, WrongSealKey

KIND = "static"
SETTINGS = {name: v.string for name in ("current_key_id", "current_key", "previous_key_id", "previous_key")}
VARIABLES = {f"STATIC_SEAL_{name.upper()}": name for name in SETTINGS}
_FORMS = "32 bytes, raw, in hex or in base64 (openssl rand -out FILE 32 makes one)"
_BLANKS = b" \t\r\n\v\f"
_PATH = re.compile(rb"(?:/|\.{1,2}/|~/|\$|file:|env:)[ -~]*|[\w./-]*/[\w.-]*\.\w+")
_HEX = b"0123456789abcdefABCDEF"


@dataclass(frozen=True, slots=True)
class Source:
    """The ID and source of one key of a static seal.

    `mark` is a fingerprint that reveals nothing about the key, or "" if the key could not be read.
    """

    key_id: str
    given: SecretSource
    where: str  # The location of the setting, for messages.
    mark: str = ""

    def read(self) -> Key:
        """Read and decode one key of the static seal. Raises ValueError, with a message that never includes the key."""
        return _decoded(self.given.read(), self.given.name or "this text")


def _decoded(text: Key, what: str) -> Key:
    """Decode a 32-byte key that is raw, hex or base64, as OpenBao accepts it. Raises ValueError otherwise."""
    if len(text) == KEY_SIZE:
        return text
    if not decoding.is_plain(text):  # Decoding leaves a copy that cannot be wiped.
        text = Key(decoding.decode_among_notes(text).encode())
    start, end = 0, len(text)
    while start < end and text[start] in _BLANKS:
        start += 1
    while end > start and text[end - 1] in _BLANKS:
        end -= 1
    text = Key(memoryview(text)[start:end])
    try:
        if len(text) == 2 * KEY_SIZE and all(character in _HEX for character in text):
            key = Key(KEY_SIZE)
            for at in range(KEY_SIZE):
                key[at] = int(text[2 * at : 2 * at + 2], 16)
            return key
        if len(text) == 43:  # URL-safe base64 without padding.
            padded = Key(44)
            for at, character in enumerate((*text, 61)):
                padded[at] = {45: 43, 95: 47}.get(character, character)
            text = padded
        if len(text) == 44:
            text = Key.from_base64(text)
        if len(text) == KEY_SIZE:
            return text
    except ValueError:
        pass
    raise ValueError(f"{what} is not an AES-256 key: it must be {_FORMS}")


class Static:
    """A `Seal` that uses static AES-256 keys. If a value was sealed with an unknown key, the error names that key."""

    kind = KIND

    def __init__(self, current: str, keys: Mapping[str, Key]) -> None:
        self._current = current
        self._keys = dict(keys)

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """Encrypt `data` with the current key. See `Seal.wrap`."""
        iv = secrets.token_bytes(12)
        ciphertext = AESGCM(self._keys[self._current]).encrypt(iv, data, aad or None)
        return blob.encode(ciphertext, iv, self._current)

    async def unwrap(self, sealed: bytes, aad: bytes = b"") -> Key:
        """Decrypt a sealed value with the current or the previous key. See `Seal.unwrap`."""
        key_id = _key_id(sealed)
        if not key_id:
            raise WrongSealKey("the value was sealed by a Shamir seal or another type of seal, not by a static seal")
        key = self._keys.get(key_id)
        if key is None:
            raise WrongSealKey(
                f"the value was sealed with the key {key_id}, which this server has neither as current_key nor as "
                "previous_key"
            )
        try:
            return decrypt(key, sealed, aad)
        except SealError as error:
            raise WrongSealKey(
                f"this server's key {key_id} differs from the key that had this ID when the value was sealed: {error}"
            ) from None

    async def current(self, sealed: bytes) -> bool:
        """Return whether the value was encrypted with the static seal's current key, and not with an earlier one."""
        return _key_id(sealed) == self._current

    async def close(self) -> None:
        """Drop the static seal's keys from memory."""
        self._keys.clear()


def _key_id(sealed: bytes) -> str:
    try:
        return blob.parse(sealed).key_id
    except blob.BlobError as error:
        raise SealError(f"not a sealed value: {error}") from None


@dataclass(frozen=True, slots=True)
class StaticSettings:
    """The settings of a `seal "static"` block.

    `sources` holds the current key, followed by the previous key if there is one.
    """

    sources: tuple[Source, ...]
    kind: str = KIND
    weakness: str = ""

    @property
    def keys(self) -> tuple[str, ...]:
        """Return an identifier, made of ID and fingerprint, for each static seal key that could be read.

        See `AutoSeal`.
        """
        return tuple(f"{KIND}/{source.key_id}/{source.mark}" for source in self.sources if source.mark)

    @property
    def secret_files(self) -> tuple[Path, ...]:
        """Return the files that hold the static seal's keys. See `AutoSeal`."""
        return tuple(file for source in self.sources if source.mark and (file := source.given.file) is not None)

    async def open(self) -> Seal:
        """Read the keys and return the seal. Raises SealUnavailable if a key is missing or has changed since startup.

        The files are small and local, so they are read on the event loop.
        """
        keys = {}
        for source in self.sources:
            try:
                keys[source.key_id] = key = source.read()
            except ValueError as error:
                raise SealUnavailable(f"{source.where}: {error}") from None
            if source.mark and _fingerprint(key) != source.mark:
                raise SealUnavailable(
                    f"{source.where}: the key has changed since the server was started; restart the server"
                )
        return Static(self.sources[0].key_id, keys)


def _fingerprint(key: Key) -> str:
    return hmac.digest(key, b"holdfast: which key this is", "sha256")[:6].hex()


def parse(block: Block, environ: Mapping[str, str], warnings: list[str]) -> StaticSettings:
    """Parse a `seal "static"` block, and read each key once to validate it. See `registry.Parse`."""
    variables = environment.overrides(environ, VARIABLES)
    found = scalars(block, SETTINGS, variables)
    unknown(block, SETTINGS, f'seal "{KIND}"', warnings)
    sources: list[Source] = []
    keys: list[Key] = []
    for name in ("current_key", "previous_key"):
        text, key_id = found.get(name, "").strip(), found.get(f"{name}_id", "")
        where = f"environment variable {variables[name][0]}" if name in variables else f"{block.where(name)}: {name}"
        if not text and not key_id and name == "previous_key":
            continue
        if not text:
            raise ConfigError(f'{block.where()}: seal "{KIND}" needs {name}, the key or file://PATH: {_FORMS}')
        if not key_id:
            raise ConfigError(f'{block.where()}: seal "{KIND}" needs {name}_id, a permanent name for {name}')
        source = Source(key_id, SecretSource(text, environ), where)
        try:
            keys.append(source.read())
        except NoCredentials as error:
            warnings.append(f"{where}: {error}")
        except ValueError as error:
            raise ConfigError(f"{where}: {error}") from None
        else:
            source = replace(source, mark=_fingerprint(keys[-1]))
        sources.append(source)
    if len(keys) == 2 and (keys[0] == keys[1]) != (sources[0].key_id == sources[1].key_id):
        same = "are the same key with different IDs" if keys[0] == keys[1] else "are different keys with the same ID"
        raise ConfigError(f"{block.where()}: current_key and previous_key {same}: each key needs an id of its own")
    weakness = _weakness(sources[0])
    if weakness:
        warnings.append(weakness)
    return StaticSettings(tuple(sources), weakness=weakness)


def _weakness(source: Source) -> str:
    """Return a warning if the key looks like a file path that happens to have the length of a key, and otherwise ""."""
    if not source.mark or source.given.file is not None:
        return ""
    text = source.given.read()
    # A base64 key may also start with a slash, but it contains capital letters.
    if not _PATH.fullmatch(text) or (len(text) != KEY_SIZE and any(65 <= letter <= 90 for letter in text)):
        return ""
    return (
        f"{source.where} looks like a path, but the text itself would be the key, which is easy to guess. Write "
        "file://PATH. If a cluster has this key already, move it to previous_key and give it a new current_key"
    )
