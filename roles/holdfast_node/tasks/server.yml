# SPDX-License-Identifier: GPL-3.0-or-later
---
# The action takes the options from the role's variables: see _features/servers/role/role_options.py.
- name: "{{ _holdfast_node_work[holdfast_node_state] | default('Install, configure and start the server') }}"
  holdfast.raft.holdfast_node:
  register: _holdfast_node_seen
  become: >-
    {{ lookup('holdfast.raft.local_defaults', with_addresses=false).holdfast_node_become
    | default(holdfast_node_become) | holdfast.raft.flag(false) }}
  vars:
    _holdfast_node_is_roles_task: true
