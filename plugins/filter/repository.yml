# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: repository
  version_added: 0.6.0
  short_description: Return the root of your repository, also in an AWX job
  author:
    - The holdfast developers (@holdfast)
  description:
    - On the command line, the root is the nearest directory from the inventory's upwards that has C(ansible.cfg) or
      C(.git). If there is none, it is the inventory's directory.
    - In an AWX job, it is the project's directory. There, C(inventory_dir) holds only a generated inventory.
  options:
    _input:
      description: The variable C(inventory_dir).
      type: path
      required: true

EXAMPLES: |
  - name: Show a policy of the repository
    ansible.builtin.debug:
      msg: "{{ lookup('ansible.builtin.file', inventory_dir | holdfast.raft.repository ~ '/policies/web.hcl') }}"

RETURN:
  _value:
    description: An absolute path.
    type: str
