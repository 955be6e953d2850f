# SPDX-License-Identifier: Apache-2.0
"""The routes of the cert auth method, its login and its check of renewals (docs/use/auth-methods.md)."""

from __future__ import annotations

import asyncio
from base64 import b64decode, b64encode
from collections.abc import Sequence
from dataclasses import replace

from holdfast.auth.cert import crls, roles
from holdfast.auth.cert.certificate import Certificate
from holdfast.auth.cert.roles import SETTINGS
from holdfast.auth.settings import policy_names
from holdfast.auth.token.entry import TokenEntry
from holdfast.auth.types import AuthMethod, AuthRequest, LoginResponse, TokenLifetime, invalid_credentials
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.pagination import PAGE, list_page
from holdfast.framework.records import Record, encode, load
from holdfast.framework.routes import DELETE, LIST, LOGIN_LIMITS, READ, UPDATE, MountRoute, Routes
from holdfast.framework.schema import Schema, flag, number
from holdfast.framework.view import View, repeated
from holdfast.logical import fields
from holdfast.logical.path_spec import Grants, Parameter
from holdfast.logical.response import ApiError, Response
from holdfast.logical.ttl import TtlLimits

CONFIG_KEY = "config"
CONFIG = Schema(
    flag("disable_binding", "Renew tokens without the certificate of their login."),
    flag("enable_identity_alias_metadata", "Copy the metadata of a login to its entity alias."),
    number("ocsp_cache_size", "Has no effect."),
)
_MAX_CRL_CHARS = 1 << 30  # The handler has a lower limit, whose error names the way out.
_NO_CERTIFICATE = (
    "no client certificate found: send one in the TLS handshake, to a listener that has tls_cert_logins = true"
)


def _presented(request: AuthRequest) -> Sequence[bytes]:
    """Return the client's certificates. Raises ApiError 400 if there are none."""
    chain = request.client_chain()
    if not chain:
        raise ApiError(400, _NO_CERTIFICATE, cause="missing credentials")
    return chain


def _not_renewed(reason: str) -> ApiError:
    return ApiError(400, f"failed to renew entry: {reason}; log in again")


class Cert(AuthMethod):
    """The cert auth method."""

    kind = "cert"
    case_sensitive_alias = True
    holders = roles.PREFIX

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        super().__init__(view, limits)
        self._crls = crls.Crls(view)
        self._verifying = asyncio.Semaphore(2)  # Logins must not take all of the shared threads.

    async def periodic(self) -> None:
        """Download the CRLs whose next update is near."""
        await self._crls.refresh()

    async def crl_next_updates(self) -> dict[str, float]:
        """Return by name the Unix time from which each CRL is out of date, or 0 if that is unknown."""
        return await self._crls.next_updates()

    async def renewal(self, token: TokenEntry, request: AuthRequest) -> TokenLifetime:
        """Return the role's current token lifetime.

        Raises ApiError 400 unless the role has the same policies, and the request has the certificate of the login,
        which the role must still accept.
        """
        role = await self._role((token.meta or {}).get("cert_name", ""))
        if role is None:
            raise _not_renewed("the token's role no longer exists")
        if {*policy_names(SETTINGS.shown(role)["token_policies"]), "default"} != {*token.policies, "default"}:
            raise _not_renewed("policies have changed, not renewing")
        if not (await self._config())["disable_binding"]:
            original = b64decode((token.internal_meta or {}).get("certificate", ""))
            if not original:
                raise _not_renewed("the server that issued the token did not record its certificate")
            presented = _presented(request)
            if presented[0] != original:
                raise _not_renewed("the client's certificate is not the one of the login")
            await self._select([role], presented)
        return SETTINGS.lifetime(role)

    async def _login(self, request: AuthRequest) -> Response:
        presented = _presented(request)
        candidates = await self._candidates(fields.string(request.data, "name").lower())
        role, leaf = await self._select(candidates, presented)
        SETTINGS.check_address(role, request.address)
        if not leaf.common_name:
            raise invalid_credentials("missing name in alias: the certificate needs a common name")
        metadata = roles.metadata(role, leaf)
        config = await self._config()
        binding = {"certificate": presented[0], **leaf.key_ids()}  # After a move, Vault compares the key IDs.
        who = replace(
            SETTINGS.authentication(role, request.address, role["DisplayName"], metadata, leaf.common_name),
            alias_metadata=metadata if config["enable_identity_alias_metadata"] else {},
            internal_meta={name: b64encode(value).decode() for name, value in binding.items()},
        )
        return LoginResponse(who=who)

    async def _candidates(self, wanted_name: str) -> list[Record]:
        """Return the role that a login names, or all roles if it names none."""
        candidates = []
        with TimeSlicer() as rest:
            for name in [wanted_name] if wanted_name else await self._view.list(roles.PREFIX):
                await rest()
                if role := await self._role(name):
                    candidates.append(role)
        return candidates

    async def _select(self, candidates: list[Record], presented: Sequence[bytes]) -> tuple[Record, Certificate]:
        async with self._verifying:
            return await asyncio.to_thread(roles.select, candidates, presented, await self._crls.revoked())

    async def _role(self, name: str) -> Record | None:
        stored, _ = await load(self._view, roles.PREFIX + name)
        return None if stored is None else roles.new(name) | stored

    async def _config(self) -> Record:
        stored, _ = await load(self._view, CONFIG_KEY)
        return CONFIG.new() | (stored or {})

    async def _read_config(self, request: AuthRequest) -> Response:
        return Response(CONFIG.shown(await self._config()))

    async def _write_config(self, request: AuthRequest) -> None:
        async def write() -> None:
            stored, version = await load(self._view, CONFIG_KEY)
            config = stored or CONFIG.new()
            CONFIG.apply(config, request.data)
            await self._view.transaction({CONFIG_KEY: version}, {CONFIG_KEY: encode(config)})

        await repeated("the configuration", write)

    async def _list_roles(self, request: AuthRequest) -> Response:
        return await list_page(self._view, roles.PREFIX, request.data)

    async def _read_role(self, request: AuthRequest) -> Response | None:
        role = await self._role(request.params["name"])
        return None if role is None else Response(roles.SCHEMA.shown(role) | SETTINGS.shown(role))

    async def _write_role(self, request: AuthRequest) -> None:
        name = request.params["name"]
        key = roles.PREFIX + name

        async def write() -> None:
            stored, version = await load(self._view, key)
            role = roles.new(name) | (stored or {})
            roles.apply(role, request.data)
            if problem := await asyncio.to_thread(roles.problem, role):
                raise ApiError(400, problem)
            await self._view.transaction({key: version}, {key: encode(role)})

        await repeated("the role", write)

    async def _delete_role(self, request: AuthRequest) -> None:
        await self._view.transaction({}, {}, (roles.PREFIX + request.params["name"],))

    async def _list_crls(self, request: AuthRequest) -> Response:
        return await list_page(self._view, crls.PREFIX, request.data)

    async def _read_crl(self, request: AuthRequest) -> Response:
        return Response(await self._crls.read(request.params["name"]))

    async def _write_crl(self, request: AuthRequest) -> None:
        data = request.data
        await self._crls.write(request.params["name"], fields.string(data, "crl"), fields.string(data, "url"))

    async def _delete_crl(self, request: AuthRequest) -> None:
        await self._crls.delete(request.params["name"])

    routes = Routes(
        MountRoute(
            "config",
            {READ: _read_config, UPDATE: _write_config},
            "Read or change the settings.",
            parameters=CONFIG.parameters,
            defines_access=True,
        ),
        MountRoute("certs", {LIST: _list_roles}, "List the roles.", parameters=PAGE),
        MountRoute(
            "certs/:name",
            {READ: _read_role, UPDATE: _write_role, DELETE: _delete_role},
            "Write a role, which trusts CAs or one certificate, read it, or remove it.",
            parameters=roles.PARAMETERS,
            caseless=frozenset({"name"}),
            grants=Grants.POSSIBLY,
            defines_access=True,
        ),
        MountRoute("crls", {LIST: _list_crls}, "List the CRLs.", parameters=PAGE),
        MountRoute(
            "crls/:name",
            {READ: _read_crl, UPDATE: _write_crl, DELETE: _delete_crl},
            "Write a CRL, read its serial numbers, or remove it.",
            parameters=(
                Parameter("crl", help="CRLs in PEM, or one in DER with base64.", longest=_MAX_CRL_CHARS),
                Parameter("url", help="Where to download the CRL, now and whenever it is out of date."),
            ),
            caseless=frozenset({"name"}),
        ),
        MountRoute(
            "login",
            {UPDATE: _login},
            "Log in with the client certificate of the TLS connection.",
            parameters=(Parameter("name", help="The role; by default the first that accepts the certificate."),),
            login=True,
            limits_advice=LOGIN_LIMITS,
        ),
    )
