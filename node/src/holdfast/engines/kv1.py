# SPDX-License-Identifier: Apache-2.0
"""Version 1 of the key/value secrets engine, which stores one JSON object per path (reference/api.md: KV)."""

from __future__ import annotations

from typing import Any

from holdfast.engines import stored
from holdfast.eventloop.keyed_lock import KeyedLock
from holdfast.framework.backend import BackendType
from holdfast.framework.pagination import list_page, scan_page
from holdfast.framework.routes import DELETE, LIST, READ, SCAN, UPDATE, MountRequest, MountRoute, Routes
from holdfast.framework.view import View, repeated
from holdfast.logical.fields import parse_duration
from holdfast.logical.response import ApiError, Response
from holdfast.logical.ttl import TtlLimits
from holdfast.storage.types import ABSENT


class Kv1(BackendType):
    """An unversioned `kv` backend. Each secret is stored under its own path, and the last write wins."""

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        super().__init__(view, limits)
        # One lock per path. A write that needs no existence check takes it only if it is already in use.
        self._writers = KeyedLock()

    async def _exists(self, request: MountRequest) -> bool:
        return await self._view.get(request.path) is not None

    async def _read(self, request: MountRequest) -> Response | None:
        item = await self._view.get(request.path) if request.path else None
        if item is None:
            return None
        data: dict[str, Any] = stored.decode(item.value)
        lease = _lease(data)
        if lease is None:
            lease = int(self.limits.default)
        return Response(data, lease_duration=lease)

    async def _write(self, request: MountRequest) -> None:
        if not request.path:
            raise ApiError(400, "missing path")
        if not request.data:
            raise ApiError(400, "missing data fields")
        values = {request.path: stored.encode(request.data)}
        if request.exists is None and request.path not in self._writers:
            await self._view.transaction({}, values)
            return

        async def write() -> None:
            version = await self._view.version(request.path)
            request.check_exists(version != ABSENT)
            await self._view.transaction({request.path: version}, values)

        async with self._writers.turn(request.path):
            await repeated("the secret", write)

    async def _delete(self, request: MountRequest) -> None:
        if request.path:
            await self._view.transaction({}, {}, (request.path,))

    async def _list(self, request: MountRequest) -> Response:
        return await list_page(self._view, request.path, request.data)

    async def _scan(self, request: MountRequest) -> Response:
        return await scan_page(self._view, request.path, request.data)

    routes = Routes(
        MountRoute(
            "*path",
            {READ: _read, UPDATE: _write, DELETE: _delete, LIST: _list, SCAN: _scan},
            "Read, write, list or delete secrets. A secret is any JSON object.",
            exists=_exists,
            stores=True,
            any_fields=True,
        )
    )


def _lease(data: dict[str, Any]) -> int | None:
    """Return the lease in whole seconds from the `ttl` or `lease` field, or None if there is no valid one."""
    for name in ("ttl", "lease"):
        value = data.get(name)
        if isinstance(value, str | int) and not isinstance(value, bool) and value != "":
            try:
                return int(parse_duration(value))
            except ValueError:
                continue
    return None
