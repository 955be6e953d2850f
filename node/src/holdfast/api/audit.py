# SPDX-License-Identifier: Apache-2.0
"""Handlers for audit devices: `sys/audit`, `sys/audit-hash` and `sys/config/auditing` (docs/use/audit.md)."""

from __future__ import annotations

import re

from holdfast.audit.types import DeviceConfig
from holdfast.core.core import HoldfastCore
from holdfast.core.request import Namespaces, Request
from holdfast.core.router import Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response

_READ, _UPDATE, _DELETE = Operation.READ, Operation.UPDATE, Operation.DELETE
_HEADER = re.compile(r"[\w!#$%&'*+.^`|~-]{1,200}", re.ASCII)
_MAX_INPUT_CHARS = 1_048_576  # Maximum characters of input to hash. Hashing it blocks the event loop.


def _path(request: Request) -> str:
    return request.params["path"].strip("/") + "/"


async def _list(core: HoldfastCore, _: Request) -> Response:
    names = ("description", "local", "options", "path", "type")
    listed = {entry.path: {name: getattr(entry, name) for name in names} for entry in core.unsealed().audit.entries}
    return Response(listed, top_level=True)


async def _enable(core: HoldfastCore, request: Request) -> None:
    data = request.data
    device = DeviceConfig(
        _path(request),
        fields.string(data, "type"),
        fields.string(data, "description"),
        fields.pairs(data, "options") or {},
        fields.boolean(data, "local"),
    )
    await core.unsealed().audit.enable(device)


async def _disable(core: HoldfastCore, request: Request) -> None:
    await core.unsealed().audit.disable(_path(request))


async def _hash(core: HoldfastCore, request: Request) -> Response:
    text = fields.string(request.data, "input")
    if not text:
        raise ApiError(400, 'the "input" parameter is empty')
    salt = core.unsealed().audit.salt(_path(request))
    if salt is None:
        raise ApiError(400, f'unknown audit backend "{_path(request)}"')
    return Response({"hash": salt.hash(text)}, top_level=True)


async def _headers(core: HoldfastCore, _: Request) -> Response:
    listed = {name: {"hmac": hashed} for name, hashed in core.audit.broker.headers.items()}
    return Response({"headers": listed}, top_level=True)


async def _read_header(core: HoldfastCore, request: Request) -> Response:
    name = request.params["header"]
    hashed = core.audit.broker.headers.get(name.lower())
    if hashed is None:
        raise ApiError(400, "Could not find header in config")
    return Response({name: {"hmac": hashed}}, top_level=True)


async def _write_header(core: HoldfastCore, request: Request) -> None:
    name = request.params["header"]
    if not _HEADER.fullmatch(name):
        raise ApiError(400, "invalid header name; use a name such as User-Agent")
    await core.unsealed().audit.set_header(name.lower(), fields.boolean(request.data, "hmac"))


async def _delete_header(core: HoldfastCore, request: Request) -> None:
    await core.unsealed().audit.set_header(request.params["header"].lower(), None)


ROUTES = (
    Route(
        "sys/audit", {_READ: _list}, "List the audit devices.", sudo=frozenset({_READ}), namespaces=Namespaces.ROOT_ONLY
    ),
    Route(
        "sys/audit/*path",
        {_UPDATE: _enable, _DELETE: _disable},
        "Enable an audit device, if the configuration allows it, or disable one that was enabled through the API.",
        sudo=frozenset({_UPDATE, _DELETE}),
        namespaces=Namespaces.ROOT_ONLY,
        parameters=(
            Parameter("type", help="The device type: file."),
            Parameter("description", help="A human-readable description."),
            Parameter("options", "map", "Options of the device, such as file_path."),
            Parameter("local", "bool", "Has no effect, because there is no replication to other clusters."),
        ),
    ),
    Route(
        "sys/audit-hash/*path",
        {_UPDATE: _hash},
        "Hash a string the way an audit device does, so that you can search its log.",
        namespaces=Namespaces.ROOT_ONLY,
        parameters=(Parameter("input", help="The string to hash.", longest=_MAX_INPUT_CHARS),),
    ),
    Route(
        "sys/config/auditing/request-headers",
        {_READ: _headers},
        "List the request headers that are audited.",
        sudo=frozenset({_READ}),
        namespaces=Namespaces.ROOT_ONLY,
    ),
    Route(
        "sys/config/auditing/request-headers/*header",
        {_READ: _read_header, _UPDATE: _write_header, _DELETE: _delete_header},
        "Start or stop auditing a request header, or read its setting.",
        sudo=frozenset({_READ, _UPDATE, _DELETE}),
        namespaces=Namespaces.ROOT_ONLY,
        parameters=(Parameter("hmac", "bool", "Whether its value is hashed."),),
    ),
)
