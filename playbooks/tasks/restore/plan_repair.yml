# SPDX-License-Identifier: GPL-3.0-or-later
---
# Plans how steps/rejoin.yml brings back the followers that a restore has left behind. Fails if the operator has to do
# it.
- name: Inspect the hosts
  holdfast.raft.raft_host_info:
    location: "{{ _hf_location }}"
  register: _hf_host
  become: "{{ _hf_become }}"
  run_once: false

- name: Plan the repair
  holdfast.raft.cluster_plan:
    step: plan_repair
    result: "{{ _hf_restored }}"
  register: holdfast_plan
  run_once: true
