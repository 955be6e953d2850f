# SPDX-License-Identifier: Apache-2.0
"""What a secret engine or an auth method defines."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from holdfast.framework.routes import MountRequest, Routes
from holdfast.framework.view import View
from holdfast.logical.ignored import warn
from holdfast.logical.response import Response, unsupported_operation, unsupported_path
from holdfast.logical.ttl import TtlLimits


class BackendType:
    """A subclass is a kind, and an instance of it runs on one mount.

    `kind`: the stored type. `mountable`: clients may mount it, once the cluster writes the format `since`.
    `limits`: the lease times of the mount, which the core keeps up to date.
    """

    kind: ClassVar[str]
    routes: ClassVar[Routes]
    mountable: ClassVar[bool] = True
    since: ClassVar[int] = 2

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        self._view = view
        self.limits = limits or TtlLimits()

    @classmethod
    def parse(cls, name: str, options: Mapping[str, str]) -> dict[str, str]:
        """The options to store of a new mount whose type was given as `name`. Raises ApiError 400."""
        return dict(options)

    @classmethod
    def open(cls, options: Mapping[str, str], view: View, limits: TtlLimits) -> BackendType:
        """What runs on a mount with these options."""
        return cls(view, limits)

    async def periodic(self) -> None:
        """Background work, which the leader asks for every few minutes. Raises StorageError."""

    async def handle(self, request: MountRequest) -> Response | None:
        """Answer a request; None is 204 for a write and 404 for a read. Raises ApiError and StorageError."""
        route = request.route
        if route is None:
            return self.unknown(request)
        if request.operation not in route.handlers:
            raise unsupported_operation()
        answer = await route.handlers[request.operation](self, request)
        if request.data and not route.any_fields:
            warn(answer, request.operation, request.data, [item.name for item in route.parameters], request.params)
        return answer

    def unknown(self, request: MountRequest) -> Response | None:
        """The answer for a path that has no row."""
        raise unsupported_path()
