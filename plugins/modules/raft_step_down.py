#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_step_down
short_description: Move leadership away from servers
version_added: 0.1.0
description:
  - If one of the servers in O(node_ids) is the leader, it steps down, and the module waits until another server takes
    over.
  - The leader does not step down unless another voter is known to be healthy.
  - Needs a token that may read the membership, and update C(sys/step-down) with the capability C(sudo).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._wait
options:
  node_ids:
    description: The servers that should not lead.
    type: list
    elements: str
    required: true
seealso:
  - module: holdfast.raft.raft_gate
"""

EXAMPLES = r"""
- name: Move leadership away from n1 before maintenance
  holdfast.raft.raft_step_down:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    node_ids: [n1]
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
leader:
  description: The node ID of the leader after the task. In check mode, the current leader, or empty if leadership would
    move.
  returned: success
  type: str
  sample: n2
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.waiter import Waiter
from ..module_utils._cluster import forecasting, module_base
from ..module_utils._cluster.raft.membership import hand_over, informed_view


def run(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    cluster = module_base.cluster_of(module)
    waiter = module_base.waiter_of(module) if params["wait"] else Waiter(0.0)
    forecast = forecasting.Forecast.of(module)
    view = forecast.applied_to(informed_view(cluster, waiter))
    before, after = hand_over(cluster, params["node_ids"], waiter, module.check_mode, wait=params["wait"], view=view)
    note = forecasting.unchecked(module, "the health of new members", forecast.joined)
    return {**module_base.changes({"leader": before}, {"leader": after}), "leader": after, **note}


def main() -> None:
    options: module_base.Spec = {
        **module_base.waiting(),
        "node_ids": {"type": "list", "elements": "str", "required": True},
    }
    module = module_base.api_module(options)
    module_base.run(module, run, assumed={"leader": ""})


if __name__ == "__main__":
    main()
