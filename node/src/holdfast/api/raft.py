# SPDX-License-Identifier: Apache-2.0
"""Handlers for cluster membership and autopilot at `sys/storage/raft` (reference/api.md: Membership)."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from holdfast.cluster.rotation import CaRotation
from holdfast.core.core import HoldfastCore
from holdfast.core.lifecycle.autopilot_config import AUTOPILOT_KEY, DURATIONS, autopilot_config, autopilot_dict
from holdfast.core.request import Namespaces, Request
from holdfast.core.router import Handler, Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response, unsupported_path, wrapped
from holdfast.storage.types import ABSENT, RaftMembership, Server

_READ, _UPDATE = Operation.READ, Operation.UPDATE
_NO_DR = (
    "dr_operation_token was ignored: this cluster is not a DR secondary, and the request was authorised by its "
    "X-Vault-Token"
)


def cluster_of(core: HoldfastCore) -> RaftMembership:
    """Return the Raft membership interface. Raises ApiError 404 if this server does not use Raft."""
    if core.cluster is None:
        raise unsupported_path()
    return core.cluster


async def _configuration(core: HoldfastCore, _: Request) -> Response:
    servers = [
        {
            "address": server.address,
            "leader": server.leader,
            "node_id": server.node_id,
            "protocol_version": "3",
            "voter": server.voter,
        }
        for server in cluster_of(core).servers()
    ]
    return Response({"config": {"index": 0, "servers": servers}})


def _server(core: HoldfastCore, node_id: str) -> Server | None:
    return next((server for server in cluster_of(core).servers() if server.node_id == node_id), None)


def _server_id(request: Request) -> str:
    node_id = fields.string(request.data, "server_id")
    if not node_id:
        raise ApiError(400, "no server id provided")
    return node_id


def _known(core: HoldfastCore, request: Request) -> Server:
    node_id = _server_id(request)
    server = _server(core, node_id)
    if server is None:
        raise ApiError(400, f"server {node_id} not found in raft configuration")
    return server


def _only_voter(core: HoldfastCore, node_id: str) -> bool:
    return {server.node_id for server in cluster_of(core).servers() if server.voter} == {node_id}


async def _remove(core: HoldfastCore, request: Request) -> Response | None:
    node_id = _server_id(request)
    dr_token = fields.string(request.data, "dr_operation_token")
    if _only_voter(core, node_id):
        raise ApiError(
            400, f"need at least one voter in configuration: {node_id} is the last one and cannot be removed"
        )
    await cluster_of(core).remove_server(node_id)
    return Response(warnings=[_NO_DR]) if dr_token else None


async def _promote(core: HoldfastCore, request: Request) -> None:
    server = _known(core, request)
    if not server.permanent_non_voter:
        raise ApiError(500, wrapped("server is not a non-voter"))
    await cluster_of(core).promote(server.node_id)


async def _demote(core: HoldfastCore, request: Request) -> None:
    server = _known(core, request)
    if server.permanent_non_voter:
        raise ApiError(500, wrapped("server is already a non-voter"))
    if _only_voter(core, server.node_id):
        raise ApiError(
            400, f"need at least one voter in configuration: {server.node_id} is the last one and cannot be demoted"
        )
    await cluster_of(core).demote(server.node_id)


def _rotation(core: HoldfastCore) -> CaRotation:
    cluster_of(core)
    rotation = core.unsealed().rotation
    assert rotation is not None
    return rotation


async def _read_tls(core: HoldfastCore, _: Request) -> Response:
    return Response(_rotation(core).state())


async def _rotate_tls(core: HoldfastCore, _: Request) -> None:
    await _rotation(core).begin()


async def _state(core: HoldfastCore, _: Request) -> Response | None:
    state = cluster_of(core).autopilot_state()
    if state is None:
        return None
    servers = {
        server.node_id: {
            "address": server.address,
            "healthy": server.healthy,
            "id": server.node_id,
            "last_contact": "-1ns" if server.last_contact is None else fields.format_duration(server.last_contact),
            "last_index": server.last_index,
            "last_term": server.last_term,
            "name": server.node_id,
            # A server seals itself when it stops. Only one that is still connected waits for its keys.
            "node_status": "alive" if server.alive and (server.connected or not server.sealed) else "failed",
            "node_type": server.node_type,
            "sealed": server.sealed,
            "stable_since": datetime.fromtimestamp(server.stable_since, UTC).isoformat().replace("+00:00", "Z"),
            "status": server.status,
            "version": server.version,
        }
        for server in state.servers
    }
    data: dict[str, Any] = {
        "failure_tolerance": state.failure_tolerance,
        "healthy": state.healthy,
        "leader": state.leader,
        "servers": servers,
        "voters": [server.node_id for server in state.servers if server.status in ("leader", "voter")],
    }
    non_voters = [server.node_id for server in state.servers if server.node_type == "non-voter"]
    if non_voters:
        data["non_voters"] = non_voters
    if state.disconnected:
        data["disconnected"] = [list(pair) for pair in state.disconnected]
    return Response(data)


async def _read_autopilot(core: HoldfastCore, _: Request) -> Response:
    config = autopilot_config(await core.unsealed().barrier.get(AUTOPILOT_KEY))
    return Response({**autopilot_dict(config), "disable_upgrade_migration": False})  # Vault always sends this field.


async def _write_autopilot(core: HoldfastCore, request: Request) -> None:
    data = request.data
    barrier = core.unsealed().barrier
    item = await barrier.get(AUTOPILOT_KEY)
    config = autopilot_config(item)
    changes: dict[str, Any] = {}
    for name in DURATIONS:
        if data.get(name) is not None:
            changes[name] = fields.duration(data, name, signed=True)
            if changes[name] <= 0:
                raise ApiError(400, f"{name} must be greater than zero; received: {data[name]}")
    for name in ("max_trailing_logs", "min_quorum"):
        if data.get(name) is not None:
            changes[name] = fields.natural(data, name)
    if changes.get("max_trailing_logs") == 0:
        raise ApiError(400, "max_trailing_logs must be greater than zero; received: 0")
    if data.get("cleanup_dead_servers") is not None:
        changes["cleanup_dead_servers"] = fields.boolean(data, "cleanup_dead_servers")
    config = replace(config, **changes)
    if config.cleanup_dead_servers:
        if config.min_quorum < 3:
            raise ApiError(
                400,
                "min_quorum must be set when cleanup_dead_servers is set and it should at least be 3; "
                f"cleanup_dead_servers: true, min_quorum: {config.min_quorum:#x}",
            )
        if config.dead_server_last_contact_threshold < 60:
            raise ApiError(
                400,
                "dead_server_last_contact_threshold should not be set to less than 1m; received: "
                f"{config.dead_server_last_contact_threshold:g}",
            )
    stored = json.loads(item.value) if item else {}  # Preserve fields that a later version has stored.
    value = json.dumps({**stored, **autopilot_dict(config)}).encode()
    await barrier.transaction({AUTOPILOT_KEY: item.version if item else ABSENT}, {AUTOPILOT_KEY: value})
    cluster_of(core).set_autopilot(config)


_SERVER = (Parameter("server_id", help="node_id of the server."),)
_REMOVE = (
    *_SERVER,
    Parameter("dr_operation_token", help="Ignored with a warning, because there are no DR secondaries."),
)
_AUTOPILOT = (
    Parameter("cleanup_dead_servers", "bool", "Remove servers that are dead; min_quorum must be set."),
    Parameter(
        "last_contact_threshold", "duration", "A server counts as healthy for this long after its last response."
    ),
    Parameter(
        "dead_server_last_contact_threshold", "duration", "An unreachable server counts as dead after this time."
    ),
    Parameter("max_trailing_logs", "int", "How many entries a healthy server may lag behind."),
    Parameter("min_quorum", "int", "Dead server clean-up never leaves fewer voters than this."),
    Parameter("server_stabilization_time", "duration", "A new server must be healthy for this long to become a voter."),
)


def raft_route(path: str, handlers: Mapping[Operation, Handler], summary: str, *parameters: Parameter) -> Route:
    """Return a route below sys/storage/raft."""
    place = "sys/storage/raft/" + path
    return Route(place, handlers, summary, namespaces=Namespaces.ROOT_ONLY, parameters=parameters)


ROUTES = (
    raft_route("configuration", {_READ: _configuration}, "List the servers of the cluster."),
    # Removing the leader moves leadership, and a standby then stops waiting for the old leader's response.
    replace(
        raft_route("remove-peer", {_UPDATE: _remove}, "Remove a server from the cluster.", *_REMOVE), repeatable=True
    ),
    raft_route("promote", {_UPDATE: _promote}, "Make a permanent non-voter a voter.", *_SERVER),
    raft_route("demote", {_UPDATE: _demote}, "Make a voter a permanent non-voter.", *_SERVER),
    raft_route(
        "tls",
        {_READ: _read_tls, _UPDATE: _rotate_tls},
        "Read the cluster port's certificate authorities. A write rotates the CA and all server certificates.",
    ),
    raft_route("autopilot/state", {_READ: _state}, "Read the health of the servers, as the leader sees it."),
    raft_route(
        "autopilot/configuration",
        {_READ: _read_autopilot, _UPDATE: _write_autopilot},
        "Read or change the settings of autopilot.",
        *_AUTOPILOT,
    ),
)
