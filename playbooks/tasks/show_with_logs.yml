# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replaces the summary of show.yml with one that also uses the servers' logs, and the hosts' audit devices and plugins.
- name: Read the logs of a server that lags behind and of the leader
  holdfast.raft.raft_host_info:
    location: "{{ _hf_location }}"
  register: _hf_host
  become: "{{ _hf_become }}"
  run_once: false
  vars:
    ansible_ssh_timeout: 3
  when: inventory_hostname in _hf_summary.log_hosts

- name: Try what a leader needs
  ansible.builtin.import_tasks: try_successor.yml
  vars:
    _hf_audit_devices: "{{ _hf_summary.audit_devices }}"
  when: inventory_hostname in _hf_summary.successor_hosts

- name: Read the state of the cluster again
  holdfast.raft.cluster_plan:
    step: show
    result:
      check_follows: "{{ _hf_has_closing_check }}"
      has_logs: "{{ _hf_summary.log_hosts | length > 0 }}"
      tried_hosts: "{{ _hf_summary.successor_hosts }}"
  register: _hf_summary
  run_once: true
