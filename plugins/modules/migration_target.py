#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: migration_target
short_description: List and remove the new cluster's mounts during a migration
version_added: 0.3.0
description:
  - A step of the playbook C(holdfast.raft.migrate). It lists what a restore into this cluster would destroy, and removes the mounts that
    were left behind.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._connection.token
attributes:
  check_mode:
    support: full
  diff_mode:
    support: none
  idempotent:
    support: full
options:
  remove:
    description: The API paths of the mounts to remove with their data, such as V(consul/) or V(auth/github/).
    type: list
    elements: str
    default: []
seealso:
  - module: holdfast.raft.migration_proof
  - module: holdfast.raft.raft_snapshot
"""

EXAMPLES = r"""
- name: Find out whether the new cluster is empty
  holdfast.raft.migration_target:
    url: [https://10.0.0.1:8200]
    token_file: ~/.holdfast/new/init.json
  delegate_to: localhost
"""

RETURN = r"""
contents:
  description: The mounts and policies that neither the server nor the playbooks have created for their own use.
  returned: success
  type: list
  elements: str
  sample: [secret/, auth/approle/, policy app]
"""

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _module

BUILT_IN_MOUNTS = ("sys/", "cubbyhole/", "identity/", "agent-registry/", "auth/token/", "holdfast/")
BUILT_IN_POLICIES = ("root", "default", "default-ceiling", "response-wrapping")


def run(module: AnsibleModule) -> dict[str, object]:
    leader = _module.cluster_of(module).leader()
    mounts = {path: f"sys/mounts/{path}" for path in leader.get("sys/mounts").data}
    mounts.update({f"auth/{path}": f"sys/auth/{path}" for path in leader.get("sys/auth").data})
    removed = [path for path in mounts if path in module.params["remove"]]
    for path in () if module.check_mode else removed:
        leader.delete(mounts[path].rstrip("/"))
    policies = leader.get("sys/policies/acl?list=true").data["keys"]
    contents = [path for path in mounts if path not in (*BUILT_IN_MOUNTS, *removed)]
    contents += [f"policy {name}" for name in policies if name not in BUILT_IN_POLICIES and not name.startswith("holdfast-")]
    return {"changed": bool(removed), "contents": contents}


def main() -> None:
    module = AnsibleModule(
        argument_spec={**_module.connection(), **_module.authentication(), "remove": {"type": "list", "elements": "str", "default": []}},
        supports_check_mode=True,
    )
    _module.run(module, run)


if __name__ == "__main__":
    main()
