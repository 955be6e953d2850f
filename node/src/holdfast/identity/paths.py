# SPDX-License-Identifier: Apache-2.0
"""Handlers for `identity/`, which manage entities, groups and their aliases (docs/use/identity.md)."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from holdfast.framework.backend import BackendType
from holdfast.framework.pagination import PAGE, listing, page_bounds
from holdfast.framework.routes import DELETE, LIST, READ, UPDATE, MountRequest, MountRoute, Routes
from holdfast.identity import writes
from holdfast.identity.change import Change
from holdfast.identity.records import Entity, Group, Principal
from holdfast.identity.responses import AuthMount, Formatter
from holdfast.identity.store import IdentityStore
from holdfast.logical import fields
from holdfast.logical.path_spec import Grants, Parameter
from holdfast.logical.response import ApiError, Response, unsupported_path

_MAX_MEMBER_CHARS = 40 * fields.MAX_LIST_ITEMS  # An ID has 36 characters.
_ID = Parameter("id", help="The ID of the one to change. Without it, one is created or found by its name.")
_SHARED = (
    _ID,
    Parameter("name", help="A unique name, in which case does not matter.", normalize=str.lower),
    Parameter("metadata", "map", "Strings that policies can use in identity templates."),
    Parameter("policies", "[]string", "Policies that its tokens have in addition to their own.", normalize=str.lower),
)
_ENTITY = (*_SHARED, Parameter("disabled", "bool", "Refuse its logins and all requests with its tokens."))
_GROUP = (
    *_SHARED,
    Parameter("type", help="internal, or external if logins decide its entities. It cannot be changed."),
    Parameter("member_entity_ids", "[]string", "The entities in an internal group.", longest=_MAX_MEMBER_CHARS),
    Parameter("member_group_ids", "[]string", "The groups in an internal group, whose members get its policies."),
)
_GROUP_ALIAS = (
    _ID,
    Parameter("name", help="The name that the auth method reports at a login.", normalize=str.lower),
    Parameter("mount_accessor", help="The accessor of the auth method."),
    Parameter("canonical_id", help="The ID of the owner. Without it, a new owner is created."),
)
_ENTITY_ALIAS = (
    *_GROUP_ALIAS,
    Parameter("entity_id", help="A legacy alias of canonical_id.", same_as="canonical_id"),
    Parameter("custom_metadata", "map", "Strings that policies can use in identity templates."),
)
_READ_ONLY = (
    "alias",
    "aliases",
    "creation_time",
    "direct_group_ids",
    "group_ids",
    "inherited_group_ids",
    "last_update_time",
    "merged_entity_ids",
    "merged_from_canonical_ids",
    "metadata",
    "modify_index",
    "mount_path",
    "mount_type",
    "namespace_id",
    "parent_group_ids",
)
_LOOKUP = tuple(Parameter(name) for name in ("id", "name", "alias_id", "alias_name", "alias_mount_accessor"))
_NOT_SUPPORTED = {
    "oidc/": "identity tokens and acting as an OpenID provider are",
    "mfa/": "multi-factor authentication is",
    "entity/merge": "merging entities is",
}


def _kind(request: MountRequest) -> type[Principal]:
    """Return whether a request's path is about entities or groups."""
    return Group if request.path.removeprefix("lookup/").startswith("group") else Entity


class IdentityPaths(BackendType):
    """The backend of the built-in `identity/` mount."""

    kind = "identity"
    mountable = False

    def __init__(self, store: IdentityStore, auth_mount: AuthMount) -> None:
        super().__init__(store.view)
        self._store = store
        self._auth_mount = auth_mount
        self._formatter = Formatter(store, auth_mount)

    async def handle(self, request: MountRequest) -> Response | None:
        """Dispatch a request. A write may end without a commit, so it first waits for the current state."""
        if request.operation not in (READ, LIST):
            await self._view.read_barrier()
        return await super().handle(request)

    async def periodic(self) -> None:
        """Read the names before a request needs them, unless that takes a query to a database for each."""
        if self._view.steady:
            for kind in (Entity, Group):
                await self._store.names(kind)

    def unknown(self, request: MountRequest) -> Response | None:
        """Raise ApiError 404, and name the feature if it is one that only OpenBao has."""
        for prefix, what in _NOT_SUPPORTED.items():
            if request.path.startswith(prefix):
                raise ApiError(404, f"{what} not supported; the same playbooks can deploy OpenBao, which has it")
        raise unsupported_path()

    async def _addressed(self, request: MountRequest) -> Principal | None:
        if "name" in request.params:
            return await self._store.named(_kind(request), request.params["name"])
        return await self._store.get(_kind(request), request.params["id"])

    async def _read(self, request: MountRequest) -> Response | None:
        principal = await self._addressed(request)
        return None if principal is None else Response(await self._formatter.principal(principal))

    async def _delete(self, request: MountRequest) -> None:
        if principal := await self._addressed(request):
            await self._store.delete(type(principal), principal.id)

    async def _write(self, request: MountRequest) -> Response | None:
        kind = _kind(request)
        store = self._store
        data = request.data
        # The path decides, because policies are about paths. Its name keeps the case in which it was sent.
        if request.params:
            principal_id = request.params.get("id", "")
        else:
            principal_id = fields.string(data, "id")
        if "name" in request.params:
            name = request.path.split("/", 2)[2]
        else:
            name = fields.string(data, "name")

        async def plan(change: Change) -> Response | None:
            old = None
            if principal_id:
                old = await store.get(kind, principal_id)
                if old is None:
                    raise ApiError(400, "entity not found from id" if kind is Entity else "invalid group ID")
            elif name:
                old = await store.named(kind, name)
            write: Callable[..., Any] = writes.entity if kind is Entity else writes.group
            new = await write(store, change, old, name, data)
            if old:
                return None
            body = {"id": new.id, "name": new.name}
            if kind is Entity:
                body["aliases"] = None
            return Response(body)

        return await store.change(plan)

    async def _list_ids(self, request: MountRequest) -> Response:
        after, limit = page_bounds(request.data)
        summaries = {}
        async for principal in self._store.all(_kind(request), after):
            summaries[principal.id] = await self._formatter.summary(principal)
            if len(summaries) == limit:
                break
        return _with_details(summaries)

    async def _list_names(self, request: MountRequest) -> Response:
        names = await self._store.names(_kind(request))
        after, limit = page_bounds(request.data)
        return listing(names.page(after, limit))

    async def _list_aliases(self, request: MountRequest) -> Response:
        after, limit = page_bounds(request.data)
        summaries = {}
        async for alias, owner in self._store.aliases(_kind(request), after):
            summaries[alias.id] = self._formatter.alias_summary(alias, owner)
            if len(summaries) == limit:
                break
        return _with_details(summaries)

    async def _read_alias(self, request: MountRequest) -> Response | None:
        owner = await self._store.with_alias(_kind(request), request.params["id"])
        if owner is None:
            return None
        for alias in owner.aliases:
            if alias.id == request.params["id"]:
                return Response({**self._formatter.alias(alias, owner), "namespace_id": "root"})
        return None

    async def _write_alias(self, request: MountRequest) -> Response | None:
        accessor = fields.string(request.data, "mount_accessor")
        if accessor and self._auth_mount(accessor) is None:
            raise ApiError(400, f'invalid mount accessor "{accessor}"; sys/auth lists the accessors')
        alias_id = request.params.get("id") or fields.string(request.data, "id")
        store = self._store
        written = await store.change(lambda change: writes.alias(store, change, _kind(request), alias_id, request.data))
        if written is None:
            return None
        alias, owner = written
        return Response({"id": alias.id, "canonical_id": owner.id})

    async def _delete_alias(self, request: MountRequest) -> None:
        async def plan(change: Change) -> None:
            if owner := await self._store.with_alias(_kind(request), request.params["id"]):
                await writes.remove_alias(self._store, change, owner, request.params["id"])

        await self._store.change(plan)

    async def _lookup(self, request: MountRequest) -> Response | None:
        principal_id = fields.string(request.data, "id")
        name = fields.string(request.data, "name")
        alias_id = fields.string(request.data, "alias_id")
        alias_name = fields.string(request.data, "alias_name")
        accessor = fields.string(request.data, "alias_mount_accessor")
        criteria = [value for value in (principal_id, name, alias_id, alias_name or accessor) if value]
        if not criteria:
            raise ApiError(400, "query parameter not supplied")
        if len(criteria) > 1:
            raise ApiError(400, "query parameter conflict; please supply distinct set of query parameters")
        if bool(alias_name) != bool(accessor):
            raise ApiError(400, "both 'alias_name' and 'alias_mount_accessor' needs to be set")
        kind = _kind(request)
        store = self._store
        if principal_id:
            principal = await store.get(kind, principal_id)
        elif name:
            principal = await store.named(kind, name)
        elif alias_id:
            principal = await store.with_alias(kind, alias_id)
        else:
            principal = await store.known_as(kind, accessor, alias_name)
            if principal is not None and store.other_spelling(principal, accessor, alias_name):
                principal = None
        return None if principal is None else Response(await self._formatter.principal(principal))


def _with_details(details: dict[str, Any]) -> Response:
    if not details:
        raise ApiError(404)
    return Response({"keys": list(details), "key_info": details})


def _routes(kind: str, parameters: tuple[Parameter, ...], alias: tuple[Parameter, ...]) -> Iterator[MountRoute]:
    paths = IdentityPaths
    handlers = {READ: paths._read, UPDATE: paths._write, DELETE: paths._delete}
    alias_handlers = {READ: paths._read_alias, UPDATE: paths._write_alias, DELETE: paths._delete_alias}
    writing = partial(MountRoute, grants=Grants.POSSIBLY, defines_access=True, read_only=_READ_ONLY)
    yield writing(kind, {UPDATE: paths._write}, f"Create or change one {kind}.", parameters=parameters)
    yield MountRoute(f"{kind}/id", {LIST: paths._list_ids}, "List the IDs.", parameters=PAGE)
    yield writing(f"{kind}/id/:id", handlers, f"Read, change or delete one {kind}.", parameters=parameters)
    # Only the leader keeps its names in memory up to date.
    yield MountRoute(f"{kind}/name", {LIST: paths._list_names}, "List the names.", parameters=PAGE, leader_lists=True)
    yield writing(
        f"{kind}/name/*name",
        handlers,
        f"Read, write or delete one {kind}.",
        parameters=parameters,
        caseless=frozenset({"name"}),
    )
    yield writing(f"{kind}-alias", {UPDATE: paths._write_alias}, "Create or change an alias.", parameters=alias)
    yield MountRoute(f"{kind}-alias/id", {LIST: paths._list_aliases}, "List the aliases.", parameters=PAGE)
    yield writing(f"{kind}-alias/id/:id", alias_handlers, "Read, change or delete an alias.", parameters=alias)
    yield MountRoute(f"lookup/{kind}", {UPDATE: paths._lookup}, f"Find one {kind}.", parameters=_LOOKUP)


IdentityPaths.routes = Routes(*_routes("entity", _ENTITY, _ENTITY_ALIAS), *_routes("group", _GROUP, _GROUP_ALIAS))
