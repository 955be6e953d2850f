#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: cluster_plan
short_description: Internal. Plan what a playbook of this collection does
version_added: 0.2.0
description:
  - Internal. This is a step of the playbooks of this collection.
  - It reads the inventory and the variables, refuses a run that could not be finished, and decides which hosts do what
    in which order. It changes nothing.
  - The first step of a playbook that changes the cluster waits for the cluster's lock.
  - Register its result as C(holdfast_plan), where later plays and tasks find it.
  - It always runs on the controller. Its result holds no secret.
  - The result has more keys than are documented here. Those are internal and may change in any version.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
options:
  playbook:
    description: The name of the playbook. Required except with O(step=show).
    type: str
  step:
    description:
      - V(read) reads the inventory and the variables. It asks the servers at most for their public status.
      - V(plan) also queries the servers.
      - V(show) reads the state of the cluster, and summarizes it with the next commands to run.
      - Each playbook declares its other steps. The error for an unknown step lists them.
      - The names V(verify), V(end), V(ports), V(rescue) and V(report_adoption) of earlier versions keep working.
    type: str
    default: read
  result:
    description: The registered result of the task that the step follows.
    type: dict
    default: {}
    version_added: 0.3.0
seealso:
  - module: holdfast.raft.raft_preflight
  - module: holdfast.raft.raft_info
"""

EXAMPLES = r"""
- name: Read the inventory
  holdfast.raft.cluster_plan:
    playbook: build
  register: holdfast_plan
  run_once: true
"""

RETURN = r"""
name:
  description: Name of the cluster.
  returned: success
  type: str
  sample: production
wanted:
  description: The hosts that should be members.
  returned: with O(step=read) and O(step=plan)
  type: list
  elements: str
  sample: [n1, n2, n3]
members:
  description: The node ID and addresses of each wanted host.
  returned: with O(step=read) and O(step=plan)
  type: dict
  sample: {n1: {node_id: n1, url: "https://10.0.0.1:8200"}}
api:
  description: The connection options for the API (C(holdfast_api)), without a token that was given as a variable.
  returned: with O(step=read) and O(step=plan)
  type: dict
  sample: {url: ["https://10.0.0.1:8200"], ca_cert: /home/ada/.holdfast/production/pki/ca.pem}
initialized:
  description: Whether the cluster is initialized.
  returned: with O(step=plan), for playbooks that install or restart servers
  type: bool
  sample: true
fresh:
  description: The hosts that may restart at any time, because they hold no data yet or their auto-unseal has failed.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
unsettled:
  description: All hosts of the run if any must be initialized, unsealed, joined, promoted or demoted. Otherwise empty.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
first:
  description: The API address of the server to initialize if the cluster is new.
  returned: see RV(initialized)
  type: str
  sample: https://10.0.0.1:8200
asked:
  description: The API addresses that answer, or will once their servers are started.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: ["https://10.0.0.1:8200"]
predicted:
  description: In check mode, the hosts whose servers do not run yet, so they cannot be contacted.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
joining:
  description: The hosts that join the cluster, or whose voter status is checked.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: [n3]
voters:
  description: The node ID of each server that should be a voter at the end.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: [n1, n2, n3]
restarting:
  description: The hosts whose servers run an outdated configuration or version, in restart order. The leader is last.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: [n2, n3, n1]
waiting:
  description: The hosts whose restart is postponed by C(holdfast_restart=false).
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
said:
  description: The summary of the cluster's state, and the next commands to run.
  returned: with O(step=show)
  type: raw
  sample: ["cluster production is healthy, failure tolerance: 1"]
fault:
  description: The cluster's problems, or an empty string if it has none.
  returned: with O(step=show)
  type: str
  sample: ""
"""

from ansible.module_utils.basic import AnsibleModule

SPEC = {
    "playbook": {"type": "str"},
    "step": {"type": "str", "default": "read"},
    "result": {"type": "dict", "default": {}},
}


def main() -> None:
    """Fail with a hint. The action plugin of the same name does the work, so Ansible never runs this in a playbook."""
    module = AnsibleModule(argument_spec=SPEC, supports_check_mode=True)
    module.fail_json(
        msg="cluster_plan works on the controller only: call it as holdfast.raft.cluster_plan, in a task of a playbook"
    )


if __name__ == "__main__":
    main()
