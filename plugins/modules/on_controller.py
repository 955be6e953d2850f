#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: on_controller
short_description: Internal. Manage a file on the controller, from a play for other hosts
description:
  - Internal. This is a step of the playbooks of this collection.
  - It runs one module on the controller, as the user and with the Python of C(ansible-playbook).
  - Unlike C(delegate_to), it ignores the connection, C(become) and interpreter variables that an inventory sets for all
    hosts.
  - A file or directory that it has stored or removed is synced to disk before the task ends.
  - Give exactly one option. The result is that of the module.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
attributes:
  check_mode:
    support: partial
    details: As for the module that is run.
  diff_mode:
    support: partial
    details: As for the module that is run.
  idempotent:
    support: partial
    details: As for the module that is run.
options:
  command:
    description: The arguments for M(ansible.builtin.command).
    type: dict
  file:
    description: The arguments for M(ansible.builtin.file).
    type: dict
  pki:
    description: The arguments for M(holdfast.raft.holdfast_pki).
    type: dict
  copy_key:
    description: Copy the key file C(src) to C(dest). The copy is encrypted with Ansible Vault if either file was.
    type: dict
  seal_key:
    description:
      - Generate a static seal key in C(dest). An existing one is replaced only with C(force).
      - It is encrypted with Ansible Vault in the same way as the file that it replaces, or else as the file C(like).
    type: dict
  write:
    description:
      - Store the text C(content), or the bytes of the file C(src), in C(dest), with mode 0600.
      - With C(backup), different content of C(dest) is kept in a file beside it.
    type: dict
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
"""

from ansible.module_utils.basic import AnsibleModule

OPERATIONS = ("command", "copy_key", "file", "pki", "seal_key", "write")
SPEC = {name: {"type": "dict", "no_log": False} for name in OPERATIONS}


def main() -> None:
    """Fail with a hint. The action plugin of the same name does the work, so Ansible never runs this in a playbook."""
    module = AnsibleModule(argument_spec=SPEC, supports_check_mode=True)
    module.fail_json(
        msg=(
            "on_controller works on the controller only: call it as holdfast.raft.on_controller, in a task of a "
            "playbook"
        )
    )


if __name__ == "__main__":
    main()
