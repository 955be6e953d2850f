# SPDX-License-Identifier: Apache-2.0
"""Limits on the structure of a JSON document, checked before it is decoded.

The memory and string limits are OpenBao's and are counted in the same way. The depth limit is added. Each chunk of a
document is counted with a few C calls, never value by value.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate

from holdfast.logical.stepwise import STRING, STRING_CHUNK_BYTES

MAX_DEPTH = 100
_ARRAY, _OBJECT, _NUMBER, _WORD, _STRING = 40, 88, 24, 17, 32  # estimated bytes for each value
_CHUNK_BYTES = 32 * 1024  # bytes between strings that are counted at once
_TO_SPACE = bytes.maketrans(b",:[]{}\t\n\r", b"         ")
_NOT_BRACKETS = bytes(set(range(256)) - set(b"[]{}"))
_DELTA = {ord("["): 1, ord("{"): 1, ord("]"): -1, ord("}"): -1}
_DELIMITER = re.compile(rb"[\s,:\[\]{}]")


@dataclass(frozen=True, slots=True)
class JsonLimits:
    """Limits on a document's estimated `memory` in bytes, and on its number of `strings`, including keys.

    Negative means no limit.
    """

    memory: int = 34_078_720
    strings: int = 1_000


class TooComplex(ValueError):
    """A JSON document that exceeds the limit on memory or on the number of strings. The message says which."""


class TooDeep(ValueError):
    """The document is nested more than MAX_DEPTH levels deep."""


def is_clearly_within_limits(body: bytes, limits: JsonLimits) -> bool:
    """Return whether a JSON body is so small and flat that it cannot exceed the limits on memory, strings or depth.

    This only counts bytes, quotes and brackets. If it returns False, `check` must examine the body.
    """
    return (
        (limits.memory < 0 or len(body) * _OBJECT <= limits.memory)
        and (limits.strings < 0 or body.count(b'"') <= 2 * limits.strings)
        and body.count(b"[") + body.count(b"{") <= MAX_DEPTH
    )


def check(body: bytes, limits: JsonLimits) -> Iterator[None]:
    """Check a JSON body against the limits on memory, number of strings and depth, yielding every few milliseconds.

    Raise TooComplex or TooDeep. Invalid JSON is left to the decoder.
    """
    counter = _Counter(limits)
    position, end = 0, len(body)
    while position < end:
        quote = body.find(b'"', position)
        for piece in _chunks(body, position, end if quote < 0 else quote):
            counter.structure(piece)
            yield
        if quote < 0:
            return
        position = reached = quote + 1
        while position < end:
            reached = STRING.match(body, position, position + STRING_CHUNK_BYTES).end()  # type: ignore[union-attr]
            counter.memory += reached - position
            if reached == position or body[reached : reached + 1] == b'"':
                break
            position = reached
            yield
        counter.string()
        position = reached + 1


def _chunks(body: bytes, start: int, end: int) -> Iterator[bytes]:
    while start < end:
        cut = min(start + _CHUNK_BYTES, end)
        if cut < end and (found := _DELIMITER.search(body, cut, min(cut + _CHUNK_BYTES, end))):
            cut = found.start()  # Do not split a number.
        yield body[start:cut]
        start = cut


class _Counter:
    def __init__(self, limits: JsonLimits) -> None:
        self.limits = limits
        self.memory = 0
        self.strings = 0
        self.depth = 0

    def string(self) -> None:
        """Count one JSON string against the limits, or raise TooComplex.

        The caller has already counted its content's bytes.
        """
        self.memory += _STRING
        self._check()
        self.strings += 1
        if 0 <= self.limits.strings < self.strings:
            raise TooComplex(
                "exceeded maximum number of strings; send fewer, or raise the listener's max_request_json_strings"
            )

    def structure(self, piece: bytes) -> None:
        """Count the brackets and scalar values in the text between two strings."""
        arrays, objects = piece.count(b"["), piece.count(b"{")
        if arrays or objects or b"]" in piece or b"}" in piece:
            brackets = piece.translate(None, _NOT_BRACKETS)
            depths = list(accumulate(map(_DELTA.__getitem__, brackets), initial=self.depth))
            if max(depths) > MAX_DEPTH:
                raise TooDeep
            self.depth = depths[-1]
        words = piece.translate(_TO_SPACE)
        scalars = len(words.split())
        if scalars:
            spaced = b" " + words
            named = spaced.count(b" t") + spaced.count(b" f") + spaced.count(b" n")
            self.memory += (scalars - named) * _NUMBER + named * _WORD
        self.memory += arrays * _ARRAY + objects * _OBJECT
        self._check()

    def _check(self) -> None:
        if 0 <= self.limits.memory < self.memory:
            raise TooComplex(
                "exceeded maximum estimated memory limits; send less, or raise the listener's max_request_json_memory"
            )
