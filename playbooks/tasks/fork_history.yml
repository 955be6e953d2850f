# SPDX-License-Identifier: GPL-3.0-or-later
---
# Gives this host's snapshot job the new history _hf_history before its server starts, whether or not this inventory has
# a schedule. The job would otherwise store snapshots under the old history's name, and delete that history's files.
- name: Tell the snapshot job of the new history
  holdfast.raft.snapshot_job:
    cluster_name: "{{ holdfast_plan.name }}"
    instance: "{{ _hf_location.instance }}"
    state: forked
    history: "{{ _hf_history }}"
  become: "{{ _hf_become }}"
  when:
    - holdfast_plan.has_systemd
    - not ansible_check_mode
