#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_preflight
short_description: Internal. Check that a build can complete before it changes anything
version_added: 0.1.0
description:
  - Internal. This is a step of the playbooks that build a cluster or restart its servers.
  - Fails if this controller could not complete a build that changes the servers in O(hosts). The module itself changes
    nothing.
  - Restarting, unsealing or joining a host needs the unseal keys and a token that may read the membership.
  - A restart needs enough other voters to keep the quorum, once all servers in the run are started, unsealed and
    joined.
  - A cluster keeps its existing CA. A CA is created only for a cluster that has none.
  - Servers that this collection does not manage, such as an existing OpenBao or Vault, are left alone.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._connection.token
  - holdfast.raft._shares
options:
  url:
    description: The API addresses of all servers in the inventory, including those that do not take part in the run.
  hosts:
    description:
      - All servers of the inventory, with the state that was found on their hosts.
    type: list
    elements: dict
    required: true
    suboptions:
      host:
        description: The name of the host.
        type: str
        required: true
      node_id:
        description: The server's node ID.
        type: str
        required: true
      url:
        description: Its API address.
        type: str
        required: true
      non_voter:
        description: Whether the server is a permanent non-voter.
        type: bool
        default: false
      present:
        description: Whether the host takes part in the run. Otherwise the following values are unknown.
        type: bool
        default: false
      running:
        description: Whether the node is running.
        type: bool
        default: false
      state:
        description: Whether its data directory holds Raft state.
        type: bool
        default: false
      new_defaults:
        description: Its restart would apply only new defaults of the collection. It stays pending if the run cannot
          unseal the server.
        type: bool
        default: false
        version_added: 0.4.0
      restart:
        description: Whether the node is running an older configuration or version than the inventory specifies.
        type: bool
        default: false
      ca:
        description: The CA on the host, as PEM.
        type: str
        default: ""
      certificate:
        description: The certificate on the host, as PEM.
        type: str
        default: ""
      audit_blocks:
        description: The result of that name from M(holdfast.raft.holdfast_node).
        type: dict
        version_added: 0.4.0
      seal:
        description: Its seal, as RV(holdfast.raft.holdfast_node#module:seal) describes it.
        type: dict
        version_added: 0.3.0
      tls_cert:
        description: The certificate file that the run installs on the host, if it is not in O(certificate_dir).
        type: path
      tls_key:
        description: The certificate's private key file, if it is not in O(certificate_dir).
        type: path
  restart:
    description: Whether the run restarts servers that have an outdated configuration or version. If not, their restarts
      stay pending, and the requirements for a restart are not checked.
    type: bool
    default: true
  installs:
    description:
      - Whether the run installs servers. If so, the task fails when a product other than O(servers) responds at an
        address in O(hosts). This probe sends no token and accepts any certificate.
      - If not, each host is matched to a member by its address, regardless of O(hosts[].node_id).
    type: bool
    default: true
    version_added: 0.2.0
  servers:
    description: The product that each host gets, as returned in RV(holdfast.raft.holdfast_node#module:server). Defaults
      to holdfast. The task fails if the products differ, or if a version is older than that of the OpenBao or Vault
      leader.
    type: list
    elements: str
    default: []
    version_added: 0.2.0
  recovery:
    description: Set this if the run recovers from quorum loss. It then needs the keys and a token in any case, but no
      leader.
    type: bool
    default: false
    version_added: 0.3.0
  opening:
    description: The hosts whose firewall the run opens. The controller need not reach them yet.
    type: list
    elements: str
    default: []
    version_added: 0.4.0
  port_advice:
    description: The advice for each host on how to open its API port, in case the controller cannot reach it.
    type: dict
    default: {}
    version_added: 0.4.0
  force_seal:
    description: Allow a seal change that looks wrong, unless the cluster itself confirms that it is wrong.
      Also allow a new audit device while no leader can list the enabled ones, and a restart while the leader fails to
      send a snapshot.
    type: bool
    default: false
    version_added: 0.3.0
  ca_key:
    description: The private key of O(ca_cert), if the run would create or renew that CA.
    type: path
  ca_common_name:
    description: The name that the run would give the CA of O(ca_key).
    type: str
    default: holdfast API CA
  new_ca:
    description: Replace the cluster's existing CA.
    type: bool
    default: false
  certificate_dir:
    description: The directory with the certificates that the run installs on the hosts (C(HOST.pem), C(HOST.key)). They
      must exist unless O(pki) creates them, and must not be older than the certificates they replace.
    type: path
  own_certificates:
    description: The hosts that need no certificate from the controller.
    type: list
    elements: str
    default: []
    version_added: 0.5.0
  older_certificates:
    description: Allow replacing a host's certificate with an older one.
    type: bool
    default: false
  pki:
    description: The options that the run passes to M(holdfast.raft.holdfast_pki). They are used to check whether a
      certificate needs to be issued.
    type: dict
  leave_sealed:
    description: Servers are restarted but not unsealed; they are unsealed by other means.
    type: bool
    default: false
  secret_shares:
    description: The number of unseal keys that a new cluster would get.
    type: int
    default: 5
  secret_threshold:
    description: The number of unseal keys that would be required to unseal it.
    type: int
    default: 3
  pgp_key_files:
    description: Files with the public PGP keys that would encrypt the unseal keys. One unseal key is generated for each
      file.
    type: list
    elements: path
  share_dir:
    description: The directory that would receive each encrypted unseal key as a separate file.
    type: path
  allow_ephemeral:
    description: Allow writing O(shares_file) and O(share_dir) to a path that is not known to be mounted into the AWX
      execution environment.
    type: bool
    default: false
  ha_storage:
    description: Set this if the data is in a database. The database may be initialised even if no server is, so
      O(shares_file) may already contain keys when a new cluster is built.
    type: bool
    default: false
  audit_devices:
    description:
      - The desired audit devices of OpenBao or Vault servers, in the format of M(holdfast.raft.audit_devices).
      - The task fails if this would change a device that is already enabled, or declare one in OpenBao that was enabled
        through the API.
    type: json
    version_added: 0.3.0
  audit:
    description: Set this if the run configures audit devices. holdfast servers support them only after their upgrade is
      finished, so the token must be allowed to read C(sys/storage/raft/upgrade) if a server is changed.
    type: bool
    default: false
    version_added: 0.2.0
seealso:
  - module: holdfast.raft.raft_gate
"""

EXAMPLES = r"""
- name: Make sure that the build can be finished
  holdfast.raft.raft_preflight:
    url: [https://192.0.2.11:8200]
    hosts:
      - {host: vault1, node_id: vault1, url: "https://192.0.2.11:8200", present: true, running: true}
    ca_cert: ~/.holdfast/pki/ca.pem
    ca_key: ~/.holdfast/pki/ca.key
    token_file: ~/.holdfast/init.json
    shares_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
initialized:
  description: Whether a server of the cluster is initialised.
  returned: success
  type: bool
  sample: true
has_leader:
  description: Whether the cluster has a leader that responds.
  returned: success
  type: bool
  sample: true
  version_added: 0.5.0
leader:
  description: The leader's node ID. Empty if the membership cannot be read.
  returned: success
  type: str
  sample: n1
  version_added: 0.5.0
roles:
  description: The role of each member, by node ID. Empty if the membership cannot be read.
  returned: success
  type: dict
  sample: {n1: voter, n2: non_voter}
  version_added: 0.5.0
versions:
  description: The versions of the initialized servers that respond.
  returned: success
  type: list
  elements: str
  sample: [2.6.2]
  version_added: 0.5.0
settled:
  description: Whether all servers in the run are unsealed members with the right roles, so that no API changes are
    needed.
  returned: success
  type: bool
  sample: false
info:
  description: What M(holdfast.raft.raft_info) returns for O(url), read in the same call.
  returned: when RV(settled)
  type: dict
  sample: {leader: https://10.0.0.1:8200, sealed: [], problems: []}
certificates_due:
  description: Whether M(holdfast.raft.holdfast_pki) would change something, with the options O(pki).
  returned: success
  type: bool
  sample: false
restarting:
  description: The hosts that have to be restarted, in this order (the leader comes last).
  returned: success
  type: list
  elements: str
  sample: [n1, n2]
waiting:
  description: The hosts whose restart stays pending, in restart order.
  returned: success
  type: list
  elements: str
  sample: []
failing_seal:
  description: The hosts that are unsealed but whose auto-unseal does not work. It is tested before a restart.
  returned: success
  type: list
  elements: str
  sample: [n2]
  version_added: 0.3.0
seal_errors:
  description: The error for each host in RV(failing_seal).
  returned: success
  type: dict
  sample: {n2: permission denied}
  version_added: 0.5.0
product:
  description: The product that the servers run, or an empty string if none responds.
  returned: success
  type: str
  sample: OpenBao
  version_added: 0.5.0
unsealing:
  description: The hosts that are sealed or stopped.
  returned: success
  type: list
  elements: str
  sample: [n3]
joining:
  description: The hosts that have to join the cluster.
  returned: success
  type: list
  elements: str
  sample: []
called:
  description: The node ID by which the cluster knows each host. Empty with O(installs=true), where the IDs must match
    the inventory.
  returned: success
  type: dict
  sample: {vault1: sec-1}
fresh:
  description: The hosts that have an outdated configuration or version but no data yet. They can be restarted
    immediately.
  returned: success
  type: list
  elements: str
  sample: []
shares:
  description: Whether the unseal keys can be read on this controller. If they are needed and cannot be read, the task
    fails instead.
  returned: success
  type: bool
  sample: true
automatic:
  description: Whether an existing cluster uses auto-unseal. Also true if this is unknown because no server responds.
  returned: success
  type: bool
  sample: false
  version_added: 0.2.0
stuck:
  description: The hosts in RV(restarting) that auto-unseal has not unsealed. They serve no requests, and only a restart
    can unseal them.
  returned: success
  type: list
  elements: str
  sample: []
  version_added: 0.3.0
seal_type:
  description: The seal type of an existing cluster. Empty if no server responds, and during a seal migration.
  returned: success
  type: str
  sample: shamir
  version_added: 0.3.0
token:
  description: Whether a token is available and appears to be allowed to read the membership. If one is needed and
    missing, the task fails instead.
  returned: success
  type: bool
  sample: true
asked:
  description: The API addresses of the hosts in the run that respond now, or will once they are started.
  returned: success
  type: list
  elements: str
  sample: [https://10.0.0.1:8200]
"""

import dataclasses
import json
import os
import typing as t

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.parsing.convert_bool import boolean

from ..module_utils._base.errors import (
    Forbidden,
    KeyStoreError,
    MissingLibrary,
    NotPossible,
    RaftError,
    Refused,
)
from ..module_utils._base.products import HOLDFAST, KINDS, OPENBAO
from ..module_utils._base.results import Preflight
from ..module_utils._base.waiter import Waiter
from ..module_utils._cluster import audit, module_base
from ..module_utils._cluster.key_checks import shares as share_checks
from ..module_utils._cluster.models import Node
from ..module_utils._cluster.raft.restart_check import ClusterObservation, observe
from ..module_utils._cluster.seal import blocks, pgp
from ..module_utils._cluster.seal import init as seal_init
from ..module_utils._cluster.seal.health import seal_errors
from ..module_utils._cluster.seal.key_sources import shares_in, token_in
from ..module_utils._cluster.seal.key_store import CommandKeyStore, FileKeyStore
from ..module_utils._cluster.seal.unseal import opens_by_restart
from ..module_utils._cluster.session import Cluster, cut_off, find_other_programs, read_nodes
from ..module_utils._cluster.snapshot.present import present_state
from ..module_utils._features.servers import audit as audit_checks
from ..module_utils._features.servers import preflight as preflight_checks
from ..module_utils._features.status import info
from ..module_utils._host.pki import ca_checks, store
from ..module_utils._http.client import Client, Settings

HOST_FIELDS = ("host", "node_id", "url", "non_voter", "present", "running", "state", "restart")
ELECTION_WAIT_S = 15.0


class Keys(t.NamedTuple):
    """The unseal keys, or the reason why they are unavailable.

    `interrupted` means that an initialisation from this controller was interrupted before it stored the keys.
    """

    shares: list[str]
    problem: str = ""
    token: str | None = None
    interrupted: bool = False


def preflight(module: AnsibleModule) -> Preflight:
    preflight_checks.check_libraries()
    run = PlannedRun(module)
    run.read_servers()
    run.check_installation()
    run.check_certificates()
    run.find_work()
    run.read_keys()
    run.postpone_restarts()
    run.plan_recovery()
    run.check_seal()

    if not run.work.initialized:
        run.check_new_cluster()
    elif run.work.restarting or not run.keys.interrupted:  # raft_bootstrap explains an interrupted initialisation.
        run.check_shares_available()
        run.read_membership()
        run.check_token()
        run.test_seal()
        run.check_shares_fit()
        run.check_audit()
        run.check_joins_and_restarts()
    return run.result()


class PlannedRun:
    """The state that the steps of `preflight` share. Each check raises Refused if the run could not complete."""

    def __init__(self, module: AnsibleModule) -> None:
        self.module = module
        self.params = module.params
        self.hosts = [_host(entry) for entry in self.params["hosts"]]
        self.urls = [host.url for host in self.hosts]
        self.leave_sealed: bool = self.params["leave_sealed"]
        self.settings, self.token_problem = _settings(module)

        ca_cert = self.params["ca_cert"]
        self.lacks_ca = bool(ca_cert) and not os.path.exists(ca_cert)
        replaces_ca = bool(ca_cert) and self.params["new_ca"]
        # A new CA cannot verify the servers' current certificates, so they cannot be queried yet.
        self.can_query = not (self.lacks_ca or replaces_ca)

        # The steps fill these in.
        self.nodes: dict[str, Node] = {}
        self.certificates_due = False
        self.work = preflight_checks.Work(initialized=False)
        self.keys = Keys([])
        self.shares_problem = ""
        self.postponed: list[preflight_checks.Host] = []
        self.observed = ClusterObservation(None, {})
        self.seal_errors: dict[str, str] = {}

    def read_servers(self) -> None:
        is_up_to_date = all(host.running and not host.restart for host in self.hosts)
        if is_up_to_date and not self.params["recovery"]:
            # The checks and the summary ask the same questions.
            self.settings = dataclasses.replace(self.settings, recent={})
        if self.can_query:
            self.nodes = {node.url: node for node in read_nodes(self.urls, self.settings)}
        unsealed = [node for node in self.nodes.values() if not node.sealed]
        self.seal_errors = {node.url: node.seal_warning for node in unsealed if node.seal_warning}

    def check_installation(self) -> None:
        """Check the product and version to install, and that its addresses are free and can be reached."""
        if not self.params["installs"]:
            return
        product = preflight_checks.kind_to_install(self.params["servers"], self.nodes.values())
        other_programs = find_other_programs(self.urls, self.settings, self.nodes, product)
        preflight_checks.check_servers(self.hosts, other_programs, product)

        stopped_hosts = [host for host in self.hosts if host.present and not host.running]
        urls = [host.url for host in stopped_hosts if host.host not in self.params["opening"]]
        preflight_checks.check_reachable(self.hosts, cut_off(urls, self.settings), self.params["port_advice"])

    def check_certificates(self) -> None:
        params = self.params
        if params["ca_cert"] and not params["new_ca"]:
            ca = ca_checks.ControllerCa(params["ca_cert"], params["ca_key"] or "", params["ca_common_name"])
            certificates = [_host_certificates(entry, params) for entry in params["hosts"]]
            ca_checks.check(ca, certificates, self.settings.proxy)
        self.certificates_due = _check_certificates(params)

    def find_work(self) -> None:
        self.work = preflight_checks.work_of(self.hosts, self.nodes, no_ca=self.lacks_ca)

    def read_keys(self) -> None:
        """Read the unseal keys. Without another token, use the one that is stored with them."""
        self.keys = _keys(self.module)
        self.shares_problem = self.keys.problem
        if not self.shares_problem:
            self.shares_problem = preflight_checks.shares_problem(self.work, self.keys.shares, _key_source(self.module))
        if not self.settings.token:
            self.settings = dataclasses.replace(self.settings, token=self.keys.token)

    def postpone_restarts(self) -> None:
        """Set aside restarts that are switched off, or that only bring new defaults and would leave a server sealed."""
        lacks_keys = self.keys.problem or len(self.keys.shares) < self.work.threshold
        optional_hosts = []
        if self.work.threshold and (self.leave_sealed or lacks_keys):
            optional_hosts = [entry["host"] for entry in self.params["hosts"] if entry["new_defaults"]]

        restarting = []
        for host in self.work.restarting:
            if self.params["restart"] and host.host not in optional_hosts:
                restarting.append(host)
            else:
                self.postponed.append(host)
        self.work = dataclasses.replace(self.work, restarting=tuple(restarting))

    def plan_recovery(self) -> None:
        """Replace the work with that of a quorum recovery, if the run is one."""
        if self.params["recovery"]:
            unmanaged_nodes = () if self.params["installs"] else self.nodes.values()
            self.work = preflight_checks.work_of_recovery(self.work, self.hosts, unmanaged_nodes)

    def check_seal(self) -> None:
        if self.params["installs"]:
            _check_seal(self.module, list(self.nodes.values()), self.settings)

    def check_new_cluster(self) -> None:
        preflight_checks.check_oldest(self.params["servers"])
        _check_init(self.params, self.hosts)

    def check_shares_available(self) -> None:
        preflight_checks.check_shares(self.work, self.leave_sealed, self.shares_problem)

    def read_membership(self) -> None:
        if not self.settings.token or not self.can_query:
            return
        if self.params["recovery"] and not preflight_checks.leader_among(self.nodes.values()):
            return  # The servers may still name the lost leader, and its timeout would prolong the outage.
        patient = bool(self.work.restarting and not self.work.sealed)
        try:
            self.observed = _observe_cluster(self._cluster(), self.hosts, patient)
        except Forbidden as exc:
            self.token_problem = f"{exc}{module_base.token_source(self.module)}"

    def check_token(self) -> None:
        needs_token = self.work.restarting or self.work.joining or self.params["recovery"]
        if not needs_token:
            return
        problem = self.token_problem
        if not problem and not self.settings.token:
            problem = f"there is no token in {_key_source(self.module)}"
        preflight_checks.check_token(self.work, self.leave_sealed, problem)

    def test_seal(self) -> None:
        """Test the auto-unseal before a restart. The leader of OpenBao or Vault stands in for its standbys."""
        if not self.work.restarting or self.observed.view is None:
            return
        unsealed = [node for node in self.nodes.values() if not node.sealed]
        if all(node.seal_type == preflight_checks.SHAMIR for node in unsealed):
            return
        try:
            self.seal_errors = seal_errors(unsealed, self.settings)
        except NotPossible as exc:
            self.module.warn(f"the seal was not tested through the API: {exc}")
        except RaftError as exc:
            self.seal_errors = {node.url: f"its test has failed: {exc}" for node in unsealed}
        leader = preflight_checks.leader_among(unsealed)
        if leader and leader.product != HOLDFAST.name and leader.url in self.seal_errors:
            self.seal_errors = {node.url: self.seal_errors[leader.url] for node in unsealed}

    def check_shares_fit(self) -> None:
        """Check that the unseal keys belong to this cluster, if the run needs them."""
        if self.shares_problem or self.observed.view is None:
            return
        if not self.work.threshold or not self.work.needing_shares(self.leave_sealed):
            return
        proofs = share_checks.prove_keys(self._cluster().leader(), self.keys.shares)
        if proofs.snapshot_error and self.work.restarting and not self.params["force_seal"]:
            raise Refused(
                f"the unseal keys cannot be verified before a restart, because the leader sends no snapshot: "
                f"{proofs.snapshot_error}; {preflight_checks.UNCHANGED}. Run the playbook status. If the restart is "
                "the repair, set holdfast_force=true"
            )
        if proofs.shares.status == "wrong":
            problem = f"those in {_key_source(self.module)} do not open the cluster's root key"
            preflight_checks.check_shares(self.work, self.leave_sealed, problem)

    def check_audit(self) -> None:
        changing = bool(self.work.restarting or self.work.joining or self.work.sealed or self.postponed)
        if self.params["audit"]:
            product = preflight_checks.kind_to_install(self.params["servers"], ())
            if product == HOLDFAST.name and self.observed.view is not None and changing:
                preflight_checks.check_audit(self._cluster().leader())
        if self.params["audit_devices"]:
            _check_audit_devices(self.module, self._cluster(), self.observed, changing)

    def check_joins_and_restarts(self) -> None:
        """Match the hosts with the members, and check that each join can succeed and each restart is safe."""
        if not self.can_query or self.params["recovery"]:
            return
        if self.params["installs"]:
            preflight_checks.check_identities(self.hosts, self.nodes, self.observed)
        else:
            self.hosts, self.work = preflight_checks.with_member_ids(self.hosts, self.work, self.observed)
        preflight_checks.check_joins(self.work, self.observed, self.leave_sealed)
        preflight_checks.check_restarts(self.work, self.hosts, self.observed, self.leave_sealed)

    def result(self) -> Preflight:
        work = self.work
        nodes = self.nodes.values()
        seal_type = preflight_checks.seal_type(nodes)
        versions = {node.version for node in nodes if node.initialized and node.version}
        stuck_urls = {node.url for node in nodes if node.sealed and opens_by_restart(node)}
        failing_seals = {host.host: self.seal_errors[host.url] for host in self.hosts if host.url in self.seal_errors}
        member_ids = {}
        if not self.params["installs"]:
            member_ids = {host.host: host.node_id for host in self.hosts}

        result: Preflight = {
            "changed": False,
            "initialized": work.initialized,
            "settled": preflight_checks.is_settled(work, self.hosts, self.observed),
            "has_leader": self.observed.view is not None or any(node.is_leader for node in nodes),
            "leader": self.observed.leader_id,
            "roles": self.observed.view.summary() if self.observed.view else {},
            "versions": sorted(versions),
            "certificates_due": self.certificates_due,
            "restarting": _names(preflight_checks.leader_last(work.restarting, self.observed)),
            "waiting": _names(preflight_checks.leader_last(self.postponed, self.observed)),
            "stuck": [host.host for host in work.restarting if host.url in stuck_urls],
            "failing_seal": list(failing_seals),
            "seal_errors": failing_seals,
            "product": next((node.product for node in nodes if node.product), ""),
            "unsealing": _names(work.sealed),
            "joining": _names(work.joining),
            "called": member_ids,
            "shares": not self.shares_problem or self.keys.interrupted or not work.threshold,
            "automatic": work.initialized and seal_type != preflight_checks.SHAMIR,
            "seal_type": seal_type,
            "token": bool(self.settings.token and not self.token_problem),
            "fresh": _names(work.fresh),
            "asked": self._usable_urls(),
        }
        if result["settled"]:
            result["info"] = info.read(list(self.nodes), self.settings)
        return result

    def _usable_urls(self) -> list[str]:
        """Return the API addresses of the run's hosts, except those that respond only after a restart."""
        outdated = [*self.work.restarting, *self.postponed]
        present = [host for host in self.hosts if host.present]
        return [host.url for host in present if not preflight_checks.is_silent(host, self.nodes, outdated)]

    def _cluster(self) -> Cluster:
        return Cluster(self.urls, self.settings)


def _host(entry: dict[str, t.Any]) -> preflight_checks.Host:
    fields = {name: entry[name] for name in HOST_FIELDS}
    return preflight_checks.Host(**fields)


def _names(hosts: t.Iterable[preflight_checks.Host]) -> list[str]:
    return [host.host for host in hosts]


def _check_seal(module: AnsibleModule, nodes: list[Node], settings: Settings) -> None:
    """Refuse a seal with which a server would not start, or would stay sealed."""
    hosts = [entry for entry in module.params["hosts"] if entry["seal"]]
    for entry in hosts:
        if entry["seal"]["missing"]:
            raise Refused(
                f"holdfast_seal lacks {' and '.join(entry['seal']['missing'])}, which {entry['host']} needs; "
                f"{preflight_checks.UNCHANGED}"
            )
    seals = [entry["seal"] for entry in hosts]
    changed = [seal["wanted"] for seal in seals if seal["wanted"] not in (None, seal["configured"])]
    configured = [entry["seal"]["configured"] for entry in hosts if entry["state"]]
    if not changed or not configured:
        return

    leader_node = preflight_checks.leader_among(nodes)
    leader = None
    state = None
    if leader_node and settings.token:
        leader = Client(leader_node.url, settings)
        state = present_state(leader)
    if state:
        protection = blocks.Protection(state.seal_type, state.seal_key_id)
    else:
        seal_type = preflight_checks.seal_type(node for node in nodes if not node.migrates)
        protection = blocks.Protection(seal_type)

    for wanted in changed:
        problem = blocks.change_error(wanted, configured, protection, module.params["force_seal"])
        if problem:
            raise Refused(f"{problem}. Nothing was changed")
    if leader and leader_node and leader_node.product == HOLDFAST.name:
        if any(blocks.enabled(wanted) != "shamir" for wanted in changed):
            preflight_checks.check_auto_unseal(leader)


def _check_audit_devices(module: AnsibleModule, cluster: Cluster, observed: ClusterObservation, changing: bool) -> None:
    """Refuse an audit device that conflicts with an enabled one, before a server starts with it."""
    params = module.params
    wanted = audit.devices_in(json.loads(params["audit_devices"]))
    product = KINDS[preflight_checks.kind_to_install(params["servers"], ())]
    if all(device.declare for device in wanted) and (product == HOLDFAST or not changing):
        return
    audit_blocks = {}
    for entry in params["hosts"]:
        if entry["state"] and entry["audit_blocks"]:
            audit_blocks[entry["node_id"]] = entry["audit_blocks"]
    if observed.view is None or observed.view.leader is None:
        if product == OPENBAO and not params["force_seal"]:
            audit_checks.check_without_leader(audit_blocks)
        return
    try:
        enabled = cluster.leader().get("sys/audit").data
    except Forbidden:
        module.warn(
            "the token may not read sys/audit, so holdfast_audit was not compared with the enabled devices. A changed "
            "device stops OpenBao from electing a leader. Run the playbook policies to update holdfast-members"
        )
        return
    for warning in audit_checks.compare(wanted, product, enabled, audit_blocks, observed.view.leader.node_id):
        module.warn(warning)


def _check_certificates(params: dict[str, t.Any]) -> bool:
    """Return whether the run will issue or renew certificates.

    Raises Refused if a required certificate is missing, or is older than the one on the host.
    """
    options = params["pki"]
    try:
        due = store.due(options) if options else {}
    except MissingLibrary:
        raise
    except RaftError as exc:
        raise Refused(f"{exc}; {preflight_checks.UNCHANGED}") from None
    if not params["certificate_dir"]:
        return bool(due)

    present = [entry for entry in params["hosts"] if entry["present"]]
    if not params["installs"]:
        # Such a run gives no certificate to a host that does not already have one from us.
        present = [entry for entry in present if entry["certificate"]]
    supplied = [_host_certificates(entry, params) for entry in present if entry["tls_cert"] or not options]
    ca_checks.check_there(supplied)

    if not params["new_ca"] and not params["older_certificates"]:
        reissued = {entry["host"] for entry in present if f"{entry['host']}.pem" in due and not entry["tls_cert"]}
        new_keys = bool(options) and boolean(options.get("new_keys") or False)
        certificates = [_host_certificates(entry, params) for entry in present]
        ca_checks.check_newest(params["ca_cert"] or "", certificates, reissued, new_keys)
    return bool(due)


def _check_init(params: dict[str, t.Any], hosts: list[preflight_checks.Host]) -> None:
    """Raise Refused if raft_bootstrap would fail to initialise a new cluster or to store its keys."""
    try:
        public_keys = [pgp.public_key(path) for path in params["pgp_key_files"] or ()]
        seal_init.check_numbers(len(public_keys) or params["secret_shares"], params["secret_threshold"])
        if public_keys and params["share_dir"]:
            pgp.check_place(params["share_dir"], params["pgp_key_files"], params["allow_ephemeral"])
        stored_shares = []
        if params["shares_command"]:
            stored_shares = shares_in(CommandKeyStore(params["shares_command"]).read())
    except RaftError as exc:
        raise Refused(
            f"no server is initialised, and a new cluster cannot be initialised: {exc}; {preflight_checks.UNCHANGED}"
        ) from None
    if stored_shares and not params["ha_storage"]:
        raise Refused(
            f"no server is initialised, and {params['shares_command'][0]} holds unseal keys already, which are never "
            f"overwritten. They may be another cluster's; {preflight_checks.UNCHANGED}"
        )
    if params["shares_file"] and all(host.present for host in hosts):
        key_store = FileKeyStore(params["shares_file"], params["allow_ephemeral"])
        if params["ha_storage"] and shares_in(key_store.read()):
            return  # the keys may belong to the database, which cannot be checked until a server runs
        obstacle = key_store.obstacle()
        if obstacle:
            raise Refused(f"no server is initialised, and {obstacle}; {preflight_checks.UNCHANGED}")


def _observe_cluster(cluster: Cluster, hosts: list[preflight_checks.Host], patient: bool) -> ClusterObservation:
    """Observe the cluster.

    With `patient`, wait for an election to finish and for autopilot to learn the voters' health.
    """
    urls = {host.node_id: host.url for host in hosts}
    timeout = ELECTION_WAIT_S if patient else 0.0

    def shows_health(observed: ClusterObservation) -> bool:
        return observed.view is not None and all(server.healthy is not None for server in observed.view.voters)

    return Waiter(timeout).poll(lambda: observe(cluster, urls), shows_health)


def _host_certificates(entry: dict[str, t.Any], params: dict[str, t.Any]) -> ca_checks.HostCertificates:
    directory = params["certificate_dir"]
    certificate_file = entry["tls_cert"] or ""
    key_file = entry["tls_key"] or ""
    if directory and entry["host"] not in params["own_certificates"]:
        certificate_file = certificate_file or os.path.join(directory, f"{entry['host']}.pem")
        key_file = key_file or os.path.join(directory, f"{entry['host']}.key")
    return ca_checks.HostCertificates(
        host=entry["host"],
        url=entry["url"],
        ca=entry["ca"],
        certificate=entry["certificate"],
        state=entry["state"],
        own=certificate_file,
        key=key_file,
    )


def _settings(module: AnsibleModule) -> tuple[Settings, str]:
    """Return the connection settings and the error from reading the token, if any.

    Unauthenticated requests work either way.
    """
    urls = [entry["url"] for entry in module.params["hosts"]]
    try:
        return module_base.settings_of(module, needs_token=False, extra_urls=urls), ""
    except KeyStoreError as exc:
        problem = str(exc)
    module.params.update(token=None, token_file=None, token_command=None)
    return module_base.settings_of(module, needs_token=False, extra_urls=urls), problem


def _keys(module: AnsibleModule) -> Keys:
    """Read the unseal keys from their file, command or option.

    This includes keys that an interrupted run left in `PATH.pending`.
    """
    path = module.params["shares_file"]
    try:
        if path and not os.path.lexists(path):
            return _pending_keys(module, path)
        shares = module_base.shares_of(module)
    except KeyStoreError as exc:
        return Keys([], str(exc))
    if not shares:
        return Keys([], "no source for them was given")
    return Keys(shares)


def _pending_keys(module: AnsibleModule, path: str) -> Keys:
    """Read what an interrupted run has left of the key file `path`, which does not exist."""
    key_store = FileKeyStore(path)
    content = key_store.read()
    shares = shares_in(content)
    token = token_in(content) if content else None
    module_base.mask(module, shares)
    if token:
        module_base.mask(module, [token])
    interrupted = key_store.interrupted() and not shares
    problem = "" if shares else f"{path} does not exist"
    return Keys(shares, problem, token, interrupted)


def _key_source(module: AnsibleModule) -> str:
    params = module.params
    if params["shares_file"]:
        return str(params["shares_file"])
    if params["shares_command"]:
        return str(params["shares_command"][0])
    return "the option shares"


def main() -> None:
    server = {
        "host": {"type": "str", "required": True},
        "node_id": {"type": "str", "required": True},
        "url": {"type": "str", "required": True},
        "non_voter": {"type": "bool", "default": False},
        "present": {"type": "bool", "default": False},
        "running": {"type": "bool", "default": False},
        "state": {"type": "bool", "default": False},
        "restart": {"type": "bool", "default": False},
        "new_defaults": {"type": "bool", "default": False},
        "ca": {"type": "str", "default": ""},
        "certificate": {"type": "str", "default": ""},
        "tls_cert": {"type": "path", "no_log": False},
        "tls_key": {"type": "path", "no_log": False},
        "seal": {"type": "dict"},
        "audit_blocks": {"type": "dict"},
    }
    options: module_base.Spec = {
        **module_base.shares(),
        "hosts": {"type": "list", "elements": "dict", "required": True, "options": server},
        "ca_key": {"type": "path", "no_log": False},
        "ca_common_name": {"type": "str", "default": "holdfast API CA"},
        "certificate_dir": {"type": "path"},
        "own_certificates": {"type": "list", "elements": "str", "default": []},
        "older_certificates": {"type": "bool", "default": False},
        "pki": {"type": "dict"},
        "opening": {"type": "list", "elements": "str", "default": []},
        "port_advice": {"type": "dict", "default": {}},
        "force_seal": {"type": "bool", "default": False},
        "recovery": {"type": "bool", "default": False},
        "new_ca": {"type": "bool", "default": False},
        "restart": {"type": "bool", "default": True},
        "installs": {"type": "bool", "default": True},
        "servers": {"type": "list", "elements": "str", "default": []},
        "leave_sealed": {"type": "bool", "default": False},
        "secret_shares": {"type": "int", "default": 5, "no_log": False},
        "secret_threshold": {"type": "int", "default": 3, "no_log": False},
        "pgp_key_files": {"type": "list", "elements": "path", "no_log": False},
        "share_dir": {"type": "path"},
        "allow_ephemeral": {"type": "bool", "default": False},
        "ha_storage": {"type": "bool", "default": False},
        "audit": {"type": "bool", "default": False},
        "audit_devices": {"type": "json", "no_log": True},
    }
    module = module_base.api_module(options)
    module_base.run(module, preflight)


if __name__ == "__main__":
    main()
