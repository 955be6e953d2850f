# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/storage/raft/upgrade`, which finish an upgrade and report what that grants."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from holdfast.api.raft import cluster_of, raft_route
from holdfast.api.released_paths import first_format
from holdfast.auth.types import AuthMethod
from holdfast.core.core import HoldfastCore
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.paths import Paths
from holdfast.core.policy.acl import Rule
from holdfast.core.policy.gains import Endpoint, Gain, already_grants, gains
from holdfast.core.request import AuthRequirement, Request
from holdfast.core.router import Route
from holdfast.core.upgrade_guard import IDENTITY_FORMAT
from holdfast.logical import fields
from holdfast.logical.path_spec import Grants, Parameter, PathSpec
from holdfast.logical.response import Operation, Response, denied

_PATHS_IN_SUMMARY = 4


def _endpoints(routes: Sequence[Route], state: UnsealedState, before: int, after: int) -> Iterator[Endpoint]:
    """Yield all that a policy can allow on the built-in routes and the present mounts. `new` is for an upgrade."""
    specs: list[tuple[str, str, PathSpec[Any]]] = [
        ("", "", route) for route in routes if route.token is AuthRequirement.REQUIRED and not route.mounted
    ]
    for mount in state.mounts.all():
        rows = mount.engine.routes.rows if mount.engine else ()
        specs += ((mount.entry.prefix, mount.entry.type, row) for row in rows if not (row.login or row.public))
    for prefix, kind, spec in specs:
        for operation in spec.handlers:
            since = first_format(kind, spec.path, operation)
            grants = spec.grants if operation is Operation.UPDATE else Grants.NEVER
            if since <= after:
                yield Endpoint(prefix + spec.path, operation, operation in spec.sudo, grants, since > before)


def _described(gain: Gain) -> dict[str, Any]:
    by_path: dict[str, list[str]] = {}
    for one in sorted(gain.endpoints, key=lambda one: one.grants is Grants.NEVER):
        by_path.setdefault(one.path, []).append(one.operation.value)
    allows = [f"{', '.join(operations)} on {path}" for path, operations in by_path.items()]
    allows = allows or ["its capabilities, because its identity template begins to apply"]
    more = [f"{len(allows) - _PATHS_IN_SUMMARY} more paths"] if len(allows) > _PATHS_IN_SUMMARY else []
    return {"path": gain.rule, "allows": allows, "summary": "; ".join(allows[:_PATHS_IN_SUMMARY] + more)}


async def _held_together(state: UnsealedState) -> set[frozenset[str]]:
    """Return each combination of policies that a token, user or role has."""
    found = await state.tokens.revocations.policy_sets()
    for mount in list(state.mounts.auth.values()):
        if isinstance(mount.engine, AuthMethod):
            found |= {frozenset(names) async for names in mount.engine.policy_sets()}
    return found


async def _widened_policies(
    routes: Sequence[Route], paths: Paths, state: UnsealedState, before: int, after: int
) -> list[dict[str, Any]]:
    """Return the policies that gain a right when the data format rises from `before` to `after`."""
    endpoints = list(_endpoints(routes, state, before, after))
    rules = {name: await state.policies.rules(name) for name in await state.policies.names() if name != "root"}

    def gained(own: Sequence[Rule]) -> list[Gain]:
        return list(gains(own, endpoints, paths, new_templates=before < IDENTITY_FORMAT <= after))

    def escalates(names: frozenset[str]) -> bool:
        held = {name: rules[name] for name in names if name in rules}
        together = [rule for own in held.values() for rule in own]
        return not already_grants(held, endpoints, paths) and any(gain.grants for gain in gained(together))

    found = {name: own for name in rules if (own := await asyncio.to_thread(gained, rules[name]))}
    granting, escalating = {name for name in found if any(gain.grants for gain in found[name])}, set[str]()
    # A policy that could always grant policies may be held only together with one that denies the old ways.
    for names in [*(frozenset({name}) for name in granting), *(await _held_together(state) if granting else ())]:
        if (names & granting) - escalating and await asyncio.to_thread(escalates, names):
            escalating |= names & granting
    return [
        {"name": name, "can_grant_policies": name in escalating, "rules": list(map(_described, own))}
        for name, own in found.items()
    ]


async def _read(routes: Sequence[Route], core: HoldfastCore, request: Request) -> Response:
    cluster = cluster_of(core)
    servers = {server.node_id: server.reads for server in cluster.servers()}
    before, after = cluster.format, min(servers.values())
    data: dict[str, Any] = {"format": before, "next_format": after, "servers": servers}
    if fields.boolean(request.data, "policies"):
        if not {"update", "root"} & set(request.permissions().capabilities(request.path)):
            raise denied(by_policy=True)  # A token for monitoring must not read the rules of policies.
        state = core.unsealed()
        data["policies"] = await _widened_policies(routes, core.paths, state, before, after) if after > before else []
    return Response(data)


async def _finish(core: HoldfastCore, _: Request) -> None:
    await cluster_of(core).finish_upgrade()


def route(others: Sequence[Route]) -> Route:
    """Return the route for upgrades. It compares policies with the `others`."""
    return raft_route(
        "upgrade",
        {Operation.READ: partial(_read, others), Operation.UPDATE: _finish},
        "Read the data format and the highest format that each server supports. A write finishes an upgrade, after "
        "which rollback to versions without the new format is impossible.",
        Parameter("policies", "bool", "In a read, also list the policies that gain a right. This needs update too."),
    )
