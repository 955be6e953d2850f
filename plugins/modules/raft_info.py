#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_info
short_description: Read the state of a Raft cluster and of its servers
version_added: 0.1.0
description:
  - Returns the health, seal status, leader, membership and autopilot state of one or more API addresses.
  - Diagnoses the cluster. Each finding names a cause and its remedy. The playbook C(status) applies the same rules, and
    finds more because it also knows the inventory and the hosts.
  - A missing token is not an error. The state of each address can be read without one.
  - The membership and the autopilot state need a token that may read C(sys/storage/raft/configuration) and
    C(sys/storage/raft/autopilot/state). They are read from the leader, or through a standby if the leader's API address
    is unusable, for example because its certificate has expired.
  - A periodic token is renewed, so regular use keeps it from expiring. That happens after a tenth of its period, and in
    check mode only after half of it. Nothing else is changed.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  url:
    description: The API addresses to query, in parallel. An unreachable address is reported and does not fail the task.
  probe:
    description:
      - Whether to run the extra checks for RV(findings). They read each listener's certificate, connect to the API
        addresses that the members advertise, and wait up to 5 seconds for a member that lacks the leader's latest log
        entry.
      - They also let the servers use their auto-unseal, and ask each mount for its help. That stores nothing.
      - They compare each unsealed standby's responses with the leader's, and wait 5 seconds for a difference to end.
    type: bool
    default: true
    version_added: 0.3.0
  nodes_only:
    description: Return only RV(nodes). No request is sent that needs a token.
    type: bool
    default: false
    version_added: 0.5.0
  read_metrics:
    description:
      - With O(probe), whether to read C(sys/metrics) for the free disk space, the number of leases and frequent
        elections, and C(holdfast/snapshot) for the state of the scheduled snapshots.
      - It also decides whether the CAs and CRLs of PKI mounts and the CRLs of certificate logins are checked, and
        whether the policies and transit keys of OpenBao's standbys are compared with the leader's.
      - Each unsealed holdfast server is then also asked to verify its Raft files. It repairs the damage that it finds,
        as it does in the background.
    type: bool
    default: true
    version_added: 0.3.0
  mount_scope:
    description: Private. With V(tables), O(probe) reads the leader's mount tables, and asks only the mounts of external
      plugins. V(root_tables) also leaves out the namespaces.
    type: str
    choices: [all, tables, root_tables]
    default: all
    version_added: 0.9.0
  read_snapshot:
    description: Whether to read the start of a snapshot, if the token may, even without keys to verify. A failure is a
      finding.
    type: bool
    default: false
    version_added: 0.5.0
  shares:
    description: Unseal keys or recovery keys to verify. See RV(stored_keys).
    type: list
    elements: str
    version_added: 0.3.0
  shares_file:
    description: A file with the keys to verify.
    type: path
    version_added: 0.3.0
  shares_command:
    description: A command that prints the keys to verify when its last argument is C(read).
    type: list
    elements: str
    version_added: 0.3.0
  seal_key_file:
    description: The file with the key of the C(static) seal, to verify.
    type: path
    version_added: 0.3.0
  previous_seal_key_file:
    description: The file with the previous key of the C(static) seal. It need not exist.
    type: path
    version_added: 0.3.0
  status_timeout:
    description: Seconds to wait for a server's status before it counts as unreachable. By default, O(timeout) applies.
    type: float
    version_added: 0.3.0
seealso:
  - module: holdfast.raft.raft_host_info
  - module: holdfast.raft.raft_peer
  - module: holdfast.raft.raft_unseal
"""

EXAMPLES = r"""
- name: Read the state of a cluster
  holdfast.raft.raft_info:
    url:
      - https://10.0.0.1:8200
      - https://10.0.0.2:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
  register: cluster
  run_once: true
  delegate_to: localhost

- name: Stop when one more failure would cost the quorum
  ansible.builtin.assert:
    that: cluster.failure_tolerance >= 1
"""

RETURN = r"""
nodes:
  description: One entry per address, in the order of O(url).
  returned: success
  type: list
  elements: dict
  sample:
    - url: https://10.0.0.1:8200
      reachable: true
      error: ""
      initialized: true
      sealed: false
      is_leader: true
      leader_address: https://10.0.0.1:8200
      applied_index: 42
      cluster_id: 6ce2eab8-dd50-5d4f-8d4e-7a2b6a3f6a10
      threshold: 3
      shares: 5
initialized:
  description: Whether any address is initialised.
  returned: success
  type: bool
  sample: true
sealed:
  description: The addresses that answer and are sealed.
  returned: success
  type: list
  elements: str
  sample: [https://10.0.0.3:8200]
not_answering:
  description: The addresses that do not answer.
  returned: success
  type: list
  elements: str
  sample: []
leader:
  description: The API address of the leader, as reported by it or by a standby; empty when there is none.
  returned: success
  type: str
  sample: https://10.0.0.1:8200
members:
  description: The servers in the leader's Raft configuration. Empty if there is no leader or the token may not read the
    configuration.
  returned: success
  type: list
  elements: dict
  sample:
    - node_id: n1
      address: 10.0.0.1:8201
      api_address: https://10.0.0.1:8200
      state: leader
      voter: true
      role: voter
      healthy: true
      applied_index: 42
membership_error:
  description: Why RV(members) could not be read; empty when it could.
  returned: success
  type: str
  sample: ""
token_known:
  description: V(false) if the cluster denies access to the membership and does not recognise the token, for example one
    from another cluster.
  returned: success
  type: bool
  sample: true
failure_tolerance:
  description: The number of additional voters that can fail without quorum loss, or -1 if autopilot reports none. It is
    autopilot's number, reduced by the faults in RV(findings).
  returned: success
  type: int
  sample: 1
findings:
  description: The faults of the cluster, in the order in which to repair them. A cause hides its symptoms.
  returned: success
  type: list
  elements: dict
  version_added: 0.3.0
  contains:
    rule:
      description: The kind of fault. The manual's page on the playbook C(status) lists them.
      type: str
      sample: sealed
    severity:
      description: V(problem) or V(warning).
      type: str
      sample: problem
    server:
      description: The server's node ID or, if that is unknown, its API address. Empty if the fault concerns the whole
        cluster.
      type: str
      sample: n3
    cause:
      description: A description of the fault.
      type: str
      sample: n3 at https://10.0.0.3:8200 is sealed
    remedy:
      description: The advice on how to repair it.
      type: str
      sample: Unseal it
    commands:
      description: The commands that repair it, if there are any. Words in capitals stand for values that the module
        cannot know.
      type: list
      elements: str
      sample: [ansible-playbook -i INVENTORY holdfast.raft.unseal]
not_checked:
  description: The checks that were not possible for lack of a permission, access or a feature, each with the reason.
  returned: success
  type: list
  elements: str
  sample: []
  version_added: 0.3.0
stored_keys:
  description: The result of M(holdfast.raft.raft_keys_info) for the given keys. Unlike that module, this one never
    begins a rekey.
  returned: if keys were given or O(read_snapshot) is set, and the membership can be read
  type: dict
  sample: {shares: {status: proven, reason: ""}, seal_type: shamir}
  version_added: 0.3.0
observed:
  description: The input of the diagnosis, for the playbooks of this collection. Its content may change in any version.
  returned: success
  type: dict
  sample: {leader: "https://10.0.0.1:8200", leases: 12}
  version_added: 0.3.0
problems:
  description: The cause of each finding with the severity V(problem). Empty if the cluster is healthy.
  returned: success
  type: list
  elements: str
  sample: ["https://10.0.0.3:8200 is sealed"]
autopilot:
  description: The configuration of autopilot; empty when it could not be read.
  returned: success
  type: dict
  sample: {cleanup_dead_servers: false, min_quorum: 0, last_contact_threshold: 10s}
table:
  description: RV(members) as lines of text.
  returned: success
  type: list
  elements: str
  sample: ["n1  leader    voter  10.0.0.1:8201"]
"""

import contextlib
import dataclasses
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import Untrusted
from ..module_utils._base.text import aligned
from ..module_utils._cluster import forecasting, module_base
from ..module_utils._cluster.key_checks import stored_keys
from ..module_utils._cluster.models import ClusterView, Node, role_of
from ..module_utils._features.status import reading
from ..module_utils._features.status.evidence import Evidence, Expected
from ..module_utils._features.status.finding import Shell
from ..module_utils._features.status.rules import diagnose
from ..module_utils._features.status.state import ClusterState
from ..module_utils._features.status.tolerance import failure_tolerance

READ_OPTIONS = ("probe", "read_metrics", "read_snapshot", "mount_scope", "status_timeout")


def member_rows(view: ClusterView, nodes: t.Sequence[Node]) -> list[dict[str, object]]:
    """Return one row per member.

    The applied index comes from the member itself, or from autopilot if it is unreachable.
    """
    applied_indexes = {node.url: node.applied_index for node in nodes if node.reachable}
    rows = []
    for server in view.servers:
        index = applied_indexes.get(server.api_address)
        if index is None:
            index = server.last_index
        row: dict[str, object] = {
            "node_id": server.node_id,
            "address": server.address,
            "api_address": server.api_address,
            "state": server.state,
            "voter": server.voter,
            "role": role_of(server),
            "healthy": server.healthy,
            "applied_index": index,
        }
        rows.append(row)
    return rows


def lines(rows: t.Sequence[t.Mapping[str, object]]) -> list[str]:
    """Format the member rows as a table with aligned columns."""
    heading = ["node_id", "address", "state", "voter", "applied_index", "healthy", "api_address"]
    table = [heading]
    for row in rows:
        table.append([str(row[name]) for name in heading])
    return aligned(table)


def describe(state: ClusterState) -> dict[str, object]:
    """Return the documented results for a state, with its findings."""
    observed = state.observed
    evidence = Evidence(observed, state.nodes, [Expected(node.url) for node in state.nodes])
    findings = diagnose(evidence)
    rows = []
    table = []
    tolerance = -1
    if observed.view:
        rows = member_rows(observed.view, state.nodes)
        table = lines(rows)
        if observed.view.failure_tolerance is not None:
            tolerance = failure_tolerance(evidence, findings)
    result: dict[str, object] = {
        "changed": False,
        "leader": state.leader,
        "autopilot": state.autopilot,
        "token_known": state.token_known,
        "nodes": [node.as_dict() for node in state.nodes],
        "initialized": state.initialized,
        "sealed": state.sealed,
        "not_answering": state.not_answering,
        "members": rows,
        "table": table,
        "failure_tolerance": tolerance,
        "membership_error": state.membership_error,
        "findings": [finding.as_dict(Shell()) for finding in findings],
        "problems": [finding.cause for finding in findings if finding.severity == "problem"],
        "not_checked": [str(check) for check in observed.not_checked],
        "observed": dataclasses.asdict(observed),
    }
    if state.stored_keys:
        result["stored_keys"] = state.stored_keys
    return result


def info(module: AnsibleModule) -> dict[str, object]:
    result = describe(reading.read_cluster(module, **{name: module.params[name] for name in READ_OPTIONS}))
    waiting = []
    if module.check_mode:
        settings = module_base.settings_of(module, needs_token=False)
        with contextlib.suppress(Untrusted):  # The result reports it.
            waiting = forecasting.Forecast.of(module).waiting(module.params["url"], settings)
    note = forecasting.unchecked(module, "the state after this run", [node.url for node in waiting])
    if note:
        result["unchecked"] = note["unchecked"]
    return result


def nodes_only(module: AnsibleModule) -> dict[str, object]:
    return {"changed": False, "nodes": [node.as_dict() for node in reading.read_statuses(module)]}


def main() -> None:
    options: module_base.Spec = {
        **stored_keys.options(),
        "probe": {"type": "bool", "default": True},
        "nodes_only": {"type": "bool", "default": False},
        "read_metrics": {"type": "bool", "default": True},
        "mount_scope": {"type": "str", "choices": ["all", "tables", "root_tables"], "default": "all"},
        "read_snapshot": {"type": "bool", "default": False},
        "status_timeout": {"type": "float"},
    }
    module = module_base.api_module(options)
    module_base.run(module, nodes_only if module.params["nodes_only"] else info)


if __name__ == "__main__":
    main()
