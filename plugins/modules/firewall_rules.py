#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: firewall_rules
short_description: Internal. Keep a server's rules in firewalld or ufw
description:
  - Internal. This is a step of the playbooks C(build), C(shrink), C(clean) and C(recover_quorum).
  - Opens the API port for everyone, and the cluster port for the other members. It needs root.
  - It removes only rules that it has added, and never enables or reloads a firewall.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
options:
  cluster_name:
    description: The cluster's name.
    type: str
    required: true
  node_id:
    description: The node ID of this host's server.
    type: str
    required: true
  state:
    description:
      - V(present) adds the missing rules. V(pruned) also removes the outdated ones, and V(absent) removes all.
      - The last two do nothing for a server that never had V(present).
    type: str
    choices: [present, pruned, absent]
    default: present
  ports:
    description: The API port and the cluster port. Required with O(state=present).
    type: list
    elements: int
  members:
    description: A list of host names or IP addresses for each node ID. Other members keep the addresses of earlier
      runs.
    type: dict
    default: {}
  keep:
    description: The node IDs that keep their rules besides O(members). If it is empty, all do.
    type: list
    elements: str
    default: []
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
added:
  description: The rules that were added.
  returned: success
  type: list
  elements: str
  sample: ["ufw: 8200/tcp from anywhere"]
removed:
  description: The rules that were removed.
  returned: success
  type: list
  elements: str
  sample: ["ufw: 8201/tcp from 192.0.2.13"]
stale:
  description: Whether rules remain that O(state=pruned) would remove.
  returned: success
  type: bool
  sample: false
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import RaftError
from ..module_utils._host.network import rules


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "cluster_name": {"type": "str", "required": True},
            "node_id": {"type": "str", "required": True},
            "state": {"type": "str", "choices": ["present", "pruned", "absent"], "default": "present"},
            "ports": {"type": "list", "elements": "int"},
            "members": {"type": "dict", "default": {}},
            "keep": {"type": "list", "elements": "str", "default": []},
        },
        required_if=[("state", "present", ["ports"])],
        supports_check_mode=True,
    )
    if module.params["ports"] is not None and len(module.params["ports"]) != 2:
        module.fail_json(msg="ports must list the API port and the cluster port")
    progress.reset()
    try:
        outcome = rules.reconcile(module)
    except RaftError as exc:
        module.fail_json(**progress.failure(str(exc)))
    except OSError as exc:
        module.fail_json(
            **progress.failure(
                f"The firewall rules cannot be recorded: {exc}. Correct that, or set holdfast_firewall=false"
            )
        )
    diff = {
        "before": "".join(f"{rule}\n" for rule in outcome["removed"]),
        "after": "".join(f"{rule}\n" for rule in outcome["added"]),
    }
    module.exit_json(changed=bool(outcome["added"] or outcome["removed"]), diff=diff, **outcome)


if __name__ == "__main__":
    main()
