# SPDX-License-Identifier: Apache-2.0
"""JSON encoding of request and response data for the audit log, with each string replaced by its HMAC as in OpenBao.

Field names are never hashed. Numbers, booleans and timestamps are hashed only in fields that may hold a credential.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Container, Iterator
from datetime import datetime
from typing import Any

from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.hmac import HMAC

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical import fields
from holdfast.logical.numbers import Number, decode, encode

_PREFIX = "hmac-sha256:"
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)", re.ASCII)
_PLAIN = frozenset((type(None), bool, int, float, Number))
_CHUNK_CHARS = 65_536  # Characters of a string that are hashed or copied in one step.
_SHORT_CHARS = 4096  # Strings up to this length are hashed or copied without a pause.
_SMALL_FIELDS = 64  # Fields that are hashed without a pause.
_CHUNK_ITEMS = 256  # List items that are processed in one step.
_BYTES_PER_STEP = 1024  # Bytes of JSON produced between two checks of the time slice.


class Salt:
    """The HMAC key of one audit device."""

    def __init__(self, key: bytes | bytearray) -> None:
        self._keyed = HMAC(key, SHA256())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Salt) and self.hash("") == other.hash("")

    __hash__ = None  # type: ignore[assignment]

    def hash(self, text: str) -> str:
        """Return the HMAC of a short string, as it appears in the audit log."""
        digest = self._keyed.copy()
        digest.update(text.encode(errors="replace"))
        return _PREFIX + digest.finalize().hex()

    def steps(self, text: str) -> Iterator[bytes]:
        """Hash a long string in steps, and yield the HMAC as a JSON string.

        Yield b"" where the caller may pause.
        """
        digest = self._keyed.copy()
        for start in range(0, len(text), _CHUNK_CHARS):
            digest.update(text[start : start + _CHUNK_CHARS].encode(errors="replace"))
            yield b""
        yield f'"{_PREFIX}{digest.finalize().hex()}"'.encode()


async def hashed(
    data: Any, salt: Salt | None, clear: Container[str] = (), credential: Callable[[str], bool] | None = None
) -> list[bytes]:
    """Encode `data` as chunks of JSON with hashed strings, yielding to the event loop regularly.

    - `salt`: the HMAC key. If it is None, nothing is hashed.
    - `clear`: names of the fields whose strings are not hashed. The innermost field name counts.
    - `credential`: selects the top-level fields in which all values are hashed, regardless of type.
    """
    if salt is not None and credential is None and type(data) is dict:
        copy: dict[str, Any] = {}
        if _copy_small(data, copy, salt, clear, _SMALL_FIELDS) >= 0:
            return [encode(copy)]
    pieces, piece = [], bytearray()
    with TimeSlicer() as rest:
        for part in _value(data, "", salt, clear, False, credential):
            piece += part
            if not part or len(piece) > _BYTES_PER_STEP:
                pieces.append(bytes(piece))
                piece.clear()
                await rest()
    return [*pieces, bytes(piece)]


def _copy_small(data: dict[Any, Any], copy: dict[str, Any], salt: Salt, clear: Container[str], room: int) -> int:
    """Fill `copy` with the hashed fields of a typical secret in one step, and return how many more there is room for.

    The result is negative for anything that is large or has a list, which `_value` must encode instead.
    """
    room -= len(data)
    for name, value in data.items():
        kind = type(value)
        if room < 0 or type(name) is not str or len(name) > _SHORT_CHARS:
            return -1
        if kind is str and len(value) <= _SHORT_CHARS:
            copy[name] = value if name in clear or _is_time(value) else salt.hash(value)
        elif kind is dict:
            copy[name] = {}
            room = _copy_small(value, copy[name], salt, clear, room)
        elif kind in _PLAIN:
            copy[name] = value
        else:
            return -1
    return room


def _scalar(value: Any, name: str, salt: Salt | None, clear: Container[str], strict: bool) -> bytes | None:
    """Return the JSON of a string, number, boolean or null in the field `name`, or None if it needs several steps."""
    if isinstance(value, str):
        if len(value) > _SHORT_CHARS:
            return None
        if salt is not None and name not in clear and (strict or not _is_time(value)):
            value = salt.hash(value)
    elif type(value) not in _PLAIN:
        return None
    elif strict and salt is not None and name not in clear and value is not None:
        # Convert it to a string the way the handler does.
        return _scalar(fields.string({name: value}, name), name, salt, clear, strict)
    return encode(value)


def _value(
    value: Any,
    name: str,
    salt: Salt | None,
    clear: Container[str],
    strict: bool,
    credential: Callable[[str], bool] | None = None,
) -> Iterator[bytes]:
    if isinstance(value, dict):
        yield b"{"
        comma = b""
        for key, item in value.items():
            inner = strict or (credential is not None and credential(key))
            label = str(key)
            if len(label) <= _SHORT_CHARS and (short := _scalar(item, key, salt, clear, inner)) is not None:
                yield b"%b%b:%b" % (comma, encode(label), short)
            else:
                yield from _text(label, comma, b":")
                yield from _value(item, key, salt, clear, inner)
            comma = b","
        yield b"}"
    elif (short := _scalar(value, name, salt, clear, strict)) is not None:
        yield short
    elif isinstance(value, str):
        yield from _text(value) if salt is None or name in clear else salt.steps(value)
    elif isinstance(value, Number) and salt is not None:  # A very long number in a credential.
        yield from salt.steps(fields.string({name: value}, name))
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


def _text(text: str, before: bytes = b"", after: bytes = b"") -> Iterator[bytes]:
    if len(text) <= _CHUNK_CHARS:
        yield before + encode(text) + after
        return
    yield before + b'"'
    for start in range(0, len(text), _CHUNK_CHARS):
        yield encode(text[start : start + _CHUNK_CHARS])[1:-1]
    yield b'"' + after


def _is_time(text: str) -> bool:
    if _TIME.fullmatch(text) is None:
        return False
    try:
        datetime.fromisoformat(text)
    except ValueError:
        return False
    return True
