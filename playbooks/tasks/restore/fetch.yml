# SPDX-License-Identifier: GPL-3.0-or-later
---
# Brings the snapshot holdfast_restore_from to the controller. A host downloads it, because the controller may not reach
# the target.
- name: Look for the scheduled snapshots
  ansible.builtin.import_tasks: ../list_snapshots.yml

- name: Choose the host that has the snapshot
  holdfast.raft.cluster_plan:
    step: find_holder
  register: _hf_holder

- name: Fetch the stored snapshot
  holdfast.raft.snapshot_fetch:
    cluster_name: "{{ holdfast_plan.name }}"
    schedule: "{{ holdfast_snapshot_schedule }}"
    snapshot: "{{ holdfast_plan.source.snapshot }}"
    cluster_id: "{{ holdfast_plan.source.cluster_id }}"
    lineage: "{{ holdfast_plan.source.lineage }}"
    rebuilt: "{{ holdfast_plan.source.rebuilt }}"
    elsewhere: "{{ _hf_holder.elsewhere }}"
  delegate_to: "{{ _hf_holder.host | default(inventory_hostname) }}"
  become: "{{ holdfast_plan.members[_hf_holder.host].become }}"
  register: _hf_fetched

- name: Show the snapshots around the chosen one
  ansible.builtin.debug:
    msg: "{{ _hf_fetched.around }}"
  when: ansible_check_mode

- name: Show the chosen snapshot
  ansible.builtin.debug:
    msg: "{{ (['the snapshot to restore is ' ~ _hf_fetched.file] + _hf_fetched.notes) | join('. ') }}"
