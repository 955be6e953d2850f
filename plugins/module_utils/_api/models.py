# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""What was seen of a cluster, as frozen values. Pure: no IO. Private to holdfast.raft.

Shapes are those of the answers of C(sys/health), C(sys/seal-status), C(sys/leader), C(sys/ha-status),
C(sys/storage/raft/configuration) and C(sys/storage/raft/autopilot/state) of Vault and OpenBao.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._address import endpoint
from ansible_collections.holdfast.raft.plugins.module_utils._products import kind_of

Json = t.Mapping[str, t.Any]

VOTER = "voter"
LEARNER = "learner"
HEALTH_PATH = "sys/storage/raft/autopilot/state"
NON_VOTER = "non_voter"  # as the join's field spells it; autopilot's node_type is spelt non-voter


@dataclasses.dataclass(frozen=True)
class Server:
    """A member as the leader's configuration and autopilot show it.

    C(healthy) and C(permanent_non_voter) are None where autopilot says nothing. A server that is neither a voter nor a
    permanent non-voter is a learner: it will become a voter by itself once it is caught up and stable. C(unseen): autopilot knows
    others and not this one yet, so it cannot be told which of both it is. C(behind): it answers, and did not get a log entry that was
    written for a check (_replication).
    """

    node_id: str
    address: str
    voter: bool
    leader: bool = False
    healthy: bool | None = None
    permanent_non_voter: bool | None = None
    last_index: int | None = None
    api_address: str = ""
    unseen: bool = False
    behind: bool = False

    @property
    def state(self) -> str:
        """C(leader) or C(follower), as C(operator raft list-peers) prints it."""
        return "leader" if self.leader else "follower"


@dataclasses.dataclass(frozen=True)
class ClusterView:
    """The membership at one moment, read from the leader. C(unread): why autopilot's state could not be, which knows who is healthy;
    C(unlisted): why the API addresses could not be."""

    servers: tuple[Server, ...]
    failure_tolerance: int | None = None
    unread: str = ""
    unlisted: str = ""

    @property
    def leader(self) -> Server | None:
        return next((server for server in self.servers if server.leader), None)

    @property
    def voters(self) -> tuple[Server, ...]:
        return tuple(server for server in self.servers if server.voter)

    @property
    def majority(self) -> int:
        """How many voters must agree."""
        return len(self.voters) // 2 + 1

    @property
    def has_quorum(self) -> bool:
        """Whether the voters known to be healthy are a majority of all voters."""
        return sum(1 for server in self.voters if server.healthy) >= self.majority

    @property
    def unknown(self) -> tuple[str, ...]:
        """Servers of which it is not known whether they are healthy."""
        return tuple(server.node_id for server in self.servers if server.healthy is None)

    @property
    def behind(self) -> str:
        """Which voters answer and do not get the log; empty when none is known."""
        names = ", ".join(server.node_id for server in self.voters if server.behind)
        return f"{names} answers and does not get the log: look whether the leader reaches its cluster address" if names else ""

    @property
    def silence(self) -> str:
        """Why it is not known whether some servers are healthy."""
        if self.unread:
            return f"{self.unread}: the token needs the capability read on {HEALTH_PATH}, which the policy holdfast-status gives it"
        return "autopilot does not tell it: it may be switched off, or is about to begin after an election"

    def get(self, node_id: str) -> Server | None:
        return next((server for server in self.servers if server.node_id == node_id), None)

    def meant(self, node_id: str, url: str = "", cluster_addr: str = "") -> Server | None:
        """The member that an inventory means: the one at the API address C(url) or the cluster address, whatever its name, else the one of
        this node_id."""
        for given, addresses in (
            (url, {s.node_id: s.api_address for s in self.servers}),
            (cluster_addr, {s.node_id: s.address for s in self.servers}),
        ):
            there = [found for found, address in addresses.items() if given and address and endpoint(address) == endpoint(given)]
            if len(there) == 1:  # behind a load balancer all have the same
                return self.get(there[0])
        return self.get(node_id)

    def without(self, node_id: str) -> ClusterView:
        """The view after C(node_id) left."""
        return dataclasses.replace(self, servers=tuple(s for s in self.servers if s.node_id != node_id))

    def having(self, server: Server) -> ClusterView:
        """The view with C(server) in place of the one of the same node_id, or added."""
        kept = [s for s in self.servers if s.node_id != server.node_id]
        return dataclasses.replace(self, servers=tuple(sorted([*kept, server], key=lambda s: s.node_id)))

    def led_by(self, node_id: str) -> ClusterView:
        """The view after leadership moved to C(node_id)."""
        return dataclasses.replace(self, servers=tuple(dataclasses.replace(s, leader=s.node_id == node_id) for s in self.servers))

    def summary(self) -> dict[str, str]:
        """node_id -> C(voter), C(learner) or C(non_voter): what a diff shows."""
        return {server.node_id: role_of(server) for server in self.servers}


def role_of(server: Server) -> str:
    """C(voter), C(non_voter) (it stays one), C(learner) (it will become a voter), or C(unknown) in the first seconds of a member."""
    if server.voter:
        return VOTER
    if server.unseen:
        return "unknown"
    return LEARNER if server.permanent_non_voter is False else NON_VOTER


def parse_view(configuration: Json, autopilot: Json | None, ha_status: Json | None) -> ClusterView:
    """Joins the C(data) of the three answers into one view; C(autopilot) and C(ha_status) may be missing."""
    states = (autopilot or {}).get("servers") or {}
    addresses = {hostport(node.get("cluster_address", "")): node.get("api_address", "") for node in (ha_status or {}).get("nodes") or []}
    servers = []
    for entry in (configuration.get("config") or {}).get("servers") or []:
        state = states.get(entry["node_id"]) or {}
        node_type = state.get("node_type")
        leader = bool(entry.get("leader"))
        servers.append(
            Server(
                node_id=entry["node_id"],
                address=entry.get("address", ""),
                voter=bool(entry.get("voter")),
                leader=leader,
                # The leader has just answered; autopilot may not know it yet right after an election.
                healthy=True if leader else state.get("healthy"),
                permanent_non_voter=None if node_type is None else node_type == "non-voter",
                last_index=state.get("last_index"),
                api_address=addresses.get(entry.get("address", ""), ""),
                unseen=bool(states) and node_type is None,
            )
        )
    tolerance = (autopilot or {}).get("failure_tolerance")
    return ClusterView(servers=tuple(sorted(servers, key=lambda s: s.node_id)), failure_tolerance=tolerance)


@dataclasses.dataclass(frozen=True)
class Node:
    """One API address as it shows itself without a token. C(error) is set when it did not answer; nothing else counts then but
    C(untrusted): a certificate was refused, so that waiting is of no use, and C(silent): nobody is there, or nobody who speaks TLS."""

    url: str
    error: str = ""
    silent: bool = False
    untrusted: bool = False
    initialized: bool = False
    sealed: bool = True
    standby: bool = True
    removed: bool = False
    seal_type: str = ""
    migrates: bool = False  # its cluster is to get the seal of its configuration, once enough shares agree
    threshold: int = 0
    shares: int = 0
    progress: int = 0
    nonce: str = ""
    storage_type: str = ""
    version: str = ""
    product: str = ""
    cluster_id: str = ""
    cluster_name: str = ""
    ha_enabled: bool = True
    is_leader: bool = False
    leader_address: str = ""
    applied_index: int | None = None
    committed_index: int | None = None
    seal_warning: str = ""  # why its automatic seal does not work, if it says so

    @property
    def reachable(self) -> bool:
        return not self.error

    @property
    def shared(self) -> bool:
        """Whether its values are not in Raft: with C(ha_storage) they are where all servers of the cluster reach them."""
        return self.storage_type not in ("", "raft")

    @property
    def outside(self) -> bool:
        """Whether it belongs to no Raft cluster, as far as it shows: with C(ha_storage) it is initialised all the same.

        OpenBao and Vault tell no index there. Their members know a leader."""
        member = self.leader_address if self.applied_index is None else self.applied_index
        return not self.initialized or (self.shared and not self.sealed and not member)

    def as_dict(self) -> dict[str, t.Any]:
        return {**dataclasses.asdict(self), "reachable": self.reachable}


def parse_node(url: str, seal: Json, health: Json, leader: Json) -> Node:
    """Joins seal-status, health and leader (empty when sealed) of one address."""
    return Node(
        url=url,
        initialized=bool(seal.get("initialized")),
        sealed=bool(seal.get("sealed", True)),
        standby=bool(health.get("standby", True)),
        removed=bool(seal.get("removed_from_cluster") or health.get("removed_from_cluster")),
        seal_type=seal.get("type", ""),
        migrates=bool(seal.get("migration")),
        threshold=int(seal.get("t") or 0),
        shares=int(seal.get("n") or 0),
        progress=int(seal.get("progress") or 0),
        nonce=seal.get("nonce", ""),
        storage_type=seal.get("storage_type", ""),
        version=seal.get("version", ""),
        product=kind.name if (kind := kind_of(seal)) else "",
        cluster_id=seal.get("cluster_id", ""),
        cluster_name=seal.get("cluster_name", ""),
        ha_enabled=bool(leader.get("ha_enabled", True)),
        is_leader=bool(leader.get("is_self")),
        leader_address=leader.get("leader_address", ""),
        applied_index=leader.get("raft_applied_index"),
        committed_index=leader.get("raft_committed_index"),
        seal_warning="; ".join(map(str, seal.get("warnings") or ())),
    )


def hostport(url: str) -> str:
    """C(https://10.0.0.1:8201) -> C(10.0.0.1:8201)."""
    return url.split("://", 1)[-1].rstrip("/")
