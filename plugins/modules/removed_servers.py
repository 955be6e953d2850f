#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: removed_servers
short_description: Internal. Private. Find and seal removed servers that still serve
version_added: 0.7.0
description:
  - Internal. Its options and results are private, and may change in any version.
  - The playbooks C(shrink) and C(status) use it. O(url) has the addresses of the remaining members.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
attributes:
  diff_mode:
    support: none
options:
  removed_urls:
    description: The API addresses of the removed servers.
    type: list
    elements: str
    required: true
  cluster_id:
    description: The ID of the cluster from which they were removed.
    type: str
    required: true
  seal:
    description: Seal those that answer reads from their own data. Check mode only reads their state.
    type: bool
    default: false
  known_urls:
    description: The API addresses of the present and former members. A server with another leader is never sealed.
    type: list
    elements: str
    default: []
seealso:
  - module: holdfast.raft.raft_peer
"""

EXAMPLES = r"""
- name: Read the state of a removed server
  holdfast.raft.removed_servers:
    url: [https://10.0.0.1:8200]
    removed_urls: [https://10.0.0.4:8200]
    cluster_id: 1a2b3c4d-0000-0000-0000-000000000000
  delegate_to: localhost
"""

RETURN = r"""
servers:
  description: For each of O(removed_urls), its state, the reason why it is unknown or was not sealed, and whether this
    task has sealed it.
  returned: success
  type: dict
  sample: {"https://10.0.0.4:8200": {state: sealed, reason: "", changed: true}}
"""

import dataclasses

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._cluster import module_base
from ..module_utils._cluster.raft import removed
from ..module_utils._cluster.session import Cluster
from ..module_utils._cluster.workers import for_each


def run(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    settings = module_base.settings_of(module)

    def handle(url: str) -> removed.Outcome:
        if params["seal"] and not module.check_mode:
            return removed.seal(url, params["cluster_id"], Cluster(params["url"], settings), params["known_urls"])
        return removed.inspect(url, params["cluster_id"], settings)

    outcomes = for_each(params["removed_urls"], handle)
    return {
        "changed": any(outcome.changed for outcome in outcomes),
        "servers": dict(zip(params["removed_urls"], map(dataclasses.asdict, outcomes))),
    }


def main() -> None:
    options: module_base.Spec = {
        "removed_urls": {"type": "list", "elements": "str", "required": True},
        "cluster_id": {"type": "str", "required": True},
        "seal": {"type": "bool", "default": False},
        "known_urls": {"type": "list", "elements": "str", "default": []},
    }
    module_base.run(module_base.api_module(options), run)


if __name__ == "__main__":
    main()
