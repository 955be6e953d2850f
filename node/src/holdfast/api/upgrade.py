# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/storage/raft/upgrade`, which finish an upgrade and report what that grants."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial
from typing import Any

from holdfast.api.raft import cluster_of, raft_route
from holdfast.api.released_paths import is_new
from holdfast.auth.types import AuthMethod
from holdfast.core.core import HoldfastCore
from holdfast.core.endpoints import policy_endpoints
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.paths import Paths
from holdfast.core.policy.acl import Rule
from holdfast.core.policy.gains import Gain, already_grants, gains
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Grants, Parameter
from holdfast.logical.response import Operation, Response, denied

_PATHS_IN_SUMMARY = 4


def _described(gain: Gain) -> dict[str, Any]:
    by_path: dict[str, list[str]] = {}
    for one in sorted(gain.endpoints, key=lambda one: one.grants is Grants.NEVER):
        by_path.setdefault(one.path, []).append(one.operation.value)
    allows = [f"{', '.join(operations)} on {path}" for path, operations in by_path.items()]
    more = [f"{len(allows) - _PATHS_IN_SUMMARY} more paths"] if len(allows) > _PATHS_IN_SUMMARY else []
    return {"path": gain.rule, "allows": allows, "summary": "; ".join(allows[:_PATHS_IN_SUMMARY] + more)}


async def _held_together(state: UnsealedState) -> set[frozenset[str]]:
    """Return each combination of policies that a token, user or role has."""
    found = await state.tokens.revocations.policy_sets()
    for mount in list(state.mounts.auth.values()):
        if isinstance(mount.engine, AuthMethod):
            found |= {frozenset(names) async for names in mount.engine.policy_sets()}
    return found


async def _widened_policies(routes: Sequence[Route], paths: Paths, state: UnsealedState) -> list[dict[str, Any]]:
    """Return the policies that gain a right with the paths that the previous data format lacks."""
    endpoints = list(policy_endpoints(routes, state.mounts, is_new))
    rules = {name: await state.policies.rules(name) for name in await state.policies.names() if name != "root"}

    def gained(own: Sequence[Rule]) -> list[Gain]:
        return list(gains(own, endpoints, paths))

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
        data["policies"] = await _widened_policies(routes, core.paths, state) if after > before else []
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
