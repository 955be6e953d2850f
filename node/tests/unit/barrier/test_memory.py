# SPDX-License-Identifier: Apache-2.0
"""Tests of `Key`, which zeroes its memory and does not reveal its content."""

from __future__ import annotations

import base64
import random

import pytest

from holdfast.barrier.memory import Key


@pytest.mark.parametrize("size", [1, 2, 3, 16, 31, 32, 33, 43])
def test_base64_and_hex_round_trip(size: int) -> None:
    data = random.randbytes(size)
    text = base64.b64encode(data)
    assert Key(data).base64() == text
    assert Key.from_base64(text) == Key.from_base64(text.decode()) == data
    assert Key.from_hex(data.hex()) == data


@pytest.mark.parametrize("text", ["", "A", "AAA", "AA=A", "AA==AAAA", "!!!!", "AAAA====", "====", "AAAAé==="])
def test_invalid_base64_is_refused(text: str) -> None:
    with pytest.raises(ValueError):  # noqa: PT011
        Key.from_base64(text)


def test_a_key_is_zeroed_when_it_is_deleted() -> None:
    key = Key(b"secret")
    seen = memoryview(key)
    assert bytes(seen) == b"secret"
    key.__del__()
    assert bytes(seen) == bytes(6)


def test_keys_compare_by_value_and_repr_hides_them() -> None:
    assert Key(b"ab") == b"ab"
    assert Key(b"ab") != b"ac"
    assert Key(b"ab") != "ab"
    assert Key.random(32) != Key.random(32)
    assert repr(Key(b"secret")) == "Key(6 bytes)"
