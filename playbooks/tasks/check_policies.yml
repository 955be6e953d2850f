# SPDX-License-Identifier: GPL-3.0-or-later
---
# Names the stored policies that gain permissions when the upgrade to the running version is finished.
- name: Ask which policies a finished upgrade would widen
  holdfast.raft.raft_upgrade:
    accept_policies: "{{ _hf_accept_policies }}"
  check_mode: true
  register: _hf_unfinished
  changed_when: false
  failed_when: false  # The token need not be allowed to finish an upgrade.
  run_once: true

- name: Say that the policies were not checked
  ansible.builtin.debug:
    msg: "the policies that would gain rights were not checked: {{ _hf_unfinished.msg }}"
  when: _hf_check_failed
  vars:
    _hf_check_failed: "{{ _hf_unfinished.msg is defined }}"
  run_once: true

- name: Show the policies that would gain rights
  ansible.builtin.debug:
    msg: "{{ _hf_unfinished.report }}"
  when: _hf_policies_gain_rights
  vars:
    _hf_policies_gain_rights: "{{ _hf_unfinished.report is defined }}"
  run_once: true
