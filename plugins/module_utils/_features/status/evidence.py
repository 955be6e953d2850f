# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The facts that a diagnosis is based on: what the inventory expects, and what the servers and their hosts report.

No I/O.
"""

from __future__ import annotations

import dataclasses
import functools
import typing as t

from ..._base.products import HOLDFAST, KINDS
from ..._cluster.audit import Table
from ..._cluster.backup.record import Record
from ..._cluster.models import ClusterView, Node, Server
from ..._cluster.split_brain import still_lost
from ..._host.probing import Check
from .host_report import HostReport

Port = t.Literal["open", "refused", "silent"]


class Authority(t.TypedDict):
    """A CA on which a server's certificate depends. The times are Unix times."""

    name: str
    is_root: bool
    start: float
    end: float


@dataclasses.dataclass(frozen=True)
class Probe:
    """The results of the extra checks of one API address. A value is None if it is unknown.

    - `port`: `refused` means that the host is up and nothing listens. `silent` means that the host was not reached.
    - `certificate_expiry`, `certificate_names`: of the certificate that the listener presents. The expiry is a Unix
      time.
    - `certificate_lifetime`: the seconds for which that certificate was issued. `authorities`: the CAs above it.
    - `free_bytes`: the free space for data, from the server's metrics.
    - `behind`: the server responds, and has not applied the leader's latest log entry.
    - `seal_error`: the error from testing its seal now. `seal_metric_fails`: its own periodic test has failed.
    - `client_error`: how a standby fails requests that the leader serves, or "" if it does not. `is_stale`: it works,
      but with other data than the leader.
    - `serves_reads`: it is a standby of OpenBao that answers reads itself. `has_old_data_key`: it reports an older
      data key than the leader.
    - `file_damage`: the damage in its Raft files that it cannot repair. `file_repairs`: its repairs since it started.
    - `files_verified`: it has verified those files for this run.
    """

    port: Port = "open"
    certificate_expiry: float | None = None
    certificate_names: t.Sequence[str] = ()
    certificate_lifetime: float | None = None
    authorities: t.Sequence[Authority] | None = ()
    free_bytes: float | None = None
    behind: bool = False
    seal_error: str | None = None
    seal_metric_fails: bool = False
    client_error: str | None = None
    is_stale: bool = False
    serves_reads: bool = False
    has_old_data_key: bool = False
    file_damage: str = ""
    file_repairs: int = 0
    files_verified: bool = False


@dataclasses.dataclass(frozen=True)
class Validity:
    """The period in which the certificate or the CRL of a PKI mount's issuer is valid, in Unix times."""

    kind: t.Literal["ca", "crl"]
    mount: str
    issuer: str
    start: float
    end: float


@dataclasses.dataclass(frozen=True)
class LoginCrl:
    """A CRL of a cert auth method, and the Unix time from which it is out of date. `path` includes its namespace."""

    path: str
    next_update: float


@dataclasses.dataclass(frozen=True)
class DeadMount:
    """A secrets engine or an auth method that is listed and serves nothing. `path` includes its namespace."""

    path: str
    type: str
    error: str


def lagging(member: Server) -> Server:
    """Return a copy of a member that is marked as not receiving the log."""
    return dataclasses.replace(member, behind=True, healthy=False)


@dataclasses.dataclass(frozen=True)
class Observation:
    """Everything that the API revealed, beyond each address's own status. It is plain data, so a module can return it.

    - `cluster_id`: the cluster that was examined, if the addresses belong to several.
    - `leader`: the API address of a leader that was confirmed, or "".
    - `may_have_leader`: a standby names a leader that cannot be reached, and the token may not ask it for proof.
    - `view`: the membership, or None with the reason in `membership_error` and the HTTP status in `membership_status`.
    - `login_error`: why the token command has given no token, although the cluster has a leader.
    - `probes`: by API address, including advertised addresses that differ from the given ones.
    - `leader_age`: seconds since the leader was elected. `lost_elections`: how often it has lost leadership since it
      started, or None if its metrics do not say.
    - `token_ttl`: seconds until this run's token expires, unless it is periodic or never expires.
    - `snapshots`: the record of the scheduled snapshots, which is empty if the cluster has none. If it was not read, it
      is None. `is_record_denied`: the token may not read it.
    - `failed_probes`: the message of each probe that has failed. `not_checked`: the probes that were not possible.
    - `validities`: of the CAs and CRLs in the PKI mounts. `login_crls`: the CRLs of the cert auth methods.
    - `plugins`: the SHA-256 of the external plugin that serves a mount, by the mount's path. `has_all_mounts`: the
      token may list the mounts of the root namespace.
    - `audit_devices`: the enabled ones as from `audit.for_trial`, or None if they were not read.
      `is_audit_denied`: the token may not read them.
    - `own_seals`: for each namespace of OpenBao that has its own seal, whether it is sealed. `has_all_seals`: there is
      no other such namespace.
    """

    time: float
    cluster_id: str = ""
    leader: str = ""
    may_have_leader: bool = False
    view: ClusterView | None = None
    membership_error: str = ""
    membership_status: int = 0
    login_error: str = ""
    probes: t.Mapping[str, Probe] = dataclasses.field(default_factory=dict)
    leader_age: float | None = None
    lost_elections: int | None = 0
    leases: int = 0
    token_ttl: int | None = None
    snapshots: Record | None = None
    is_record_denied: bool = False
    not_checked: t.Sequence[Check] = ()
    failed_probes: t.Sequence[str] = ()
    validities: t.Sequence[Validity] = ()
    login_crls: t.Sequence[LoginCrl] = ()
    dead_mounts: t.Sequence[DeadMount] = ()
    plugins: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    has_all_mounts: bool = True
    audit_devices: Table | None = None
    is_audit_denied: bool = False
    own_seals: t.Mapping[str, bool] = dataclasses.field(default_factory=dict)
    has_all_seals: bool = True

    def with_probe(self, url: str, **results: t.Any) -> Observation:
        """Return a copy with more results for one API address."""
        probe = dataclasses.replace(self.probes[url], **results)
        return dataclasses.replace(self, probes={**self.probes, url: probe})

    @classmethod
    def from_dict(cls, data: t.Mapping[str, t.Any]) -> Observation:
        """Rebuild an observation from the result of `dataclasses.asdict`."""
        fields = dict(data)
        if data["view"]:
            view_fields = dict(data["view"])
            view_fields["servers"] = tuple(Server(**row) for row in view_fields["servers"])
            for name in ("errors", "disconnected"):
                view_fields[name] = tuple(view_fields[name])
            fields["view"] = ClusterView(**view_fields)
        if data["snapshots"]:
            fields["snapshots"] = Record(**data["snapshots"])
        fields["probes"] = {url: Probe(**probe) for url, probe in data["probes"].items()}
        fields["not_checked"] = tuple(Check(**row) for row in data["not_checked"])
        fields["validities"] = tuple(Validity(**row) for row in data["validities"])
        fields["login_crls"] = tuple(LoginCrl(**row) for row in data["login_crls"])
        fields["dead_mounts"] = tuple(DeadMount(**row) for row in data["dead_mounts"])
        return cls(**fields)


@dataclasses.dataclass(frozen=True)
class Expected:
    """A server as the inventory describes it. Without an inventory, only `url` is known.

    - `service`: the systemd unit of an unmanaged server.
    - `cluster_addr`: for an unmanaged server, this is a guess, which is good enough to match it with a member.
    - `certificate_expiry`, `certificate_names`: of this host's certificate on the controller.
    - `built_names`: the names in the certificate that the playbook build would install.
    - `standby_setting`: the value of disable_standby_reads in the inventory or on the host, if standbys answer reads.
    """

    url: str
    host: str = ""
    node_id: str = ""
    cluster_addr: str = ""
    non_voter: bool = False
    zone: str = ""
    service: str = ""
    certificate_expiry: float | None = None
    certificate_names: t.Sequence[str] | None = None
    built_names: t.Sequence[str] | None = None
    standby_setting: str = ""
    report: HostReport = dataclasses.field(default_factory=HostReport)


@dataclasses.dataclass(frozen=True)
class Controller:
    """The facts about the controller and the run.

    - `issues_certificates`: the playbooks have the CA's key.
    - `own_ca`: the file of the CA, if the playbooks renew it. `ca_stage`: the next stage of its rotation.
    - `requires_client_certificates`: the inventory lets the listeners reject clients without a certificate.
    - `key_holders`: people unseal the servers, and the playbooks do not.
    - `has_keys`: unseal keys or recovery keys are stored here, so the cluster has existed.
    - `in_database`: the data is in PostgreSQL, and Raft only elects the leader.
    - `has_schedule`: the inventory asks for scheduled snapshots, and `snapshot_target` is its place for them.
    - `certificate_days`: the operator's own limit for a certificate's remaining time, if there is one.
    - `server_name`: the name that is expected in every certificate, instead of the server's address.
    - `missing_files`: the CA and token files that are needed and do not exist.
    - `wrong_keys`: the stored keys that the cluster does not accept. `old_keys`: the directory of earlier keys.
    - `unfinished_restore`: the path of the record of a restore that has not finished.
    - `changes_cluster`: this run may have changed the members' health for a moment.
    - `can_shrink`: the playbook shrink accepts this inventory, and would want the same hosts as this run.
    - `retired_leaders`: the retired or removed hosts that lead a copy of the cluster. If there is one, `retired` has
      the node ID of every retired or removed host.
    - `descendants`: the histories of snapshots that descend from the cluster's, each with the place of its files.
    - `audit_devices`: those of the inventory, as from `audit.for_trial`.
    - `retired_states`: the state of the server on each such host that is no member, as in `_cluster.raft.removed`.
    """

    cluster_name: str = "NAME"
    issues_certificates: bool = False
    own_ca: str = ""
    ca_stage: str = "begin"
    requires_client_certificates: bool = False
    key_holders: bool = False
    has_keys: bool = False
    in_database: bool = False
    has_schedule: bool = False
    snapshot_target: str = ""
    certificate_days: int | None = None
    server_name: str = ""
    missing_files: t.Sequence[str] = ()
    wrong_keys: t.Sequence[str] = ()
    old_keys: str = ""
    unfinished_restore: str = ""
    changes_cluster: bool = False
    can_shrink: bool = True
    active_zone: str = ""
    retired_leaders: t.Sequence[str] = ()
    leaving_ids: t.Sequence[str] = ()  # the node IDs of the retired or removed hosts
    descendants: t.Mapping[str, str] = dataclasses.field(default_factory=dict, hash=False)
    history_doubt: str = ""  # the reason why a descendant may be the cluster's own
    retired_states: t.Mapping[str, str] = dataclasses.field(default_factory=dict, hash=False)
    retired: t.Mapping[str, str] = dataclasses.field(default_factory=dict, hash=False)
    audit_devices: Table = dataclasses.field(default_factory=dict, hash=False)


@dataclasses.dataclass(frozen=True)
class ServerFacts:
    """Everything that is known about one server.

    `member` is None if no member matches it, or if the membership is unknown.
    """

    expected: Expected
    node: Node
    probe: Probe
    member: Server | None
    service: str  # the unit of an unmanaged server, or ""
    unit: str  # the unit that the server probably has, whoever installed it

    @property
    def name(self) -> str:
        """Return the host's name, or else the node ID or the API address."""
        if self.expected.host:
            return self.expected.host
        return self.member.node_id if self.member else self.node.url

    @property
    def node_id(self) -> str:
        """Return the node ID that the server's host reports, or else that of its member or of the inventory."""
        return self.report.node_id or (self.member.node_id if self.member else self.expected.node_id)

    @property
    def label(self) -> str:
        """Return the name and the address, for messages."""
        return self.node.url if self.name == self.node.url else f"{self.name} at {self.node.url}"

    @property
    def report(self) -> HostReport:
        return self.expected.report

    @property
    def stopped(self) -> bool:
        """Return whether the host is up and no server listens on it."""
        return not self.node.reachable and self.probe.port == "refused"

    @property
    def has_route_failed(self) -> bool:
        """Return whether the SSH login or the proxy has failed, so that nothing is known about the server."""
        return self.node.port_state == "route_failed"

    @property
    def unsealed(self) -> bool:
        return self.node.reachable and self.node.initialized and not self.node.sealed and not self.node.removed

    @property
    def may_lead(self) -> bool:
        """Return whether the server has a vote, or is meant to get one."""
        return not self.expected.non_voter or bool(self.member and self.member.voter)

    @property
    def fails_clients(self) -> str:
        """Return how an unsealed standby fails its clients, or "" if no probe has shown that."""
        return self.probe.client_error or ""

    @property
    def sealed_voter(self) -> bool:
        """Return whether the server is sealed and still takes part in Raft, as only holdfast does."""
        node = self.node
        return node.product == HOLDFAST.name and node.initialized and node.sealed and not node.removed

    @property
    def empty(self) -> bool:
        """Return whether the server is known to have no data of any cluster."""
        if self.node.reachable:
            return not self.node.initialized
        return self.stopped and self.report.has_data is False


@dataclasses.dataclass(frozen=True)
class Evidence:
    """The input of the rules. `nodes` and `expected` have one entry for each API address, in the same order."""

    observed: Observation
    nodes: t.Sequence[Node]
    expected: t.Sequence[Expected]
    controller: Controller = Controller()

    @property
    def has_inventory(self) -> bool:
        return all(expected.host for expected in self.expected)

    @functools.cached_property
    def product(self) -> str:
        """Return the name of the product that the servers run, or "" if none responds."""
        for node in self.nodes:
            if node.product:
                return node.product
        return ""

    @functools.cached_property
    def servers(self) -> list[ServerFacts]:
        return [self._facts(expected, node) for expected, node in zip(self.expected, self.nodes)]

    def _facts(self, expected: Expected, node: Node) -> ServerFacts:
        probe = self.observed.probes.get(node.url, Probe())
        member = None
        if self.observed.view:
            node_id = expected.report.node_id or expected.node_id
            member = self.observed.view.meant(node_id, expected.url, expected.cluster_addr)
        if member and probe.behind:
            member = lagging(member)
        default_unit = KINDS.get(self.product, HOLDFAST).word
        # Without an inventory, OpenBao and Vault are assumed to come from their own packages.
        assumed_service = default_unit if not self.has_inventory and default_unit != HOLDFAST.word else ""
        return ServerFacts(
            expected=expected,
            node=node,
            probe=probe,
            member=member,
            service=expected.service or assumed_service,
            unit=expected.service or default_unit,
        )

    @property
    def managed(self) -> bool:
        """Return whether this collection installs the servers."""
        return not any(server.service for server in self.servers)

    @functools.cached_property
    def unmatched(self) -> list[Server]:
        """Return the members that match none of the servers."""
        if self.observed.view is None:
            return []
        matched = {server.member.node_id for server in self.servers if server.member}
        return [member for member in self.observed.view.servers if member.node_id not in matched]

    def is_foreign(self, server: ServerFacts) -> bool:
        """Return whether a server belongs to another cluster than the one that was examined."""
        return server.node.cluster_id not in ("", self.observed.cluster_id) and bool(self.observed.cluster_id)

    @functools.cached_property
    def lost_members(self) -> set[str]:
        """Return the node IDs of the old members that a quorum recovery has left out."""
        recorded = [node_id for server in self.servers for node_id in server.report.lost_members]
        view = self.observed.view or ClusterView(())
        return still_lost(recorded, view.leader_id, view.summary())

    def is_former_member(self, server: ServerFacts) -> bool:
        """Return whether a server may still have the cluster's data from before a quorum recovery."""
        has_no_data = server.empty or server.report.has_data is False
        return server.node_id in self.lost_members and not has_no_data

    def is_no_member(self, server: ServerFacts) -> bool:
        """Return whether a server is certainly no member.

        An unmatched member could be this server under another name.
        """
        return self.observed.view is not None and server.member is None and not self.unmatched

    @property
    def voters(self) -> list[ServerFacts]:
        """Return the servers that should vote. Without a leader, the real membership cannot be read."""
        return [server for server in self.servers if not server.expected.non_voter]

    @property
    def quorum(self) -> int:
        return len(self.voters) // 2 + 1
