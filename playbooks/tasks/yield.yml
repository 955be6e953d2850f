# SPDX-License-Identifier: GPL-3.0-or-later
---
# The others can do without this host's server, and one of them leads.
- name: Wait until the others can do without it
  ansible.builtin.import_tasks: gate.yml

- name: Have another server lead
  holdfast.raft.raft_step_down:
    node_ids: ["{{ _hf_me.node_id }}"]
    wait_timeout: "{{ _hf_wait_timeout }}"
  register: _hf_stepped
  when: holdfast_plan.members | length > 1

- name: Take the turn with the new leader
  ansible.builtin.include_tasks: gate.yml
  when:
    - holdfast_plan.members | length > 1
    - _hf_stepped is changed
