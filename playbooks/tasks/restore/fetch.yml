# SPDX-License-Identifier: GPL-3.0-or-later
---
# Brings the snapshot holdfast_restore_from to the controller. A host downloads it, because the controller may not reach
# the target.
- name: Fetch the stored snapshot
  holdfast.raft.snapshot_fetch:
    cluster_name: "{{ holdfast_plan.name }}"
    schedule: "{{ holdfast_snapshot_schedule }}"
    snapshot: "{{ holdfast_plan.source.snapshot }}"
    cluster_id: "{{ holdfast_plan.source.cluster_id }}"
    lineage: "{{ holdfast_plan.source.lineage }}"
    rebuilt: "{{ holdfast_plan.source.rebuilt }}"
  delegate_to: "{{ holdfast_plan.source.host }}"
  become: "{{ holdfast_plan.members[holdfast_plan.source.host].become }}"
  register: _hf_fetched

- name: Show the chosen snapshot
  ansible.builtin.debug:
    msg: "{{ (['the snapshot to restore is ' ~ _hf_fetched.file] + _hf_fetched.notes) | join('. ') }}"
