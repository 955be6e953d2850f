# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks for a rolling restart: whether a server may be restarted, and whether it is back in service."""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api.models import ClusterView, Node, hostport
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import Cluster, read_nodes
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import within
from ansible_collections.holdfast.raft.plugins.module_utils._errors import (
    ApiError,
    Forbidden,
    Refused,
    TimedOut,
    Unreachable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST
from ansible_collections.holdfast.raft.plugins.module_utils._raft.planner import check_restart, inability
from ansible_collections.holdfast.raft.plugins.module_utils._raft.replication import proven

NEXT = "Look at the log of that server and at the playbook status, remove the cause, and run again"


@dataclasses.dataclass(frozen=True)
class ClusterObservation:
    """The state of a cluster at one point in time.

    - `view`: the membership, or None if it cannot be read. `unknown` then gives the reason.
    - `serving`: whether each member is unsealed, or None if it is unreachable.
    - `versions`: the versions of OpenBao and Vault members, which cannot be rolled back once a newer version has led.
    """

    view: ClusterView | None
    serving: t.Mapping[str, bool | None]
    unknown: str = ""
    versions: t.Mapping[str, str] = dataclasses.field(default_factory=dict)

    def way_back(self, node_id: str) -> bool:
        """Return whether the server could be rolled back to its current version after a restart.

        If it is the leader, any other member may take over, so all of their versions count.
        """
        leader = self.view.leader.node_id if self.view and self.view.leader else ""
        leading = [other for other in self.versions if other != leader] if leader == node_id else [leader]
        own = self.versions.get(node_id)
        return not any(self.versions.get(other, own) != own for other in leading)


def observe(
    cluster: Cluster, urls: t.Mapping[str, str], waiter: Waiter | None = None, prove: bool = False, write: bool = True
) -> ClusterObservation:
    """Read the membership and each member's seal status. Raises Forbidden if the token may not read the membership.

    - `urls`: the inventory's API addresses by node ID, which may differ from the cluster's own IDs. Other members are contacted at the
      address that the leader reports.
    - `waiter`: limits the request timeouts.
    - `prove`: mark voters that do not receive the log as unhealthy. With `write`, a new entry is written to test this.
    """
    view, unknown = None, ""
    try:
        view = cluster.view()
    except Forbidden as exc:
        raise Forbidden(f"the token may not read the membership: {exc}", exc.status, exc.url, exc.errors) from exc
    except (Unreachable, ApiError) as exc:
        unknown = str(exc)
    known = {name_of(view, node_id, url): url for node_id, url in urls.items()}
    for server in view.servers if view else ():
        if server.api_address:
            known.setdefault(server.node_id, server.api_address)
    nodes = read_nodes(list(known.values()), within(cluster.settings, waiter) if waiter else cluster.settings)
    if prove and view is not None:
        try:
            view = proven(cluster, view, known, write)
        except (Unreachable, ApiError) as exc:
            view, unknown = None, f"no entry can be written to the log: {exc}"
    asked = dict(zip(known, nodes))
    versions = {node_id: node.version for node_id, node in asked.items() if node.reachable and node.product not in ("", HOLDFAST.name)}
    return ClusterObservation(view, {node_id: unsealed(node) for node_id, node in asked.items()}, unknown, versions)


def name_of(view: ClusterView | None, node_id: str, url: str | None) -> str:
    """Return the cluster's node ID for the server that the inventory calls `node_id`."""
    server = view.meant(node_id, url or "") if view else None
    return server.node_id if server else node_id


def _same_address(configured: str, replicated: str) -> bool:
    """Return whether a configured cluster_addr matches a member's HOST:PORT. An address without a port matches any port."""
    wanted = hostport(configured).lower()
    return wanted in (replicated.lower(), replicated.lower().rpartition(":")[0])


def unsealed(node: Node) -> bool | None:
    """Return whether a server is unsealed, or None if it is unreachable."""
    return node.initialized and not node.sealed if node.reachable else None


def wait_until_dispensable(
    cluster: Cluster, urls: t.Mapping[str, str], node_id: str, waiter: Waiter, write: bool = True
) -> ClusterObservation:
    """Wait until `node_id` can be restarted safely. On timeout, raise Refused with the reason."""

    def read() -> ClusterObservation:
        sight = observe(cluster, urls, waiter, prove=True, write=write)
        server = name_of(sight.view, node_id, urls.get(node_id))
        check_restart(sight.view, sight.serving, server, alone=len(urls) == 1, unknown=sight.unknown)
        _check_last(sight, server)
        return sight

    try:
        return waiter.until(read, lambda sight: True, f"{node_id} to be dispensable", tolerate=(Refused,))
    except TimedOut as exc:
        raise Refused(f"{exc}; nothing more was restarted. {NEXT}") from None


def _check_last(sight: ClusterObservation, node_id: str) -> None:
    """Raise Refused if restarting the leader would hand over to a newer version while another voter is unhealthy.

    Until that handover, the unhealthy voter can still be rolled back.
    """
    leads = sight.view is not None and sight.view.leader is not None and sight.view.leader.node_id == node_id
    if sight.view is None or not leads or sight.way_back(node_id):
        return
    unable = [
        f"{other.node_id} {reason}"
        for other in sight.view.voters
        if other.node_id != node_id and (reason := inability(other, sight.serving))
    ]
    if unable:
        raise Refused(
            f"{node_id} is not restarted: it leads with {sight.versions.get(node_id)}, and no server can be rolled back to that version "
            f"once a newer one has led, so all others have to be healthy first ({', '.join(unable)})"
        )


def wait_until_back(
    cluster: Cluster, urls: t.Mapping[str, str], node_id: str, cluster_addr: str, sealed: bool, waiter: Waiter, write: bool = True
) -> ClusterObservation:
    """Wait until `node_id` is unsealed, healthy and replicated at its configured address. Raises Refused on timeout.

    Every reachable voter must also receive the log. With `sealed`, the server only has to respond.
    """

    def arrived(sight: ClusterObservation) -> str:
        """Return the condition that is not met yet, or "" if the server is back."""
        name = name_of(sight.view, node_id, urls.get(node_id))
        state = sight.serving.get(name)
        if state is None:
            return f"{node_id} does not answer"
        if sealed:
            return ""
        if not state:
            return f"{node_id} is sealed"
        if sight.view is None:
            return sight.unknown
        server = sight.view.get(name)
        if server is None:
            return f"{node_id} is not a member"
        if sight.view.behind:
            return sight.view.behind
        if server.healthy is None:
            return f"{node_id} is not known to be healthy: {sight.view.silence}"
        if not server.healthy:
            return f"{node_id} is not healthy"
        if cluster_addr and not _same_address(cluster_addr, server.address):
            return f"{node_id} is replicated at {server.address}, and its cluster_addr is {cluster_addr}"
        return ""

    try:
        return waiter.until(
            lambda: observe(cluster, urls, waiter, prove=not sealed, write=write),
            lambda sight: not arrived(sight),
            f"{node_id} to be back in service",
            describe=arrived,
        )
    except TimedOut as exc:
        raise Refused(f"{exc}; nothing more was restarted. {NEXT}") from None
