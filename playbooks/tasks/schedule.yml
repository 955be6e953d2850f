# SPDX-License-Identifier: GPL-3.0-or-later
---
# Installs or removes this host's snapshot job, and runs it once. With _hf_snapshot_now, the leader stores a snapshot
# even if none is due. _hf_history is the ID of a history that this run has started.
- name: Schedule the snapshots
  holdfast.raft.snapshot_job:
    cluster_name: "{{ holdfast_plan.name }}"
    instance: "{{ _hf_location.instance }}"
    url: "{{ _hf_member.url }}"
    cluster_urls: "{{ holdfast_plan.api.url }}"
    schedule: "{{ holdfast_snapshot_schedule if holdfast_plan.schedule == 'present' else omit }}"
    state: "{{ holdfast_plan.schedule }}"
    snapshot_now: "{{ _hf_snapshot_now | default(false) }}"
    history: "{{ _hf_history | default('') }}"
    replaces: "{{ holdfast_plan.empty_cluster_id | default('') }}"
  become: "{{ _hf_become }}"
  register: _hf_job
  when: holdfast_plan.schedule | length > 0

- name: Warn that no snapshot was stored
  ansible.builtin.debug:
    msg: "{{ _hf_warning | holdfast.raft.warning }}"
  register: _hf_unstored
  run_once: true
  when:
    - holdfast_plan.schedule == 'present'
    - not ansible_check_mode
    - ansible_play_hosts == ansible_play_hosts_all  # The leader may be the host that has failed.
    - not _hf_leader_is_retired
    - _hf_jobs | length > 0
    - _hf_jobs | select('unreachable') | list | length == 0
    - _hf_jobs | select('failed') | list | length == 0
    - _hf_jobs | selectattr('leader', 'defined') | selectattr('leader') | list | length == 0
  vars:
    _hf_leader_is_retired: "{{ holdfast_plan.before.has_retired_leader | default(false) }}"  # It keeps its job.
    _hf_warning: >-
      no snapshot was stored, because none of this run's hosts is the leader. Unseal the cluster if necessary,
      and run the playbook holdfast.raft.snapshot_schedule without --limit
    _hf_jobs: >-
      {{ ansible_play_hosts | map('extract', hostvars, '_hf_job') | select('defined') | reject('skipped') | list }}
