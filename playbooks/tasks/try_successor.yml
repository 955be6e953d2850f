# SPDX-License-Identifier: GPL-3.0-or-later
---
# Lets this host try the audit devices and plugins that its server would need as the leader. Include this file, because
# a skipped task would replace an earlier result.
- name: Try what a leader needs
  holdfast.raft.raft_host_info:
    location: "{{ _hf_location }}"
    audit_devices: "{{ _hf_audit_devices | default(holdfast_plan.audit_devices) }}"
  register: _hf_successor
  become: "{{ _hf_become }}"
  run_once: false
  vars:
    ansible_ssh_timeout: 3
  when: holdfast_status_hosts | default('') | holdfast.raft.flag(true)
