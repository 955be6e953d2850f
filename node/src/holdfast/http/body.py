# SPDX-License-Identifier: Apache-2.0
"""Reading and decoding of request bodies, with OpenBao's error messages."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from typing import Any
from urllib.parse import parse_qsl

from holdfast.core.request import MAX_FIELDS
from holdfast.eventloop.time_slice import run_in_slices
from holdfast.http.complexity import JsonLimits, TooComplex, TooDeep, check, is_clearly_within_limits
from holdfast.http.message import Receive
from holdfast.logical import numbers, stepwise
from holdfast.logical.numbers import Number
from holdfast.logical.response import ApiError
from holdfast.logical.stepwise import MAX_SPACE, JsonSyntaxError

_DIRECT_DECODE_BYTES = 64 * 1024  # Bodies up to this size go to Python's decoder in one call.
_DIRECT_DECODE_VALUES = 10_000  # So do somewhat larger bodies with fewer values than this.


class Disconnected(ApiError):
    """The client disconnected before its request was complete.

    No response is sent, but the audit log and metrics record it.
    """

    def __init__(self) -> None:
        super().__init__(400, "the client closed the connection")


async def read_chunks(receive: Receive, patience: float) -> AsyncIterator[bytes]:
    """Yield the chunks of a request body.

    Raise ApiError 408 if nothing arrives for `patience` seconds (0: no limit), and Disconnected if the client leaves.
    """
    more = True
    while more:
        try:
            async with asyncio.timeout(patience or None):
                message = await receive()
        except TimeoutError:
            raise ApiError(408, "the request body did not arrive in time") from None
        if message["type"] == "http.disconnect":
            raise Disconnected
        more = message.get("more_body", False)
        if body := message.get("body"):
            yield body


def decode_form(body: bytes) -> dict[str, Any]:
    """Return the fields of a form.

    Repeated fields are joined with commas, as in OpenBao. Raise ApiError 400 if it is invalid.
    """
    if len(body) > _DIRECT_DECODE_BYTES:
        raise ApiError(400, f"error parsing form data: it may have at most {_DIRECT_DECODE_BYTES} bytes; send JSON")
    found: dict[str, Any] = {}
    try:
        pairs = parse_qsl(body.decode(), keep_blank_values=True, errors="strict", max_num_fields=MAX_FIELDS)
    except UnicodeDecodeError:
        raise ApiError(400, "error parsing form data: it is not UTF-8") from None
    except ValueError:
        raise ApiError(400, f"error parsing form data: it has more than {MAX_FIELDS} fields") from None
    for name, value in pairs:
        found[name] = f"{found[name]},{value}" if name in found else value
    return found


_SPACE = b" \t\n\r\v\f"


async def decode_object(body: bytes, limits: JsonLimits) -> dict[str, Any]:
    """Return the JSON object in `body`. An empty body is an empty object. Raise ApiError 400 if it is invalid.

    A large body is decoded in steps, so it never blocks the event loop for long.
    """
    if not body or (body[0] in _SPACE and len(body) <= MAX_SPACE and body.isspace()):
        return {}
    try:
        if not is_clearly_within_limits(body, limits):
            await run_in_slices(check(body, limits))
        if len(body) <= _DIRECT_DECODE_BYTES or (
            len(body) <= 4 * _DIRECT_DECODE_BYTES and body.count(b",") + body.count(b"[") < _DIRECT_DECODE_VALUES
        ):
            value = numbers.decode(body)
        else:
            value = await run_in_slices(stepwise.decode(body))
    except TooComplex as error:
        raise ApiError(400, f"refused JSON input due to high complexity: {error}") from None
    except (ValueError, RecursionError) as error:
        raise ApiError(400, f"failed to decode JSON input: {_reason(error, body)}") from None
    if value is None:
        return {}
    if not isinstance(value, dict):
        kind = json_kind(value)
        target = "Go value of type map[string]interface {}"
        raise ApiError(400, f"failed to decode JSON input: json: cannot unmarshal {kind} into {target}")
    return value


def json_kind(value: Any) -> str:
    """Return Go's name for the JSON type of `value`."""
    if isinstance(value, bool):
        return "bool"
    if isinstance(value, int | float | Number):
        return "number"
    if isinstance(value, str):
        return "string"
    return "array" if isinstance(value, list) else "object"


def _reason(error: Exception, body: bytes) -> str:
    """Describe a decoding error in Go's words.

    At most one character of the document is quoted, because it may hold secrets.
    """
    if isinstance(error, RecursionError | TooDeep):
        return "the document is nested too deeply"
    if isinstance(error, UnicodeDecodeError):
        return "the document is not UTF-8"
    if isinstance(error, JsonSyntaxError):
        if error.position >= len(body.rstrip()):
            return "unexpected EOF"
        return f"invalid character {chr(body[error.position])!r} at offset {error.position}"
    if isinstance(error, json.JSONDecodeError):
        if error.pos >= len(error.doc.rstrip()) or error.msg.startswith("Unterminated"):
            return "unexpected EOF"
        return f"invalid character {error.doc[error.pos]!r} at offset {error.pos}"
    return "a number has too many digits" if "digits" in str(error) else str(error)
