# SPDX-License-Identifier: Apache-2.0
"""Handlers of the JWT and OIDC auth method."""

from __future__ import annotations

import asyncio
import contextlib
import hmac
import logging
import time
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from holdfast.auth.jwt import claims, pending, schemas
from holdfast.auth.jwt.provider import Provider, reason
from holdfast.auth.role_method import SETTINGS, RoleMethod, shared_routes
from holdfast.auth.signatures import ALGORITHMS, InvalidToken, pem_warnings
from holdfast.auth.types import AuthRequest, LoginResponse, invalid_credentials
from holdfast.framework.records import Record, seconds
from holdfast.framework.routes import LOGIN_LIMITS, READ, UPDATE, MountRoute, Routes
from holdfast.framework.view import View
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_JWT_CHARS, Parameter
from holdfast.logical.response import ApiError, Response
from holdfast.logical.ttl import TtlLimits
from holdfast.remote.client import RemoteError
from holdfast.storage.types import Version
from holdfast.telemetry.rate_limit import RateLimitedLog

_LOG = RateLimitedLog(logging.getLogger("holdfast.auth"))
_ROLE = Parameter("role", help="The role. The default is default_role.")
_CLIENT_NONCE = Parameter("client_nonce", help="A random text that must be the same in auth_url and callback.")
_CALLBACK = ("state", "code", "id_token", "iss", "error", "error_description", "error_uri", "scope", "session_state")


@contextlib.contextmanager
def _as_api_errors() -> Iterator[None]:
    try:
        yield
    except InvalidToken as error:
        raise invalid_credentials(f"error validating token: {error}") from None
    except RemoteError as error:
        raise ApiError(400, f"error contacting the identity provider: {error}", cause="provider failed") from None


class Jwt(RoleMethod):
    """The JWT auth method. A client presents a signed token, or a person signs in at the provider with a browser."""

    kind = "jwt"
    case_sensitive_alias = True
    config_schema, role_schema = schemas.CONFIG, schemas.ROLE

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        super().__init__(view, limits)
        self._known: tuple[Version, Provider] | None = None
        self._pending = pending.Pending()

    async def check_config(self, config: Record, data: Mapping[str, Any]) -> list[str]:
        """Check the settings, and that the provider has keys. Raises ApiError 400."""
        skip = config.pop("skip_jwks_validation") and not config["jwt_validation_pubkeys"]
        if problem := schemas.config_problem(config):
            raise ApiError(400, problem)
        try:
            if not skip:
                await Provider(config).load()
        except RemoteError as error:
            raise ApiError(400, f"error checking the source of keys: {error}") from None
        return await asyncio.to_thread(pem_warnings, "jwt_validation_pubkeys", config["jwt_validation_pubkeys"] or ())

    def check_role(self, role: Record) -> list[str]:
        """Check a role. Raises ApiError 400."""
        schemas.check_role(role)
        return []

    def shown_config(self, config: Record) -> dict[str, Any]:
        """Return the settings, with empty lists and maps where OpenBao shows them."""
        shown = super().shown_config(config)
        lists = ("jwt_validation_pubkeys", "jwt_supported_algs", "oidc_response_types", "override_allowed_server_names")
        return shown | {name: shown[name] or [] for name in lists} | {"provider_config": {}}

    async def _provider(self) -> Provider:
        """Return the provider. Every write of the settings replaces it, and so ends the keys that it has withdrawn."""
        config, version = await self.config()
        if self._known is None or self._known[0] != version or self._known[1].config != config:
            self._known = version, Provider(config)
        return self._known[1]

    async def _usable_role(self, name: str, role_type: str, address: str) -> Record:
        if not name:
            raise ApiError(400, "missing role; name one, or set default_role", cause="missing role")
        role = await self.role(name)
        if role is None:
            raise invalid_credentials(f'role "{name}" could not be found')
        if role["role_type"] != role_type:
            raise invalid_credentials(f"role with {role['role_type']} role_type is not allowed at this path")
        SETTINGS.check_address(role, address)
        return role

    async def _response(self, name: str, role: Record, found: claims.Claims, request: AuthRequest) -> Response:
        """Return the response for claims whose signature, times and recipient have been checked."""
        if await self.role(name) != role:  # The provider may have taken seconds.
            raise ApiError(400, "the role has changed during the login; log in again", cause="role changed")
        claims.check_bound(found, role)
        client = claims.identity(found, role)
        who = SETTINGS.authentication(role, request.address, client.name, {**client.metadata, "role": name})
        return LoginResponse(who=replace(who, groups=client.groups))

    async def _login(self, request: AuthRequest) -> Response:
        provider, token = await self._provider(), fields.string(request.data, "jwt").strip()
        name = (fields.string(request.data, "role") or provider.config["default_role"]).lower()
        role = await self._usable_role(name, "jwt", request.address)
        if not token:
            raise ApiError(400, "missing token", cause="missing token")
        with _as_api_errors():
            found = await provider.verified(token, provider.config["jwt_supported_algs"] or ALGORITHMS)
            claims.check_times(found, role, time.time())
            claims.check_recipient(found, role, provider.config["bound_issuer"] or provider.issuer)
            return await self._response(name, role, found, request)

    async def _auth_url(self, request: AuthRequest) -> Response:
        provider, data = await self._provider(), request.data
        if not provider.config["oidc_client_id"]:
            raise ApiError(400, "OIDC login is not configured for this mount; set oidc_client_id")
        name = (fields.string(data, "role") or provider.config["default_role"]).lower()
        role = await self._usable_role(name, "oidc", request.address)
        login = pending.Login(name, fields.string(data, "redirect_uri"), fields.string(data, "client_nonce"))
        if not login.redirect_uri or max(len(login.redirect_uri), len(login.client_nonce)) > pending.MAX_CHARS:
            raise ApiError(400, f"missing redirect_uri, or it or client_nonce exceeds {pending.MAX_CHARS} characters")
        if not pending.is_allowed(login.redirect_uri, role["allowed_redirect_uris"] or ()):
            # Clients expect an empty address here, as from OpenBao.
            return Response({"auth_url": ""}, warnings=["redirect_uri is not among the role's allowed_redirect_uris"])
        query = {
            "client_id": provider.config["oidc_client_id"],
            "response_type": "code",
            "redirect_uri": login.redirect_uri,
            "scope": " ".join(dict.fromkeys(["openid", *(role["oidc_scopes"] or ())])),
            "state": self._pending.add(login),
            "nonce": login.nonce,
            "code_challenge": login.challenge,
            "code_challenge_method": "S256",
            **({"max_age": str(seconds(role, "max_age"))} if role["max_age"] else {}),
        }
        with _as_api_errors():
            return Response({"auth_url": await provider.authorization_url(query)})

    async def _callback(self, request: AuthRequest) -> Response:
        state, code, client_nonce = (fields.string(request.data, name) for name in ("state", "code", "client_nonce"))
        login = self._pending.take(state)
        if login is None:
            raise invalid_credentials("Expired or missing OAuth state. Begin the login again.")
        if login.client_nonce and not hmac.compare_digest(login.client_nonce.encode(), client_nonce.encode()):
            raise invalid_credentials("invalid client_nonce")
        if not code:
            raise invalid_credentials(
                f"No code received. The provider has refused the login. {reason(request.data)}".strip()
            )
        provider, role = await self._provider(), await self._usable_role(login.role, "oidc", request.address)
        with _as_api_errors():
            id_token, access_token = await provider.exchange(code, login.redirect_uri, login.verifier)
            found = await provider.verified(id_token, provider.config["jwt_supported_algs"] or ["RS256"])
            claims.check_times(found, role, time.time())
            claims.check_recipient(found, role, provider.issuer)
            claims.check_id_token(found, role, provider.config["oidc_client_id"], login.nonce, time.time())
            try:
                found |= await provider.user_info(access_token, found["sub"])
                failure = ""
            except RemoteError as error:  # The ID token may have all the claims that the role needs.
                _LOG.line("the userinfo endpoint failed", {"role": login.role, "reason": str(error)})
                failure = f"; the userinfo endpoint failed: {error}"
            try:
                return await self._response(login.role, role, found, request)
            except InvalidToken as error:
                raise InvalidToken(f"{error}{failure}") from None

    routes = Routes(
        *shared_routes(config_schema, role_schema),
        MountRoute(
            "login",
            {UPDATE: _login},
            "Log in with a signed token.",
            parameters=(_ROLE, Parameter("jwt", help="The token.", longest=MAX_JWT_CHARS)),
            login=True,
            limits_advice=LOGIN_LIMITS,
        ),
        MountRoute(
            "oidc/auth_url",
            {UPDATE: _auth_url},
            "Begin a browser login, and return the provider's address for it.",
            parameters=(_ROLE, Parameter("redirect_uri", help="Where the provider sends the browser."), _CLIENT_NONCE),
            login=True,
        ),
        MountRoute(
            "oidc/callback",
            {READ: _callback},
            "Finish a browser login.",
            parameters=(*map(Parameter, _CALLBACK), _CLIENT_NONCE),
            login=True,
        ),
    )


class Oidc(Jwt):
    """The same auth method under its other name."""

    kind = "oidc"
