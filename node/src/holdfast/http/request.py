# SPDX-License-Identifier: Apache-2.0
"""Parsing of an HTTP request's path, method, token, namespace and body (reference/api.md: HTTP contract)."""

from __future__ import annotations

import re
from os import urandom
from posixpath import normpath
from typing import Any
from urllib.parse import quote

from holdfast.core.request import PREFIX, Request
from holdfast.http.body import decode_form, decode_object
from holdfast.http.budget import LARGE_BODY_BYTES
from holdfast.http.complexity import JsonLimits
from holdfast.http.fields import typed
from holdfast.http.message import EarlyReply, Reply
from holdfast.http.protections import check_headers
from holdfast.logical.response import ApiError, Operation

_OPERATIONS = {
    "GET": Operation.READ,
    "PUT": Operation.UPDATE,
    "POST": Operation.UPDATE,
    "PATCH": Operation.PATCH,
    "DELETE": Operation.DELETE,
    "LIST": Operation.LIST,
    "SCAN": Operation.SCAN,
    "HEAD": Operation.HEADER,
}
_WRITES = (Operation.UPDATE, Operation.PATCH)
_NO_ESCAPE = re.compile("%(?![0-9A-Fa-f]{2})")
_RESERVED = ("list", "scan", "help")
_ID_FORM = "xxxxxxxx-xxxx-4xxx-axxx-xxxxxxxxxxxx "  # Each x stands for a random hexadecimal digit.
_IDS_AT_ONCE = 256
_unused_ids: list[str] = []


def _request_ids() -> list[str]:
    """Return many random version 4 UUIDs, from one system call."""
    ids = bytearray(urandom(len(_ID_FORM) * _IDS_AT_ONCE // 2).hex().encode())
    for position, character in enumerate(_ID_FORM):
        if character != "x":
            ids[position :: len(_ID_FORM)] = character.encode() * _IDS_AT_ONCE
    return ids.decode().split()


def request_id() -> str:
    """Return a random version 4 UUID. Every request needs one, and uuid.uuid4() is much slower."""
    if not _unused_ids:
        _unused_ids.extend(_request_ids())
    return _unused_ids.pop()


def prepare(request: Request) -> None:
    """Parse the request's head, and remove "/v1/" from `request.path`.

    Raise EarlyReply with a redirect if the path is not in its clean form, and ApiError if the request is invalid.
    """
    path = request.path
    if not request.forwarded:
        _check_path(path, request.encoded or quote(path), request)
    request.path = path[len(PREFIX) :]
    check_headers(request)
    request.token = _token(request)
    name = request.headers.get(b"x-vault-namespace")
    if name is not None:
        text = name.decode("latin-1").strip().strip("/")
        request.namespace = "" if text == "root" else text
    operation = _OPERATIONS.get(request.method)
    if operation is Operation.READ:
        if request.query:
            operation = _of_query(request)
    elif operation is Operation.PATCH:
        _check_patch(request)
    elif operation is Operation.UPDATE and path.endswith("/"):
        raise ApiError(400, "cannot write to a path ending in '/'")
    request.operation = operation


def _check_path(path: str, encoded: str, request: Request) -> None:
    """Refuse a path outside the API, and redirect an unclean path to its clean form, as Go's server does.

    Percent-encoded dots and slashes are part of a name. They are never resolved, because the result would name another
    secret.
    """
    if "%" in encoded and _NO_ESCAPE.search(encoded):
        raise ApiError(400, "the path has a % that is not followed by two hexadecimal digits")
    if not path.startswith(PREFIX):
        raise ApiError(404)
    if not path.isprintable() or "\ufffd" in path:
        raise ApiError(400, "path cannot contain non-printable characters")
    if "/." in path or "//" in path:
        clean = normpath(encoded) + ("/" if encoded.endswith("/") else "")
        if clean != encoded:
            query = request.query.decode("latin-1")
            target = clean + (f"?{query}" if query else "")
            raise EarlyReply(Reply(307, headers=((b"location", target.encode("ascii")),)))
        if any(segment in (".", "..") for segment in path.split("/")):
            raise ApiError(400, "relative paths not supported")


def _token(request: Request) -> str:
    """Return the token from `X-Vault-Token` or else `Authorization: Bearer`, or ""."""
    headers = request.headers
    token = headers.get(b"x-vault-token")
    if token:
        return token.decode("latin-1").strip()
    scheme, _, value = headers.get(b"authorization", b"").partition(b" ")
    return value.decode("latin-1").strip() if scheme.lower() == b"bearer" else ""


def _of_query(request: Request) -> Operation:
    """Return the operation of a GET with `?help`, `?list=true` or `?scan=true`, or else READ.

    Refuse a value that is not a boolean.
    """
    query = request.query_values()
    if query.get("help", [""])[0]:
        return Operation.HELP
    wanted = []
    for name, operation in (("list", Operation.LIST), ("scan", Operation.SCAN)):
        if name in query:
            text = query[name][0].lower()
            if text in ("true", "1", "t"):
                wanted.append(operation)
            elif text not in ("false", "0", "f", ""):
                raise ApiError(400, f"failed to parse {name} query parameter: {text[:20]!r} is not a boolean")
    if len(wanted) > 1:
        raise ApiError(400, "the query parameters list and scan exclude each other")
    return wanted[0] if wanted else Operation.READ


def _check_patch(request: Request) -> None:
    """Require the content type `application/merge-patch+json`.

    As in OpenBao, no type gives 400 and another type gives 415.
    """
    kind = request.headers.get(b"content-type", b"").partition(b";")[0].strip().lower()
    if not kind:
        raise ApiError(400, "mime: no media type")
    if kind != b"application/merge-patch+json":
        provided = kind[:100].decode("latin-1")
        raise ApiError(415, f"PATCH requires Content-Type of application/merge-patch+json, provided {provided}")


def _is_form(request: Request) -> bool:
    """Return whether the body is a form.

    As in OpenBao, a body that starts like JSON is JSON, since curl sets the form type by default.
    """
    if request.body[:1] == b"{" or request.body[:LARGE_BODY_BYTES].lstrip()[:1] in (b"", b"{", b"["):
        return False
    kind = request.headers.get(b"content-type", b"").partition(b";")[0]
    return kind.strip().lower() == b"application/x-www-form-urlencoded"


async def decode(request: Request, limits: JsonLimits) -> dict[str, Any]:
    """Return the request's data, from the body of a write and otherwise from the query.

    Raise ApiError 400 if it is invalid.
    """
    if request.operation in _WRITES:
        if request.route is not None and request.route.struct:
            return await typed(request.body, limits, request.route.struct, request.route.parameters)
        if request.operation is Operation.UPDATE and _is_form(request):
            return decode_form(request.body)
        return await decode_object(request.body, limits)
    if not request.query:
        return {}
    return {
        name: values[0] if len(values) == 1 else values
        for name, values in request.query_values().items()
        if name not in _RESERVED
    }
