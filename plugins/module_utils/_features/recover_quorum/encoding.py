# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A decoder for MessagePack, because the hosts have no library for it."""

from __future__ import annotations

import typing as t

CONSTANTS = {0xC0: None, 0xC2: False, 0xC3: True}
# The MessagePack types whose first byte is followed by a number: the kind of value, and the size of that number in
# bytes.
SIZED = {
    **{0xC4 + step: ("bytes", 1 << step) for step in range(3)},
    **{0xC7 + step: ("extension", 1 << step) for step in range(3)},
    **{0xCC + step: ("unsigned", 1 << step) for step in range(4)},
    **{0xD0 + step: ("signed", 1 << step) for step in range(4)},
    **{0xD9 + step: ("bytes", 1 << step) for step in range(3)},
    0xDC: ("array", 2),
    0xDD: ("array", 4),
    0xDE: ("map", 2),
    0xDF: ("map", 4),
}
# The types that contain their number in the first byte.
FIXED = {
    **{byte: ("unsigned", byte) for byte in range(0x80)},
    **{0xE0 + step: ("signed", step - 32) for step in range(32)},
    **{0x80 + size: ("map", size) for size in range(16)},
    **{0x90 + size: ("array", size) for size in range(16)},
    **{0xA0 + size: ("bytes", size) for size in range(32)},
    **{0xD4 + step: ("extension", 1 << step) for step in range(5)},
    0xCA: ("bytes", 4),
    0xCB: ("bytes", 8),
}
# What the decoders and their callers raise for bytes that do not have the expected structure.
MALFORMED = (ValueError, TypeError, LookupError, AttributeError, RecursionError)


class _Reader:
    """A position in a sequence of bytes."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._offset = 0

    def take(self, size: int) -> bytes:
        if self._offset + size > len(self._data):
            raise ValueError("a value is cut short")
        self._offset += size
        return self._data[self._offset - size : self._offset]

    def packed(self) -> t.Any:
        first = self.take(1)[0]
        if first in CONSTANTS:
            return CONSTANTS[first]
        kind, number = FIXED.get(first) or SIZED[first]
        if first in SIZED:
            number = int.from_bytes(self.take(number), "big", signed=kind == "signed")
        if kind == "array":
            return [self.packed() for _item in range(number)]
        if kind == "map":
            return {self.packed(): self.packed() for _item in range(number)}
        if kind == "bytes":
            return self.take(number)
        if kind == "extension":
            return self.take(number + 1)  # Its size does not count the byte with its type.
        return number


def unpack(data: bytes) -> t.Any:
    """Decode a MessagePack value.

    Strings, floats and extensions stay bytes, because Go writes binary data as strings.
    """
    return _Reader(data).packed()
