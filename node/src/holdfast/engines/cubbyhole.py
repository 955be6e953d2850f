# SPDX-License-Identifier: Apache-2.0
"""The cubbyhole secrets engine: a private key/value store for each token, which is deleted with the token."""

from __future__ import annotations

from dataclasses import replace

from holdfast.engines.kv1 import Kv1
from holdfast.framework.backend import BackendType
from holdfast.framework.routes import MountRequest, Routes
from holdfast.logical.response import ApiError, Response

(_SECRET,) = Kv1.routes.rows


class Cubbyhole(BackendType):
    """The backend of the built-in `cubbyhole/` mount.

    It acts as KV version 1 under a prefix for each token, without leases.
    """

    kind = "cubbyhole"
    mountable = False

    async def _exists(self, request: MountRequest) -> bool:
        return await self._view.get(f"{request.owner}/{request.path}") is not None

    async def _own(self, request: MountRequest) -> Response | None:
        if not request.owner:
            raise ApiError(400, "cubbyhole operations are only supported by 'service' type tokens")
        handler = _SECRET.handlers[request.operation]
        backend = Kv1(self._view.view(request.owner + "/"))
        response = await handler(backend, request)
        if response is not None:
            response.lease_duration = 0
        return response

    routes = Routes(replace(_SECRET, handlers=dict.fromkeys(_SECRET.handlers, _own), exists=_exists))
