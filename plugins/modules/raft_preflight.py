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
  - holdfast.raft._connection
  - holdfast.raft._connection.many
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
  address_advice:
    description: Private. The advice for a run that is refused because certificates lack new API addresses.
    type: str
    default: ""
    version_added: 0.9.0
  force_seal:
    description: Allow a seal change that looks wrong, unless the cluster itself confirms that it is wrong.
      Also allow a new audit device while no leader can list the enabled ones, and a restart while the leader fails to
      send a snapshot.
    type: bool
    default: false
    version_added: 0.3.0
  override:
    description: Private. The single checks of O(force_seal) to override, out of V(seal_change), V(audit_conflict)
      and V(key_verification). Other names are ignored.
    type: list
    elements: str
    default: []
    version_added: 0.6.0
  ca_key:
    description: The private key of O(ca_cert), if the run would create or renew that CA.
    type: path
  ca_common_name:
    description: The name that the run would give the CA of O(ca_key).
    type: str
    default: holdfast API CA
  installs_ca:
    description: Private. Whether the hosts get the CA in O(ca_cert). With V(false), it only verifies the servers.
    type: bool
    default: true
    version_added: 0.8.0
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
old_format:
  description: Whether the running servers of holdfast write a data format that is too old for a rolling change.
  returned: if they do, and the run starts a server
  sample: true
  type: bool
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

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._cluster import module_base
from ..module_utils._features.servers.preflight import preflight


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
        "address_advice": {"type": "str", "default": ""},
        "force_seal": {"type": "bool", "default": False},
        "override": {"type": "list", "elements": "str", "default": []},
        "recovery": {"type": "bool", "default": False},
        "installs_ca": {"type": "bool", "default": True},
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
        "audit_devices": {"type": "json", "no_log": True},
    }
    module: AnsibleModule = module_base.api_module(options)
    module_base.run(module, preflight)


if __name__ == "__main__":
    main()
