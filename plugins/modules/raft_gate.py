#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_gate
short_description: Wait until a server may be restarted, or is back in service
version_added: 0.1.0
description:
  - Before a restart (O(state=dispensable)), waits until the other voters can do without the server. They must be a majority, answer
    at their API addresses, be unsealed, and be healthy according to autopilot. In clusters of one or two voters, all others must.
  - After a restart (O(state=serving)), waits until the server answers, is unsealed and healthy, and is replicated under the cluster
    address that it is configured with.
  - Both times, a log entry is written, and every voter that answers has to have it. Autopilot also calls a server healthy that reaches the
    leader and is not reached by it. The entry removes a value that is not there from the token's own C(cubbyhole), which the policy
    C(default) allows. In check mode none is written, and the last one has to do.
  - The server is the member at the API address that O(members) gives it, whatever its name, else the member O(node_id). One that is no
    member is refused.
  - Fails when the wait times out, or when the membership cannot be read. An unknown state is never treated as safe.
  - Changes nothing.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._connection.token
  - holdfast.raft._wait
options:
  node_id:
    description: The server.
    type: str
    required: true
  members:
    description: The API address of each server of the inventory, by node_id. Other members are asked at the address that the leader names.
    type: dict
    required: true
  state:
    description: Whether the server is about to be restarted, or was restarted.
    type: str
    choices: [dispensable, serving]
    required: true
  cluster_addr:
    description: The cluster address that the server is configured with, for O(state=serving).
    type: str
  leave_sealed:
    description: With O(state=serving), the server only has to answer; it is unsealed by other means.
    type: bool
    default: false
seealso:
  - module: holdfast.raft.raft_step_down
  - module: holdfast.raft.raft_peer
"""

EXAMPLES = r"""
- name: Wait until the others can do without n2
  holdfast.raft.raft_gate:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    members:
      n1: https://10.0.0.1:8200
      n2: https://10.0.0.2:8200
      n3: https://10.0.0.3:8200
    node_id: n2
    state: dispensable
    token_file: ~/.holdfast/init.json
  delegate_to: localhost

- name: Wait until it is back, at its new cluster address
  holdfast.raft.raft_gate:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    members:
      n2: https://10.0.0.2:8200
    node_id: n2
    cluster_addr: https://10.0.0.2:8201
    state: serving
    token_file: ~/.holdfast/init.json
  delegate_to: localhost
"""

RETURN = r"""
serving:
  description: Whether each member is unsealed, by node_id; null for one that does not answer.
  returned: success
  type: dict
  sample: {n1: true, n2: true, n3: true}
leader:
  description: The node_id of the leader; empty when none is known.
  returned: success
  type: str
  sample: n1
way_back:
  description:
    - Whether the server can run its present version again after the restart. False for OpenBao and Vault when a newer version leads, or
      will as soon as this server goes down.
  returned: success
  type: bool
  sample: true
"""

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _module
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._raft.restart_check import name_of, wait_until_back, wait_until_dispensable


def gate(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    cluster = Cluster(params["url"], _module.settings_of(module, needs_token=False, given=map(str, params["members"].values())))
    waiter = _module.waiter_of(module) if params["wait"] else Waiter(0.0)
    write = not module.check_mode
    if params["state"] == "dispensable":
        sight = wait_until_dispensable(cluster, params["members"], params["node_id"], waiter, write)
    else:
        address = params["cluster_addr"] or ""
        sight = wait_until_back(cluster, params["members"], params["node_id"], address, params["leave_sealed"], waiter, write)
    leader = sight.view.leader if sight.view else None
    return {
        "changed": False,
        "serving": dict(sight.serving),
        "leader": leader.node_id if leader else "",
        "way_back": sight.way_back(name_of(sight.view, params["node_id"], params["members"].get(params["node_id"]))),
    }


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            **_module.connection(),
            **_module.authentication(),
            **_module.waiting(),
            "node_id": {"type": "str", "required": True},
            "members": {"type": "dict", "required": True},
            "state": {"type": "str", "choices": ["dispensable", "serving"], "required": True},
            "cluster_addr": {"type": "str"},
            "leave_sealed": {"type": "bool", "default": False},
        },
        supports_check_mode=True,
    )
    _module.run(module, gate)


if __name__ == "__main__":
    main()
