# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The cluster report that the module raft_info returns."""

from __future__ import annotations

import contextlib
import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api import token as api_token
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import ClusterView, Node, role_of
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import RAFT, Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Forbidden, RaftError, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._raft.membership import patient_view

UNKNOWN = (
    "; this cluster does not know that token: it was revoked, has expired, or is another cluster's. Give another one (token_file; for "
    "playbooks holdfast_token_file or BAO_TOKEN)"
)
AUTOPILOT_TIMEOUT_S = 3.0  # seconds to wait for autopilot, which restarts with each leader; wasted if autopilot is off


def member_rows(view: ClusterView, nodes: list[Node]) -> list[dict[str, object]]:
    """Return one row per member. The applied index comes from the member itself, or from autopilot if it is unreachable."""
    own = {node.url: node.applied_index for node in nodes if node.reachable}
    rows = []
    for server in view.servers:
        index = own.get(server.api_address.rstrip("/"))
        rows.append(
            {
                "node_id": server.node_id,
                "address": server.address,
                "api_address": server.api_address,
                "state": server.state,
                "voter": server.voter,
                "role": role_of(server),
                "healthy": server.healthy,
                "applied_index": server.last_index if index is None else index,
            }
        )
    return rows


def tolerance_of(view: ClusterView, nodes: list[Node]) -> int:
    """Return autopilot's failure tolerance, capped so that a server that can lead remains. A sealed server votes but cannot lead."""
    if view.failure_tolerance is None:
        return -1
    sealed = {node.url for node in nodes if node.reachable and node.sealed}
    able = [server for server in view.voters if server.healthy and server.api_address.rstrip("/") not in sealed]
    # OpenBao and Vault do not report a sealed member's address, so any member without an address may be the sealed one.
    unnamed = len(sealed - {server.api_address.rstrip("/") for server in view.servers})
    able_at_least = len(able) - min(unnamed, sum(1 for server in able if not server.api_address))
    return max(0, min(view.failure_tolerance, able_at_least - 1))


def lines(rows: list[dict[str, object]]) -> list[str]:
    """Format the member rows as a table with aligned columns."""
    heading = ["node_id", "address", "state", "voter", "applied_index", "healthy", "api_address"]
    table = [heading, *[[str(row[name]) for name in heading] for row in rows]]
    widths = [max(len(cells[column]) for cells in table) for column in range(len(heading))]
    return ["  ".join(cell.ljust(width) for cell, width in zip(cells, widths)).rstrip() for cells in table]


def problems_of(nodes: list[Node], view: ClusterView | None, leader: str, membership_error: str) -> list[str]:
    """Return the problems that an operator should know about, without duplicates."""
    found = [node.error for node in nodes if not node.reachable]
    answering = [node for node in nodes if node.reachable]
    found += [f"{node.url} is not initialised" for node in answering if not node.initialized]
    found += [f"{node.url} is sealed" for node in answering if node.initialized and node.sealed]
    found += [f"{node.url}: {node.seal_warning}" for node in answering if node.seal_warning and not node.sealed]
    found += [f"{node.url} has been removed from its cluster" for node in answering if node.removed]
    if not leader:
        found += ["the cluster has no leader that any address knows", *re.findall("Without a majority.*", membership_error)]
    elif view is None:
        found.append(f"the membership cannot be read: {membership_error}")
    else:
        named = [node.url for node in nodes if not node.reachable or node.sealed]
        found += [f"the server {s.node_id} is not healthy" for s in view.servers if s.healthy is False and s.api_address not in named]
        found += [f"it is not known whether {', '.join(view.unknown)} are healthy: {view.silence}"] if view.unknown and view.unread else []
    return list(dict.fromkeys(found))


def serving(cluster: Cluster, nodes: list[Node]) -> tuple[Client, str, str]:
    """Return a client that can serve cluster requests, the leader's address, and the error from contacting the leader, if any.

    The client is for the leader or, failing that, for a standby that forwards to it. Raises Unreachable if there is neither.
    """
    try:
        leader = cluster.leader()
        return leader, leader.url, ""
    except Unreachable as exc:
        standby = next((node for node in nodes if node.reachable and not node.sealed and node.leader_address), None)
        if standby is None:
            raise
        return Client(standby.url, cluster.settings), standby.leader_address.rstrip("/"), str(exc)


def read(cluster: Cluster, nodes: list[Node], hint: str = "") -> dict[str, t.Any]:
    """Return the status of `nodes` and the membership. If that cannot be read, `membership_error` has the reason and `hint`."""
    result: dict[str, t.Any] = {
        "nodes": [node.as_dict() for node in nodes],
        "initialized": any(node.initialized for node in nodes),
        "sealed": [node.url for node in nodes if node.reachable and node.sealed],
        "not_answering": [node.url for node in nodes if not node.reachable],
        "members": [],
        "table": [],
        "failure_tolerance": -1,
        "autopilot": {},
    }
    leader, unled, error, view, known = "", "", "", None, True
    client: Client | None = None
    try:
        client, leader, unled = serving(cluster, nodes)
        api_token.renew(client)
        view = patient_view(lambda: cluster.view_at(client), AUTOPILOT_TIMEOUT_S)
        rows = member_rows(view, nodes)
        result.update(members=rows, table=lines(rows), failure_tolerance=tolerance_of(view, nodes))
        with contextlib.suppress(RaftError):
            result["autopilot"] = dict(client.get(f"{RAFT}/autopilot/configuration").data)
    except Forbidden as exc:
        known = client is None or api_token.is_known(client)
        error = f"{exc}{hint}{'' if known or not cluster.settings.token else UNKNOWN}"
    except RaftError as exc:
        error = unled or f"{exc}{hint}"
    return {
        **result,
        "token_known": known,
        "leader": leader,
        "membership_error": error,
        "problems": problems_of(nodes, view, leader, error),
    }
