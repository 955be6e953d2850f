# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks for a rolling restart: whether a server may be restarted, and whether it is back in service."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.address import is_same_address
from ..._base.errors import ApiError, Forbidden, Refused, TimedOut, Unreachable
from ..._base.products import HOLDFAST
from ..._base.versions import without_packaging
from ..._base.waiter import Waiter
from ..models import ClusterView, Node
from ..session import Cluster, check_not_removed, read_nodes
from ..workers import within
from .mixed_versions import correct_health, with_addresses
from .planner import check_restart, inabilities
from .replication import proven

NEXT = "Look at the log of that server and at the playbook status, remove the cause, and run again"


@dataclasses.dataclass(frozen=True)
class ClusterObservation:
    """The state of a cluster at one point in time.

    - `view`: the membership, or None if it cannot be read. `unknown` then gives the reason.
    - `serving`: whether each member is unsealed, or None if it is unreachable.
    - `versions`: the versions of OpenBao and Vault members, which cannot be rolled back once a newer version has led.
    - `nodes`: the status that each member reports.
    """

    view: ClusterView | None
    serving: t.Mapping[str, bool | None]
    unknown: str = ""
    versions: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    nodes: t.Mapping[str, Node] = dataclasses.field(default_factory=dict)

    def way_back(self, node_id: str, installed_version: str = "") -> bool:
        """Return whether the server `node_id` could return to its current version if an upgrade of it failed.

        OpenBao and Vault cannot once the leader runs another version. If the server is the leader, any other member may
        take over, so all of their versions count. `installed_version` stands in if the server does not respond.
        """
        if node_id == self.leader_id:
            possible_leaders = [other for other in self.versions if other != node_id]
        else:
            possible_leaders = [self.leader_id]
        versions = {member: without_packaging(version) for member, version in self.versions.items()}
        version = versions.get(node_id) or without_packaging(installed_version)
        return all(versions.get(other, version) == version for other in possible_leaders)

    @property
    def leader_id(self) -> str:
        """Return the leader's node ID, or "" if it is unknown."""
        return self.view.leader_id if self.view else ""


def observe(
    cluster: Cluster, urls: t.Mapping[str, str], waiter: Waiter | None = None, prove: bool = False, write: bool = True
) -> ClusterObservation:
    """Read the membership and each member's seal status. Raises Forbidden if the token may not read the membership.

    - `urls`: the inventory's API addresses by node ID, which may differ from the cluster's own IDs. Other members are
      contacted at the address that the leader reports.
    - `waiter`: limits the request timeouts.
    - `prove`: mark voters that do not receive the log as unhealthy. With `write`, a new entry is written to test this.
    """
    view = None
    error = ""
    try:
        view = cluster.view()
    except Forbidden as exc:
        exc.args = (f"the token may not read the membership: {exc}",)
        raise
    except (Unreachable, ApiError) as exc:
        error = str(exc)
    if view is not None:
        view = _with_unlisted_members(cluster, view, urls, waiter)
    member_urls = {name_of(view, node_id, url): url for node_id, url in urls.items()}
    if view:
        for server in view.servers:
            if server.api_address:
                member_urls.setdefault(server.node_id, server.api_address)
    if prove and view is not None:
        try:
            view = proven(cluster, view, member_urls, write)
        except (Unreachable, ApiError) as exc:
            view = None
            error = f"no entry can be written to the log: {exc}"

    # This comes last, because the test of the log leaves out a server that has just failed.
    settings = within(cluster.settings, waiter) if waiter else cluster.settings
    nodes = dict(zip(member_urls, read_nodes(list(member_urls.values()), settings)))
    if view is not None:
        view = correct_health(view, nodes)
    serving = {}
    versions = {}
    for node_id, node in nodes.items():
        serving[node_id] = unsealed(node)
        if node.reachable and node.product not in ("", HOLDFAST.name):
            versions[node_id] = node.version
    return ClusterObservation(view, serving, error, versions, nodes)


def _with_unlisted_members(
    cluster: Cluster, view: ClusterView, urls: t.Mapping[str, str], waiter: Waiter | None
) -> ClusterView:
    """Return `view` with the API addresses of the servers in `urls` that match no member for lack of heartbeats."""
    unmatched_urls = [url for node_id, url in urls.items() if view.meant(node_id, url) is None]
    if not unmatched_urls or all(server.api_address for server in view.servers):
        return view
    settings = within(cluster.settings, waiter) if waiter else cluster.settings
    all_urls = list(dict.fromkeys([*unmatched_urls, *cluster.urls]))
    return with_addresses(view, read_nodes(all_urls, settings))


def name_of(view: ClusterView | None, node_id: str, url: str | None) -> str:
    """Return the cluster's node ID for the server that the inventory calls `node_id`."""
    server = view.meant(node_id, url or "") if view else None
    return server.node_id if server else node_id


def unsealed(node: Node) -> bool | None:
    """Return whether a server is unsealed, or None if it is unreachable."""
    if not node.reachable:
        return None
    return node.initialized and not node.sealed


def wait_until_dispensable(
    cluster: Cluster, urls: t.Mapping[str, str], node_id: str, waiter: Waiter, write: bool = True
) -> ClusterObservation:
    """Wait until `node_id` can be restarted safely. On timeout, raise Refused with the reason."""

    def read() -> ClusterObservation:
        observed = observe(cluster, urls, waiter, prove=True, write=write)
        server = name_of(observed.view, node_id, urls.get(node_id))
        check_restart(observed.view, observed.serving, server, alone=len(urls) == 1, unknown=observed.unknown)
        _check_last(observed, server)
        return observed

    try:
        return waiter.retry(read, f"{node_id} to be dispensable", tolerate=(Refused,))
    except TimedOut as exc:
        raise Refused(f"{exc}; nothing more was restarted. {NEXT}") from exc


def _check_last(observed: ClusterObservation, node_id: str) -> None:
    """Raise Refused if restarting the leader `node_id` could let a newer version lead while a voter is unhealthy.

    That voter can be rolled back to the old version only until a newer one has led.
    """
    if observed.view is None or observed.leader_id != node_id or observed.way_back(node_id):
        return
    unable = inabilities(observed.view.without(node_id).voters, observed.serving)
    if unable:
        raise Refused(
            f"{node_id} is not restarted: it is the leader and runs {observed.versions.get(node_id)}, "
            "and no server can be rolled back to that version "
            f"once a newer one has led, so all others have to be healthy first ({', '.join(unable)})"
        )


def wait_until_back(
    cluster: Cluster,
    urls: t.Mapping[str, str],
    node_id: str,
    cluster_addr: str,
    sealed: bool,
    waiter: Waiter,
    write: bool = True,
) -> ClusterObservation:
    """Wait until `node_id` is unsealed, healthy and replicated at its configured address. Raises Refused on timeout.

    Every reachable voter must also receive the log. With `sealed`, the server only has to respond.
    """

    def obstacle(observed: ClusterObservation) -> str:
        """Return why the restarted server is not back in service yet, such as "n1 is sealed", or "" if it is back."""
        name = name_of(observed.view, node_id, urls.get(node_id))
        is_unsealed = observed.serving.get(name)
        if is_unsealed is None:
            return f"{node_id} does not respond"
        if sealed:
            return ""
        check_not_removed(observed.nodes[name])
        if not is_unsealed:
            return f"{node_id} is sealed"
        if observed.view is None:
            return observed.unknown
        server = observed.view.get(name)
        if server is None:
            return f"{node_id} is not a member"
        if observed.view.behind:
            return observed.view.behind
        if server.healthy is None:
            return f"{node_id} is not known to be healthy: {observed.view.silence}"
        if not server.healthy:
            return f"{node_id} is not healthy"
        if cluster_addr and not is_same_address(cluster_addr, server.address):
            return f"{node_id} is replicated at {server.address}, and its cluster_addr is {cluster_addr}"
        return ""

    try:
        return waiter.until(
            lambda: observe(cluster, urls, waiter, prove=not sealed, write=write),
            lambda observed: not obstacle(observed),
            f"{node_id} to be back in service",
            describe=obstacle,
        )
    except TimedOut as exc:
        raise Refused(f"{exc}; nothing more was restarted. {NEXT}") from exc
