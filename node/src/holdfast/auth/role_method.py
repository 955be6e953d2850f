# SPDX-License-Identifier: Apache-2.0
"""The base class of auth methods that have one `config` and any number of roles, and ask another service."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

from holdfast.auth.settings import TokenSettings
from holdfast.auth.token.entry import TokenEntry
from holdfast.auth.types import AuthMethod, AuthRequest, TokenLifetime
from holdfast.framework.pagination import PAGE, list_page
from holdfast.framework.records import Record, encode, load
from holdfast.framework.routes import DELETE, LIST, READ, UPDATE, MountRoute
from holdfast.framework.schema import Schema
from holdfast.framework.view import repeated
from holdfast.logical.path_spec import Grants
from holdfast.logical.response import ApiError, Response
from holdfast.storage.types import Version

CONFIG, ROLES = "config", "role/"
SETTINGS = TokenSettings(**{name: name for name in ("policies", "ttl", "max_ttl", "period", "num_uses", "bound_cidrs")})


class RoleMethod(AuthMethod):
    """An auth method whose records follow `config_schema` and `role_schema`."""

    holders = ROLES
    config_schema: ClassVar[Schema]
    role_schema: ClassVar[Schema]

    async def check_config(self, config: Record, data: Mapping[str, Any]) -> list[str]:
        """Return warnings about new settings. Raises ApiError 400 if they are unusable."""
        raise NotImplementedError

    def check_role(self, role: Record) -> list[str]:
        """Return warnings about a changed role. Raises ApiError 400 if it is unusable."""
        raise NotImplementedError

    def shown_config(self, config: Record) -> dict[str, Any]:
        """Return the settings as they appear in the response to a read."""
        return self.config_schema.shown(config)

    async def config(self) -> tuple[Record, Version]:
        """Return the settings and their version. Raises ApiError 400 if there are none."""
        stored, version = await load(self._view, CONFIG)
        if stored is None:
            raise ApiError(400, "could not load configuration; write the auth method's config first")
        return self.config_schema.new() | stored, version

    async def role(self, name: str) -> Record | None:
        """Return a role, or None if it does not exist."""
        stored = (await load(self._view, ROLES + name.lower()))[0] if name else None
        return None if stored is None else self.role_schema.new() | stored

    async def renewal(self, token: TokenEntry, request: AuthRequest) -> TokenLifetime:
        """Return the current token lifetime of the token's role. Raises ApiError 400 if the role no longer exists."""
        name = (token.meta or {}).get("role", "")
        role = await self.role(name)
        if role is None:
            raise ApiError(400, f'failed to renew entry: role "{name}" does not exist during renewal')
        return SETTINGS.lifetime(role)

    async def _read_config(self, request: AuthRequest) -> Response | None:
        stored = (await load(self._view, CONFIG))[0]
        return None if stored is None else Response(self.shown_config(stored))

    async def _write_config(self, request: AuthRequest) -> Response | None:
        config = self.config_schema.new()  # As in OpenBao, a write replaces all settings.
        self.config_schema.apply(config, request.data)
        warnings = await self.check_config(config, request.data)
        await self._view.transaction({}, {CONFIG: encode(config)})
        return Response(warnings=warnings) if warnings else None

    async def _role_exists(self, request: AuthRequest) -> bool:
        return await self.role(request.params["name"]) is not None

    async def _list_roles(self, request: AuthRequest) -> Response:
        return await list_page(self._view, ROLES, request.data)

    async def _read_role(self, request: AuthRequest) -> Response | None:
        role = await self.role(request.params["name"])
        return None if role is None else Response(self.role_schema.shown(role) | SETTINGS.shown(role))

    async def _delete_role(self, request: AuthRequest) -> None:
        await self._view.transaction({}, {}, (ROLES + request.params["name"],))

    async def _write_role(self, request: AuthRequest) -> Response | None:
        key = ROLES + request.params["name"]

        async def write() -> Response | None:
            stored, version = await load(self._view, key)
            request.check_exists(stored is not None)
            role = SETTINGS.new() | self.role_schema.new() | (stored or {})
            SETTINGS.apply(role, request.data)
            self.role_schema.apply(role, request.data)
            warnings = self.check_role(role)
            await self._view.transaction({key: version}, {key: encode(role)})
            return Response(warnings=warnings) if warnings else None

        return await repeated("the role", write)


def shared_routes(config: Schema, role: Schema) -> tuple[MountRoute, ...]:
    """Return the routes for the settings and the roles."""
    return (
        MountRoute(
            CONFIG,
            {READ: RoleMethod._read_config, UPDATE: RoleMethod._write_config},
            "Read the settings, or replace all of them.",
            parameters=config.parameters,
            stores=True,
            defines_access=True,
            read_only=("token_reviewer_jwt_set", "status"),
        ),
        MountRoute("role", {LIST: RoleMethod._list_roles}, "List the roles.", parameters=PAGE),
        MountRoute(
            "role/:name",
            {READ: RoleMethod._read_role, UPDATE: RoleMethod._write_role, DELETE: RoleMethod._delete_role},
            "Write a role, read its settings, or remove it.",
            parameters=(*role.parameters, *SETTINGS.parameters),
            caseless=frozenset({"name"}),
            exists=RoleMethod._role_exists,
            grants=Grants.POSSIBLY,
            defines_access=True,
        ),
    )
