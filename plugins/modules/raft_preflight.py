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
      Also allow a new audit device while no leader can list the enabled ones.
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
  description: Whether one of the servers is the leader.
  returned: success
  type: bool
  sample: true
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
  description: The hosts that are unsealed but report that their auto-unseal mechanism is failing.
  returned: success
  type: list
  elements: str
  sample: [n2]
  version_added: 0.3.0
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

from ansible_collections.holdfast.raft.plugins.module_utils import _audit, _module
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import Cluster, cut_off, read_nodes, strangers
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._checks import audit as audit_checks
from ansible_collections.holdfast.raft.plugins.module_utils._checks import preflight as preflight_checks
from ansible_collections.holdfast.raft.plugins.module_utils._checks import shares as share_checks
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis import info
from ansible_collections.holdfast.raft.plugins.module_utils._errors import (
    Forbidden,
    KeyStoreError,
    MissingLibrary,
    RaftError,
    Refused,
    TimedOut,
)
from ansible_collections.holdfast.raft.plugins.module_utils._pki import ca_checks, store
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST, KINDS, OPENBAO
from ansible_collections.holdfast.raft.plugins.module_utils._raft.restart_check import ClusterObservation, observe
from ansible_collections.holdfast.raft.plugins.module_utils._seal import blocks, pgp
from ansible_collections.holdfast.raft.plugins.module_utils._seal import init as seal_init
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import shares_in, token_in
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_store import CommandKeyStore, FileKeyStore
from ansible_collections.holdfast.raft.plugins.module_utils._seal.unseal import opens_by_restart
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.present import present_state

SEEN = ("host", "node_id", "url", "non_voter", "present", "running", "state", "restart")
ELECTION_WAIT_S = 15.0


class Keys(t.NamedTuple):
    """The unseal keys, or the reason why they are unavailable.

    `interrupted` means that an initialisation from this controller was interrupted before it stored the keys.
    """

    shares: list[str]
    problem: str = ""
    token: str | None = None
    interrupted: bool = False


def preflight(module: AnsibleModule) -> dict[str, object]:
    preflight_checks.check_libraries()
    params = module.params
    hosts = [preflight_checks.Host(**{name: entry[name] for name in SEEN}) for entry in params["hosts"]]
    leave_sealed = params["leave_sealed"]
    settings, problem = _settings(module)
    if not params["recovery"] and all(host.running and not host.restart for host in hosts):
        settings = dataclasses.replace(settings, recent={})  # The checks and the summary ask the same questions.
    # A new CA cannot verify the servers' current certificates, so they cannot be queried yet.
    blind = bool(params["ca_cert"]) and (params["new_ca"] or not os.path.exists(params["ca_cert"]))
    nodes = {} if blind else {node.url: node for node in read_nodes([host.url for host in hosts], settings)}
    if params["installs"]:
        kind = preflight_checks.kind_to_install(params["servers"], nodes.values())
        preflight_checks.check_servers(hosts, strangers([host.url for host in hosts], settings, nodes, kind), kind)
        stopped = [
            host.url for host in hosts if host.present and not host.running and host.host not in params["opening"]
        ]
        preflight_checks.check_reachable(hosts, cut_off(stopped, settings), params["port_advice"])
    if params["ca_cert"] and not params["new_ca"]:
        own = ca_checks.ControllerCa(params["ca_cert"], params["ca_key"] or "", params["ca_common_name"])
        ca_checks.check(own, [_host_certificates(entry, params) for entry in params["hosts"]])
    certificates_due = _check_certificates(params)
    work = preflight_checks.work_of(hosts, nodes, no_ca=blind and not os.path.exists(params["ca_cert"]))
    keys = _keys(module)
    cannot_unseal = work.threshold and (leave_sealed or keys.problem or len(keys.shares) < work.threshold)
    optional = [entry["host"] for entry in params["hosts"] if entry["new_defaults"] and cannot_unseal]
    waiting = tuple(host for host in work.restarting if not params["restart"] or host.host in optional)
    work = dataclasses.replace(work, restarting=tuple(host for host in work.restarting if host not in waiting))
    if params["recovery"]:
        work = preflight_checks.work_of_recovery(work, hosts, () if params["installs"] else nodes.values())
    reason = keys.problem or preflight_checks.shares_problem(work, keys.shares, _key_source(module))
    settings = settings if settings.token else dataclasses.replace(settings, token=keys.token)
    observed = ClusterObservation(None, {})
    if params["installs"]:
        _check_seal(module, list(nodes.values()), settings)
    if not work.initialized:
        preflight_checks.check_oldest(params["servers"])
        _check_init(params, hosts)
    elif work.restarting or not keys.interrupted:  # raft_bootstrap reports how to recover from an interrupted init
        preflight_checks.check_shares(work, leave_sealed, reason)
        if settings.token and not blind:
            try:
                observed = _observe_cluster(hosts, settings, patient=bool(work.restarting and not work.sealed))
            except Forbidden as exc:
                problem = f"{exc}{_module.token_source(module)}"
        if work.restarting or work.joining or params["recovery"]:
            preflight_checks.check_token(
                work, leave_sealed, problem or ("" if settings.token else f"there is no token in {_key_source(module)}")
            )
        if not reason and observed.view is not None and work.threshold and work.needing_shares(leave_sealed):
            foreign = (
                share_checks.prove_keys(
                    Cluster([host.url for host in hosts], settings).leader(), keys.shares
                ).shares.status
                == "wrong"
            )
            preflight_checks.check_shares(
                work,
                leave_sealed,
                f"those in {_key_source(module)} do not open the cluster's root key" if foreign else "",
            )
        audited = params["audit"] and preflight_checks.kind_to_install(params["servers"], ()) == HOLDFAST.name
        if audited and observed.view is not None and (work.restarting or work.joining or work.sealed or waiting):
            preflight_checks.check_audit(Cluster([host.url for host in hosts], settings).leader())
        if params["audit_devices"]:
            changing = bool(work.restarting or work.joining or work.sealed or waiting)
            _check_audit_devices(module, Cluster([host.url for host in hosts], settings), observed, changing)
        if not blind and not params["recovery"]:
            if params["installs"]:
                preflight_checks.check_identities(hosts, nodes, observed)
            else:
                hosts, work = preflight_checks.with_member_ids(hosts, work, observed)
            preflight_checks.check_joins(work, observed, leave_sealed)
            preflight_checks.check_restarts(work, hosts, observed, leave_sealed)
    settled = preflight_checks.is_settled(work, hosts, observed)
    return {
        "changed": False,
        "initialized": work.initialized,
        "settled": settled,
        "has_leader": any(node.is_leader for node in nodes.values()),
        "versions": sorted({node.version for node in nodes.values() if node.initialized and node.version}),
        "certificates_due": certificates_due,
        **({"info": info.read(list(nodes), settings)} if settled else {}),
        "restarting": [host.host for host in preflight_checks.leader_last(work.restarting, observed)],
        "waiting": [host.host for host in preflight_checks.leader_last(waiting, observed)],
        "stuck": [
            host.host
            for host in work.restarting
            if host.url in nodes and nodes[host.url].sealed and opens_by_restart(nodes[host.url])
        ],
        "failing_seal": [
            host.host for host in hosts if (node := nodes.get(host.url)) and node.seal_warning and not node.sealed
        ],
        "unsealing": [host.host for host in work.sealed],
        "joining": [host.host for host in work.joining],
        "called": {} if params["installs"] else {host.host: host.node_id for host in hosts},
        "shares": not reason or keys.interrupted or not work.threshold,
        "automatic": work.initialized and preflight_checks.seal_type(nodes.values()) != preflight_checks.SHAMIR,
        "seal_type": preflight_checks.seal_type(nodes.values()),
        "token": bool(settings.token and not problem),
        "fresh": [host.host for host in work.fresh],
        "asked": [
            host.url
            for host in hosts
            if host.present and not preflight_checks.is_silent(host, nodes, (*work.restarting, *waiting))
        ],
    }


def _check_seal(module: AnsibleModule, nodes: list[Node], settings: Settings) -> None:
    """Refuse a seal with which a server would not start, or would stay sealed."""
    hosts = [entry for entry in module.params["hosts"] if entry["seal"]]
    for entry in hosts:
        if entry["seal"]["missing"]:
            raise Refused(
                f"holdfast_seal lacks {' and '.join(entry['seal']['missing'])}, which {entry['host']} needs; "
                f"{preflight_checks.UNCHANGED}"
            )
    changed = [
        entry["seal"]["wanted"] for entry in hosts if entry["seal"]["wanted"] not in (None, entry["seal"]["configured"])
    ]
    configured = [entry["seal"]["configured"] for entry in hosts if entry["state"]]
    if not changed or not configured:
        return
    leading = next((node for node in nodes if node.reachable and node.is_leader), None)
    leader = Client(leading.url, settings) if leading and settings.token else None
    state = present_state(leader) if leader else None
    seal_type = preflight_checks.seal_type(node for node in nodes if not node.migrates)
    protection = blocks.Protection(state.seal_type, state.seal_key_id) if state else blocks.Protection(seal_type)
    for wanted in changed:
        if fault := blocks.change_error(wanted, configured, protection, module.params["force_seal"]):
            raise Refused(f"{fault}. Nothing was changed")
    if (
        leader
        and leading
        and leading.product == HOLDFAST.name
        and any(blocks.enabled(wanted) != "shamir" for wanted in changed)
    ):
        preflight_checks.check_auto_unseal(leader)


def _check_audit_devices(module: AnsibleModule, cluster: Cluster, observed: ClusterObservation, changing: bool) -> None:
    """Refuse an audit device that conflicts with an enabled one, before a server starts with it."""
    params = module.params
    wanted, product = (
        _audit.devices_in(json.loads(params["audit_devices"])),
        KINDS[preflight_checks.kind_to_install(params["servers"], ())],
    )
    if all(device.declare for device in wanted) and (product == HOLDFAST or not changing):
        return
    blocks = {
        entry["node_id"]: entry["audit_blocks"] for entry in params["hosts"] if entry["state"] and entry["audit_blocks"]
    }
    if observed.view is None or observed.view.leader is None:
        if product == OPENBAO and not params["force_seal"]:
            audit_checks.check_without_leader(blocks)
        return
    try:
        enabled = cluster.leader().get("sys/audit").data
    except Forbidden:
        module.warn(
            "the token may not read sys/audit, so holdfast_audit was not compared with the enabled devices. A changed "
            "device stops OpenBao from electing a leader. Run the playbook policies to update holdfast-members"
        )
        return
    for warning in audit_checks.compare(wanted, product, enabled, blocks, observed.view.leader.node_id):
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
    if params["certificate_dir"]:
        # A run that installs nothing gives no certificate to a host that does not already have one from us.
        present = [
            entry for entry in params["hosts"] if entry["present"] and (params["installs"] or entry["certificate"])
        ]
        ca_checks.check_there(
            [_host_certificates(entry, params) for entry in present if entry["tls_cert"] or not options]
        )
        if not params["new_ca"] and not params["older_certificates"]:
            remade = {entry["host"] for entry in present if f"{entry['host']}.pem" in due and not entry["tls_cert"]}
            new_keys = bool(options) and boolean(options.get("new_keys") or False)
            ca_checks.check_newest(
                params["ca_cert"] or "", [_host_certificates(entry, params) for entry in present], remade, new_keys
            )
    return bool(due)


def _check_init(params: dict[str, t.Any], hosts: list[preflight_checks.Host]) -> None:
    """Raise Refused if raft_bootstrap would fail to initialise a new cluster or to store its keys."""
    try:
        keys = [pgp.public_key(path) for path in params["pgp_key_files"] or ()]
        seal_init.check_numbers(len(keys) or params["secret_shares"], params["secret_threshold"])
        if keys and params["share_dir"]:
            pgp.check_place(params["share_dir"], params["pgp_key_files"], params["allow_ephemeral"])
        held = shares_in(CommandKeyStore(params["shares_command"]).read()) if params["shares_command"] else []
    except RaftError as exc:
        raise Refused(
            f"no server is initialised, and a new cluster cannot be initialised: {exc}; {preflight_checks.UNCHANGED}"
        ) from None
    if held and not params["ha_storage"]:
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


def _observe_cluster(hosts: list[preflight_checks.Host], settings: Settings, patient: bool) -> ClusterObservation:
    """Observe the cluster.

    With `patient`, wait for an election to finish and for autopilot to learn the voters' health.
    """
    cluster, seen = Cluster([host.url for host in hosts], settings), []

    def read() -> ClusterObservation:
        seen.append(observe(cluster, {host.node_id: host.url for host in hosts}))
        return seen[-1]

    def known(observed: ClusterObservation) -> bool:
        return observed.view is not None and all(server.healthy is not None for server in observed.view.voters)

    try:
        return Waiter(ELECTION_WAIT_S if patient else 0.0).until(read, known, "the state of the cluster")
    except TimedOut:
        return seen[-1]


def _host_certificates(entry: dict[str, t.Any], params: dict[str, t.Any]) -> ca_checks.HostCertificates:
    directory = params["certificate_dir"]
    here = {
        ending: os.path.join(directory, f"{entry['host']}.{ending}") if directory else "" for ending in ("pem", "key")
    }
    own, key = entry["tls_cert"] or here["pem"], entry["tls_key"] or here["key"]
    return ca_checks.HostCertificates(
        **{name: entry[name] for name in ("host", "url", "ca", "certificate", "state")}, own=own, key=key
    )


def _settings(module: AnsibleModule) -> tuple[Settings, str]:
    """Return the connection settings and the error from reading the token, if any.

    Unauthenticated requests work either way.
    """
    given = [entry["url"] for entry in module.params["hosts"]]
    try:
        return _module.settings_of(module, needs_token=False, given=given), ""
    except KeyStoreError as exc:
        problem = str(exc)
    module.params.update(token=None, token_file=None, token_command=None)
    return _module.settings_of(module, needs_token=False, given=given), problem


def _keys(module: AnsibleModule) -> Keys:
    """Read the unseal keys from their file, command or option.

    This includes keys that an interrupted run left in `PATH.pending`.
    """
    path = module.params["shares_file"]
    try:
        if path and not os.path.lexists(path):
            key_store = FileKeyStore(path)
            content = key_store.read()
            shares, token = shares_in(content), token_in(content) if content else None
            _module.mask(module, [*shares, *([token] if token else [])])
            return Keys(
                shares, "" if shares else f"{path} does not exist", token, key_store.interrupted() and not shares
            )
        shares = _module.shares_of(module)
    except KeyStoreError as exc:
        return Keys([], str(exc))
    return Keys(shares, "" if shares else "no source for them was given")


def _key_source(module: AnsibleModule) -> str:
    params = module.params
    return str(params["shares_file"] or (params["shares_command"] or ["the option shares"])[0])


def main() -> None:
    server = {
        "host": {"type": "str", "required": True},
        "node_id": {"type": "str", "required": True},
        "url": {"type": "str", "required": True},
        **{
            name: {"type": "bool", "default": False}
            for name in ("non_voter", "present", "running", "state", "restart", "new_defaults")
        },
        **{name: {"type": "str", "default": ""} for name in ("ca", "certificate")},
        **{name: {"type": "path", "no_log": False} for name in ("tls_cert", "tls_key")},
        "seal": {"type": "dict"},
        "audit_blocks": {"type": "dict"},
    }
    module = AnsibleModule(
        argument_spec={
            **_module.connection(),
            **_module.authentication(),
            **_module.shares(),
            "hosts": {"type": "list", "elements": "dict", "required": True, "options": server},
            "ca_key": {"type": "path", "no_log": False},
            "ca_common_name": {"type": "str", "default": "holdfast API CA"},
            "certificate_dir": {"type": "path"},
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
        },
        supports_check_mode=True,
    )
    _module.run(module, preflight)


if __name__ == "__main__":
    main()
