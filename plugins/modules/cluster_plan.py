#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: cluster_plan
short_description: Internal. Plan what a playbook of this collection does
description:
  - Internal. This is a step of the playbooks of this collection.
  - It reads the inventory and the variables, refuses a run that could not be finished, and decides which hosts do what
    in which order. It changes nothing.
  - The first step of a playbook that changes the cluster waits for the cluster's lock.
  - Register its result as C(holdfast_plan), where later plays and tasks find it.
  - It always runs on the controller. Its result holds no secret.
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
    type: str
    default: read
  result:
    description: The registered result of the task that the step follows.
    type: dict
    default: {}
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = "# plugin_utils/_plan/plan.py and the plan.py of each feature describe the keys."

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
