# SPDX-License-Identifier: Apache-2.0
"""The static seal: AES-256-GCM under a key that the server is given beside its configuration (OpenBao: `seal "static"`).

Settings, variables and stored form are OpenBao's. Beyond it a key in a variable may be `file://…` too, and a path may begin with
$CREDENTIALS_DIRECTORY, where systemd puts the credentials of a service.
"""

from __future__ import annotations

import hmac
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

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
_FORMS = "32 bytes, as they are, in hex or in base64 (openssl rand -out FILE 32 makes one)"
_BLANKS = b" \t\r\n\v\f"
_PATH = re.compile(rb"(?:/|\.{1,2}/|~/|\$|file:|env:)[ -~]*|[\w./-]*/[\w.-]*\.\w+")
_HEX = b"0123456789abcdefABCDEF"


@dataclass(frozen=True, slots=True)
class Source:
    """One key. `mark` tells keys apart, and tells nothing about them; "" without the key."""

    key_id: str
    given: SecretSource
    where: str  # for messages
    mark: str = ""

    def read(self) -> Key:
        """The key. Raises ValueError, whose text never has a part of it."""
        return _decoded(self.given.read(), self.given.name or "this text")


def _decoded(text: Key, what: str) -> Key:
    """The 32 bytes in any form that OpenBao takes. Raises ValueError."""
    if len(text) == KEY_SIZE:
        return text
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
        if len(text) == 43:  # without padding, with the characters that URLs allow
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
    raise ValueError(f"{what} has no key for AES-256: it has to be {_FORMS}")


class Static:
    """The seal. What another key than these has sealed is named in the refusal."""

    kind = KIND

    def __init__(self, current: str, keys: Mapping[str, Key]) -> None:
        self._current = current
        self._keys = dict(keys)

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """As `Seal.wrap`."""
        iv = secrets.token_bytes(12)
        ciphertext = AESGCM(self._keys[self._current]).encrypt(iv, data, aad or None)
        return blob.encode(ciphertext, iv, self._current)

    async def unwrap(self, sealed: bytes, aad: bytes = b"") -> Key:
        """As `Seal.unwrap`."""
        key_id = _key_id(sealed)
        if not key_id:
            raise WrongSealKey("it was sealed by unseal shares, or by another kind of seal")
        key = self._keys.get(key_id)
        if key is None:
            raise WrongSealKey(
                f"it was sealed with the key {key_id}, which this server has neither as current_key nor as previous_key"
            )
        try:
            return decrypt(key, sealed, aad)
        except SealError as error:
            raise WrongSealKey(
                f"the key {key_id} of this server is another one than the key {key_id} of then: {error}"
            ) from None

    async def current(self, sealed: bytes) -> bool:
        """As `Seal.current`."""
        return _key_id(sealed) == self._current

    async def close(self) -> None:
        """Drop the keys."""
        self._keys.clear()


def _key_id(sealed: bytes) -> str:
    try:
        return blob.parse(sealed).key_id
    except blob.BlobError as error:
        raise SealError(f"not a sealed value: {error}") from None


@dataclass(frozen=True, slots=True)
class StaticSettings:
    """`seal "static"`: the key that seals, and before it the one that did so until now."""

    sources: tuple[Source, ...]
    kind: str = KIND
    weakness: str = ""

    @property
    def keys(self) -> tuple[str, ...]:
        """See `AutoSeal.keys`."""
        return tuple(f"{KIND}/{source.key_id}/{source.mark}" for source in self.sources if source.mark)

    @property
    def secret_files(self) -> tuple[Path, ...]:
        """See `AutoSeal.secret_files`."""
        return tuple(file for source in self.sources if source.mark and (file := source.given.file) is not None)

    async def open(self) -> Seal:
        """The files are small, and on this machine. Raises SealAway while one is not there."""
        keys = {}
        for source in self.sources:
            try:
                keys[source.key_id] = key = source.read()
            except ValueError as error:
                raise SealUnavailable(f"{source.where}: {error}") from None
            if source.mark and _mark(key) != source.mark:
                raise SealUnavailable(
                    f"{source.where}: the key is another one since the server was started; start it again"
                )
        return Static(self.sources[0].key_id, keys)


def _mark(key: Key) -> str:
    return hmac.digest(key, b"holdfast: which key this is", "sha256")[:6].hex()


def parse(block: Block, environ: Mapping[str, str], warnings: list[str]) -> StaticSettings:
    """See `registry.Parse`. Every key is read once, to find out whether it is one."""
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
            raise ConfigError(f'{block.where()}: seal "{KIND}" needs {name}_id, a name that {name} keeps for ever')
        source = Source(key_id, SecretSource(text, environ), where)
        try:
            keys.append(source.read())
        except NoCredentials as error:
            warnings.append(f"{where}: {error}")
        except ValueError as error:
            raise ConfigError(f"{where}: {error}") from None
        else:
            source = replace(source, mark=_mark(keys[-1]))
        sources.append(source)
    if len(keys) == 2 and (keys[0] == keys[1]) != (sources[0].key_id == sources[1].key_id):
        same = "are one key with two names" if keys[0] == keys[1] else "are two keys with one name"
        raise ConfigError(f"{block.where()}: current_key and previous_key {same}: each key needs an id of its own")
    weakness = _weakness(sources[0])
    if weakness:
        warnings.append(weakness)
    return StaticSettings(tuple(sources), weakness=weakness)


def _weakness(source: Source) -> str:
    """Return a message if a path has been taken for the key, because it has the length of one."""
    if not source.mark or source.given.file is not None:
        return ""
    text = source.given.read()
    # A key in base64 may begin with a slash too, but it has capital letters.
    if not _PATH.fullmatch(text) or (len(text) != KEY_SIZE and any(65 <= letter <= 90 for letter in text)):
        return ""
    return (
        f"{source.where} looks like a path, but the text itself would be the key, which is easy to guess. Write file://PATH. "
        "If a cluster has this key already, move it to previous_key and give it a new current_key"
    )
