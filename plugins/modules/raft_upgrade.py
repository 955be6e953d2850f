#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_upgrade
short_description: Finish the upgrade of a holdfast cluster
version_added: 0.1.0
description:
  - Servers of a new version go on writing what the version before can read, so that every one of them can go back. This allows the
    cluster the newest forms that all its servers can read. After that, versions that cannot read them no longer start.
  - Only holdfast has such a step. On OpenBao and Vault nothing is done.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.full
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._connection.token
seealso:
  - module: holdfast.raft.holdfast_node
"""

EXAMPLES = r"""
- name: Give up the way back to the old version
  holdfast.raft.raft_upgrade:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    token_file: ~/.holdfast/init.json
  delegate_to: localhost
"""

RETURN = r"""
format:
  description: The number of the forms that the cluster writes now; 0 where there is no such number.
  returned: success
  type: int
  sample: 1
servers:
  description: The highest number that each member can read, by node_id.
  returned: success
  type: dict
  sample: {n1: 1, n2: 1, n3: 1}
"""

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _module
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import RAFT, authorised
from ansible_collections.holdfast.raft.plugins.module_utils._errors import NotFound


def finish(module: AnsibleModule) -> dict[str, object]:
    leader = _module.cluster_of(module).leader()
    try:
        found = leader.get(f"{RAFT}/upgrade").data
    except NotFound:
        return {"changed": False, "format": 0, "servers": {}}
    before, after = int(found["format"]), max(int(found["format"]), int(found["next_format"]))
    if after > before or module.check_mode:
        authorised(leader, "update", "upgrade", certain=False)
    if after > before and not module.check_mode:
        leader.put(f"{RAFT}/upgrade", {})
        after = int(leader.get(f"{RAFT}/upgrade").data["format"])
    return {**_module.changes({"format": before}, {"format": after}), "format": after, "servers": found["servers"]}


def main() -> None:
    module = AnsibleModule(argument_spec={**_module.connection(), **_module.authentication()}, supports_check_mode=True)
    _module.run(module, finish)


if __name__ == "__main__":
    main()
