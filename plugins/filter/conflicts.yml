# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: conflicts
  short_description: Find servers in an inventory whose IDs, addresses or directories conflict
  version_added: 0.1.0
  deprecated:
    removed_at_date: '9999-12-31'
    why: No playbook of this collection uses it. It keeps working in every later version, and the date is only a
      placeholder.
    alternative: Run the playbook C(holdfast.raft.build), which checks this itself.
  author:
    - The holdfast developers (@holdfast)
  description:
    - Compares the node IDs, API addresses and cluster addresses of all hosts, and the listeners and directories of
      hosts on the same machine.
    - Different spellings of one value count as equal. A listener on all addresses conflicts with a listener on a single
      address.
  positional: _input, hosts
  options:
    _input:
      description: C(hostvars).
      type: dict
      required: true
    hosts:
      description: The hosts, such as C(groups.holdfast).
      type: list
      elements: str
      required: true

EXAMPLES: |
  problems: "{{ hostvars | holdfast.raft.conflicts(groups.holdfast) }}"

RETURN:
  _value:
    description: One message for each conflict, naming both hosts. Empty if there are no conflicts.
    type: list
    elements: str
    sample: ["n1 (node_id x) and n2 (node_id x)"]
