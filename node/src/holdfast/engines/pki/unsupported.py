# SPDX-License-Identifier: Apache-2.0
"""The paths of features that holdfast lacks.

`pki health-check` takes "unsupported path" for an outdated server, so the two paths that it reads avoid that error.
"""

from __future__ import annotations

from dataclasses import replace

from holdfast.engines.key_engine import left_out
from holdfast.engines.pki.schemas import NO_DELTA
from holdfast.engines.pki.store import Store
from holdfast.framework.routes import READ, UPDATE, Handler, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.response import ApiError, Operation, Response

_NO_ACME = "holdfast has no ACME server"


async def _acme_config(_store: Store, request: MountRequest) -> Response:
    if request.data.keys() - {"enabled"} or fields.boolean(request.data, "enabled"):
        raise ApiError(404, f"unsupported path: {_NO_ACME}")
    return Response({"enabled": False})


async def _read_delta(_store: Store, _request: MountRequest) -> None:
    raise ApiError(404, f"unable to find a delta CRL: {NO_DELTA}")  # Clients match the first three words.


def _partly_left_out(reason: str, path: str, handlers: dict[Operation, Handler]) -> MountRoute:
    (route,) = left_out(reason, path)
    return replace(route, handlers={**route.handlers, **handlers})


ROUTES = (
    _partly_left_out(NO_DELTA, "issuer/:issuer_ref/crl/delta", {READ: _read_delta}),
    *left_out(NO_DELTA, "crl/delta", "crl/delta/pem", "crl/rotate-delta"),
    _partly_left_out(_NO_ACME, "config/acme", {READ: _acme_config, UPDATE: _acme_config}),
    *left_out(_NO_ACME, "acme/*path", "eab"),
    *left_out("holdfast has no CEL roles", "cel/*path"),
)
