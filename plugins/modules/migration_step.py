#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: migration_step
short_description: Internal. Run one step of the playbook migrate
description:
  - Internal. This is a step of the playbook C(holdfast.raft.migrate).
  - It works on the controller with the APIs of both clusters, and keeps the record of the migration. Register its
    result as C(holdfast_plan).
  - A step that is not due does nothing. The result has more keys than are documented here, which are internal.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
attributes:
  diff_mode:
    support: none
options:
  step:
    description: The step. They must run in the order of these choices.
    type: str
    choices: [plan, save, restore, unseal, prove, settle, release, end]
    required: true
  location:
    description: Where the server is on the task's host, as for M(holdfast.raft.raft_drill). The trial of the move runs
      its program.
    type: dict
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
stopping:
  description: The hosts whose servers must be stopped before the next step.
  returned: success
  type: list
  elements: str
  sample: [vault1, vault2, vault3]
starting:
  description: The hosts whose servers must be started after that.
  returned: success
  type: list
  elements: str
  sample: []
"""

from ansible.module_utils.basic import AnsibleModule

SPEC = {
    "step": {
        "type": "str",
        "choices": ["plan", "save", "restore", "unseal", "prove", "settle", "release", "end"],
        "required": True,
    },
    "location": {"type": "dict"},
}


def main() -> None:
    """Fail with a hint. The action plugin of the same name does the work."""
    module = AnsibleModule(argument_spec=SPEC, supports_check_mode=True)
    module.fail_json(msg="migration_step works on the controller only: use the playbook holdfast.raft.migrate")


if __name__ == "__main__":
    main()
