#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: secret_recovery
short_description: Internal. Copy secrets and policies from a snapshot into the running cluster
description:
  - Internal. This is a step of the playbook C(holdfast.raft.recover_secrets), whose variables it reads.
  - It opens snapshots in a sandbox on the task's host, as M(holdfast.raft.raft_drill) does, and writes from the
    controller.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
attributes:
  diff_mode:
    support: none
options:
  location:
    description: Where the server is on the task's host, as for M(holdfast.raft.raft_drill).
    type: dict
    required: true
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
lines:
  description: The report as text. It holds no value of a secret.
  returned: success
  type: list
  elements: str
  sample: ["1 missing, 1 recovered"]
counts:
  description: The numbers of secrets, mounts and policies in each state, of those that were written, and of concurrent
    changes.
  returned: success
  type: dict
  sample: {missing: 1, deleted: 0, different: 0, equal: 0, failed: 0, recovered: 1, conflicts: 0}
recovered:
  description: Whether it has written items, or would do so. The task also changes if it installs a program on the host.
  returned: success
  type: bool
  sample: true
"""

from ansible.module_utils.basic import AnsibleModule

SPEC = {"location": {"type": "dict", "required": True}}


def main() -> None:
    """Fail with a hint. The action plugin of the same name does the work."""
    module = AnsibleModule(argument_spec=SPEC, supports_check_mode=True)
    module.fail_json(msg="use the playbook holdfast.raft.recover_secrets")


if __name__ == "__main__":
    main()
