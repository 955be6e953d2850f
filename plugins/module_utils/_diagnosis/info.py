# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The cluster report that the module raft_info returns."""

from __future__ import annotations

import contextlib
import dataclasses
import time
import typing as t
from concurrent.futures import ThreadPoolExecutor

from ansible_collections.holdfast.raft.plugins.module_utils._api import token as api_token
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import ClusterView, Node, role_of
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import RAFT, Cluster, read_nodes
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis import probes
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.evidence import (
    Evidence,
    Expected,
    Observation,
    Probe,
)
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.finding import Shell
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.rules import diagnose
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, Forbidden, RaftError, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST
from ansible_collections.holdfast.raft.plugins.module_utils._raft.membership import patient_view
from ansible_collections.holdfast.raft.plugins.module_utils._text import aligned

UNKNOWN = (
    "; this cluster does not know that token: it was revoked, has expired, or is another cluster's. Give another one "
    "(token_file; for playbooks holdfast_token_file or BAO_TOKEN)"
)
AUTOPILOT_TIMEOUT_S = 3.0  # seconds to wait for autopilot, which restarts with each leader; wasted if autopilot is off


def member_rows(view: ClusterView, nodes: list[Node]) -> list[dict[str, object]]:
    """Return one row per member.

    The applied index comes from the member itself, or from autopilot if it is unreachable.
    """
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
    """Return autopilot's failure tolerance, reduced by the faults that autopilot has not noticed.

    A sealed holdfast server votes but cannot lead. A sealed OpenBao or Vault server does neither.
    """
    if view.failure_tolerance is None:
        return -1
    sealed = {node.url for node in nodes if node.reachable and node.sealed}
    able = [server for server in view.voters if server.healthy and server.api_address.rstrip("/") not in sealed]
    # OpenBao and Vault do not report a sealed member's address, so any member without an address may be the sealed one.
    unnamed = len(sealed - {server.api_address.rstrip("/") for server in view.servers})
    able_at_least = len(able) - min(unnamed, sum(1 for server in able if not server.api_address))
    sealed_votes = any(node.product == HOLDFAST.name for node in nodes)
    voting = sum(1 for server in view.voters if not server.behind) if sealed_votes else able_at_least
    return max(0, min(view.failure_tolerance, able_at_least - 1, voting - view.majority))


def lines(rows: list[dict[str, object]]) -> list[str]:
    """Format the member rows as a table with aligned columns."""
    heading = ["node_id", "address", "state", "voter", "applied_index", "healthy", "api_address"]
    return aligned([heading, *[[str(row[name]) for name in heading] for row in rows]])


def serving(cluster: Cluster, nodes: list[Node]) -> tuple[Client, str, str]:
    """Return a client that can serve cluster requests, the leader's address, and the error from contacting the leader,
    if any.

    The client is for the leader or, failing that, for a standby that forwards to it. Raises Unreachable if there is
    neither.
    """
    try:
        leader = cluster.leader()
        return leader, leader.url, ""
    except Unreachable as exc:
        standby = next((node for node in nodes if node.reachable and not node.sealed and node.leader_address), None)
        if standby is None:
            raise
        return Client(standby.url, cluster.settings), standby.leader_address.rstrip("/"), str(exc)


def read(
    urls: t.Sequence[str],
    settings: Settings,
    hint: str = "",
    probe: bool = True,
    read_metrics: bool = False,
    timeout: float = 0,
) -> dict[str, t.Any]:
    """Return the status of each address, the membership and the findings.

    - `hint`: is added to the error if the membership cannot be read.
    - `probe`: whether to run the extra checks of a diagnosis. `read_metrics`: whether they include metrics, snapshots
      and CAs.
    - `timeout`: seconds to wait for a server's status, if that is shorter than the timeout of `settings`.
    """
    urls = [url.rstrip("/") for url in urls]
    short = dataclasses.replace(settings, timeout=min(settings.timeout, timeout or settings.timeout))
    # Both wait for an unreachable host, so they run at the same time. Only a request knows the way through a proxy.
    with ThreadPoolExecutor(max_workers=len(urls)) as pool:
        listeners = {url: pool.submit(probes.listener, url, short) for url in urls if probe and not settings.use_proxy}
        nodes = read_nodes(urls, short)
    ports = {node.url: listeners[node.url].result() if listeners else probes.from_status(node) for node in nodes}
    if short.timeout < settings.timeout and all(ports[node.url].port == "open" and node.silent for node in nodes):
        # No host is dead, so the network or this machine may just be slow.
        return read(urls, settings, hint, probe, read_metrics)
    cluster_id = examined_cluster(nodes, settings)
    cluster = _cluster(nodes, cluster_id, settings)
    observed, result = _read_membership(Observation(time.time(), cluster_id, probes=ports), cluster, nodes, short, hint)
    if probe:
        observed = probes.examine(observed, cluster, nodes, short.timeout, read_metrics)
    if probe and settings.use_proxy:
        observed = dataclasses.replace(
            observed, not_checked=[*observed.not_checked, "certificates and advertised addresses: use_proxy is set"]
        )
    evidence = Evidence(observed, nodes, [Expected(node.url) for node in nodes])
    findings = diagnose(evidence)
    rows = member_rows(observed.view, nodes) if observed.view else []
    return {
        **result,
        "nodes": [node.as_dict() for node in nodes],
        "initialized": any(node.initialized for node in nodes),
        "sealed": [node.url for node in nodes if node.reachable and node.sealed],
        "not_answering": [node.url for node in nodes if not node.reachable],
        "members": rows,
        "table": lines(rows) if observed.view else [],
        "failure_tolerance": tolerance_of(observed.view, nodes) if observed.view else -1,
        "membership_error": observed.membership_error,
        "findings": [finding.as_dict(Shell()) for finding in findings],
        "problems": [finding.cause for finding in findings if finding.severity == "problem"],
        "not_checked": list(observed.not_checked),
        "observed": dataclasses.asdict(observed),
    }


def examined_cluster(nodes: t.Sequence[Node], settings: Settings) -> str:
    """Return the ID of the cluster to report on.

    Of several, that is the one that knows the token, or else the one with most servers.
    """
    found = [node.cluster_id for node in nodes if node.cluster_id]
    if len(set(found)) > 1 and settings.token:
        leaders = (node for node in nodes if node.is_leader and not settings.refuses(node.url))
        found = [node.cluster_id for node in leaders if api_token.is_known(Client(node.url, settings))] or found
    return max(found, key=found.count, default="")


def _cluster(nodes: t.Sequence[Node], cluster_id: str, settings: Settings) -> Cluster:
    """Return a cluster that asks the known leader first, and that waits for no address which has just failed."""
    ours = [node for node in nodes if node.cluster_id in ("", cluster_id)]
    cluster = Cluster([node.url for node in sorted(ours, key=lambda node: not node.is_leader)], settings)
    cluster.failed = {node.url: node.error for node in nodes if not node.reachable}
    return cluster


def _read_membership(
    observed: Observation, cluster: Cluster, nodes: list[Node], short: Settings, hint: str
) -> tuple[Observation, dict[str, t.Any]]:
    """Add the leader and the membership, or the reason why they are unknown.

    Also return the result's entries that come with them.
    """
    result: dict[str, t.Any] = {"leader": "", "autopilot": {}, "token_known": True}
    try:
        client, result["leader"], unconfirmed = serving(cluster, [node for node in nodes if node.url in cluster.urls])
    except RaftError as exc:
        return dataclasses.replace(observed, membership_error=f"{exc}{hint}"), result
    if not unconfirmed:
        observed = dataclasses.replace(observed, leader=result["leader"])
    elif observed.probes.get(result["leader"], Probe()).port != "open" and 2 * sum(
        not node.sealed for node in nodes
    ) <= len(nodes):
        # The standby still names its dead leader.
        return dataclasses.replace(observed, membership_error=unconfirmed), result
    elif any(node.url == result["leader"] and node.reachable for node in nodes):
        # It leads in Raft, but is not active. A standby of OpenBao would still serve reads, and so hide the outage.
        return dataclasses.replace(observed, membership_error=unconfirmed), {**result, "leader": ""}
    else:
        client = Client(client.url, short)
    try:
        view = patient_view(lambda: cluster.view_at(client), min(AUTOPILOT_TIMEOUT_S, short.timeout))
    except RaftError as exc:
        error, status = unconfirmed or f"{exc}{hint}", exc.status if isinstance(exc, ApiError) else 0
        if isinstance(exc, Forbidden):  # Only a leader can deny a request.
            result["token_known"] = api_token.is_known(client)
            error = f"{exc}{hint}{'' if result['token_known'] or not cluster.settings.token else UNKNOWN}"
            observed = dataclasses.replace(observed, leader=result["leader"])
        return dataclasses.replace(observed, membership_error=error, membership_status=status), result
    # Only an active server has them.
    if unconfirmed and not view.unlisted and not any(server.api_address for server in view.servers):
        return dataclasses.replace(observed, membership_error=unconfirmed), {**result, "leader": ""}
    api_token.renew(client)
    with contextlib.suppress(RaftError):
        result["autopilot"] = dict(client.get(f"{RAFT}/autopilot/configuration").data)
    denied = [
        f"{what}: {error}"
        for what, error in (("autopilot's view", view.unread), ("the members' API addresses", view.unlisted))
        if error
    ]
    return dataclasses.replace(
        observed, leader=result["leader"], view=view, token_ttl=api_token.time_left(client), not_checked=denied
    ), result
