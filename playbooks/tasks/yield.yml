# SPDX-License-Identifier: GPL-3.0-or-later
---
# Runs the restart check for this host's server, and moves leadership away from it.
- name: Run the restart check
  ansible.builtin.import_tasks: gate.yml

- name: Move leadership to another server
  holdfast.raft.raft_step_down:
    node_ids: ["{{ _hf_member.node_id }}"]
    wait_timeout: "{{ _hf_wait_timeout }}"
  register: _hf_stepped
  when:
    - holdfast_plan.voting_hosts != [inventory_hostname]
    # The restart check has just named the leader, unless it had to wait for the lock.
    - _hf_gate.leader | default('') in ['', _hf_member.node_id]
      or 'waited' in _hf_restart_lock.stdout | default('waited')

- name: Take the restart lock on the new leader
  ansible.builtin.include_tasks: gate.yml
  when:
    - holdfast_plan.voting_hosts != [inventory_hostname]
    - _hf_stepped is changed
