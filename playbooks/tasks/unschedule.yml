# SPDX-License-Identifier: GPL-3.0-or-later
---
# Removes the snapshot job of a host that leaves the cluster, whether or not this inventory has a schedule.
- name: Remove the snapshot job
  holdfast.raft.snapshot_job:
    cluster_name: "{{ holdfast_plan.name }}"
    instance: "{{ _hf_location.instance }}"
    cluster_urls: "{{ _hf_remaining_urls }}"
    state: absent
  become: "{{ _hf_become }}"
  register: _hf_unscheduled
  when: holdfast_plan.has_systemd
