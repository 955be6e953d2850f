#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: cluster_plan
short_description: Plan what a playbook of this collection does
version_added: 0.2.0
description:
  - For the playbooks of this collection. It reads the inventory and what a run was given, refuses what could not be finished, and says
    which hosts do what in which order. Changes nothing.
  - Its result is registered as C(holdfast_plan), where the plays and tasks that follow find it.
  - Runs on the controller, whatever host it is for. There is no secret in its result.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
options:
  playbook:
    description: The name of the playbook. Needed with all but O(step=show).
    type: str
  step:
    description:
      - V(read) reads the inventory and the variables, and asks no server.
      - V(plan) asks the servers, too.
      - V(end) is about what is left to be done when the changes were made.
      - V(show) reads the state of the cluster, and says how it is and what to do next.
    type: str
    choices: [read, plan, end, show]
    default: read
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
  description: The hosts that are to be members.
  returned: with O(step=read) and O(step=plan)
  type: list
  elements: str
  sample: [n1, n2, n3]
members:
  description: What the inventory says of each of them.
  returned: with O(step=read) and O(step=plan)
  type: dict
  sample: {n1: {node_id: n1, url: "https://10.0.0.1:8200"}}
api:
  description: How the API is asked, without a token that is a variable (C(holdfast_api)).
  returned: with O(step=read) and O(step=plan)
  type: dict
  sample: {url: ["https://10.0.0.1:8200"], ca_cert: /home/ada/.holdfast/production/pki/ca.pem}
initialized:
  description: Whether there is a cluster.
  returned: with O(step=plan), for playbooks that install or restart servers, as what follows
  type: bool
  sample: true
fresh:
  description: The hosts that may restart at any time, since they hold no data yet or their automatic seal has not opened them.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
unsettled:
  description: The hosts of the run, when one of them is to be initialised, unsealed or joined, or is to get another role; else nobody.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
first:
  description: The API address of the server that is initialised when none is.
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
  description: In check mode, the hosts whose servers do not run yet, so that they cannot be asked.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
joining:
  description: The hosts that join, or whose role is compared with that which they have.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: [n3]
voters:
  description: The node_id of each server that is to vote at the end.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: [n1, n2, n3]
restarting:
  description: The hosts whose servers run with an older configuration or version, in the order to restart them in. The leader is last.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: [n2, n3, n1]
waiting:
  description: The same, where holdfast_restart=false leaves them for later.
  returned: see RV(initialized)
  type: list
  elements: str
  sample: []
said:
  description: How the cluster is, and what to do next.
  returned: with O(step=show)
  type: raw
  sample: ["cluster production is healthy, failure tolerance: 1"]
fault:
  description: All that is wrong with the cluster; empty when nothing is.
  returned: with O(step=show)
  type: str
  sample: ""
"""

from ansible.module_utils.basic import AnsibleModule

SPEC = {
    "playbook": {"type": "str"},
    "step": {"type": "str", "choices": ["read", "plan", "end", "show"], "default": "read"},
}


def main() -> None:
    """The work is that of the action plugin, which Ansible finds by the same name."""
    module = AnsibleModule(argument_spec=SPEC, supports_check_mode=True)
    module.fail_json(msg="cluster_plan works on the controller only: call it as holdfast.raft.cluster_plan, in a task of a playbook")


if __name__ == "__main__":
    main()
