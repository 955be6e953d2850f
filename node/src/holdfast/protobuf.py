# SPDX-License-Identifier: Apache-2.0
"""The wire format of protocol buffers, in which OpenBao and Vault store some records and sign tokens."""

from __future__ import annotations

_VARINT, _BYTES = 0, 2
_FIXED_SIZES = {1: 8, 5: 4}  # by wire type
_WORD = 1 << 64


class Message:
    """The fields of one message, by number. Of a field that is repeated, `number` and `raw` return the last value."""

    __slots__ = ("_numbers", "_parts")

    def __init__(self, data: bytes) -> None:
        """Decode a message. Raises ValueError if it is malformed."""
        self._numbers: dict[int, int] = {}
        self._parts: dict[int, list[bytes]] = {}
        position, end = 0, len(data)
        while position < end:
            tag, position = _read_varint(data, position)
            kind = tag & 7
            if kind == _VARINT:
                self._numbers[tag >> 3], position = _read_varint(data, position)
            elif kind == _BYTES:
                size, position = _read_varint(data, position)
                self._parts.setdefault(tag >> 3, []).append(data[position : position + size])
                position += size
            elif kind in _FIXED_SIZES:
                position += _FIXED_SIZES[kind]
            else:
                raise ValueError("the message has an invalid wire type")
        if position > end:
            raise ValueError("the message is truncated")

    def number(self, field: int) -> int:
        """Return a signed integer field, or 0 if it is absent."""
        value = self._numbers.get(field, 0)
        return value - _WORD if value >> 63 else value

    def repeated(self, field: int) -> list[bytes]:
        """Return all values of a field that holds bytes, strings or messages."""
        return self._parts.get(field, [])

    def raw(self, field: int) -> bytes:
        """Return a field of bytes, or b"" if it is absent."""
        return self._parts.get(field, [b""])[-1]

    def text(self, field: int) -> str:
        """Return a string field, or "" if it is absent."""
        return self.raw(field).decode()

    def texts(self, field: int) -> list[str]:
        """Return all values of a repeated string field."""
        return [value.decode() for value in self.repeated(field)]

    def messages(self, field: int) -> list[Message]:
        """Return all values of a repeated message field."""
        return [Message(value) for value in self.repeated(field)]

    def pairs(self, field: int) -> dict[str, str]:
        """Return a field that maps strings to strings."""
        return {item.text(1): item.text(2) for item in self.messages(field)}


def number(field: int, value: int) -> bytes:
    """Encode an integer field. Zero is omitted."""
    return varint(field << 3) + varint(value % _WORD) if value else b""


def part(field: int, value: bytes) -> bytes:
    """Encode a field that holds bytes, a string or a message."""
    return varint(field << 3 | _BYTES) + varint(len(value)) + value


def varint(value: int) -> bytes:
    """Encode an integer that is not negative."""
    if value < 0x80:
        return bytes((value,))
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def _read_varint(data: bytes, start: int) -> tuple[int, int]:
    if start < len(data) and data[start] < 0x80:
        return data[start], start + 1
    value = 0
    for count, byte in enumerate(data[start : start + 10]):
        value |= (byte & 0x7F) << 7 * count
        if byte < 0x80:
            return value, start + count + 1
    raise ValueError("the message has an invalid number")
