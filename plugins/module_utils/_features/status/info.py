# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The requests that find a cluster's state."""

from __future__ import annotations

import contextlib
import dataclasses
import http
import time
import typing as t
from concurrent.futures import ThreadPoolExecutor

from ..._base.errors import ApiError, Forbidden, NotFound, NotPossible, RaftError, Unreachable
from ..._cluster import token as api_token
from ..._cluster.models import ClusterView, Node
from ..._cluster.raft.membership import patient_view
from ..._cluster.session import RAFT, Cluster, read_nodes, try_node
from ..._cluster.split_brain import after_election
from ..._cluster.workers import for_each
from ..._host.probing import Check, Probes
from ..._http.client import Client, Settings
from . import mounts, probes
from .evidence import Observation, Probe
from .state import ClusterState

FORWARDING_TIMEOUT_S = 3.0
AUTOPILOT_TIMEOUT_S = 3.0  # seconds to wait for autopilot, which restarts with each leader; wasted if autopilot is off


def serving(cluster: Cluster, nodes: list[Node]) -> tuple[Client, str, str]:
    """Return a client for cluster requests, the leader's address, and any error from contacting the leader.

    The client is for the leader or, failing that, for a standby that forwards to it. Raises Unreachable if there is
    neither.
    """
    try:
        leader = cluster.leader()
        return leader, leader.url, ""
    except Unreachable as exc:
        for node in nodes:
            if node.reachable and not node.sealed and node.leader_address:
                return Client(node.url, cluster.settings), node.leader_address, str(exc)
        raise


def read(
    urls: t.Sequence[str],
    settings: Settings,
    hint: str = "",
    probe: bool = True,
    read_metrics: bool = False,
    timeout: float = 0,
    verify_keys: t.Callable[[Client], dict[str, t.Any]] | None = None,
    mount_scope: mounts.Scope = "all",
) -> ClusterState:
    """Return the status of each address, the membership and the results of the checks.

    - `hint`: is added to the error if the membership cannot be read.
    - `probe`: whether to run the extra checks of a diagnosis. `read_metrics`: whether they include metrics, snapshots,
      CAs and the servers' files.
    - `timeout`: seconds to wait for a server's status, if that is shorter than the timeout of `settings`.
    - `verify_keys`: returns the entry `stored_keys` for a leader.
    - `mount_scope`: how much of the mounts the extra checks read.
    """
    urls = [url.rstrip("/") for url in urls]
    short = dataclasses.replace(settings, timeout=min(settings.timeout, timeout or settings.timeout))
    # Both wait for an unreachable host, so they run at the same time. Only a request knows the way through a proxy.
    with ThreadPoolExecutor(max_workers=len(urls)) as pool:
        listeners = {}
        if probe and not settings.use_proxy:
            listeners = {url: pool.submit(probes.listener, url, short) for url in urls}
        nodes = after_election(read_nodes(urls, short), short)
    if listeners:
        ports = {node.url: listeners[node.url].result() for node in nodes}
    else:
        ports = {node.url: probes.from_port_state(node.port_state) for node in nodes}
    if short.timeout < settings.timeout and all(ports[node.url].port == "open" and node.silent for node in nodes):
        # No host is dead, so the network or this machine may just be slow.
        return read(urls, settings, hint, probe, read_metrics, verify_keys=verify_keys, mount_scope=mount_scope)
    cluster_id = examined_cluster(nodes, settings)
    cluster = _cluster(nodes, cluster_id, settings)
    observed = Observation(time.time(), cluster_id, probes=ports, login_error=settings.login_error)
    outcomes = Probes()
    observed, leader = _read_membership(observed, cluster, nodes, short, hint, outcomes)
    if probe:
        observed = probes.examine(observed, cluster, nodes, short.timeout, read_metrics, outcomes, mount_scope)
    if probe and settings.use_proxy:
        outcomes.not_checked.append(Check("certificates and advertised addresses", "use_proxy is set"))
    elif probe:
        outcomes.not_checked += probes.unread_certificates(nodes, ports)
    stored_keys = {}
    if verify_keys:
        with outcomes.attempt("a snapshot and the stored keys"):
            if observed.view is None:
                raise NotPossible(probes.NO_MEMBERSHIP)
            stored_keys = verify_keys(_leader_client(leader.url, nodes, observed, settings))
            if stored_keys["snapshot_error"]:
                outcomes.failed.append(Check("a snapshot", stored_keys["snapshot_error"]))
    if observed.view and outcomes.not_checked and _has_token_ended(cluster):  # It has ended during the checks.
        outcomes.failed.append(Check("the token", api_token.ENDED))
    failures = [str(check) for check in outcomes.failed]
    observed = dataclasses.replace(observed, failed_probes=failures, not_checked=outcomes.not_checked)
    return ClusterState(nodes, observed, leader.url, leader.autopilot, leader.knows_token, stored_keys)


def _has_token_ended(cluster: Cluster) -> bool:
    try:
        return not api_token.is_known(cluster.leader(confirm=False))
    except Unreachable:
        return False


def read_statuses(urls: t.Sequence[str], settings: Settings) -> list[Node]:
    """Return only the status of each address, which needs no token."""
    nodes = read_nodes([url.rstrip("/") for url in urls], settings)
    return after_election(nodes, settings)


def _leader_client(url: str, nodes: t.Sequence[Node], observed: Observation, settings: Settings) -> Client:
    """Return a client for the leader, whose advertised address `url` may not work from here."""
    for node in nodes:
        if node.is_leader and node.cluster_id in ("", observed.cluster_id):
            return Client(node.url, settings)
    client = Client(url, settings)
    if not try_node(client).reachable:
        raise NotPossible("the leader cannot be reached from here")
    return client


def examined_cluster(nodes: t.Sequence[Node], settings: Settings) -> str:
    """Return the ID of the cluster to report on.

    Of several, that is the one that knows the token, or else the one with most servers.
    """
    cluster_ids = [node.cluster_id for node in nodes if node.cluster_id]
    if len(set(cluster_ids)) > 1 and settings.token:
        leaders = (node for node in nodes if node.is_leader and not settings.refuses(node.url))
        ids_of_token = [node.cluster_id for node in leaders if api_token.is_known(Client(node.url, settings))]
        cluster_ids = ids_of_token or cluster_ids
    return max(cluster_ids, key=cluster_ids.count, default="")


def _cluster(nodes: t.Sequence[Node], cluster_id: str, settings: Settings) -> Cluster:
    """Return a cluster that asks the known leader first, and that waits for no address which has just failed."""
    candidates = [node for node in nodes if node.cluster_id in ("", cluster_id)]
    candidates.sort(key=lambda node: not node.is_leader)
    cluster = Cluster([node.url for node in candidates], settings)
    cluster.failed = {node.url: node.error for node in nodes if not node.reachable}
    return cluster


class _LeaderReport(t.NamedTuple):
    """The leader's address, even if it is not confirmed, and what it reports apart from the membership."""

    url: str
    autopilot: dict[str, t.Any]
    knows_token: bool = True


def _read_membership(
    observed: Observation, cluster: Cluster, nodes: list[Node], short: Settings, hint: str, outcomes: Probes
) -> tuple[Observation, _LeaderReport]:
    """Add the leader and the membership, or the reason why they are unknown.

    Also return the result's entries that come with them.
    """
    no_leader = _LeaderReport("", autopilot={})
    cluster_nodes = [node for node in nodes if node.url in cluster.urls]
    try:
        client, leader_url, leader_error = serving(cluster, cluster_nodes)
    except RaftError as exc:
        return dataclasses.replace(observed, membership_error=f"{exc}{hint}"), no_leader
    leader = _LeaderReport(leader_url, autopilot={})

    if leader_error:
        port_is_open = observed.probes.get(leader_url, Probe()).port == "open"
        unsealed_nodes = [node for node in nodes if not node.sealed]
        if not port_is_open:
            # A standby also names a dead leader, so only a forwarded request shows that there is one.
            statuses = _ask_through_standbys(cluster_nodes, cluster.settings)
            forwarding = [node for node, status in statuses.items() if status == http.HTTPStatus.OK]
            if forwarding:
                client = Client(forwarding[0].url, short)
                leader_url = forwarding[0].leader_address
                leader = leader._replace(url=leader_url)
            elif len(unsealed_nodes) <= len(nodes) / 2:
                is_denied = http.HTTPStatus.FORBIDDEN in statuses.values()
                observed = dataclasses.replace(observed, membership_error=leader_error, may_have_leader=is_denied)
                return observed, leader
        if any(node.url == leader_url and node.reachable for node in nodes):
            # It leads in Raft, but is not active. A standby of OpenBao would still serve reads, and so hide the outage.
            return dataclasses.replace(observed, membership_error=leader_error), no_leader
        client = Client(client.url, short)
    else:
        observed = dataclasses.replace(observed, leader=leader_url)

    try:
        view = patient_view(lambda: cluster.view_at(client), min(AUTOPILOT_TIMEOUT_S, short.timeout))
        if not view.unknown and not view.is_settled:
            view = patient_view(lambda: cluster.view_at(client), AUTOPILOT_TIMEOUT_S, settled=True)
    except RaftError as exc:
        error = leader_error or f"{exc}{hint}"
        status = exc.status if isinstance(exc, ApiError) else 0
        if isinstance(exc, Forbidden):  # Only a leader can deny a request.
            leader = leader._replace(knows_token=api_token.is_known(client))
            error = f"{exc}{hint}"
            if cluster.settings.token and not leader.knows_token:
                error += f"; {api_token.ENDED}"
            observed = dataclasses.replace(observed, leader=leader_url)
        return dataclasses.replace(observed, membership_error=error, membership_status=status), leader

    has_addresses = any(server.api_address for server in view.servers)  # Only an active server has them.
    if leader_error and not view.unlisted and not has_addresses:
        return dataclasses.replace(observed, membership_error=leader_error), no_leader

    api_token.renew(client)
    # No rule needs these settings, so a missing permission or feature is not worth a note.
    with outcomes.attempt("autopilot's settings"), contextlib.suppress(Forbidden, NotFound):
        leader.autopilot.update(client.get(f"{RAFT}/autopilot/configuration", ok=(200, 204)).data)
    token_ttl = None
    with outcomes.attempt("the token's lifetime"):
        token_ttl = api_token.time_left(client)
    outcomes.not_checked += _denied_parts(view)
    outcomes.failed += [Check("the members", error) for error in view.errors]
    return dataclasses.replace(observed, leader=leader_url, view=view, token_ttl=token_ttl), leader


def _ask_through_standbys(nodes: t.Sequence[Node], settings: Settings) -> dict[Node, int]:
    """Send each standby a request that only a leader can serve. Return each status, or 0 if there is no response."""
    settings = dataclasses.replace(settings, timeout=min(settings.timeout, FORWARDING_TIMEOUT_S))

    def ask(node: Node) -> int:
        try:
            return Client(node.url, settings).get("sys/ha-status").status
        except ApiError as exc:
            return exc.status
        except Unreachable:
            return 0

    standbys = [node for node in nodes if node.reachable and not node.sealed and node.leader_address]
    return dict(zip(standbys, for_each(standbys, ask)))


def _denied_parts(view: ClusterView) -> list[Check]:
    """Describe the parts of the membership that the token may not read."""
    parts = []
    if view.unread:
        parts.append(Check("autopilot's view", view.unread))
    if view.unlisted:
        parts.append(Check("the members' API addresses", view.unlisted))
    return parts
