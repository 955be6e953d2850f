# SPDX-License-Identifier: Apache-2.0
"""From an HTTP request to `core.request.Request`: path, verb, token, namespace, body (reference/api.md: HTTP contract)."""

from __future__ import annotations

import re
from os import urandom
from posixpath import normpath
from typing import Any
from urllib.parse import quote

from holdfast.core.request import PREFIX, Request
from holdfast.http.body import decode_form, decode_object
from holdfast.http.budget import LARGE
from holdfast.http.complexity import JsonLimits
from holdfast.http.fields import typed
from holdfast.http.message import Redirect, Reply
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
_NO_ESCAPE = re.compile("%(?![0-9A-Fa-f]{2})")
_RESERVED = ("list", "scan", "help")


def request_id() -> str:
    """A random UUID (version 4); a third of the cost of uuid.uuid4(), on the path of every request."""
    text = urandom(16).hex()
    return f"{text[:8]}-{text[8:12]}-4{text[13:16]}-a{text[17:20]}-{text[20:]}"


def prepare(request: Request) -> None:
    """Read what the head of a request says; `request.path` is the whole path of the URL and loses its "/v1/".

    Raises Redirect for a path in another than its clean form, and ApiError for what cannot be served.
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
    if operation is Operation.READ and request.query:
        operation = _of_query(request)
    elif operation is Operation.PATCH:
        _check_patch(request)
    elif operation is Operation.UPDATE and path.endswith("/"):
        raise ApiError(400, "cannot write to a path ending in '/'")
    request.operation = operation


def _check_path(path: str, encoded: str, request: Request) -> None:
    """Refuse a path outside the API, and redirect unclean paths to their clean form, as Go's server does.

    What the client has encoded is part of a name: it is never resolved, for that would be another secret.
    """
    if "%" in encoded and _NO_ESCAPE.search(encoded):
        raise ApiError(400, "the path has a % that is followed by no two hexadecimal digits")
    if not path.startswith(PREFIX):
        raise ApiError(404)
    if not path.isprintable() or "\ufffd" in path:
        raise ApiError(400, "path cannot contain non-printable characters")
    if "/." in path or "//" in path:
        clean = normpath(encoded) + ("/" if encoded.endswith("/") else "")
        if clean != encoded:
            query = request.query.decode("latin-1")
            target = clean + (f"?{query}" if query else "")
            raise Redirect(Reply(307, headers=((b"location", target.encode("ascii")),)))
        if any(segment in (".", "..") for segment in path.split("/")):
            raise ApiError(400, "relative paths not supported")


def _token(request: Request) -> str:
    """`X-Vault-Token`, else `Authorization: Bearer …`, else ""."""
    headers = request.headers
    token = headers.get(b"x-vault-token")
    if token:
        return token.decode("latin-1").strip()
    scheme, _, value = headers.get(b"authorization", b"").partition(b" ")
    return value.decode("latin-1").strip() if scheme.lower() == b"bearer" else ""


def _of_query(request: Request) -> Operation:
    """READ, or what `?help`, `?list=true` and `?scan=true` make of it; a value that is not a boolean is refused."""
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
        raise ApiError(400, "list and scan exclude each other")
    return wanted[0] if wanted else Operation.READ


def _check_patch(request: Request) -> None:
    """PATCH wants `application/merge-patch+json`: 400 without a type, 415 for another type (seen on OpenBao)."""
    kind = request.headers.get(b"content-type", b"").partition(b";")[0].strip().lower()
    if not kind:
        raise ApiError(400, "mime: no media type")
    if kind != b"application/merge-patch+json":
        provided = kind[:100].decode("latin-1")
        raise ApiError(415, f"PATCH requires Content-Type of application/merge-patch+json, provided {provided}")


def _is_form(request: Request) -> bool:
    """As OpenBao: what begins as JSON is JSON, whatever its type says, which curl sets without being asked."""
    if request.body[:1] == b"{" or request.body[:LARGE].lstrip()[:1] in (b"", b"{", b"["):
        return False
    kind = request.headers.get(b"content-type", b"").partition(b";")[0]
    return kind.strip().lower() == b"application/x-www-form-urlencoded"


async def decode(request: Request, limits: JsonLimits) -> dict[str, Any]:
    """The data of a request: of its body, or of the query where it has none. Raises ApiError 400."""
    if request.operation in (Operation.UPDATE, Operation.PATCH):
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
