# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: ephemeral
  version_added: 0.1.0
  short_description: Explain why a path on the controller would be lost after an AWX job
  deprecated:
    removed_at_date: '9999-12-31'
    why: No playbook of this collection uses it. It keeps working in every later version, and the date is only a
      placeholder.
    alternative: Run the playbooks of this collection, which check this themselves.
  author:
    - The holdfast developers (@holdfast)
  description:
    - AWX runs each job in a container and discards it afterwards. Files that must persist belong on a path that is
      mounted into it.
  options:
    _input:
      description: The path.
      type: path
      required: true

EXAMPLES: |
  - name: Refuse a place that is gone after the job
    ansible.builtin.assert:
      that: (holdfast_home | holdfast.raft.ephemeral) == ''

RETURN:
  _value:
    description: The reason, or an empty string if the path is persistent.
    type: str
