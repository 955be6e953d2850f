# SPDX-License-Identifier: Apache-2.0
"""Tests of `seal "static"`: key sources, invalid settings, and the storage format that it shares with OpenBao."""

from __future__ import annotations

import base64
import random
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from holdfast.barrier import blob
from holdfast.barrier.memory import Key
from holdfast.barrier.shamir import combine_key
from holdfast.hcl.block import from_plain
from holdfast.hcl.errors import ConfigError
from holdfast.seals.shamir import decrypt, encrypt
from holdfast.seals.static import StaticSettings, parse
from holdfast.seals.types import SealError, SealUnavailable, WrongSealKey

KEY, OTHER = bytes(range(32)), bytes(range(1, 33))


def settings(environ: Any = None, **values: str) -> StaticSettings:
    return parse(from_plain(values, "server.json"), environ or {}, [])


def with_keys(current: bytes, previous: bytes | None = None) -> StaticSettings:
    old = {"previous_key_id": "old", "previous_key": previous.hex()} if previous else {}
    return settings(current_key_id="new" if previous else "old", current_key=current.hex(), **old)


@pytest.mark.parametrize(
    "text",
    [
        KEY.hex(),
        KEY.hex().upper(),
        base64.b64encode(KEY).decode(),
        base64.urlsafe_b64encode(KEY).decode().rstrip("="),
        f" {KEY.hex()}\n",
    ],
)
async def test_every_form_of_a_key(text: str, tmp_path: Path) -> None:
    sealed = await (await with_keys(KEY).open()).wrap(b"x")
    file = tmp_path / "key"
    file.write_text(text)
    for environ, given in (
        ({}, text),
        ({}, f"file://{file}"),
        ({"SEAL": text}, "env://SEAL"),
        ({"BAO_STATIC_SEAL_CURRENT_KEY": text}, ""),
        ({"VAULT_STATIC_SEAL_CURRENT_KEY": f"file://{file}", "BAO_STATIC_SEAL_CURRENT_KEY_ID": "old"}, "nothing"),
    ):
        seal = await settings(environ, current_key_id="old", current_key=given).open()
        assert await seal.unwrap(sealed) == b"x"


async def test_a_file_of_32_bytes_may_begin_and_end_with_blanks(tmp_path: Path) -> None:
    key = b"\n" + random.randbytes(30) + b" "
    (tmp_path / "key").write_bytes(key)
    seal = await settings(current_key_id="a", current_key=f"file://{tmp_path}/key").open()
    found = blob.parse(await seal.wrap(b"secret", b"for"))
    assert found.key_id == "a"
    assert AESGCM(key).decrypt(found.iv, found.ciphertext, b"for") == b"secret"


async def test_a_credential_of_systemd(tmp_path: Path) -> None:
    """The credential is not available when the configuration is only being checked outside the service."""
    (tmp_path / "seal").write_bytes(KEY)
    for text in ("file://$CREDENTIALS_DIRECTORY/seal", "file://${CREDENTIALS_DIRECTORY}/seal"):
        found = settings({"CREDENTIALS_DIRECTORY": str(tmp_path)}, current_key_id="a", current_key=text)
        assert (found.secret_files, len(found.keys)) == ((tmp_path / "seal",), 1)
        assert await (await found.open()).wrap(b"")
        warnings: list[str] = []
        found = parse(from_plain({"current_key_id": "a", "current_key": text}, "server.json"), {}, warnings)
        assert "has LoadCredential= for it" in warnings[0]
        assert not found.keys
        assert not found.secret_files
        with pytest.raises(SealUnavailable, match="LoadCredential="):
            await found.open()


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ({}, 'seal "static" needs current_key, the key or file://PATH'),
        ({"current_key": KEY.hex()}, 'seal "static" needs current_key_id, a permanent name for current_key'),
        ({"current_key_id": "a", "current_key": "abc"}, "current_key: this text is not an AES-256 key"),
        ({"current_key_id": "a", "current_key": "x" * 64}, "current_key: this text is not an AES-256 key"),
        (
            {"current_key_id": "a", "current_key": "file:///nowhere"},
            "/nowhere cannot be read: No such file or directory",
        ),
        ({"current_key_id": "a", "current_key": "env://NOTHING"}, "the environment variable NOTHING is not set"),
        ({"current_key_id": "a", "current_key": KEY.hex(), "previous_key_id": "b"}, "needs previous_key, the key"),
        ({"current_key_id": "a", "current_key": KEY.hex(), "previous_key": OTHER.hex()}, "needs previous_key_id"),
        (
            {"current_key_id": "a", "current_key": KEY.hex(), "previous_key_id": "b", "previous_key": KEY.hex()},
            "are the same key with different IDs",
        ),
        (
            {"current_key_id": "a", "current_key": KEY.hex(), "previous_key_id": "a", "previous_key": OTHER.hex()},
            "are different keys with the same ID",
        ),
    ],
)
def test_invalid_settings_are_refused(values: dict[str, str], text: str) -> None:
    with pytest.raises(ConfigError) as refused:
        settings(**values)
    assert text in str(refused.value)
    assert KEY.hex() not in str(refused.value)
    assert "x" * 64 not in str(refused.value)


async def test_the_blob_format_matches_openbao() -> None:
    sealed = await (await with_keys(KEY).open()).wrap(b"x")
    # BlobInfo: ciphertext (1 byte and the tag), iv, key_info with the key_id "old"
    assert (sealed[:2], sealed[19:21], sealed[33:]) == (b"\x0a\x11", b"\x12\x0c", b"\x2a\x05\x1a\x03old")


async def test_the_previous_key_decrypts_but_no_longer_encrypts() -> None:
    old, both, new = with_keys(KEY), with_keys(OTHER, KEY), settings(current_key_id="new", current_key=OTHER.hex())
    sealed = await (await old.open()).wrap(b"x")
    seal = await both.open()
    assert (await seal.unwrap(sealed), await seal.current(sealed)) == (b"x", False)
    anew = await seal.wrap(b"x")
    assert (await (await new.open()).unwrap(anew), await seal.current(anew)) == (b"x", True)
    with pytest.raises(SealError, match="sealed with the key old, which this server has neither as current_key nor"):
        await (await new.open()).unwrap(sealed)


async def test_values_from_another_seal_are_refused() -> None:
    seal = await with_keys(KEY).open()
    for sealed, text in (
        (encrypt(KEY, b"x"), "sealed by a Shamir seal or another type of seal"),
        (
            await (await with_keys(OTHER).open()).wrap(b"x"),
            "this server's key old differs from the key that had this ID",
        ),
        (b"\xff", "not a sealed value"),
    ):
        with pytest.raises(SealError, match=text):
            await seal.unwrap(sealed)
    with pytest.raises(WrongSealKey, match="sealed with the key old of an auto-unseal seal"):
        decrypt(KEY, await (await with_keys(OTHER).open()).wrap(b"x"))


def test_key_identifiers_differ_by_key_and_reveal_no_secret() -> None:
    one, other = with_keys(KEY), with_keys(OTHER)
    assert one.keys != other.keys, "one name for two keys is noticed"
    assert with_keys(OTHER, KEY).keys[1] == one.keys[0]
    shown: Any = repr(one)
    assert KEY.hex() not in shown


async def test_a_key_file_that_changes_while_the_server_runs(tmp_path: Path) -> None:
    file = tmp_path / "key"
    file.write_bytes(KEY)
    found = settings(current_key_id="a", current_key=f"file://{file}")
    file.write_bytes(OTHER)
    with pytest.raises(SealUnavailable, match="the key has changed since the server was started; restart the server"):
        await found.open()
    file.unlink()
    with pytest.raises(SealUnavailable, match="cannot be read"):
        await found.open()


async def test_a_value_sealed_by_openbao_decrypts() -> None:
    """The data is the recovery key of an OpenBao 2.6.2 cluster and two of its shares."""
    key = "03c165659213a02cdf941d35d03f9eafc177292c601d469ad45d14107debc736"
    sealed = (
        "0a30e99dbda8d9842fe07d8b98d5a3c20961e4fc93bddb363bb6124e074271dedddbd741926bc74e40d7b109772d886c3b2a"
        "120cbc505dfd1d7c1eb4e9cb97492a041a026b31"
    )
    shares = (
        "0c43389063963244947bde152b9a478b8bb1d7cf654187a855deefd8bf73046780",
        "1a4a166430d4806925d56a8ae6bef60d24bd1164f566ef5a4e08c0886e44bfd6d1",
    )
    seal = await settings(current_key_id="k1", current_key=key).open()
    assert await seal.unwrap(bytes.fromhex(sealed)) == combine_key([Key.from_hex(share) for share in shares], 2)


@pytest.mark.parametrize(
    ("text", "weak"),
    [
        ("/etc/openbao/keys/unseal-key.bin", True),
        ("./secrets/openbao/unseal-key.bin", True),
        ("secrets/openbao/unseal-key-1.bin", True),
        ("$CREDENTIALS_DIRECTORY/seal1.key", True),
        ("file:/etc/openbao/unseal-key.bin", True),
        ("/etc/openbao/keys/unseal-key-for-the-server", True),
        (base64.b64encode(b"\xff" + KEY[1:]).decode(), False),
        ("0123456789abcdefghijklmnopqrstuv", False),
    ],
)
def test_a_key_that_looks_like_a_path_is_flagged_as_weak(text: str, weak: bool) -> None:
    assert bool(settings(current_key_id="1", current_key=text).weakness) is weak
    assert bool(settings({"KEY": text}, current_key_id="1", current_key="env://KEY").weakness) is weak
    assert not settings(current_key_id="2", current_key=OTHER.hex(), previous_key_id="1", previous_key=text).weakness
