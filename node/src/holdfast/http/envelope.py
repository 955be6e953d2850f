# SPDX-License-Identifier: Apache-2.0
"""Encoding of response bodies: the standard envelope, bare JSON and errors (reference/api.md: HTTP contract)."""

from __future__ import annotations

from itertools import islice
from typing import Any

from holdfast.eventloop.time_slice import TimeSlicer, free_in_slices
from holdfast.http.message import Reply
from holdfast.logical.numbers import Encoded, encode_line
from holdfast.logical.numbers import encode as encode_json
from holdfast.logical.response import ApiError, Operation, Response

_KEYS_PER_STEP = 10_000  # keys encoded in one step
_PLACEHOLDER = b"\0"  # A placeholder for the key list. JSON never contains this byte.
_READS = (Operation.READ, Operation.LIST, Operation.SCAN, Operation.HEADER)


def bare(body: Any, status: int = 200) -> Reply:
    """Return a JSON response without the envelope. It ends in a newline, as Go's encoder writes it."""
    return Reply(status, encode_line(body))


def errors(status: int, *texts: str) -> Reply:
    """Return an error response of the form `{"errors": […]}`."""
    return bare({"errors": list(texts)}, status)


async def encode_in_slices(response: Response | None, operation: Operation | None, request_id: str) -> Reply:
    """Encode a response like `encode`, but without blocking the event loop.

    A long list and its `key_info` are encoded in steps.
    """
    keys = response.data.get("keys") if response is not None and response.data is not None else None
    if response is None or not isinstance(keys, list) or len(keys) <= _KEYS_PER_STEP:
        return encode(response, operation, request_id)
    data = response.data or {}
    long = {name: part for name, part in data.items() if name in ("keys", "key_info") and part}
    response.data = data | dict.fromkeys(long, Encoded(_PLACEHOLDER))
    reply = encode(response, operation, request_id)
    first, *others = bytes(reply.body).split(_PLACEHOLDER)
    body = bytearray(first)
    with TimeSlicer() as rest:
        for part, after in zip(long.values(), others, strict=True):
            is_map = isinstance(part, dict)
            items, brackets = (iter(part.items()), b"{}") if is_map else (iter(part), b"[]")
            body += brackets[:1]
            while piece := list(islice(items, _KEYS_PER_STEP // 10 if is_map else _KEYS_PER_STEP)):
                body += encode_json(dict(piece) if is_map else piece)[1:-1] + b","
                await rest()
            body[-1:] = brackets[1:]  # Replaces the last comma.
            body += after
    free_in_slices(long.get("key_info", {}))
    reply.body = body
    return reply


def encode(response: Response | None, operation: Operation | None, request_id: str) -> Reply:
    """Encode a response in the envelope, or only its data if it is bare.

    None becomes 404 for a read and 204 for a write.
    """
    if response is None:
        return errors(404) if operation in _READS else Reply(204)
    if response.bare:
        if response.raw is not None:
            content_type, content = response.raw
            if isinstance(content, str):  # Until now, requests that waited for the audit log have shared it.
                content = content.encode()
            return Reply(response.status or 200, content, content_type)
        if response.data is None:
            return Reply(response.status or 200, headers=response.headers)
        return bare(response.data, response.status or 200)
    if response.data is None and response.auth is None and not response.warnings and response.status == 204:
        return Reply(204)
    body = response.envelope(request_id)
    if response.top_level and response.data:
        body = response.data | body
    return Reply(response.status or 200, encode_line(body))


def api_error(error: ApiError, request_id: str) -> Reply:
    """Encode an ApiError. One with data or warnings but no message is encoded like a normal response."""
    if error.errors or (error.data is None and not error.warnings):
        return errors(error.status, *error.errors)
    response = Response(data=error.data, warnings=error.warnings, status=error.status)
    return encode(response, Operation.READ, request_id)
