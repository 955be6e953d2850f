# SPDX-License-Identifier: GPL-3.0-or-later
"""The search for secrets finds each encoding and packing, and nothing else."""

from __future__ import annotations

import base64
import bz2
import gzip
import io
import json
import lzma
import random
import textwrap
import typing as t
import urllib.parse
import zipfile
import zlib

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from framework import secret_search
from framework.secret_search import KEY_SHARE, ROOT_TOKEN, STORED_VALUE, TLS_KEY, Search, Secret

KEY = b"\xfb\xff\xfe" * 2 + random.Random(1).randbytes(27)  # Its base64 differs between the two alphabets.
PASSWORD = 'a "pass/word"\\ with\nümlauts'
SECRETS = [Secret(KEY_SHARE, "first", (KEY,)), secret_search.from_text(STORED_VALUE, "password", PASSWORD)]


@pytest.fixture(scope="module")
def search() -> Search:
    return Search(SECRETS)


def zipped(content: bytes) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("first.py", "pass\n" * 20)
        archive.writestr("second.py", content)
    return file.getvalue()


def unfinished_gzip(content: bytes) -> bytes:
    compressor = zlib.compressobj(wbits=16 + zlib.MAX_WBITS)
    return compressor.compress(content) + compressor.flush(zlib.Z_SYNC_FLUSH)


ENCODINGS: dict[str, t.Callable[[bytes], bytes]] = {
    "raw": bytes,
    "hex": lambda key: key.hex().encode(),
    "upper hex": lambda key: key.hex().upper().encode(),
    "repr": lambda key: repr(key).encode(),
    "repr in JSON": lambda key: json.dumps(repr(key)).encode(),
    "base64 in a URL": lambda key: urllib.parse.quote(base64.b64encode(key), safe="").encode(),
    "base64 with escaped slashes": lambda key: base64.b64encode(key).replace(b"/", b"\\/"),
    "base64 in hex": lambda key: base64.b64encode(key).hex().encode(),
}
PACKINGS: dict[str, t.Callable[[bytes], bytes]] = {
    "gzip": gzip.compress,
    "unfinished gzip": unfinished_gzip,
    "second gzip member": lambda content: gzip.compress(b"first") + gzip.compress(content),
    "zlib": zlib.compress,
    "bzip2": bz2.compress,
    "xz": lambda content: lzma.compress(content, preset=0),
    "zip": zipped,
    "gzip in URL-safe base64 after a word": lambda content: b"x" + base64.urlsafe_b64encode(gzip.compress(content)),
    "gzip in lines of base64": lambda content: base64.encodebytes(gzip.compress(content)),
    "those lines in JSON": lambda content: json.dumps(base64.encodebytes(gzip.compress(content)).decode()).encode(),
    "a module in sudo's log": lambda content: gzip.compress(b"zip_data='%b'" % base64.b64encode(zipped(content))),
}


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_each_encoding_is_found_at_any_offset(search: Search, encoding: str) -> None:
    for offset in range(secret_search.WORD):
        assert search.find(b" " * offset + ENCODINGS[encoding](KEY)) == {SECRETS[0]}
    assert not search.find(ENCODINGS[encoding](KEY[:20] + bytes(13)))


@pytest.mark.parametrize("encode", [base64.b64encode, base64.urlsafe_b64encode])
@pytest.mark.parametrize("alignment", range(3))
def test_base64_is_found_at_each_alignment(encode: t.Callable[[bytes], bytes], alignment: int) -> None:
    """The value is too short to be found by decoding."""
    secret = Secret(KEY_SHARE, "short", (KEY[: secret_search.MIN_LENGTH],))
    assert Search([secret]).find(encode(b"\xff" * alignment + secret.parts[0] + b"\xff")) == {secret}


@pytest.mark.parametrize("escape", [str, repr, json.dumps, lambda text: json.dumps(repr(text))])
def test_escaped_text_is_found(search: Search, escape: t.Callable[[str], str]) -> None:
    assert search.find(escape(f"before {PASSWORD} after").encode()) == {SECRETS[1]}


@pytest.mark.parametrize("packing", PACKINGS)
def test_packed_data_is_searched(search: Search, packing: str) -> None:
    for key, expected in ((KEY, {SECRETS[0]}), (KEY[::-1], set())):
        content = json.dumps({"padding": "words " * 2000, "key": key.hex()}).encode()
        assert search.find(b"header " + PACKINGS[packing](content) + b" trailer") == expected


@pytest.mark.parametrize("form", [serialization.PrivateFormat.PKCS8, serialization.PrivateFormat.TraditionalOpenSSL])
def test_a_private_key_is_found_in_a_diff_but_not_in_its_public_key(form: serialization.PrivateFormat) -> None:
    key = ec.derive_private_key(int.from_bytes(KEY[2:], "big"), ec.SECP256R1())
    pem = key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption())
    secret = secret_search.from_private_key(TLS_KEY, "host", pem)
    search = Search([secret])
    assert search.find(textwrap.indent(pem.decode(), "> +").encode()) == {secret}
    public = key.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    assert not search.find(public)


@pytest.mark.parametrize("field", ["keys_base64", "unseal_keys_b64", "recovery_keys_base64", "recovery_keys_b64"])
def test_a_key_file_gives_its_shares_and_token(field: str) -> None:
    fields = {"unseal_keys_b64": None, field: [base64.b64encode(KEY).decode()], "root_token": "s.0123456789abcdef"}
    secrets = secret_search.from_key_file("init.json", json.dumps(fields))
    assert [(secret.kind, *secret.parts) for secret in secrets] == [
        (KEY_SHARE, KEY),
        (ROOT_TOKEN, b"s.0123456789abcdef"),
    ]
    assert "0123" not in f"{secrets[1]} {secrets[1]!r}"


def test_a_secret_that_is_too_short_to_find_is_refused() -> None:
    with pytest.raises(ValueError, match="shorter"):
        Search([secret_search.from_text(ROOT_TOKEN, "short", "root")])
