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

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import (
    NON_VOTER,
    VOTER,
    ClusterView,
    Node,
    Server,
)
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import RAFT
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Forbidden, NotFound, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._products import (
    HOLDFAST,
    KINDS,
    UNMANAGED_PLAYBOOKS,
    version_numbers,
)
from ansible_collections.holdfast.raft.plugins.module_utils._raft.join import taken
from ansible_collections.holdfast.raft.plugins.module_utils._raft.planner import check_restart, plan
from ansible_collections.holdfast.raft.plugins.module_utils._raft.restart_check import ClusterObservation, name_of
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import share_bytes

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
        return [] if leave_sealed else list(dict.fromkeys([*self.restarting, *self.sealed, *self.joining]))

    def described(self, leave_sealed: bool) -> str:
        """Return a text that lists the hosts that need unseal keys by reason, such as "n1 to be restarted; n2 to
        join".
        """
        parts = [("to be restarted", self.restarting), ("sealed or stopped", self.sealed), ("to join", self.joining)]
        wanted = self.needing_shares(leave_sealed)
        named = [(words, [host.host for host in hosts if host in wanted]) for words, hosts in parts]
        return "; ".join(f"{', '.join(hosts)} {words}" for words, hosts in named if hosts)


def work_of(hosts: t.Sequence[Host], nodes: t.Mapping[str, Node], no_ca: bool = False) -> Work:
    """Determine which of the hosts in the playbook run must be restarted, unsealed or joined to the cluster.

    `nodes` maps each URL to its server's status, and is empty if no server could be queried. `no_ca` means that the CA
    does not exist yet, so hosts outside the run cannot be queried later either.

    Raises Refused if the run would create a new cluster although a host outside the run may already have one.
    """
    answers = [node for node in nodes.values() if node.reachable and node.initialized]
    initialized = bool(answers) or any(host.state for host in hosts)
    present = [host for host in hosts if host.present]
    if not initialized:
        silent = [
            host.host
            for host in hosts
            if not host.present and (no_ca or (host.url in nodes and not nodes[host.url].reachable))
        ]
        if present and silent:
            raise Refused(
                f"{', '.join(silent)} of the inventory group do not respond and take no part in this run, so it is not "
                f"known whether they have a cluster already; {UNCHANGED}. The first build needs all hosts: run it "
                "without --limit, and take hosts that are lost out of the group"
            )
        return Work(False, fresh=tuple(host for host in present if host.restart))
    automatic = bool(answers) and all(node.seal_type not in ("", SHAMIR) for node in answers)
    restarting: list[Host] = []
    sealed: list[Host] = []
    joining: list[Host] = []
    fresh: list[Host] = []
    for host in present:
        node = nodes.get(host.url)
        answer = node if node is not None and node.reachable else None
        # With ha_storage, every server reports that it is initialised as soon as the storage is.
        empty = not answer.initialized if answer and not answer.shared else not host.state
        if empty:
            joining.append(host)
        elif answer.sealed if answer else not host.running:
            sealed.append(host)
        if host.restart:
            (fresh if empty else restarting).append(host)
    threshold = 0 if automatic else max((node.threshold for node in answers), default=1) or 1
    unformed = (
        bool(answers)
        and all(node.shared for node in answers)
        and all(host.present and not host.state for host in hosts)
    )
    return Work(True, tuple(restarting), tuple(sealed), tuple(joining), tuple(fresh), threshold, unformed)


def work_of_recovery(work: Work, hosts: t.Sequence[Host], unmanaged: t.Iterable[Node]) -> Work:
    """Return the work of a quorum recovery, in which every server is restarted.

    Raises Refused if the certificate of an `unmanaged` server is not trusted, because the run cannot replace it.
    """
    if untrusted := [node.error for node in unmanaged if node.untrusted]:
        raise Refused(f"{'; '.join(untrusted)}; {UNCHANGED}. The recovery needs the API, so correct that first")
    sealed, joining = (tuple(host for host in hosts if host.state == has_data) for has_data in (True, False))
    return Work(True, sealed=sealed, joining=joining, threshold=work.threshold)


def seal_type(nodes: t.Iterable[Node]) -> str:
    """Return the seal type that all reachable servers report.

    Return "" if they differ, none responds or a migration is pending.
    """
    types = {"" if node.migrates else node.seal_type for node in nodes if node.reachable and node.initialized}
    return types.pop() if len(types) == 1 else ""


def is_silent(host: Host, nodes: t.Mapping[str, Node], outdated: t.Sequence[Host]) -> bool:
    """Return whether `host` both needs a restart (is in `outdated`) and does not respond at its inventory address."""
    node = nodes.get(host.url)
    return host in outdated and node is not None and not node.reachable


def kind_to_install(servers: t.Sequence[str], nodes: t.Iterable[Node]) -> str:
    """Return the name of the product to install. `servers` has each host's product and version, such as `Vault 2.0.1`.

    Raises Refused if the products differ, or if a version is older than the leader's. OpenBao and Vault cannot read
    data that a newer version wrote.
    """
    leading = next((node for node in nodes if node.reachable and node.is_leader), None)
    for kind, _blank, version in (server.partition(" ") for server in servers):
        if (
            version
            and leading
            and leading.product == kind
            and version_numbers(leading.version) > version_numbers(version)
        ):
            raise Refused(
                f"holdfast_release is {kind} {version}, but the leader runs {leading.version}, which no older version "
                f"can follow; {UNCHANGED}. Set it to a release of {leading.version} or later. To roll back, restore a "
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
    for name, _blank, version in (server.partition(" ") for server in servers):
        if version and version_numbers(version) < KINDS[name].oldest:
            raise Refused(
                f"holdfast_release is {name} {version}, and a new cluster needs "
                f"{'.'.join(map(str, KINDS[name].oldest))} or later; {UNCHANGED}. Use a newer release file"
            )


def check_servers(hosts: t.Sequence[Host], strangers: t.Mapping[str, str], kind: str) -> None:
    """Raise Refused if something other than the product `kind` responds at an inventory address.

    The run would install a server next to it, which would take over its port at its next restart. `strangers` maps each
    such URL to a description.
    """
    found = [f"{strangers[host.url]} answers at {host.url} ({host.host})" for host in hosts if host.url in strangers]
    if found:
        raise Refused(
            f"{', '.join(found)}, and this playbook installs servers of {kind}; {UNCHANGED}. These playbooks work with "
            f"existing OpenBao and Vault servers: {UNMANAGED_PLAYBOOKS}; for a restart set holdfast_service to their "
            f"systemd unit. To install new servers of {kind} next to them, use other ports (holdfast_node_api_addr)"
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
    commands = "".join(
        f"\n{advice[host.host]}" for host in hosts if advice and host.host in advice and host.url in unreached
    )
    found = [f"{host.url} of {host.host} ({unreached[host.url]})" for host in hosts if host.url in unreached]
    if found:
        raise Refused(
            f"this controller cannot reach {', '.join(found)}; {outcome}. The playbooks call each server's API "
            "directly from the controller, not through SSH: open its port, run them on a machine that reaches it, such "
            f"as the jump host, or set another address (holdfast_node_api_addr){commands}"
        )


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
        later = (
            ". With holdfast_restart=false the servers keep running without a restart"
            if work.restarting and not work.joining
            else ""
        )
        raise Refused(
            f"{work.described(leave_sealed) or _named(work)}: this needs a token that may read the membership, and "
            f"{problem}; {UNCHANGED}. {advice(work, leave_sealed)}{later}. If you have no valid token, see The root "
            "token in docs/tokens-and-policies.md"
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
        written = int(leader.get(f"{RAFT}/upgrade").data["format"])
    except NotFound:
        written = 0
    if written < SEAL_AND_AUDIT_FORMAT:
        raise Refused(
            f"{variable} has to wait until the upgrade is finished, since an earlier version {because}; {UNCHANGED}. "
            "Leave it out, run the playbook upgrade with holdfast_finish_upgrade=true, and then set it"
        )


def check_joins(work: Work, observed: ClusterObservation, leave_sealed: bool) -> None:
    """Raise Refused if a join cannot succeed.

    That is the case if the cluster has no leader and the run unseals no server that could become one, or if a joining
    server has the node ID of an existing voter.
    """
    if work.joining and not work.unformed and observed.view is None and (leave_sealed or not work.sealed):
        raise Refused(
            f"{', '.join(host.host for host in work.joining)} cannot join: {observed.unknown}; {UNCHANGED}. Start and "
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
    for host in hosts:
        node = nodes.get(host.url)
        member = host.state or (node is not None and node.reachable and node.initialized and not node.shared)
        if host.present and member and observed.view is not None and observed.view.get(host.node_id) is None:
            known = observed.view.meant(host.node_id, host.url)
            if known is not None:
                raise Refused(
                    f"{host.host} is the member {known.node_id} of the cluster, and the inventory calls it "
                    f"{host.node_id}; {UNCHANGED}. The identity of a server never changes: set "
                    f"holdfast_node_id={known.node_id} for it"
                )


def with_member_ids(hosts: t.Sequence[Host], work: Work, observed: ClusterObservation) -> tuple[list[Host], Work]:
    """Return `hosts` and `work` with the inventory's node IDs replaced by those that the cluster has for the same API
    addresses.
    """
    named = {host: dataclasses.replace(host, node_id=name_of(observed.view, host.node_id, host.url)) for host in hosts}
    restarting, sealed, joining, fresh = (
        tuple(named[host] for host in part) for part in (work.restarting, work.sealed, work.joining, work.fresh)
    )
    return list(named.values()), dataclasses.replace(
        work, restarting=restarting, sealed=sealed, joining=joining, fresh=fresh
    )


def check_restarts(work: Work, hosts: t.Sequence[Host], observed: ClusterObservation, leave_sealed: bool) -> None:
    """Raise Refused if a planned restart would risk quorum loss, even after the playbook has unsealed and joined the
    other servers.
    """
    if observed.view is None and work.sealed and not leave_sealed:
        return  # unsealing comes first, and safety is checked again before each restart
    foreseen = _predicted_state(work, observed, leave_sealed)
    for host in work.restarting:
        try:
            check_restart(
                foreseen.view, foreseen.serving, host.node_id, alone=len(hosts) == 1, unknown=foreseen.unknown
            )
        except Refused as exc:
            moved = observed.view is None and all(other.running for other in hosts if other.present)
            way_out = (
                "All of them run: if the inventory has new addresses for them, change those of one host at a time"
                if moved
                else "Bring the other servers back first, and run again"
            )
            raise Refused(
                f"{host.host} has a pending change that needs a restart: {exc}; {UNCHANGED}. {way_out}"
            ) from None


def leader_last(hosts: t.Sequence[Host], observed: ClusterObservation) -> list[Host]:
    """Return `hosts` in restart order. The leader comes last, so that leadership moves only once."""
    leader = observed.view.leader.node_id if observed.view and observed.view.leader else ""
    return sorted(hosts, key=lambda host: host.node_id == leader)


def is_settled(work: Work, hosts: t.Sequence[Host], observed: ClusterObservation) -> bool:
    """Return whether every server in the playbook run is an unsealed member with the right role, and needs no
    restart.
    """
    if (
        not work.initialized
        or work.sealed
        or work.joining
        or work.restarting
        or observed.view is None
        or observed.view.leader is None
    ):
        return False
    present = [host for host in hosts if host.present]
    if any(not observed.serving.get(host.node_id) for host in present):
        return False
    try:
        return not plan(observed.view, {host.node_id: NON_VOTER if host.non_voter else VOTER for host in present})
    except Refused:
        return False


def _predicted_state(work: Work, observed: ClusterObservation, leave_sealed: bool) -> ClusterObservation:
    """Predict the cluster's state before the first restart, when every other server in the run is started, unsealed and
    joined.
    """
    if observed.view is None:
        return observed
    view, serving = observed.view, dict(observed.serving)
    # A dead unmanaged server has no known address, and its node ID may differ from its host name. Do not add a member
    # for it.
    opened = [] if leave_sealed else [host for host in work.sealed if view.get(host.node_id)]
    for host in [*work.joining, *opened]:
        server = view.get(host.node_id) or Server(host.node_id, "", voter=not host.non_voter)
        view = view.having(dataclasses.replace(server, healthy=True))
        serving[host.node_id] = True
    return ClusterObservation(view if view is observed.view else _counted(view), serving, observed.unknown)


def _counted(view: ClusterView) -> ClusterView:
    healthy = sum(1 for server in view.voters if server.healthy)
    return dataclasses.replace(view, failure_tolerance=max(0, healthy - view.majority))


def _named(work: Work) -> str:
    """Return the names of the hosts to restart or join, separated by commas. Those steps need a token."""
    return ", ".join(host.host for host in dict.fromkeys([*work.restarting, *work.joining]))


def advice(work: Work, leave_sealed: bool) -> str:
    """Return advice for a run that needs the cluster's unseal keys or token on a controller that does not have them."""
    text = "Run from the controller that has this cluster's keys (holdfast_shares_file or holdfast_shares_command)"
    if work.restarting and not work.joining and not leave_sealed:
        text += ", or, when others unseal, set holdfast_leave_sealed=true to restart without unsealing"
    return text
