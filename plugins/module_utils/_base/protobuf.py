# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Protocol Buffers messages of integers and byte strings. The hosts have no library for them."""

from __future__ import annotations

import contextlib
import typing as t

MAX_VARINT_SIZE = 10
# The wire types.
VARINT = 0
BYTES = 2


def varint(data: bytes, position: int) -> tuple[int, int] | None:
    """Decode a varint. Return its value and the next position, or None if it is truncated or too long."""
    value = shift = 0
    for index in range(position, min(position + MAX_VARINT_SIZE, len(data))):
        value |= (data[index] & 0x7F) << shift
        if data[index] < 0x80:
            return value, index + 1
        shift += 7
    return None


def fields(message: bytes) -> t.Iterator[tuple[int, t.Any]]:
    """Yield the number and value of each field. Raise ValueError if the message is malformed."""
    position = 0
    while position < len(message):
        tag, position = _whole_varint(message, position)
        number, wire_type = divmod(tag, 8)
        if wire_type not in (VARINT, BYTES):
            raise ValueError("a field has an unknown type")
        value, position = _whole_varint(message, position)
        if wire_type == VARINT:
            yield number, value
        elif position + value > len(message):
            raise ValueError("a value is cut short")
        else:
            yield number, message[position : position + value]
            position += value


def field(message: bytes, wanted: int) -> bytes:
    """Return the bytes of one field, or b"" if it is missing or cannot be read."""
    with contextlib.suppress(ValueError):
        for number, value in fields(message):
            if number == wanted and isinstance(value, bytes):
                return value
    return b""


def encode(numbered_values: t.Mapping[int, t.Any]) -> bytes:
    """Return the message with these fields."""
    message = b""
    for number, value in numbered_values.items():
        if isinstance(value, bytes):
            message += _encode_varint(number * 8 + BYTES) + with_length(value)
        else:
            message += _encode_varint(number * 8 + VARINT) + _encode_varint(value)
    return message


def with_length(value: bytes) -> bytes:
    return _encode_varint(len(value)) + value


def _encode_varint(value: int) -> bytes:
    encoded = bytearray()
    while value >= 0x80:
        encoded.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*encoded, value])


def _whole_varint(message: bytes, position: int) -> tuple[int, int]:
    if decoded := varint(message, position):
        return decoded
    if position + MAX_VARINT_SIZE > len(message):
        raise ValueError("a value is cut short")
    raise ValueError("a number is too long")
