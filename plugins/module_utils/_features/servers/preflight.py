# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks that a build can complete, made before its first change."""

from __future__ import annotations

import contextlib
import dataclasses
import importlib.util
import sys
import typing as t

from ..._base.errors import Forbidden, NotFound, Refused
from ..._base.products import HOLDFAST, KINDS, UNMANAGED_PLAYBOOKS, version_numbers
from ..._cluster.models import NON_VOTER, VOTER, Node, Server
from ..._cluster.raft.join import taken
from ..._cluster.raft.planner import check_restart, plan
from ..._cluster.raft.restart_check import ClusterObservation, name_of
from ..._cluster.seal.key_sources import share_bytes
from ..._cluster.session import RAFT
from ..._http.client import Client
from ..._http.proxy import connect

SHAMIR = "shamir"
UNCHANGED = "nothing was changed"
SEAL_AND_AUDIT_FORMAT = 3  # the first holdfast data format that supports auto-unseal and audit devices
LIBRARIES = ("requests", "cryptography")


def check_libraries() -> None:
    """Raise Refused if a required Python library is missing.

    Otherwise that would only show after the servers were installed.
    """
    missing = [name for name in LIBRARIES if importlib.util.find_spec(name) is None]
    if missing:
        raise Refused(
            f"Python libraries are missing; run: pip install {' '.join(missing)}, for {sys.executable}, which runs "
            f"ansible-playbook; {UNCHANGED}"
        )


@dataclasses.dataclass(frozen=True)
class Host:
    """One server of the inventory.

    `present` means that it takes part in the run. Only then are these fields known:

    - `running`: its process is running.
    - `state`: its data directory holds a Raft log.
    - `restart`: it runs an older configuration or version than the inventory specifies.
    """

    host: str
    node_id: str
    url: str
    non_voter: bool = False
    present: bool = False
    running: bool = False
    state: bool = False
    restart: bool = False


@dataclasses.dataclass(frozen=True)
class Work:
    """The hosts that a playbook run must restart, unseal or join to the cluster."""

    initialized: bool
    restarting: tuple[Host, ...] = ()
    sealed: tuple[Host, ...] = ()
    joining: tuple[Host, ...] = ()
    fresh: tuple[Host, ...] = ()  # joining hosts that have no data yet, and so restart without a safety check
    threshold: int = 0
    # the data is in a database and no server has Raft state, so the first one forms a new cluster
    unformed: bool = False

    def needing_shares(self, leave_sealed: bool) -> list[Host]:
        """Return the hosts that need unseal keys. With `leave_sealed`, someone else unseals, so there are none."""
        if leave_sealed:
            return []
        return list(dict.fromkeys([*self.restarting, *self.sealed, *self.joining]))

    def described(self, leave_sealed: bool) -> str:
        """List the hosts that need unseal keys by reason, such as "n1 to be restarted; n2 to join"."""
        if leave_sealed:
            return ""
        hosts_by_reason = {
            "to be restarted": self.restarting,
            "sealed or stopped": self.sealed,
            "to join": self.joining,
        }
        parts = []
        for reason, hosts in hosts_by_reason.items():
            if hosts:
                names = ", ".join(host.host for host in hosts)
                parts.append(f"{names} {reason}")
        return "; ".join(parts)


def work_of(hosts: t.Sequence[Host], nodes: t.Mapping[str, Node], no_ca: bool = False) -> Work:
    """Determine which of the hosts in the playbook run must be restarted, unsealed or joined to the cluster.

    `nodes` maps each URL to its server's status, and is empty if no server could be queried. `no_ca` means that the CA
    does not exist yet, so hosts outside the run cannot be queried later either.

    Raises Refused if the run would create a new cluster although a host outside the run may already have one.
    """
    initialized_nodes = [node for node in nodes.values() if node.reachable and node.initialized]
    initialized = bool(initialized_nodes) or any(host.state for host in hosts)
    present = [host for host in hosts if host.present]
    if not initialized:
        unreachable_urls = {url for url, node in nodes.items() if not node.reachable}
        absent = [host for host in hosts if not host.present]
        silent = [host.host for host in absent if no_ca or host.url in unreachable_urls]
        if present and silent:
            raise Refused(
                f"{', '.join(silent)} of the inventory group do not respond and take no part in this run, so it is not "
                f"known whether they have a cluster already; {UNCHANGED}. The first build needs all hosts: run it "
                "without --limit, and take hosts that are lost out of the group"
            )
        return Work(False, fresh=tuple(host for host in present if host.restart))

    restarting: list[Host] = []
    sealed: list[Host] = []
    joining: list[Host] = []
    fresh: list[Host] = []
    for host in present:
        node = nodes.get(host.url)
        is_empty = not host.state
        is_sealed = not host.running
        if node is not None and node.reachable:
            is_sealed = node.sealed
            # With ha_storage, every server reports that it is initialised as soon as the storage is.
            if not node.shared:
                is_empty = not node.initialized

        if is_empty:
            joining.append(host)
        elif is_sealed:
            sealed.append(host)
        if host.restart and is_empty:
            fresh.append(host)
        elif host.restart:
            restarting.append(host)

    in_database = bool(initialized_nodes) and all(node.shared for node in initialized_nodes)
    all_empty = all(host.present and not host.state for host in hosts)
    return Work(
        initialized=True,
        restarting=tuple(restarting),
        sealed=tuple(sealed),
        joining=tuple(joining),
        fresh=tuple(fresh),
        threshold=_threshold(initialized_nodes),
        unformed=in_database and all_empty,
    )


def _threshold(nodes: t.Sequence[Node]) -> int:
    """Return the number of keys that unseal these servers: 0 with auto-unseal, and 1 if it is unknown."""
    if not nodes:
        return 1
    if all(node.seal_type not in ("", SHAMIR) for node in nodes):
        return 0
    return max(node.threshold for node in nodes) or 1


def work_of_recovery(work: Work, hosts: t.Sequence[Host], unmanaged: t.Iterable[Node]) -> Work:
    """Return the work of a quorum recovery, in which every server is restarted.

    Raises Refused if the certificate of an `unmanaged` server is not trusted, because the run cannot replace it.
    """
    untrusted = [node.error for node in unmanaged if node.untrusted]
    if untrusted:
        raise Refused(f"{'; '.join(untrusted)}; {UNCHANGED}. The recovery needs the API, so correct that first")
    sealed = tuple(host for host in hosts if host.state)
    joining = tuple(host for host in hosts if not host.state)
    return Work(True, sealed=sealed, joining=joining, threshold=work.threshold)


def seal_type(nodes: t.Iterable[Node]) -> str:
    """Return the seal type that all reachable servers report.

    Return "" if they differ, none responds or a migration is pending.
    """
    types = set()
    for node in nodes:
        if node.reachable and node.initialized:
            if node.migrates:
                return ""
            types.add(node.seal_type)
    return types.pop() if len(types) == 1 else ""


def leader_among(nodes: t.Iterable[Node]) -> Node | None:
    """Return the first server that reports that it is the leader, or None."""
    for node in nodes:
        if node.reachable and node.is_leader:
            return node
    return None


def is_silent(host: Host, nodes: t.Mapping[str, Node], outdated: t.Sequence[Host]) -> bool:
    """Return whether `host` both needs a restart (is in `outdated`) and does not respond at its inventory address."""
    node = nodes.get(host.url)
    return host in outdated and node is not None and not node.reachable


def kind_to_install(servers: t.Sequence[str], nodes: t.Iterable[Node]) -> str:
    """Return the name of the product to install. `servers` has each host's product and version, such as `Vault 2.0.1`.

    Raises Refused if the products differ, or if a version is older than the leader's. OpenBao and Vault cannot read
    data that a newer version wrote.
    """
    leader = leader_among(nodes)
    for server in servers:
        kind, _blank, version = server.partition(" ")
        if not version or leader is None or leader.product != kind:
            continue
        if version_numbers(leader.version) > version_numbers(version):
            raise Refused(
                f"holdfast_release is {kind} {version}, but the leader runs {leader.version}, which no older version "
                f"can follow; {UNCHANGED}. Set it to a release of {leader.version} or later. To roll back, restore a "
                f"snapshot from before the upgrade into a new cluster of {version}"
            )
    kinds = sorted({server.partition(" ")[0] for server in servers}) or [HOLDFAST.name]
    if len(kinds) > 1:
        raise Refused(
            f"the hosts of the run would get servers of {' and '.join(kinds)}, which cannot form one cluster; "
            f"{UNCHANGED}. Set the same holdfast_release for all of them, for example as a group variable"
        )
    return kinds[0]


def check_oldest(servers: t.Sequence[str]) -> None:
    """Raise Refused if a new cluster would use a version that is too old.

    Existing clusters are exempt, so that they can be upgraded.
    """
    for server in servers:
        name, _blank, version = server.partition(" ")
        if version and version_numbers(version) < KINDS[name].oldest:
            oldest = ".".join(map(str, KINDS[name].oldest))
            raise Refused(
                f"holdfast_release is {name} {version}, and a new cluster needs "
                f"{oldest} or later; {UNCHANGED}. Use a newer release file"
            )


def check_servers(hosts: t.Sequence[Host], programs: t.Mapping[str, str], kind: str) -> None:
    """Raise Refused if something other than the product `kind` responds at an inventory address.

    The run would install a server next to it, which would take over its port at its next restart. `programs` maps each
    such URL to a description.
    """
    clashes = [f"{programs[host.url]} answers at {host.url} ({host.host})" for host in hosts if host.url in programs]
    if clashes:
        raise Refused(
            f"{', '.join(clashes)}, and this playbook installs servers of {kind}; {UNCHANGED}. These playbooks work "
            f"with existing OpenBao and Vault servers: {UNMANAGED_PLAYBOOKS}; for a restart set holdfast_service to "
            f"their systemd unit. To install new servers of {kind} next to them, use other ports "
            "(holdfast_node_api_addr)"
        )


def check_reachable(
    hosts: t.Sequence[Host],
    unreached: t.Mapping[str, str],
    advice: t.Mapping[str, str] | None = None,
    outcome: str = UNCHANGED,
) -> None:
    """Raise Refused if this controller could not reach a server that it installs.

    `unreached` maps each such URL to the reason.

    `advice` says for each host with a firewall how to open its port.
    """
    failures = []
    commands = ""
    for host in hosts:
        if host.url in unreached:
            failures.append(f"{host.url} of {host.host} ({unreached[host.url]})")
            if advice and host.host in advice:
                commands += f"\n{advice[host.host]}"
    if failures:
        remedy = "The playbooks call each server's API from the controller: check its address, and open its port"
        if not connect.has_routes():
            remedy += f". {connect.ADVICE}"
        raise Refused(f"this controller cannot reach {', '.join(failures)}; {outcome}. {remedy}{commands}")


def shares_problem(work: Work, shares: t.Sequence[str], place: str) -> str:
    """Return the reason why `shares` cannot unseal the cluster, or "" if they look usable. No server is contacted."""
    distinct = {share_bytes(share) for share in shares}
    if None in distinct:
        return f"{place} gives unseal keys that are encrypted or damaged"
    if len(distinct) < work.threshold:
        return f"{place} gives {len(distinct)} different unseal keys, and {work.threshold} are needed"
    return ""


def check_shares(work: Work, leave_sealed: bool, problem: str) -> None:
    """Raise Refused if unseal keys are needed and unavailable. `problem` is the reason, or "" if they are available."""
    if problem and work.threshold and work.needing_shares(leave_sealed):
        raise Refused(
            f"{work.described(leave_sealed)}: this needs the unseal keys, and {problem}; {UNCHANGED}. "
            f"{advice(work, leave_sealed)}"
        )


def check_token(work: Work, leave_sealed: bool, problem: str) -> None:
    """Raise Refused, with advice, if no available token can read the cluster's membership.

    `problem` is the reason, or "" if a token can.
    """
    if problem:
        alternative = ""
        if work.restarting and not work.joining:
            alternative = ". With holdfast_restart=false the servers keep running without a restart"
        raise Refused(
            f"{work.described(leave_sealed) or _named(work)}: this needs a token that may read the membership, and "
            f"{problem}; {UNCHANGED}. {advice(work, leave_sealed)}{alternative}. If you have no valid token, see The "
            "root token in docs/operate/tokens-and-policies.md"
        )


def check_audit(leader: Client) -> None:
    """Raise Refused if audit devices cannot be configured yet, because the cluster's upgrade is unfinished.

    A server with audit devices would stay sealed until the upgrade is finished.
    """
    try:
        _check_finished(leader, "holdfast_audit", "would not audit")
    except Forbidden:
        raise Refused(
            f"holdfast_audit needs a token that may read {RAFT}/upgrade, to check that the upgrade is finished; "
            f"{UNCHANGED}. Run the playbook policies, which adds this permission to the policy holdfast-members"
        ) from None


def check_auto_unseal(leader: Client) -> None:
    """Raise Refused for a seal migration during an unfinished upgrade.

    If the token may not check this, the first restarted server rejects the migration instead.
    """
    with contextlib.suppress(Forbidden):
        _check_finished(leader, "holdfast_seal", "has only unseal keys")


def _check_finished(leader: Client, variable: str, because: str) -> None:
    try:
        data_format = int(leader.get(f"{RAFT}/upgrade").data["format"])
    except NotFound:
        data_format = 0
    if data_format < SEAL_AND_AUDIT_FORMAT:
        raise Refused(
            f"{variable} has to wait until the upgrade is finished, since an earlier version {because}; {UNCHANGED}. "
            "Leave it out, run the playbook upgrade with holdfast_finish_upgrade=true, and then set it"
        )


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
            "unseal the cluster's servers first, and run again"
        )
    for host in work.joining:
        server = observed.view.get(host.node_id) if observed.view else None
        if server is not None and server.voter:
            raise Refused(f"{taken(host.node_id, host.url)}; {UNCHANGED}")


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
                    "All of them run: if the inventory has new addresses for them, change those of one host at a time"
                )
            elif predicted.view and predicted.view.has_hidden_fault:
                remedy = "Let the voters reach each other's cluster port. The playbook status names the connections"
            else:
                remedy = "Bring the other servers back first, and run again"
            raise Refused(
                f"{host.host} has a pending change that needs a restart: {exc}; {UNCHANGED}. {remedy}"
            ) from None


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


def _named(work: Work) -> str:
    """Return the names of the hosts to restart or join, separated by commas. Those steps need a token."""
    return ", ".join(host.host for host in dict.fromkeys([*work.restarting, *work.joining]))


def advice(work: Work, leave_sealed: bool) -> str:
    """Return advice for a run that needs the cluster's unseal keys or token on a controller that does not have them."""
    text = "Run from the controller that has this cluster's keys (holdfast_shares_file or holdfast_shares_command)"
    if work.restarting and not work.joining and not leave_sealed:
        text += ", or, when others unseal, set holdfast_leave_sealed=true to restart without unsealing"
    return text
