# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The servers that a run must restart, unseal or join, according to their status. This module does no I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import Refused
from ..._base.symptoms import UNREACHED
from ..._cluster.models import Node
from ..._cluster.seal.unseal import SHAMIR

UNCHANGED = "nothing was changed"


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
    leader = leader_among(nodes)
    if leader and leader.seal_type == SHAMIR and not any(node.migrates for node in nodes):
        return leader.threshold or 1  # A server that has missed a rekey reports the threshold of the old keys.
    return max(node.threshold for node in nodes) or 1


def work_of_recovery(work: Work, hosts: t.Sequence[Host], unmanaged: t.Iterable[Node]) -> Work:
    """Return the work of a quorum recovery, in which every server is restarted.

    Raises Refused if the certificate of an `unmanaged` server is not trusted, because the run cannot replace it.
    """
    untrusted = [node.error for node in unmanaged if node.untrusted]
    if untrusted:
        raise Refused(
            f"{'; '.join(untrusted)}; {UNCHANGED}. The recovery needs the API, so correct that first", UNREACHED
        )
    sealed = tuple(host for host in hosts if host.state)
    joining = tuple(host for host in hosts if not host.state)
    return Work(True, sealed=sealed, joining=joining, threshold=work.threshold)


def common_seal_type(nodes: t.Iterable[Node]) -> str:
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
