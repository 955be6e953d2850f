# SPDX-License-Identifier: Apache-2.0
"""The userpass auth method, in which people log in with a username and a password (docs/use/auth-methods.md).

Each user is one record at `user/<name>`.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from holdfast.auth import networks, passwords
from holdfast.auth.settings import TokenSettings, policy_names
from holdfast.auth.token.entry import TokenEntry
from holdfast.auth.types import (
    AuthMethod,
    AuthRequest,
    LoginResponse,
    TokenLifetime,
    WrongCredentials,
    invalid_credentials,
)
from holdfast.eventloop.keyed_lock import KeyedLock
from holdfast.framework.pagination import PAGE, list_page
from holdfast.framework.records import Record, encode, load, texts
from holdfast.framework.routes import DELETE, LIST, LOGIN_LIMITS, READ, UPDATE, MountRoute, Routes
from holdfast.framework.view import View, repeated
from holdfast.logical import fields
from holdfast.logical.path_spec import Grants, Parameter
from holdfast.logical.response import ApiError, Response, denied
from holdfast.logical.ttl import TtlLimits

_USERS = "user/"
_HASH = "PasswordHash"
_INVALID = "invalid username or password"
_NO_PASSWORD = "must provide either password or password_hash"  # noqa: S105
SETTINGS = TokenSettings(policies="Policies", ttl="TTL", max_ttl="MaxTTL", bound_cidrs="BoundCIDRs")
_NAME = frozenset({"username"})
_POLICIES = ("token_policies", "policies")
_PASSWORD = (
    Parameter("password", help="The password, of at most 72 bytes."),
    Parameter("password_hash", help="A bcrypt hash to use instead of password, with a cost of 5 to 12."),
)


class Userpass(AuthMethod):
    """The userpass auth method, which manages users and logs them in."""

    kind = "userpass"
    holders = _USERS

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        super().__init__(view, limits)
        self._writers = KeyedLock()  # Serialises the writes to each user.

    async def _user(self, name: str) -> Record | None:
        return (await load(self._view, _USERS + name))[0]

    def alias(self, request: AuthRequest) -> str:
        """Return the username of a login, which is the name used for lockout."""
        return request.params["username"]

    async def _authenticate(self, name: str, password: str, request: AuthRequest) -> Record:
        """Return the user's current record. Raises ApiError 400 unless the user exists and has this password."""
        user = await self._user(name)
        for _ in range(2):  # The password may be written again while the check waits or runs.
            stored = (user or {}).get(_HASH) or ""
            is_right = await passwords.matches(password, base64.b64decode(stored), request.address, request.gone)
            user = await self._user(name)
            if user is None:
                break
            if (user.get(_HASH) or "") != stored:
                continue
            if not is_right:
                raise WrongCredentials(_INVALID)
            return user
        raise invalid_credentials(_INVALID)

    async def _login(self, request: AuthRequest) -> Response:
        name, password = request.params["username"], fields.string(request.data, "password")
        if not password:
            raise ApiError(400, "missing password", cause="missing password")
        user = await self._authenticate(name, password, request)
        who = SETTINGS.authentication(user, request.address, name, {"username": name})
        if who.bound_cidrs and not networks.holds(who.bound_cidrs, request.address):
            raise denied()
        return LoginResponse(who=replace(who, alias_metadata={}))

    async def renewal(self, token: TokenEntry, request: AuthRequest) -> TokenLifetime:
        """Return the user's current token lifetime.

        Raises ApiError 400 if the user was deleted or its policies have changed.
        """
        name = (token.meta or {}).get("username", "")
        user = await self._user(name)
        if user is None:
            raise ApiError(400, f'failed to renew entry: user "{name}" does not exist during renewal')
        if {*policy_names(SETTINGS.shown(user)["token_policies"]), "default"} != {*token.policies, "default"}:
            raise ApiError(400, "failed to renew entry: policies have changed, not renewing")
        return SETTINGS.lifetime(user)

    async def _exists(self, request: AuthRequest) -> bool:
        return await self._user(request.params["username"]) is not None

    async def _list(self, request: AuthRequest) -> Response:
        return await list_page(self._view, _USERS, request.data)

    async def _read(self, request: AuthRequest) -> Response | None:
        user = await self._user(request.params["username"])
        return None if user is None else Response(SETTINGS.shown(user))

    async def _delete(self, request: AuthRequest) -> None:
        await self._view.transaction({}, {}, (_USERS + request.params["username"],))

    async def _write(self, request: AuthRequest) -> None:
        await self._change(request, request.data, await _new_hash(request.data), create=True)

    async def _write_password(self, request: AuthRequest) -> None:
        hashed = await _new_hash(request.data)
        if not hashed:
            raise ApiError(400, _NO_PASSWORD)
        await self._change(request, {}, hashed)

    async def _write_policies(self, request: AuthRequest) -> None:
        await self._change(
            request, {name: policy_names(texts(request.data, name)) for name in _POLICIES if name in request.data}
        )

    async def _change(
        self, request: AuthRequest, settings: Mapping[str, Any], hashed: bytes = b"", *, create: bool = False
    ) -> None:
        key = _USERS + request.params["username"]

        async def write() -> None:
            user, version = await load(self._view, key)
            request.check_exists(user is not None)
            if user is None and not (create and hashed):
                raise ApiError(400, _NO_PASSWORD if create else "username does not exist")
            user = user or SETTINGS.new()
            SETTINGS.apply(user, settings)
            if hashed:
                user[_HASH] = base64.b64encode(hashed).decode()
            await self._view.transaction({key: version}, {key: encode(user)})

        async with self._writers.turn(key):
            await repeated("the user", write)

    routes = Routes(
        MountRoute(
            "login/:username",
            {UPDATE: _login},
            "Log in.",
            parameters=_PASSWORD[:1],
            caseless=_NAME,
            login=True,
            limits_advice=LOGIN_LIMITS,
        ),
        MountRoute("users", {LIST: _list}, "List the users.", parameters=PAGE),
        MountRoute(
            "users/:username",
            {READ: _read, UPDATE: _write, DELETE: _delete},
            "Write a user, read its settings, or remove it.",
            parameters=(*_PASSWORD, *SETTINGS.parameters),
            caseless=_NAME,
            exists=_exists,
            grants=Grants.ALWAYS,
            defines_access=True,
        ),
        MountRoute(
            "users/:username/password",
            {UPDATE: _write_password},
            "Change the password of a user.",
            parameters=_PASSWORD,
            caseless=_NAME,
            grants=Grants.POSSIBLY,
            limits_advice=LOGIN_LIMITS,
        ),
        MountRoute(
            "users/:username/policies",
            {UPDATE: _write_policies},
            "Change the policies of a user.",
            parameters=tuple(item for item in SETTINGS.parameters if item.name in _POLICIES),
            caseless=_NAME,
            grants=Grants.POSSIBLY,
            defines_access=True,
        ),
    )


async def _new_hash(data: Mapping[str, Any]) -> bytes:
    """Return the password hash that a request sets, or b"" if it sets none. Raises ApiError 400 for invalid input."""
    password, given = fields.string(data, "password"), fields.string(data, "password_hash")
    if password and given:
        raise ApiError(400, "only one of password or password_hash may be provided")
    return passwords.imported(given) if given else await passwords.hashed(password) if password else b""
