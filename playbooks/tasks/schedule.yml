# SPDX-License-Identifier: GPL-3.0-or-later
---
# Installs or removes this host's snapshot job, and runs it once. With _hf_snapshot_now, the leader stores a snapshot even if none is due.
- name: Schedule the snapshots
  holdfast.raft.snapshot_job:
    cluster_name: "{{ holdfast_plan.name }}"
    instance: "{{ _hf_location.instance }}"
    url: "{{ _hf_me.url }}"
    cluster_urls: "{{ holdfast_plan.api.url }}"
    schedule: "{{ holdfast_snapshot_schedule if holdfast_plan.schedule == 'present' else omit }}"
    state: "{{ holdfast_plan.schedule }}"
    snapshot_now: "{{ _hf_snapshot_now | default(false) }}"
  become: "{{ _hf_become }}"
  when: holdfast_plan.schedule | length > 0
