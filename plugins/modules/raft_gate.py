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
  - Before a restart (O(state=dispensable)), waits until the cluster keeps its quorum without the server. A majority of
    the voters, not counting this server, must be reachable at their API addresses, unsealed, and healthy according to
    autopilot. In a cluster of one or two voters, this applies to all other voters.
  - Before a restart, an unsealed holdfast server also verifies its Raft files, and repairs them from its memory. The
    task fails if damage remains or the verification fails, and no healthy member has the data. This needs C(update) on
    C(sys/storage/raft/verify). Without it, the task only warns. The files of
    OpenBao and Vault are not checked.
  - After a restart (O(state=serving)), waits until the server is reachable, unsealed and healthy, and receives
    replication at its configured cluster address.
  - In both cases, the module writes a log entry and requires every reachable voter to have it. This is needed because
    autopilot reports a server as healthy if it can reach the leader, even if the leader cannot reach it. The entry
    deletes a nonexistent value from the token's own C(cubbyhole), which the C(default) policy allows. Check mode writes
    nothing and uses the latest existing entry.
  - The server is identified by its API address in O(members), or else by O(node_id). The task fails if it is not a
    member.
  - Fails if the wait times out or the membership cannot be read. An unknown state is never treated as safe.
  - Changes no data.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._wait
options:
  node_id:
    description: The node ID of the server.
    type: str
    required: true
  members:
    description: The API address of each server in the inventory, by node ID. Other members are contacted at the address
      that the leader reports.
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
    description: With O(state=serving), only wait until the server responds. Use this if it is unsealed by other means.
    type: bool
    default: false
  verify_files:
    description: With O(state=dispensable), whether the server verifies its files. Disable it to repeat the check
      quickly.
    type: bool
    default: true
    version_added: 0.6.0
  allow_damage:
    description: With O(verify_files), only warn if the server may not come back and no healthy member has the data. The
      restart can then lose everything since the last snapshot.
    type: bool
    default: false
    version_added: 0.6.0
  installation:
    description: The RV(holdfast.raft.holdfast_node#module:previous_version) of the server. If its API gives no version,
      RV(way_back) uses this one.
    type: str
    version_added: 0.9.0
seealso:
  - module: holdfast.raft.raft_step_down
  - module: holdfast.raft.raft_peer
"""

EXAMPLES = r"""
- name: Wait until n2 can be restarted safely
  holdfast.raft.raft_gate:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    members:
      n1: https://10.0.0.1:8200
      n2: https://10.0.0.2:8200
      n3: https://10.0.0.3:8200
    node_id: n2
    state: dispensable
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost

- name: Wait until it is back, at its new cluster address
  holdfast.raft.raft_gate:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    members:
      n2: https://10.0.0.2:8200
    node_id: n2
    cluster_addr: https://10.0.0.2:8201
    state: serving
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
serving:
  description: Whether each member is unsealed, by node ID. The value is null for an unreachable member.
  returned: success
  type: dict
  sample: {n1: true, n2: true, n3: true}
leader:
  description: The node_id of the leader; empty when none is known.
  returned: success
  type: str
  sample: n1
way_back:
  description: Whether the server can be rolled back to its current version after the restart. False for OpenBao and
    Vault if the leader runs a newer version, or will as soon as this server stops.
  returned: success
  type: bool
  sample: true
"""

import time

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.waiter import Waiter
from ..module_utils._cluster import forecasting, module_base
from ..module_utils._cluster.raft import last_copy
from ..module_utils._cluster.raft.restart_check import (
    ClusterObservation,
    name_of,
    observe,
    wait_until_back,
    wait_until_dispensable,
)
from ..module_utils._cluster.session import Cluster

VALID_S = 2.0  # After a longer verification, the quorum is checked again.


def _waiting_servers(module: AnsibleModule, cluster: Cluster) -> list[str]:
    """Return the servers that the verdict depends on, and that check mode has not really started or joined."""
    forecast = forecasting.Forecast.of(module)
    urls = [*cluster.urls, *map(str, module.params["members"].values())]
    return [node.url for node in forecast.waiting(urls, cluster.settings)] or forecast.joined


def _check_restart(module: AnsibleModule, cluster: Cluster, waiter: Waiter) -> ClusterObservation:
    """Wait until the server can be restarted without losing the quorum or the data. Raise Refused otherwise."""
    members = module.params["members"]
    node_id = module.params["node_id"]
    write = not module.check_mode
    observed = wait_until_dispensable(cluster, members, node_id, waiter, write)
    if not module.params["verify_files"]:
        return observed

    began = time.monotonic()
    member_id = name_of(observed.view, node_id, members.get(node_id))
    warnings = last_copy.check(observed, member_id, cluster.settings, waiter.timeout, module.params["allow_damage"])
    for warning in warnings:
        module_base.warn(module, warning)
    if time.monotonic() - began > VALID_S:
        return wait_until_dispensable(cluster, members, node_id, Waiter(waiter.timeout), write)
    return observed


def gate(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    member_urls = [str(url) for url in params["members"].values()]
    cluster = Cluster(params["url"], module_base.settings_of(module, needs_token=False, extra_urls=member_urls))
    waiter = module_base.waiter_of(module) if params["wait"] else Waiter(0.0)
    write = not module.check_mode
    waiting = _waiting_servers(module, cluster)
    if waiting:
        observed = observe(cluster, params["members"], waiter)  # This still checks the token.
    elif params["state"] == "dispensable":
        observed = _check_restart(module, cluster, waiter)
    else:
        address = params["cluster_addr"] or ""
        observed = wait_until_back(
            cluster, params["members"], params["node_id"], address, params["leave_sealed"], waiter, write
        )
    module_base.renew_token(cluster)
    member_id = name_of(observed.view, params["node_id"], params["members"].get(params["node_id"]))
    note = forecasting.unchecked(module, f"that {params['node_id']} is {params['state']}", waiting)
    _product, _dash, installed_version = (params["installation"] or "").partition("-")
    return {
        "changed": False,
        **note,
        "serving": dict(observed.serving),
        "leader": observed.leader_id,
        "way_back": observed.way_back(member_id, installed_version),
    }


def main() -> None:
    options: module_base.Spec = {
        **module_base.waiting(),
        "node_id": {"type": "str", "required": True},
        "members": {"type": "dict", "required": True},
        "state": {"type": "str", "choices": ["dispensable", "serving"], "required": True},
        "cluster_addr": {"type": "str"},
        "leave_sealed": {"type": "bool", "default": False},
        "verify_files": {"type": "bool", "default": True},
        "allow_damage": {"type": "bool", "default": False},
        "installation": {"type": "str"},
    }
    module = module_base.api_module(options)
    module_base.run(module, gate)


if __name__ == "__main__":
    main()
