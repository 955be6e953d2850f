# SPDX-License-Identifier: GPL-3.0-or-later
---
# Refuses a version that lacks the type of a mount or of the seal. It installs nothing, and also runs in check mode.
- name: List the mounts that the new version must serve
  holdfast.raft.cluster_plan:
    step: list_mounts
  register: _hf_mounts
  run_once: true

- name: Ask the new program for its types
  ansible.builtin.include_role:
    name: holdfast.raft.holdfast_node
    tasks_from: server
    rolespec_validate: false
  vars:
    holdfast_node_state: planned
    _hf_mounts_to_serve: "{{ _hf_mounts.mounts }}"
