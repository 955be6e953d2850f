# SPDX-License-Identifier: GPL-3.0-or-later
---
# Follows an attempt to take the restart lock that did not succeed at once.
- name: Refuse to restart a server while another run does
  ansible.builtin.assert:
    that: _hf_restart_lock.rc | default(0) != 75
    fail_msg: >-
      {{ _hf_restart_lock.stdout | default('') | trim }}. Two restarts at once could cause quorum loss, so
      {{ inventory_hostname }} was not restarted. Run this again when the other one has ended
    quiet: true

- name: Warn that the restart lock is unavailable
  ansible.builtin.debug:
    msg: "{{ _hf_warning | holdfast.raft.warning }}"
  vars:
    _hf_warning: >-
      the restart lock on the host of the leader {{ _hf_gate.leader }} is unavailable
      ({{ _hf_lock_error | trim }}). Do not restart servers from another controller until this run has ended
    # With a terminal, as over SSH, errors arrive in stdout.
    _hf_lock_error: >-
      {{ _hf_restart_lock.stdout | default('') | trim or _hf_restart_lock.stderr | default('')
         or _hf_restart_lock.msg | default('') }}
  when: _hf_restart_lock is unreachable or _hf_restart_lock.rc | default(0) != 0

- name: Repeat the restart check after waiting for the lock
  holdfast.raft.raft_gate:
    members: "{{ holdfast_plan.url_of }}"
    node_id: "{{ _hf_member.node_id }}"
    state: dispensable
    verify_files: false  # The lock could expire meanwhile.
    wait_timeout: "{{ holdfast_plan.restart_lock.seconds | int // 2 }}"
  when: _hf_restart_lock is unreachable or 'waited' in _hf_restart_lock.stdout | default('')
