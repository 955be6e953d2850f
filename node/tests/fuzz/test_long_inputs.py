# SPDX-License-Identifier: Apache-2.0
"""Tests that parsers take linear, not quadratic, time on inputs much longer than the fuzzers produce."""

from __future__ import annotations

import importlib

import pytest

from tests.fuzz.limits import TooSlow, timed

pytestmark = [pytest.mark.slow, pytest.mark.gate]

MANY = 40_000
PATIENCE = 60.0  # CPU seconds; a linear parser needs a few, a quadratic one minutes
NAMES = b",".join(b'"k%d": 0' % number for number in range(MANY))
INPUTS = {
    "json": [b'{"a": [' + b"0, " * MANY + b"0]}", b'{"a": "' + b"\\u0041" * MANY + b'"}', b"[" * MANY],
    "hcl": [
        b"a = [1]\n" * MANY,
        b'a "b" {}\n' * MANY,
        b"a = <<E\nE\n" * MANY,
        b"{" + NAMES + b"}",
        b'a = "${' + b"{" * MANY,
    ],
    "policies": [
        b'path "a" {\n' + b'capabilities = ["read"]\n' * MANY + b"}",
        b'path "a" {\n' + b'allowed_parameters = { "a" = [1] }\n' * MANY + b"}",
        b"{" + NAMES + b', "k%d": 0}' % (MANY - 1),
        b"#\n" * MANY,
    ],
    "archives": [b"s" + b"\x02\x0a\x00" * MANY, b"t" + bytes(MANY)],
    "frames": [b"r\x3f" + bytes([0, 0, 0, 0, 77]) * 2000, b"r\x3f" + b"\x00\x00\xff\xff\x01" + bytes(MANY)],
    "http": [b"\x3fGET /v1/a HTTP/1.1\r\n" + b"a: b\r\n" * 5000, b"\x3f" + b"\r\n" * 10_000],
}


@pytest.mark.parametrize("target", INPUTS)
def test_long_inputs(target: str) -> None:
    one = timed(importlib.import_module(f"tests.fuzz.targets.{target}").one, PATIENCE)
    for data in INPUTS[target]:
        try:
            one(data)
        except TooSlow as exc:  # pytest cannot show where it was raised
            pytest.fail(f"{data[:60]!r}: {exc}", pytrace=False)
