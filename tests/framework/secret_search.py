# SPDX-License-Identifier: GPL-3.0-or-later
"""A search for known secrets in any data: in each of their encodings, and inside compressed or base64 data."""

from __future__ import annotations

import base64
import bz2
import dataclasses
import hashlib
import json
import lzma
import re
import struct
import typing as t
import urllib.parse
import zlib

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

KEY_SHARE, ROOT_TOKEN, JOB_TOKEN = "unseal or recovery key", "root token", "job token"
SEAL_KEY, CA_KEY, TLS_KEY = "seal key", "CA key", "TLS key"
CREDENTIAL, STORED_VALUE = "credential", "stored value"

WORD = 8  # The search reads the data in words of this many bytes.
MIN_LENGTH = 2 * WORD - 1  # A value of this length covers a whole word, wherever it begins.
MAX_DEPTH = 6
CHUNK = 4096
LINE_BREAK = re.compile(rb"(?:\r?\n|\\+n) *")
BASE64_RUN = re.compile(rb"[\w+/-]{32,}(?:%b[\w+/-]+)*" % LINE_BREAK.pattern)
STANDARD_ALPHABET = bytes.maketrans(b"-_", b"+/")
ZIP_MEMBER = re.compile(rb"PK\x03\x04.{4}\x08\x00.{16}(.{4})", re.DOTALL)  # The group has two lengths.


class Decompressor(t.Protocol):
    """The common part of the standard library's decompressors."""

    @property
    def eof(self) -> bool: ...

    def decompress(self, data: memoryview, /) -> bytes: ...


STREAMS: dict[bytes, t.Callable[[], Decompressor]] = {
    rb"\x1f\x8b\x08": lambda: zlib.decompressobj(16 + zlib.MAX_WBITS),
    rb"\x78[\x01\x5e\x9c\xda]": zlib.decompressobj,
    rb"BZh[1-9]1AY&SY": bz2.BZ2Decompressor,
    rb"\xfd7zXZ\x00": lzma.LZMADecompressor,
}


@dataclasses.dataclass(frozen=True)
class Secret:
    """A secret, which counts as found if one of its `parts` is. Its kind and name may be printed."""

    kind: str
    name: str = dataclasses.field(compare=False)
    parts: tuple[bytes, ...] = dataclasses.field(repr=False)

    def __str__(self) -> str:
        return f"{self.kind} ({self.name})"


def from_text(kind: str, name: str, text: str) -> Secret:
    return Secret(kind, name, (text.strip().encode(),))


def from_key_file(name: str, text: str) -> list[Secret]:
    """Return the root token and the key shares in a response of `sys/init` or the output of `operator init`."""
    fields = json.loads(text)
    shares = [share for field in fields if field.endswith(("_b64", "_base64")) for share in fields[field] or ()]
    secrets = [
        Secret(KEY_SHARE, f"{number} of {name}", (base64.b64decode(share),)) for number, share in enumerate(shares, 1)
    ]
    if fields.get("root_token"):
        secrets.append(from_text(ROOT_TOKEN, name, fields["root_token"]))
    return secrets


def from_seal_key(name: str, text: str) -> Secret:
    """Return a static seal's key, which its file has in hex or base64."""
    is_hex = re.fullmatch(r"[0-9a-fA-F]{64}", text.strip())
    return Secret(SEAL_KEY, name, (bytes.fromhex(text) if is_hex else base64.b64decode(text),))


def from_private_key(kind: str, name: str, pem: bytes) -> Secret:
    """Return the secret number of a private key. The rest of its file is also in certificates."""
    key = serialization.load_pem_private_key(pem, password=None)
    if isinstance(key, ec.EllipticCurvePrivateKey):
        number = key.private_numbers().private_value
    elif isinstance(key, rsa.RSAPrivateKey):
        number = key.private_numbers().p
    else:
        raise TypeError(f"{name} is neither an EC key nor an RSA key")
    digits = number.to_bytes((number.bit_length() + 7) // 8, "big")
    # A line break of PEM splits at most one of these, so a diff's prefixes do not hide the key.
    return Secret(kind, name, (digits[:MIN_LENGTH], digits[MIN_LENGTH : 2 * MIN_LENGTH]))


def encodings(value: bytes) -> set[bytes]:
    """Return the forms that a value has in text, without the characters that depend on its surroundings."""
    text = value.decode(errors="surrogateescape")
    forms = {
        value.hex(),
        value.hex().upper(),
        json.dumps(text)[1:-1],
        json.dumps(text)[1:-1].replace("/", "\\/"),
        repr(text)[1:-1],
        repr(value)[2:-1],
        urllib.parse.quote(value, safe=""),
    }
    encoded = {value, *(form.encode() for form in forms)}
    for alignment in range(3):
        first, end = (8 * alignment + 5) // 6, 8 * (alignment + len(value)) // 6
        for encode in (base64.b64encode, base64.urlsafe_b64encode):
            encoded.add(encode(bytes(alignment) + value)[first:end])
    return encoded


def decompressed(data: bytes) -> t.Iterator[bytes]:
    """Yield the content of each compressed stream and zip member, wherever it begins."""
    for signature, create in STREAMS.items():
        for match in re.finditer(signature, data):
            yield _decompress(create, memoryview(data)[match.start() :])
    for match in ZIP_MEMBER.finditer(data):
        start = match.end() + sum(struct.unpack("<HH", match[1]))
        yield _decompress(lambda: zlib.decompressobj(-zlib.MAX_WBITS), memoryview(data)[start:])


def _decompress(create: t.Callable[[], Decompressor], stream: memoryview, chunk_size: int = CHUNK) -> bytes:
    """Return as much of a stream as can be read. It may lack its end, as a log does that is still open."""
    decompressor, chunks = create(), []
    for offset in range(0, len(stream), chunk_size):
        try:
            chunks.append(decompressor.decompress(stream[offset : offset + chunk_size]))
        except (zlib.error, lzma.LZMAError, OSError):
            if chunk_size > 1:  # The error has discarded the good part of this chunk.
                return _decompress(create, stream, chunk_size=1)
            break
        if decompressor.eof:
            break
    return b"".join(chunks)


def base64_decoded(data: bytes) -> t.Iterator[bytes]:
    """Yield each run of base64 characters decoded at all four offsets, because other text may precede the data."""
    for run in set(BASE64_RUN.findall(data)):
        characters = LINE_BREAK.sub(b"", run).translate(STANDARD_ALPHABET)
        for offset in range(4):
            rest = characters[offset:]
            yield base64.b64decode(rest + b"A" * (-len(rest) % 4))


class Search:
    """A search for some secrets. It reads the data once for all of them, and remembers the results for equal data."""

    def __init__(self, secrets: t.Iterable[Secret]) -> None:
        self._by_word: dict[int, set[tuple[bytes, Secret]]] = {}
        self._results: dict[bytes, frozenset[Secret]] = {}
        for secret in secrets:
            for part in secret.parts:
                if len(part) < MIN_LENGTH:
                    raise ValueError(f"the {secret} is shorter than {MIN_LENGTH} bytes")
                for form in {twice for once in encodings(part) for twice in encodings(once)}:
                    for offset in range(WORD):
                        (word,) = struct.unpack_from("Q", form, offset)
                        self._by_word.setdefault(word, set()).add((form, secret))
        self._words = frozenset(self._by_word)

    def find(self, data: bytes, depth: int = 0) -> frozenset[Secret]:
        """Return the secrets in the data, or in anything that is packed into it."""
        if len(data) < MIN_LENGTH or depth > MAX_DEPTH:
            return frozenset()
        digest = hashlib.sha256(data).digest()
        if digest not in self._results:
            words = memoryview(data)[: len(data) - len(data) % WORD].cast("Q")
            candidates = {pair for word in self._words.intersection(words) for pair in self._by_word[word]}
            secrets = {secret for form, secret in candidates if form in data}
            for unpack in (decompressed, base64_decoded):
                for content in unpack(data):
                    secrets |= self.find(content, depth + 1)
            self._results[digest] = frozenset(secrets)
        return self._results[digest]
