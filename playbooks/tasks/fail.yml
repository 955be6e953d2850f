# SPDX-License-Identifier: GPL-3.0-or-later
---
# Fails the run, and quotes the servers' logs if they may explain why. The error is _hf_error or, in a rescue, that of
# the failed task.
# If a run_once task fails directly in the rescued block, Ansible rescues only the first host. Such a task needs a block
# of its own, or an import, so that all logs are read.
- name: Find the hosts whose logs may explain the failure
  holdfast.raft.cluster_plan:
    step: find_logs
    result:
      msg: "{{ _hf_error | default('') }}"
  register: _hf_failure
  run_once: true

- name: Read the server's log
  holdfast.raft.raft_host_info:
    location: "{{ _hf_location }}"
  register: _hf_host
  become: "{{ _hf_become }}"
  run_once: false
  vars:
    ansible_ssh_timeout: 3
  when: inventory_hostname in _hf_failure.inspecting

- name: Report the failure
  holdfast.raft.cluster_plan:
    step: fail
    result: "{{ _hf_failure }}"
  run_once: true
