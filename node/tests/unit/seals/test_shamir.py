# SPDX-License-Identifier: Apache-2.0
"""Seal blobs, seal configuration and keyring."""

from __future__ import annotations

import json
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from holdfast.barrier import blob
from holdfast.barrier.keyring import BarrierError, Keyring
from holdfast.seals import types as seal
from holdfast.seals.shamir import Shamir, decrypt, encrypt


@given(st.binary(max_size=500))
def test_blob_round_trip(ciphertext: bytes) -> None:
    assert blob.parse(blob.encode(ciphertext)).ciphertext == ciphertext


@given(st.binary(max_size=60))
def test_rubbish_is_refused_or_read_but_never_crashes(rubbish: bytes) -> None:
    try:
        assert isinstance(blob.parse(rubbish).ciphertext, bytes)
    except blob.BlobError:
        return


def test_other_fields_are_skipped() -> None:
    key_info = b"\x2a\x04\x1a\x02id"
    wrapped = b"\x20\x01"
    fixed = b"\x31" + bytes(8) + b"\x3d" + bytes(4)
    assert blob.parse(key_info + wrapped + fixed + blob.encode(b"abc")).ciphertext == b"abc"
    with pytest.raises(blob.BlobError):
        blob.parse(key_info)


def test_seal_round_trip_and_wrong_key() -> None:
    kek, other = random.randbytes(32), random.randbytes(32)
    sealed = encrypt(kek, b"plain")
    assert decrypt(kek, sealed) == b"plain"
    with pytest.raises(seal.SealError, match="message authentication failed"):
        decrypt(other, sealed)
    with pytest.raises(seal.SealError, match="invalid key size 33"):
        decrypt(other + b"x", sealed)
    with pytest.raises(seal.SealError):
        decrypt(kek, blob.encode(b"short"))


async def test_additional_data_is_authenticated() -> None:
    used = Shamir(random.randbytes(32))
    sealed = await used.wrap(b"plain", b"for n2")
    assert await used.unwrap(sealed, b"for n2") == b"plain"
    for other in (b"", b"for n3"):
        with pytest.raises(seal.SealError):
            await used.unwrap(sealed, other)


async def test_the_sealed_root_key_round_trips() -> None:
    kek, root = random.randbytes(32), random.randbytes(32)
    used = Shamir(kek)
    assert await seal.open_root_key(used, await seal.seal_root_key(used, root)) == root
    for rubbish in (b"{}", b"[]", b"[5]", b'["!"]', b"no json", b'["YWJj"]'):
        with pytest.raises(seal.SealError):
            await seal.open_root_key(used, encrypt(kek, rubbish))


def test_seal_config_round_trip() -> None:
    config = seal.SealConfig(5, 3)
    assert seal.SealConfig.from_bytes(config.to_bytes()) == config
    assert json.loads(config.to_bytes())["type"] == "shamir"


@pytest.mark.parametrize(
    "value",
    [
        b"",
        b"[]",
        b"{}",
        b'{"type":"shamir","secret_shares":1,"secret_threshold":2}',
        b'{"type":"shamir","secret_shares":true,"secret_threshold":1}',
        b'{"type":1,"secret_shares":1,"secret_threshold":1}',
    ],
)
def test_bad_seal_config(value: bytes) -> None:
    with pytest.raises(seal.SealError):
        seal.SealConfig.from_bytes(value)


def test_keyring_round_trip() -> None:
    keyring = Keyring.generate()
    opened = Keyring.open(keyring.root_key, keyring.seal())
    assert opened.keys == keyring.keys
    assert opened.root_key == keyring.root_key
    assert opened.active_term == 1
    assert keyring.seal()[:5] == b"\x00\x00\x00\x01\x02"


def test_keyring_under_another_root_key() -> None:
    with pytest.raises(BarrierError):
        Keyring.open(random.randbytes(32), Keyring.generate().seal())
    with pytest.raises(BarrierError):
        Keyring.open(random.randbytes(32), b"short")
