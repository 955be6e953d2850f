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
  - After an upgrade, servers keep writing the data format of the previous version, so that each of them can be rolled back. This module
    switches the cluster to the newest format that all of its servers can read. Versions that cannot read that format no longer start
    afterwards.
  - This applies only to holdfast. On OpenBao and Vault, the module does nothing.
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
- name: Finish the upgrade, which rules out a rollback
  holdfast.raft.raft_upgrade:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    token_file: ~/.holdfast/init.json
  delegate_to: localhost
"""

RETURN = r"""
format:
  description: The version of the data format that the cluster now writes, or 0 if the server has no format versions.
  returned: success
  type: int
  sample: 1
servers:
  description: The highest format version that each member can read, by node ID.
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
