# SPDX-License-Identifier: Apache-2.0
"""JSON encoding of request and response data for the audit log, with each string replaced by its HMAC as in OpenBao.

Field names are never hashed. Numbers, booleans and timestamps are hashed only in fields that may hold a credential.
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
_CHUNK_CHARS = 65_536  # Characters of a string that are hashed or copied in one step.
_CHUNK_ITEMS = 256  # List items that are processed in one step.
_BYTES_PER_STEP = 1024  # Bytes of JSON produced between two checks of the time slice.


class Salt:
    """The HMAC key of one audit device."""

    def __init__(self, key: bytes | bytearray) -> None:
        self._keyed = hmac.new(key, digestmod="sha256")

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Salt) and self.hash("") == other.hash("")

    __hash__ = None  # type: ignore[assignment]

    def hash(self, text: str) -> str:
        """Return the HMAC of a short string, as it appears in the audit log."""
        digest = self._keyed.copy()
        digest.update(text.encode(errors="replace"))
        return _PREFIX + digest.hexdigest()

    def steps(self, text: str) -> Iterator[bytes]:
        """Hash a string of any length in steps, and yield the HMAC as a JSON string.

        Yield b"" where the caller may pause.
        """
        digest = self._keyed.copy()
        for start in range(0, len(text), _CHUNK_CHARS):
            digest.update(text[start : start + _CHUNK_CHARS].encode(errors="replace"))
            if len(text) > 1024:
                yield b""
        yield f'"{_PREFIX}{digest.hexdigest()}"'.encode()


async def hashed(
    data: Any, salt: Salt | None, clear: Container[str] = (), credential: Callable[[str], bool] | None = None
) -> list[bytes]:
    """Encode `data` as chunks of JSON with hashed strings, yielding to the event loop regularly.

    - `salt`: the HMAC key. If it is None, nothing is hashed.
    - `clear`: names of the fields whose strings are not hashed. The innermost field name counts.
    - `credential`: selects the top-level fields in which all values are hashed, regardless of type.
    """
    pieces, piece = [], bytearray()
    with TimeSlicer() as rest:
        for part in _value(data, "", salt, clear, False, credential):
            piece += part
            if not part or len(piece) > _BYTES_PER_STEP:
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
        yield from salt.steps(fields.string({name: value}, name))  # Convert it to a string the way the handler does.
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
        for start in range(0, len(value), _CHUNK_ITEMS):
            items = value[start : start + _CHUNK_ITEMS]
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
    else:  # Any other serialisable object may contain strings too.
        yield from _value(decode(encode(value)), name, salt, clear, strict)


def _text(text: str) -> Iterator[bytes]:
    if len(text) <= _CHUNK_CHARS:
        yield encode(text)
        return
    yield b'"'
    for start in range(0, len(text), _CHUNK_CHARS):
        yield encode(text[start : start + _CHUNK_CHARS])[1:-1]
    yield b'"'


def _is_time(text: str) -> bool:
    if _TIME.fullmatch(text) is None:
        return False
    try:
        datetime.fromisoformat(text)
    except ValueError:
        return False
    return True
