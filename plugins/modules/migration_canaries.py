#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: migration_canaries
short_description: Create or remove the test logins of a move to another product
version_added: 0.3.0
description:
  - Manages a secret, a policy, and an AppRole, a user and a token that may read only that secret. They have mounts of
    their own, whose names begin with C(holdfast-canary-). M(holdfast.raft.migration_proof) logs in with them in the new
    cluster.
  - Their credentials are derived from O(run_id) and the task's token, and are neither returned nor stored on the
    controller. Use the same token in every step of a move. It must be allowed to choose a token's ID, as a root token
    is.
  - The canary token expires after a week. A later task completes the work of an interrupted one.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  state:
    description: Whether the canaries should exist.
    type: str
    choices: [present, absent]
    default: present
  run_id:
    description: A text that identifies the move. It need not be secret.
    type: str
    required: true
seealso:
  - module: holdfast.raft.migration_proof
"""

EXAMPLES = r"""
- name: Create the canaries in the old cluster
  holdfast.raft.migration_canaries:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    run_id: move-1
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
name:
  description: The name of the canaries' policy and KV mount. The names of their auth methods begin with it.
  returned: success
  type: str
  sample: holdfast-canary-3f1c9a7be204
"""

import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._cluster import module_base
from ..module_utils._features.migrate.canaries import Canaries


def run(module: AnsibleModule) -> dict[str, t.Any]:
    leader = module_base.cluster_of(module).leader()
    canaries = Canaries(leader, module.params["run_id"])
    before = []
    after = []
    if module.params["state"] == "present":
        after = canaries.create(module.check_mode)
    else:
        before = canaries.remove(module.check_mode)
    return {"name": canaries.name, **module_base.changes({"canaries": before}, {"canaries": after})}


def main() -> None:
    options: module_base.Spec = {
        "state": {"type": "str", "choices": ["present", "absent"], "default": "present"},
        "run_id": {"type": "str", "required": True},
    }
    module = module_base.api_module(options)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
