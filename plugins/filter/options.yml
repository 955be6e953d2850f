# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: options
  short_description: Build the command-line options that point another playbook at the same cluster
  version_added: 0.1.0
  deprecated:
    removed_at_date: '9999-12-31'
    why: No playbook of this collection uses it. It keeps working in every later version, and the date is only a
      placeholder.
    alternative: Build the options from C(ansible_inventory_sources).
  author:
    - The holdfast developers (@holdfast)
  description:
    - Returns the inventories and the C(-e) arguments of the current C(ansible-playbook) run, quoted for a shell.
    - Individual variables are included only if they name a location, such as O(ignore:holdfast_home), or describe the
      login, such as C(ansible_user). Others may be secrets.
  options:
    _input:
      description: The inventories, from C(ansible_inventory_sources).
      type: list
      elements: str
      required: true

EXAMPLES: |
  next: "ansible-playbook{{ ansible_inventory_sources | holdfast.raft.options }} holdfast.raft.status"

RETURN:
  _value:
    description: The options, with a space before each.
    type: str
