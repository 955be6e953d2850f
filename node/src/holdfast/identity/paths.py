# SPDX-License-Identifier: Apache-2.0
"""Handlers for `identity/`, which manage entities, groups and their aliases (docs/identity.md)."""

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
from holdfast.identity.shown import AuthMount, Shown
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
    """The backend of the built-in `identity/` mount.

    `check_format` raises ApiError 400 if nothing may be stored yet, because an upgrade is not finished.
    """

    kind = "identity"
    mountable = False

    def __init__(self, store: IdentityStore, auth_mount: AuthMount, check_format: Callable[[], None]) -> None:
        super().__init__(store.view)
        self._store = store
        self._auth_mount = auth_mount
        self._check_format = check_format
        self._shown = Shown(store, auth_mount)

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
        found = await self._addressed(request)
        return None if found is None else Response(await self._shown.principal(found))

    async def _delete(self, request: MountRequest) -> None:
        if found := await self._addressed(request):
            await self._store.delete(type(found), found.id)

    async def _write(self, request: MountRequest) -> Response | None:
        self._check_format()
        kind, store, data = _kind(request), self._store, request.data
        # The path decides, because policies are about paths. Its name keeps the case in which it was sent.
        given_id = request.params.get("id") or ("" if request.params else fields.string(data, "id"))
        name = request.path.split("/", 2)[2] if "name" in request.params else fields.string(data, "name")

        async def plan(change: Change) -> Response | None:
            old = await store.get(kind, given_id) if given_id else await store.named(kind, name) if name else None
            if given_id and old is None:
                raise ApiError(400, "entity not found from id" if kind is Entity else "invalid group ID")
            write: Callable[..., Any] = writes.entity if kind is Entity else writes.group
            new = await write(store, change, old, name, data)
            about = {"id": new.id, "name": new.name, **({"aliases": None} if kind is Entity else {})}
            return None if old else Response(about)

        return await store.change(plan)

    async def _list_ids(self, request: MountRequest) -> Response:
        (after, limit), found = page_bounds(request.data), {}
        async for principal in self._store.all(_kind(request), after):
            found[principal.id] = await self._shown.summary(principal)
            if len(found) == limit:
                break
        return _with_details(found)

    async def _list_names(self, request: MountRequest) -> Response:
        return listing((await self._store.names(_kind(request))).page(*page_bounds(request.data)))

    async def _list_aliases(self, request: MountRequest) -> Response:
        (after, limit), found = page_bounds(request.data), {}
        async for alias, owner in self._store.aliases(_kind(request), after):
            found[alias.id] = self._shown.alias_summary(alias, owner)
            if len(found) == limit:
                break
        return _with_details(found)

    async def _read_alias(self, request: MountRequest) -> Response | None:
        owner = await self._store.with_alias(_kind(request), request.params["id"])
        for alias in owner.aliases if owner else ():
            if owner and alias.id == request.params["id"]:
                return Response({**self._shown.alias(alias, owner), "namespace_id": "root"})
        return None

    async def _write_alias(self, request: MountRequest) -> Response | None:
        self._check_format()
        accessor = fields.string(request.data, "mount_accessor")
        if accessor and self._auth_mount(accessor) is None:
            raise ApiError(400, f'invalid mount accessor "{accessor}"; sys/auth lists the accessors')
        alias_id = request.params.get("id") or fields.string(request.data, "id")
        store = self._store
        done = await store.change(lambda change: writes.alias(store, change, _kind(request), alias_id, request.data))
        return done and Response({"id": done[0].id, "canonical_id": done[1].id})

    async def _delete_alias(self, request: MountRequest) -> None:
        async def plan(change: Change) -> None:
            if owner := await self._store.with_alias(_kind(request), request.params["id"]):
                await writes.remove_alias(self._store, change, owner, request.params["id"])

        await self._store.change(plan)

    async def _lookup(self, request: MountRequest) -> Response | None:
        given_id, name, alias_id, alias_name, accessor = (fields.string(request.data, one.name) for one in _LOOKUP)
        asked = sum(map(bool, (given_id, name, alias_id, alias_name or accessor)))
        if asked != 1:
            conflict = "query parameter conflict; please supply distinct set of query parameters"
            raise ApiError(400, conflict if asked else "query parameter not supplied")
        if bool(alias_name) != bool(accessor):
            raise ApiError(400, "both 'alias_name' and 'alias_mount_accessor' needs to be set")
        kind, store = _kind(request), self._store
        if given_id or name:
            found = await (store.get(kind, given_id) if given_id else store.named(kind, name))
        else:
            found = await (store.with_alias(kind, alias_id) if alias_id else store.known_as(kind, accessor, alias_name))
        return None if found is None else Response(await self._shown.principal(found))


def _with_details(details: dict[str, Any]) -> Response:
    if not details:
        raise ApiError(404)
    return Response({"keys": list(details), "key_info": details})


def _routes(kind: str, own: tuple[Parameter, ...], alias: tuple[Parameter, ...]) -> Iterator[MountRoute]:
    paths = IdentityPaths
    one = {READ: paths._read, UPDATE: paths._write, DELETE: paths._delete}
    one_alias = {READ: paths._read_alias, UPDATE: paths._write_alias, DELETE: paths._delete_alias}
    writing = partial(MountRoute, grants=Grants.POSSIBLY, defines_access=True, read_only=_READ_ONLY)
    yield writing(kind, {UPDATE: paths._write}, f"Create or change one {kind}.", parameters=own)
    yield MountRoute(f"{kind}/id", {LIST: paths._list_ids}, "List the IDs.", parameters=PAGE)
    yield writing(f"{kind}/id/:id", one, f"Read, change or delete one {kind}.", parameters=own)
    # Only the leader keeps its names in memory up to date.
    yield MountRoute(f"{kind}/name", {LIST: paths._list_names}, "List the names.", parameters=PAGE, leader_lists=True)
    yield writing(
        f"{kind}/name/*name", one, f"Read, write or delete one {kind}.", parameters=own, caseless=frozenset({"name"})
    )
    yield writing(f"{kind}-alias", {UPDATE: paths._write_alias}, "Create or change an alias.", parameters=alias)
    yield MountRoute(f"{kind}-alias/id", {LIST: paths._list_aliases}, "List the aliases.", parameters=PAGE)
    yield writing(f"{kind}-alias/id/:id", one_alias, "Read, change or delete an alias.", parameters=alias)
    yield MountRoute(f"lookup/{kind}", {UPDATE: paths._lookup}, f"Find one {kind}.", parameters=_LOOKUP)


IdentityPaths.routes = Routes(*_routes("entity", _ENTITY, _ENTITY_ALIAS), *_routes("group", _GROUP, _GROUP_ALIAS))
