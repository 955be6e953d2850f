# SPDX-License-Identifier: Apache-2.0
"""The base class of secrets engines and auth methods."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from holdfast.framework.routes import MountRequest, Routes
from holdfast.framework.view import View
from holdfast.logical.response import ApiError, Response, unsupported_operation, unsupported_path
from holdfast.logical.ttl import TtlLimits


class BackendType:
    """A type of secrets engine or auth method. Each subclass defines one type, and each instance serves one mount.

    - `kind`: the type name that is stored in the mount table.
    - `mountable`: whether clients may mount it.
    - `commits`: whether each write commits or runs a read barrier. Otherwise the core runs the barrier first.
    - `needs_sender`: whether the handlers of writes get the caller's identity.
    - `leader_paths`: the paths that a standby leaves to the leader, even for a read.
    - `limits`: the mount's lease TTLs, which the core keeps up to date.
    """

    kind: ClassVar[str]
    routes: ClassVar[Routes]
    mountable: ClassVar[bool] = True
    commits: ClassVar[bool] = True
    needs_sender: ClassVar[bool] = False
    leader_paths: ClassVar[frozenset[str]] = frozenset()

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        self._view = view
        self.limits = limits or TtlLimits()

    @classmethod
    def parse(cls, name: str, options: Mapping[str, str]) -> dict[str, str]:
        """Return the options to store for a new mount whose type was given as `name`.

        Raises ApiError 400 if they are invalid.
        """
        return dict(options)

    @classmethod
    def open(cls, options: Mapping[str, str], view: View, limits: TtlLimits) -> BackendType:
        """Create the backend for a mount with these options."""
        return cls(view, limits)

    @classmethod
    def needs_upgrade(cls, options: Mapping[str, str], changes: Mapping[str, str]) -> bool:
        """Return whether a mount's data must be converted with `upgraded` before `changes` to its `options` apply.

        Raises ApiError 400 if the changes are not possible.
        """
        version = options.get("version", "1")
        if changes.get("version", version) != version:
            raise ApiError(400, f"a mount of {cls.kind} has no other versions; leave options.version out")
        return False

    @classmethod
    def upgraded(cls, key: str, value: bytes) -> dict[str, bytes]:
        """Return the storage entries that replace one of a mount's entries in an upgrade."""
        return {key: value}

    async def periodic(self) -> None:
        """Do the periodic clean-up of this secrets engine or auth method. Raises StorageError.

        The leader calls this every few minutes.
        """

    async def handle(self, request: MountRequest) -> Response | None:
        """Dispatch a request to its handler. A result of None means 204 for a write and 404 for a read.

        Raises ApiError and StorageError.
        """
        route = request.route
        if route is None:
            return self.unknown(request)
        if request.operation not in route.handlers:
            raise unsupported_operation()
        return await route.handlers[request.operation](self, request)

    def unknown(self, request: MountRequest) -> Response | None:
        """Handle a request whose path matches no route. By default this raises ApiError 404."""
        raise unsupported_path()


class Upgrading(BackendType):
    """The backend of a mount while its data is being upgraded. It refuses all requests."""

    routes = Routes()

    async def handle(self, request: MountRequest) -> Response | None:
        """Raise ApiError 400 with OpenBao's message, which clients look for to decide whether to retry."""
        raise ApiError(
            400,
            "Upgrading from non-versioned to versioned data. "
            "This backend will be unavailable for a brief period and will resume service shortly.",
        )
