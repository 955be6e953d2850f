# SPDX-License-Identifier: Apache-2.0
"""The data of a request or an answer as the JSON of an audit entry: every text is replaced by its HMAC, as OpenBao does it.

Names of fields, numbers, booleans and texts that are times stay as they are, except in a field that may hold a credential.
"""

from __future__ import annotations

import hmac
import re
from collections.abc import Callable, Container, Iterator
from datetime import datetime
from typing import Any

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical import fields
from holdfast.logical.numbers import Number, decode, encode

_PREFIX = "hmac-sha256:"
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)", re.ASCII)
_PLAIN = frozenset((type(None), bool, int, float, Number))
_SLICE = 65_536  # characters of a text that are hashed or copied at once
_ITEMS = 256  # of a list that are looked at at once
_WORK = 1024  # bytes of JSON between two looks at the clock


class Salt:
    """The key of one device's hashes."""

    def __init__(self, key: bytes | bytearray) -> None:
        self._keyed = hmac.new(key, digestmod="sha256")

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Salt) and self.hash("") == other.hash("")

    __hash__ = None  # type: ignore[assignment]

    def hash(self, text: str) -> str:
        """What stands for `text`, which is short, in the log."""
        digest = self._keyed.copy()
        digest.update(text.encode(errors="replace"))
        return _PREFIX + digest.hexdigest()

    def steps(self, text: str) -> Iterator[bytes]:
        """The same as JSON, for a text of any length; b"" says that some work is done."""
        digest = self._keyed.copy()
        for start in range(0, len(text), _SLICE):
            digest.update(text[start : start + _SLICE].encode(errors="replace"))
            if len(text) > 1024:
                yield b""
        yield f'"{_PREFIX}{digest.hexdigest()}"'.encode()


async def hashed(
    data: Any, salt: Salt | None, clear: Container[str] = (), credential: Callable[[str], bool] | None = None
) -> list[bytes]:
    """The JSON of `data` in pieces, made in turns. Nothing is hashed without `salt`, nor texts whose nearest name is in `clear`.

    `credential` tells the top-level fields in which every value is hashed, whatever its type.
    """
    pieces, piece = [], bytearray()
    with TimeSlicer() as rest:
        for part in _value(data, "", salt, clear, False, credential):
            piece += part
            if not part or len(piece) > _WORK:
                pieces.append(bytes(piece))
                piece.clear()
                await rest()
    return [*pieces, bytes(piece)]


def _value(
    value: Any,
    name: str,
    salt: Salt | None,
    clear: Container[str],
    strict: bool,
    credential: Callable[[str], bool] | None = None,
) -> Iterator[bytes]:
    if isinstance(value, str):
        yield from (
            _text(value) if salt is None or name in clear or (not strict and _is_time(value)) else salt.steps(value)
        )
    elif strict and salt is not None and name not in clear and value is not None and type(value) in _PLAIN:
        yield from salt.steps(fields.string({name: value}, name))  # as the handler reads it
    elif type(value) in _PLAIN:
        yield encode(value)
    elif isinstance(value, dict):
        yield b"{"
        for number, (key, item) in enumerate(value.items()):
            if number:
                yield b","
            yield from _text(str(key))
            yield b":"
            yield from _value(item, key, salt, clear, strict or (credential is not None and credential(key)))
        yield b"}"
    elif isinstance(value, list | tuple):
        yield b"["
        for start in range(0, len(value), _ITEMS):
            items = value[start : start + _ITEMS]
            if start:
                yield b","
            if not strict and _PLAIN.issuperset(map(type, items)):
                yield encode(items)[1:-1]
                continue
            for number, item in enumerate(items):
                if number:
                    yield b","
                yield from _value(item, name, salt, clear, strict)
        yield b"]"
    else:  # whatever else can be sent may hold texts
        yield from _value(decode(encode(value)), name, salt, clear, strict)


def _text(text: str) -> Iterator[bytes]:
    if len(text) <= _SLICE:
        yield encode(text)
        return
    yield b'"'
    for start in range(0, len(text), _SLICE):
        yield encode(text[start : start + _SLICE])[1:-1]
    yield b'"'


def _is_time(text: str) -> bool:
    if _TIME.fullmatch(text) is None:
        return False
    try:
        datetime.fromisoformat(text)
    except ValueError:
        return False
    return True
