# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replaces the summary of show.yml with one that also uses the servers' logs.
- name: Read the logs of that server and of the leader
  holdfast.raft.raft_host_info:
    location: "{{ _hf_location }}"
  register: _hf_host
  become: "{{ _hf_become }}"
  run_once: false
  vars:
    ansible_ssh_timeout: 3
  when: inventory_hostname in _hf_summary.log_hosts

- name: Read the state of the cluster again
  holdfast.raft.cluster_plan:
    step: show
    result:
      check_follows: "{{ _hf_nested is undefined }}"
      has_logs: true
  register: _hf_summary
  run_once: true
