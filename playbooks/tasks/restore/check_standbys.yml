# SPDX-License-Identifier: GPL-3.0-or-later
---
# Warns before the upload if steps/reload_standbys.yml could not make every standby load the restored data.
- name: Find the standbys that cannot be resealed
  holdfast.raft.cluster_plan:
    step: preview_reseal
  register: _hf_standbys
  check_mode: true
  changed_when: false
  run_once: true
  when: not holdfast_plan.restarts_all

- name: Inspect the hosts for a restart
  holdfast.raft.raft_host_info:
    location: "{{ _hf_location }}"
  register: _hf_host
  become: "{{ _hf_become }}"
  run_once: false
  when: holdfast_plan.restarts_all or holdfast_plan.other_shares | length > 0 or _hf_standbys.stale | length > 0

- name: Warn of standbys that would keep the old state
  holdfast.raft.cluster_plan:
    step: warn_of_standbys
    result: "{{ _hf_standbys }}"
  run_once: true
