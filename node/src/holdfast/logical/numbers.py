# SPDX-License-Identifier: Apache-2.0
"""JSON encoding and decoding that preserves how numbers were written.

It never accepts NaN or Infinity from clients.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from json import JSONDecoder
from typing import Any

import msgspec


class Number:
    """A JSON number kept as text because Python would print it differently.

    Examples are 1e2, 1.10, -0 and a very long fraction.
    """

    __slots__ = ("text",)

    def __init__(self, text: str) -> None:
        self.text = text

    def __float__(self) -> float:
        return float(self.text)

    def __str__(self) -> str:
        return self.text

    def __repr__(self) -> str:
        return f"Number({self.text!r})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Number | int | float) and float(self) == float(other)

    def __hash__(self) -> int:
        return hash(float(self.text))


def parse_float(text: str) -> float | Number:
    """Parse a JSON number with a fraction or exponent, as a `Number` if a float would change its text.

    Raises ValueError on overflow.
    """
    value = float(text)
    if math.isinf(value):
        raise ValueError("a JSON number is out of range")
    return value if "e" not in text and repr(value) == text else Number(text)


def _parse_int(text: str) -> int | Number:
    return Number(text) if text == "-0" else int(text)


def _no_constant(name: str) -> Any:
    raise ValueError(f"invalid character '{name[0]}' looking for beginning of value")


def whole(value: Any) -> Any:
    """Return `value` with every unpaired UTF-16 surrogate in its strings replaced by U+FFFD, as Go does.

    JSON can express such surrogates, but UTF-8 cannot.
    """
    if isinstance(value, str):
        return value.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    if isinstance(value, msgspec.Struct):
        return type(value)(*map(whole, msgspec.structs.astuple(value)))
    if isinstance(value, dict):
        return {whole(key): whole(item) for key, item in value.items()}
    return [whole(item) for item in value] if isinstance(value, list | tuple) else value


# Every secret is decoded here, so a fast decoder written in C is tried first. Python's own decoder handles the rest:
# unpaired surrogates, "-0", and errors that need a precise message.
_fast = msgspec.json.Decoder(float_hook=parse_float).decode
_SIGNED_ZERO = re.compile(rb"-0(?![\d.eE-])")
_SURROGATE = re.compile(rb"\\u[dD][89a-fA-F]")
_decode = JSONDecoder(parse_float=parse_float, parse_int=_parse_int, parse_constant=_no_constant).decode
# Earlier versions stored 1e999 as Infinity. Reading it as a string keeps the response valid JSON.
_decode_stored = JSONDecoder(parse_float=parse_float, parse_int=_parse_int, parse_constant=str).decode


def decode_text(text: str) -> Any:
    """Decode JSON from a string, preserving how numbers were written. Raises ValueError if it is invalid."""
    return _decode(text)


def _reader(thorough: Callable[[str], Any]) -> Callable[[bytes], Any]:
    def read(data: bytes) -> Any:
        if b"-0" not in data or _SIGNED_ZERO.search(data) is None:
            try:
                return _fast(data)
            except msgspec.DecodeError:
                pass
        value = thorough(data.decode())
        return whole(value) if _SURROGATE.search(data) else value

    return read


decode = _reader(_decode)
"""Decode JSON that a client sent. Raises ValueError."""

decode_stored = _reader(_decode_stored)
"""Decode JSON that this server stored."""

Encoded = msgspec.Raw
"""JSON that is already encoded. `encode` copies it unchanged."""


def _default(value: Any) -> msgspec.Raw:
    if isinstance(value, Number):
        return msgspec.Raw(value.text)
    raise TypeError(f"a value of type {type(value).__name__} cannot be encoded as JSON")


_encoder = msgspec.json.Encoder(enc_hook=_default)
_encode, _encode_lines = _encoder.encode, _encoder.encode_lines


def encode(value: Any) -> bytes:
    """Encode `value` as compact JSON in UTF-8. Unpaired surrogates are replaced (see `whole`)."""
    try:
        return _encode(value)
    except UnicodeEncodeError:
        return _encode(whole(value))


def encode_line(value: Any) -> bytes:
    """Encode `value` like `encode` and add a newline, without an extra copy of the possibly large result."""
    try:
        return _encode_lines((value,))
    except UnicodeEncodeError:
        return _encode_lines((whole(value),))
