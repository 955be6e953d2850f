# SPDX-License-Identifier: Apache-2.0
"""Handlers for `auth/token/`, which manage tokens and token roles (reference/api.md: Tokens and policies)."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Any

from holdfast.auth.token import batch, roles
from holdfast.auth.token.entry import ROOT_TOKEN_PATH, WRAPPING, Client, TokenEntry, auth_body, random_text
from holdfast.auth.token.store import TokenStore
from holdfast.auth.types import AuthRequest, TokenLifetime
from holdfast.eventloop.keyed_lock import KeyedLock
from holdfast.framework.backend import BackendType
from holdfast.framework.pagination import PAGE, list_page, listing, page_bounds
from holdfast.framework.records import Record, encode, load
from holdfast.framework.routes import DELETE, LIST, READ, UPDATE, MountRoute, Routes
from holdfast.framework.view import View, repeated
from holdfast.identity.store import IdentityStore
from holdfast.logical import fields
from holdfast.logical.path_spec import Grants, Parameter
from holdfast.logical.response import ApiError, Response, wrapped
from holdfast.logical.ttl import TtlLimits, time_to_live

_MOUNT = "auth/token/"
_TOKEN = Parameter("token", help="The token.")
_UNUSED = Parameter("token", help="Ignored.")
_ACCESSOR = Parameter("accessor", help="The accessor of the token.")
_INCREMENT = Parameter("increment", "duration", "How long the token is to live from now on.")
_EXTEND_ONLY = Parameter("extend_only", "bool", "Leave the token as it is if the renewal would shorten its life.")
_LIMITS_ADVICE = "use a token role, which has fields such as token_bound_cidrs and allowed_policies"
_CUSTOM_ID = "Supplying a custom ID for the token is less secure than having one generated."
_IGNORED_ID = "A batch token cannot have a custom ID, so the field id has no effect."
_CREATE = (
    Parameter("id", help="A custom value for the token; needs sudo."),
    Parameter(
        "policies",
        "[]string",
        "Policies of the token; those of its parent by default.",
        normalize=str.lower,
        commas=False,
    ),
    Parameter("ttl", "duration", "Time to live."),
    Parameter("lease", "duration", "A legacy alias of ttl.", same_as="ttl"),
    Parameter("explicit_max_ttl", "duration", "Maximum lifetime, regardless of renewals."),
    Parameter("period", "duration", "Make the token periodic: each renewal resets its TTL to this. Needs sudo."),
    Parameter("num_uses", "int", "How often it may be used, or 0 for no limit."),
    Parameter("renewable", "bool", "Whether it can be renewed."),
    Parameter("no_parent", "bool", "Make an orphan; needs sudo."),
    Parameter("no_default_policy", "bool", "Do not add the default policy."),
    Parameter("display_name", help="A human-readable name."),
    Parameter("meta", "map", "String metadata that is shown with the token."),
    Parameter("metadata", "map", "An alias of meta.", same_as="meta"),
    Parameter("type", help="The token type: service, the default, or batch."),
    Parameter("entity_alias", help="With a role that allows it, the alias of the token's entity.", normalize=str.lower),
)


class TokenPaths(BackendType):
    """The backend of the built-in `auth/token/` mount.

    The core creates it directly, because it needs the core's token store.
    """

    kind = "token"
    mountable = False

    def __init__(
        self,
        view: View,
        limits: TtlLimits,
        tokens: TokenStore,
        has_policy: Callable[[str], Awaitable[object]],
        renewal: Callable[[TokenEntry, AuthRequest], Awaitable[tuple[TtlLimits, TokenLifetime]]],
        identities: IdentityStore,
        accessor: str,
    ) -> None:
        """Create the backend.

        - `view` holds the token roles.
        - `renewal` returns the current TTL limits and lifetime from the auth method that issued a token.
        - `accessor` is that of this mount, to which the aliases of `entity_alias` belong.
        """
        super().__init__(view, limits)
        self._identities, self._accessor = identities, accessor
        self._tokens = tokens
        self._has_policy = has_policy
        self._renewal = renewal
        self._writers = KeyedLock()  # Serialises the writes to each role.

    # -- roles

    async def _role(self, name: str) -> Record | None:
        return (await load(self._view, name))[0]

    async def _role_exists(self, request: AuthRequest) -> bool:
        return await self._role(request.params["role_name"]) is not None

    async def _list_roles(self, request: AuthRequest) -> Response:
        return await list_page(self._view, "", request.data)

    async def _read_role(self, request: AuthRequest) -> Response | None:
        role = await self._role(request.params["role_name"])
        return None if role is None else Response(roles.shown(role))

    async def _write_role(self, request: AuthRequest) -> Response | None:
        name = request.params["role_name"]

        async def write() -> Response | None:
            role, version = await load(self._view, name)
            request.check_exists(role is not None)
            role = role or roles.new(name)
            warnings = roles.apply(role, request.data, self.limits)
            await self._view.transaction({name: version}, {name: encode(role)})
            return Response(warnings=warnings) if warnings else None

        async with self._writers.turn(name):
            return await repeated("the role", write)

    async def _delete_role(self, request: AuthRequest) -> None:
        await self._view.transaction({}, {}, (request.params["role_name"],))

    # -- tokens

    async def _create(self, request: AuthRequest) -> Response:
        return await self._make(request, orphan=False)

    async def _create_orphan(self, request: AuthRequest) -> Response:
        return await self._make(request, orphan=True)

    async def _create_with_role(self, request: AuthRequest) -> Response:
        role = await self._role(request.params["role_name"])
        if role is None:
            raise ApiError(400, f"unknown role {request.params['role_name']}")
        return await self._make(request, orphan=role["orphan"], role=role)

    async def _make(self, request: AuthRequest, *, orphan: bool, role: Record | None = None) -> Response:
        data, caller = request.data, _caller(request)
        if caller.entry.batch:
            raise ApiError(400, "batch tokens cannot create more tokens")
        if caller.entry.num_uses:  # A child token would let it exceed its use limit.
            raise ApiError(400, "restricted use token cannot generate child tokens")
        is_batch = self._is_batch(data, role)
        _check_request(request, role)
        token, period = fields.string(data, "id"), _positive(data, "period")
        orphan = orphan or (role is None and fields.boolean(data, "no_parent"))
        entry = TokenEntry(
            accessor=random_text(),
            parent="" if orphan else caller.salted,
            policies=await _policies(data, caller.entry, request.sudo, role),
            path=_MOUNT + request.path,
            display_name=_display_name(fields.string(data, "display_name")),
            creation_time=time.time(),
            explicit_max_ttl=_positive(data, "explicit_max_ttl"),
            period=period,
            num_uses=fields.integer(data, "num_uses"),
            renewable=fields.boolean(data, "renewable", default=True),
            meta=fields.pairs(data, "meta") or fields.pairs(data, "metadata"),
            bound_cidrs=None if orphan else caller.entry.bound_cidrs,
            entity_id="" if orphan else caller.entry.entity_id,
            batch=is_batch,
        )
        if is_batch and entry.root:
            raise ApiError(400, "batch tokens cannot be root tokens")
        explicit_max, warnings = entry.explicit_max_ttl, list[str]()
        if role is not None:
            roles.restrict(role, entry)
            if is_batch:
                explicit_max = roles.longest_batch_ttl(role)
            else:
                period, explicit_max, warnings = roles.lifetime(role, period, explicit_max)
        ttl = _positive(data, "ttl") or _positive(data, "lease")
        if period or ttl or not entry.root:
            ttl, capped = time_to_live(self.limits, wanted=ttl, period=period, explicit_max=explicit_max)
            warnings += capped
        entry.ttl = ttl or explicit_max
        if entry.ttl:
            entry.expires = entry.creation_time + entry.ttl
        elif caller.entry.expires is not None:
            raise ApiError(400, "expiring root tokens cannot create non-expiring root tokens")
        else:
            entry.renewable = False
        if token:
            warnings.append(_IGNORED_ID if is_batch else _CUSTOM_ID)
        if alias := fields.string(data, "entity_alias"):
            entry.entity_id = await self._identities.log_in(self._accessor, alias, None, ())
        if is_batch:
            lost_limits = batch.drop_stored_state(entry)
            warnings += lost_limits
            entry.accessor = ""
            entry.internal_meta = None if orphan else {"parent_accessor": caller.entry.accessor}
            token = await self._tokens.batch.issue(entry)
        else:
            token = token or "s." + random_text()
            await self._tokens.create(token, entry)
        for name in entry.policies:
            if not await self._has_policy(name):
                warnings.append(f'Policy "{name}" does not exist')
        auth = await self._auth(token, entry, entry.creation_time)
        return Response(auth=auth, warnings=warnings or None, display_name=entry.display_name)

    def _is_batch(self, data: dict[str, Any], role: Record | None) -> bool:
        """Return whether a request creates a batch token. Raises ApiError 400 if its fields do not fit its type."""
        kind = fields.string(data, "type")
        role_type = "default-service" if role is None else roles.token_type(role)
        kind = role_type if role_type in ("service", "batch") else kind or role_type.removeprefix("default-")
        if kind not in ("", "service", "batch"):
            raise ApiError(400, "invalid 'token_type' value")
        if kind != "batch":
            return False
        limits = {
            "explicit_max_ttl": _positive(data, "explicit_max_ttl"),
            "num_uses": fields.integer(data, "num_uses"),
            "period": _positive(data, "period"),
        }
        for name, value in limits.items():
            if value:
                raise ApiError(400, f'batch tokens cannot have "{name}" set')
        return True

    async def _auth(self, token: str, entry: TokenEntry, granted_at: float) -> dict[str, Any]:
        return auth_body(token, entry, await self._identities.policies(entry.entity_id), granted_at)

    async def _described(self, token: str, entry: TokenEntry) -> Response:
        data = _about(token, entry)
        if policies := await self._identities.policies(entry.entity_id):
            data |= {"identity_policies": policies, "external_namespace_policies": {}}
        return Response(data)

    async def _lookup_self(self, request: AuthRequest) -> Response:
        return await self._described(request.token, _caller(request).entry)

    async def _lookup(self, request: AuthRequest) -> Response:
        token = fields.string(request.data, "token") or request.token
        entry = await self._tokens.look_up(token)
        if entry is None:
            raise ApiError(403, "bad token")
        return await self._described(token, entry)

    async def _lookup_accessor(self, request: AuthRequest) -> Response:
        _, entry = await self._by_accessor(request)
        return await self._described("", entry)

    async def _by_accessor(self, request: AuthRequest) -> tuple[str, TokenEntry]:
        accessor = fields.string(request.data, "accessor")
        if not accessor:
            raise ApiError(400, wrapped("missing accessor"))
        found = await self._tokens.by_accessor(accessor)
        if found is None:
            raise ApiError(400, wrapped("invalid accessor"))
        return found

    async def _accessors(self, request: AuthRequest) -> Response:
        return listing(await self._tokens.accessors(*page_bounds(request.data)))

    async def _renew_self(self, request: AuthRequest) -> Response:
        _refuse_batch(_caller(request).entry, "renewed")
        return await self._extend(request, request.token, _caller(request).salted)

    async def _renew(self, request: AuthRequest) -> Response:
        token = fields.string(request.data, "token")
        if not token:
            raise ApiError(400, "missing token ID")
        entry = await self._tokens.look_up(token)
        if entry is None:
            raise ApiError(400, "token not found")
        _refuse_batch(entry, "renewed")
        return await self._extend(request, token, self._tokens.salted(token))

    async def _renew_accessor(self, request: AuthRequest) -> Response:
        salted, _ = await self._by_accessor(request)
        return await self._extend(request, "", salted)

    async def _extend(self, request: AuthRequest, token: str, salted: str) -> Response:
        increment = fields.duration(request.data, "increment")
        extend_only = fields.boolean(request.data, "extend_only")
        warnings: list[str] = []
        known = await self._tokens.find(salted)
        if known is None:
            raise ApiError(403, "bad token")
        if known.path == ROOT_TOKEN_PATH:
            raise ApiError(400, "invalid lease ID")
        if not known.renewable:
            raise ApiError(400, "lease is not renewable")
        explicit_max = known.explicit_max_ttl
        if known.role:
            role = await self._role(known.role)
            if role is None:
                raise ApiError(
                    400, f'failed to renew entry: original token role "{known.role}" could not be found, not renewing'
                )
            period, explicit_max, _ = roles.lifetime(role, known.period, explicit_max)
            limits, lifetime = self.limits, TokenLifetime(_granted(known), period=period)
        elif known.path.startswith(_MOUNT):
            limits, lifetime = self.limits, TokenLifetime(_granted(known), period=known.period)
        else:
            limits, lifetime = await self._renewal(known, request)

        now = time.time()

        def change(entry: TokenEntry) -> None:
            nonlocal now
            warnings.clear()
            now = time.time()
            seconds, capped = time_to_live(
                limits,
                wanted=increment or lifetime.ttl,
                period=lifetime.period,
                max_ttl=lifetime.max_ttl,
                explicit_max=explicit_max,
                age=int(now) - int(entry.creation_time),
            )
            warnings.extend(capped)
            if extend_only and (entry.expires is None or now + seconds < entry.expires):
                return
            entry.expires = now + seconds
            entry.last_renewal = now

        entry = await self._tokens.update(salted, change)
        return Response(auth=await self._auth(token, entry, now), warnings=warnings or None)

    async def _revoke_self(self, request: AuthRequest) -> None:
        _refuse_batch(_caller(request).entry, "revoked")
        await self._tokens.revoke(_caller(request).salted)

    async def _revoke(self, request: AuthRequest) -> None:
        token = _token_field(request)
        _refuse_batch(await self._tokens.look_up(token), "revoked")
        await self._tokens.revoke(self._tokens.salted(token))

    async def _revoke_orphan(self, request: AuthRequest) -> None:
        token = _token_field(request)
        entry = await self._tokens.look_up(token)
        if entry is None:
            raise ApiError(400, "token to revoke not found")
        _refuse_batch(entry, "revoked")
        await self._tokens.revoke(self._tokens.salted(token), orphan_children=True)

    async def _revoke_accessor(self, request: AuthRequest) -> Response | None:
        accessor = fields.string(request.data, "accessor")
        if not accessor:
            raise ApiError(400, wrapped("missing accessor"))
        salted = await self._tokens.salted_by_accessor(accessor)
        if salted is None:
            return Response(warnings=["No token found with this accessor"])
        await self._tokens.revoke(salted)
        return None

    routes = Routes(
        MountRoute(
            "create",
            {UPDATE: _create},
            "Create a child of the calling token.",
            parameters=_CREATE,
            grants=Grants.WITH_SUDO,
            limits_advice=_LIMITS_ADVICE,
        ),
        MountRoute(
            "create-orphan",
            {UPDATE: _create_orphan},
            "Create a token without a parent.",
            parameters=_CREATE,
            grants=Grants.WITH_SUDO,
            limits_advice=_LIMITS_ADVICE,
        ),
        MountRoute(
            "create/:role_name",
            {UPDATE: _create_with_role},
            "Create a token with a role.",
            parameters=_CREATE,
            limits_advice=_LIMITS_ADVICE,
        ),
        MountRoute("roles", {LIST: _list_roles}, "List the token roles.", parameters=PAGE),
        MountRoute(
            "roles/:role_name",
            {READ: _read_role, UPDATE: _write_role, DELETE: _delete_role},
            "Write a token role, read its settings, or remove it.",
            parameters=roles.PARAMETERS,
            exists=_role_exists,
            read_only=("name",),
            grants=Grants.POSSIBLY,
            defines_access=True,
        ),
        MountRoute(
            "lookup-self",
            {READ: _lookup_self, UPDATE: _lookup_self},
            "Look up the calling token.",
            parameters=(_UNUSED,),
        ),
        MountRoute("lookup", {READ: _lookup, UPDATE: _lookup}, "Look up a token.", parameters=(_TOKEN,)),
        MountRoute(
            "lookup-accessor", {UPDATE: _lookup_accessor}, "Look up a token by its accessor.", parameters=(_ACCESSOR,)
        ),
        MountRoute(
            "renew-self",
            {UPDATE: _renew_self},
            "Renew the calling token.",
            parameters=(_INCREMENT, _EXTEND_ONLY, _UNUSED),
        ),
        MountRoute("renew", {UPDATE: _renew}, "Renew a token.", parameters=(_TOKEN, _INCREMENT)),
        MountRoute(
            "renew-accessor",
            {UPDATE: _renew_accessor},
            "Renew a token by its accessor.",
            parameters=(_ACCESSOR, _INCREMENT),
        ),
        MountRoute("revoke-self", {UPDATE: _revoke_self}, "Revoke the calling token and its children."),
        MountRoute("revoke", {UPDATE: _revoke}, "Revoke a token and its children.", parameters=(_TOKEN,)),
        MountRoute(
            "revoke-orphan",
            {UPDATE: _revoke_orphan},
            "Revoke a token; its children become orphans.",
            parameters=(_TOKEN,),
            sudo=frozenset({UPDATE}),
        ),
        MountRoute(
            "revoke-accessor",
            {UPDATE: _revoke_accessor},
            "Revoke a token by its accessor.",
            parameters=(_ACCESSOR,),
        ),
        MountRoute(
            "accessors",
            {LIST: _accessors},
            "List the accessors of all tokens.",
            parameters=PAGE,
            sudo=frozenset({LIST}),
        ),
    )


def _caller(request: AuthRequest) -> Client:
    assert request.client is not None  # Every route of this mount requires a token.
    return request.client


def _refuse_batch(entry: TokenEntry | None, action: str) -> None:
    if entry is not None and entry.batch:
        raise ApiError(400, f"batch tokens cannot be {action}")


def _check_request(request: AuthRequest, role: Record | None) -> None:
    """Raise ApiError 400 if a token request has an invalid field, or one that needs sudo without it."""
    data, sudo = request.data, request.sudo
    if fields.integer(data, "num_uses") < 0:
        raise ApiError(400, "number of uses cannot be negative")
    if alias := fields.string(data, "entity_alias"):
        if role is None:
            raise ApiError(400, "'entity_alias' is only allowed in combination with token role")
        if not roles.allows_alias(role, alias):
            raise ApiError(400, "invalid 'entity_alias' value; the role's allowed_entity_aliases must match it")
    token = fields.string(data, "id")
    if token and not sudo:
        raise ApiError(400, "root or sudo privileges required to specify token id")
    _check_custom_id(token)
    if fields.boolean(data, "no_parent") and role is None and not sudo:
        raise ApiError(400, "root or sudo privileges required to create orphan token")
    if _positive(data, "period") and not sudo:
        raise ApiError(400, "root or sudo privileges required to create periodic token")


def _check_custom_id(token: str) -> None:
    """Raise ApiError 400 if a custom token ID is invalid. The rules and messages follow OpenBao."""
    for prefix in ("hvs.", "s."):
        if token.startswith(prefix):
            raise ApiError(400, f"custom token ID cannot have the '{prefix}' prefix")
    if "." in token:
        raise ApiError(400, "custom token ID cannot have a '.' in the value")
    if token and (not (token.isascii() and token.isprintable()) or token != token.strip()):
        raise ApiError(
            400, "custom token ID cannot be sent in a header: use printable ASCII, without spaces at the ends"
        )


async def _policies(data: dict[str, Any], parent: TokenEntry, sudo: bool, role: Record | None) -> list[str]:
    """Return the policies of a new token.

    Unless a role decides them, "default" is added automatically only if the parent has it or has sudo.
    """
    wanted = data.get("policies")
    policies = _clean([wanted] if isinstance(wanted, str) else fields.strings(data, "policies") or [])
    without_default = fields.boolean(data, "no_default_policy") or bool(role and role["token_no_default_policy"])
    if role is not None and roles.lists_policies(role):
        policies = await roles.policies(role, policies, parent.policies, without_default=without_default)
    elif not wanted:
        policies = set(parent.policies)
    elif not sudo and not policies <= set(parent.policies):
        raise ApiError(400, "child policies must be subset of parent")
    elif not without_default and (sudo or "default" in parent.policies):
        policies.add("default")
    if "root" in policies:
        if not parent.root:
            raise ApiError(400, "root tokens may not be created without parent token being root")
        return ["root"]
    if without_default:
        policies.discard("default")
    if WRAPPING in policies:
        raise ApiError(400, f'cannot assign policy "{WRAPPING}"')
    return sorted(policies)


def _clean(names: list[str]) -> set[str]:
    return {name.strip().lower() for name in names if name.strip()}


def _granted(entry: TokenEntry) -> float:
    """Return the TTL in seconds that the token got at its creation or last renewal.

    It is the default renewal increment.
    """
    if entry.expires is None or entry.last_renewal is None:
        return entry.ttl
    return round(entry.expires - entry.last_renewal)


def _token_field(request: AuthRequest) -> str:
    token = fields.string(request.data, "token")
    if not token:
        raise ApiError(400, "missing token ID")
    return token


def _positive(data: dict[str, Any], name: str) -> float:
    value = fields.plain_duration(data, name)
    if value < 0:
        raise ApiError(400, f"{name} must be positive")
    return value


def _display_name(text: str) -> str:
    cleaned = "".join(char if char.isalnum() else "-" for char in text).strip("-")
    return f"token-{cleaned}" if cleaned else "token"


def _about(token: str, entry: TokenEntry) -> dict[str, Any]:
    data: dict[str, Any] = {
        "accessor": entry.accessor,
        "creation_time": int(entry.creation_time),
        "creation_ttl": int(entry.ttl),
        "display_name": entry.display_name,
        "entity_id": entry.entity_id,
        "expire_time": None if entry.expires is None else fields.format_time(entry.expires),
        "explicit_max_ttl": int(entry.explicit_max_ttl),
        "id": token,
        "meta": entry.meta,
        "num_uses": max(0, entry.num_uses),
        "orphan": not entry.parent,
        "path": entry.path,
        "policies": entry.policies,
        "ttl": entry.remaining(time.time()),
        "type": entry.type,
    }
    if entry.path != ROOT_TOKEN_PATH:
        data["issue_time"] = fields.format_time(entry.creation_time)
        data["renewable"] = entry.renewable
    if entry.last_renewal is not None:
        data["last_renewal"] = fields.format_time(entry.last_renewal)
        data["last_renewal_time"] = int(entry.last_renewal)
    if entry.bound_cidrs:
        data["bound_cidrs"] = entry.bound_cidrs
    if entry.role:
        data["role"] = entry.role
    if entry.period:
        data["period"] = int(entry.period)
    return data
