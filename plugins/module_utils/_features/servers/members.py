# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks that a run's joins can succeed, and that its restarts keep the quorum. This module does no I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import Refused
from ..._base.symptoms import UNREACHED
from ..._cluster.models import NON_VOTER, VOTER, Node, Server
from ..._cluster.raft.join_checks import taken
from ..._cluster.raft.planner import check_restart, plan
from ..._cluster.raft.restart_check import ClusterObservation, name_of
from .work import UNCHANGED, Host, Work


def check_joins(work: Work, observed: ClusterObservation, leave_sealed: bool) -> None:
    """Raise Refused if a join cannot succeed.

    That is the case if the cluster has no leader and the run unseals no server that could become one, or if a joining
    server has the node ID of an existing voter.
    """
    unseals_servers = work.sealed and not leave_sealed
    expects_leader = observed.view is not None or work.unformed or unseals_servers
    if work.joining and not expects_leader:
        names = ", ".join(host.host for host in work.joining)
        raise Refused(
            f"{names} cannot join: {observed.unknown}; {UNCHANGED}. Start and "
            "unseal the cluster's servers first, and run again",
            UNREACHED,
        )
    for host in work.joining:
        server = observed.view.get(host.node_id) if observed.view else None
        if server is not None and server.voter:
            raise taken(host.node_id, host.url, host.host)


def check_identities(hosts: t.Sequence[Host], nodes: t.Mapping[str, Node], observed: ClusterObservation) -> None:
    """Raise Refused if the inventory gives a member a different node ID from its real one.

    A holdfast server would fail to restart, and operations by node ID would miss it or affect another server. `nodes`
    maps each URL to its state.
    """
    if observed.view is None:
        return
    for host in hosts:
        node = nodes.get(host.url)
        reports_data = node is not None and node.reachable and node.initialized and not node.shared
        has_data = host.state or reports_data
        if host.present and has_data and observed.view.get(host.node_id) is None:
            member = observed.view.meant(host.node_id, host.url)
            if member is not None:
                raise Refused(
                    f"{host.host} is the member {member.node_id} of the cluster, and the inventory calls it "
                    f"{host.node_id}; {UNCHANGED}. The identity of a server never changes: set "
                    f"holdfast_node_id={member.node_id} for it"
                )


def with_member_ids(hosts: t.Sequence[Host], work: Work, observed: ClusterObservation) -> tuple[list[Host], Work]:
    """Return `hosts` and `work` with the node IDs that the cluster has for their API addresses."""
    renamed = {}
    for host in hosts:
        member_id = name_of(observed.view, host.node_id, host.url)
        renamed[host] = dataclasses.replace(host, node_id=member_id)
    work = dataclasses.replace(
        work,
        restarting=tuple(renamed[host] for host in work.restarting),
        sealed=tuple(renamed[host] for host in work.sealed),
        joining=tuple(renamed[host] for host in work.joining),
        fresh=tuple(renamed[host] for host in work.fresh),
    )
    return list(renamed.values()), work


def check_restarts(work: Work, hosts: t.Sequence[Host], observed: ClusterObservation, leave_sealed: bool) -> None:
    """Raise Refused if a restart would risk quorum loss, even after the other servers are unsealed and have joined."""
    if observed.view is None and work.sealed and not leave_sealed:
        return  # unsealing comes first, and safety is checked again before each restart
    predicted = _predicted_state(work, observed, leave_sealed)
    for host in work.restarting:
        try:
            check_restart(
                predicted.view, predicted.serving, host.node_id, alone=len(hosts) == 1, unknown=predicted.unknown
            )
        except Refused as exc:
            if observed.view is None and all(other.running for other in hosts if other.present):
                remedy = (
                    "All of them run: if the inventory has new API addresses for them, change those of one host at a "
                    "time. If the old ones are gone, stop the servers, and run again"
                )
            elif predicted.view and predicted.view.has_hidden_fault:
                remedy = "Let the voters reach each other's cluster port. The playbook status names the connections"
            else:
                remedy = "Bring the other servers back first, and run again"
            raise Refused(
                f"{host.host} has a pending change that needs a restart: {exc}; {UNCHANGED}. {remedy}"
            ) from exc


def leader_last(hosts: t.Sequence[Host], observed: ClusterObservation) -> list[Host]:
    """Return `hosts` in restart order. The leader comes last, so that leadership moves only once."""
    return sorted(hosts, key=lambda host: host.node_id == observed.leader_id)


def is_settled(work: Work, hosts: t.Sequence[Host], observed: ClusterObservation) -> bool:
    """Return whether every server in the run is an unsealed member with the right role, and needs no restart."""
    if not work.initialized or work.sealed or work.joining or work.restarting:
        return False
    if observed.view is None or observed.view.leader is None:
        return False
    present = [host for host in hosts if host.present]
    if any(not observed.serving.get(host.node_id) for host in present):
        return False
    wanted_roles = {}
    for host in present:
        wanted_roles[host.node_id] = NON_VOTER if host.non_voter else VOTER
    try:
        return not plan(observed.view, wanted_roles)
    except Refused:
        return False


def _predicted_state(work: Work, observed: ClusterObservation, leave_sealed: bool) -> ClusterObservation:
    """Predict the state before the first restart, when the run's other servers are started, unsealed and joined."""
    if observed.view is None:
        return observed
    view = observed.view
    serving = dict(observed.serving)
    # A dead unmanaged server has no known address, and its node ID may differ from its host name. Do not add a member
    # for it.
    returning = list(work.joining)
    if not leave_sealed:
        returning += [host for host in work.sealed if view.get(host.node_id)]
    for host in returning:
        server = view.get(host.node_id) or Server(host.node_id, "", voter=not host.non_voter)
        view = view.having(dataclasses.replace(server, healthy=True))
        serving[host.node_id] = True
    if returning:
        view = dataclasses.replace(view, failure_tolerance=view.spare_voters)
    return ClusterObservation(view, serving, observed.unknown)
