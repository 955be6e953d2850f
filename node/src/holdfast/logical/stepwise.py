# SPDX-License-Identifier: Apache-2.0
"""A JSON decoder that works in steps. Python's own decoder would block the whole server until it finishes.

Strings, and runs of values without strings, are passed to the C decoder one chunk at a time.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Generator
from itertools import accumulate
from json import JSONDecodeError
from typing import Any

from holdfast.logical import numbers

_CHUNK_BYTES = 16 * 1024
STRING_CHUNK_BYTES = 256 * 1024  # bytes of a string that are counted at once
# Matches the next part of a string's content, and never ends within an escape. Each repetition of the group costs
# memory, so their number is limited. The group must not be possessive: Python 3.11.2 then keeps the start of an
# incomplete escape.
STRING = re.compile(rb'[^"\\]*(?:\\(?:u[0-9a-fA-F]{4}|[^u])[^"\\]*){0,4096}')
_MAX_DIGITS = 4_300  # Python's own limit for integers
MAX_SPACE = 1_048_576  # bytes of consecutive whitespace
_SPACE = re.compile(rb"[ \t\n\r]*+")
_SCALAR = re.compile(rb'[^\[\]{}",:\s]++')
_DELTA = [0] * 256
for _opening, _closing in (b"[]", b"{}"):
    _DELTA[_opening], _DELTA[_closing] = 1, -1

Steps = Generator[None, None, Any]


class JsonSyntaxError(ValueError):
    """The document is not valid JSON. `position` is the offset of the error in bytes."""

    def __init__(self, position: int) -> None:
        super().__init__(position)
        self.position = position


def decode(body: bytes) -> Steps:
    """Return the value in `body`, yielding every few milliseconds.

    Raise JsonSyntaxError, or ValueError with a message.
    """
    parser = _Parser(body)
    value = yield from parser.value()
    if parser.peek():
        raise JsonSyntaxError(parser.position)
    return value


class _Parser:
    def __init__(self, body: bytes) -> None:
        self.body = body
        self.position = 0
        self._look_from = 0  # Searching for a run of values before this offset is not worthwhile.

    def peek(self) -> bytes:
        """Skip whitespace and return the next byte, or b"" at the end."""
        end = self.position + MAX_SPACE
        self.position = _SPACE.match(self.body, self.position, end).end()  # type: ignore[union-attr]
        if self.position == end:
            raise ValueError("the JSON document has 1 MiB or more of consecutive whitespace")
        return self.body[self.position : self.position + 1]

    def _expect(self, character: bytes) -> None:
        if self.peek() != character:
            raise JsonSyntaxError(self.position)
        self.position += 1

    def value(self) -> Steps:
        """Parse any value. The recursion is bounded, because complexity.MAX_DEPTH has been checked before."""
        first = self.peek()
        if first == b'"':
            return (yield from self._string())
        if first == b"[":
            return (yield from self._array())
        if first == b"{":
            return (yield from self._object())
        found = _SCALAR.match(self.body, self.position, self.position + _MAX_DIGITS + 1)
        if found is None:
            raise JsonSyntaxError(self.position)
        if len(found[0]) > _MAX_DIGITS:
            raise ValueError("a number in the JSON document has too many digits")
        return self._plain(found[0], 0)

    def _plain(self, text: bytes, shift: int) -> Any:
        try:
            value = numbers.decode_text(text.decode())
        except JSONDecodeError as error:
            raise JsonSyntaxError(self.position + error.pos - shift) from None
        self.position += len(text) - 2 * shift
        return value

    def _stretch(self) -> bytes:
        """Return the next run of JSON array elements that can be decoded in one call, or b"" if there is none nearby.

        The run contains no strings and ends before a comma.
        """
        start = self.position
        if start < self._look_from:
            return b""
        end = min(start + _CHUNK_BYTES, len(self.body))
        if (quote := self.body.find(b'"', start, end)) >= 0:
            end = quote
        window = self.body[start:end]
        depths = list(accumulate(map(_DELTA.__getitem__, window)))
        last = depths.index(-1) if -1 in depths else len(depths)
        while (last := window.rfind(b",", 0, last)) >= 0:
            if depths[last] == 0:
                return window[:last]
        self._look_from = start + _CHUNK_BYTES // 8
        return b""

    def _array(self) -> Steps:
        self.position += 1
        values: list[Any] = []
        if self.peek() == b"]":
            self.position += 1
            return values
        while True:
            while stretch := self._stretch():
                values += self._plain(b"[" + stretch + b"]", 1)
                self.position += 1  # Skip the comma.
                yield
            values.append((yield from self.value()))
            if self.peek() == b"]":
                self.position += 1
                return values
            self._expect(b",")
            yield

    def _object(self) -> Steps:
        self.position += 1
        values: dict[str, Any] = {}
        if self.peek() == b"}":
            self.position += 1
            return values
        while True:
            if self.peek() != b'"':
                raise JsonSyntaxError(self.position)
            name = yield from self._string()
            self._expect(b":")
            values[name] = yield from self.value()
            if self.peek() == b"}":
                self.position += 1
                return values
            self._expect(b",")
            yield

    def _string(self) -> Steps:
        self.position += 1
        decoder = codecs.getincrementaldecoder("utf-8")()
        pieces: list[str] = []
        escapes = False
        while True:
            reached = STRING.match(self.body, self.position, self.position + STRING_CHUNK_BYTES).end()  # type: ignore[union-attr]
            last = self.body[reached : reached + 1] == b'"'
            text = decoder.decode(self.body[self.position : reached], last)
            try:
                pieces.append(numbers.decode_text(f'"{text}"'))
            except JSONDecodeError as error:
                raise JsonSyntaxError(self.position + error.pos - 1) from None
            escapes = escapes or self.body.find(b"\\u", self.position, reached) >= 0
            if last:
                self.position = reached + 1
                _join_surrogates(pieces)
                for index in range(len(pieces) if escapes else 0):
                    pieces[index] = numbers.whole(pieces[index])
                    yield
                if len(pieces) == 1:
                    return pieces[0]
                joined = "".join(pieces)
                yield  # Copying megabytes takes time.
                return joined
            if reached == self.position:  # The document ends here, or has an invalid escape.
                raise JsonSyntaxError(reached)
            self.position = reached
            yield


def _join_surrogates(pieces: list[str]) -> None:
    """Rejoin surrogate pairs that were split between two chunks of a string."""
    for index in range(len(pieces) - 1):
        before, after = pieces[index][-1:], pieces[index + 1][:1]
        if "\ud800" <= before <= "\udbff" and "\udc00" <= after <= "\udfff":
            pair = (before + after).encode("utf-16", "surrogatepass").decode("utf-16")
            pieces[index], pieces[index + 1] = pieces[index][:-1] + pair, pieces[index + 1][1:]
