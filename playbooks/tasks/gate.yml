# SPDX-License-Identifier: GPL-3.0-or-later
---
# A server may restart when enough other voters are healthy and have the log: check_restart in plugins/module_utils/_raft/planner.py is that rule.
# What is seen here holds for a moment only, so this comes directly before the restart. Another run, on a controller that this one knows
# nothing of, may see the same at the same time. So each takes its turn on the host of the leader, and the server has to go down within it.
- name: Wait, on the controller, until the others can do without it
  holdfast.raft.raft_gate:
    members: "{{ holdfast_plan.url_of }}"
    node_id: "{{ _hf_me.node_id }}"
    state: dispensable
    wait_timeout: "{{ _hf_wait_timeout }}"
  register: _hf_gate
  # What check mode has only predicted cannot be seen; the plan has judged it.
  when: not ansible_check_mode

- name: Wait until no other run is restarting a server
  ansible.builtin.command:
    argv:
      - sh
      - -s
      - "{{ holdfast_plan.members[_hf_leader_host].turn_file }}"
      - "{{ holdfast_plan.turn.holder }}"
      - "{{ _hf_who }} restarts {{ inventory_hostname }}, since {{ now(utc=true, fmt='%H:%M:%S') }} UTC"
      - "{{ holdfast_plan.turn.seconds }}"
      - "{{ [_hf_wait_timeout | int, holdfast_plan.turn.seconds + 10] | max }}"
    stdin: "{{ lookup('ansible.builtin.file', 'turn.sh') }}"
  register: _hf_turn
  changed_when: false
  failed_when: false  # where there can be no turns, the gate alone decides
  ignore_unreachable: true
  any_errors_fatal: false  # or the play would end here, and be green
  delegate_to: "{{ _hf_leader_host }}"
  become: "{{ holdfast_plan.members[_hf_leader_host].become }}"
  vars:
    _hf_who: >-
      {{ 'job ' ~ awx_job_id ~ ' of AWX' if awx_job_id is defined else
         'a playbook of ' ~ (lookup('ansible.builtin.env', 'USER') or 'somebody') ~ ' on ' ~ holdfast_plan.turn.machine }}
    _hf_leader_host: "{{ holdfast_plan.host_of[_hf_gate.leader | default('')] | default(inventory_hostname) }}"
  when:
    - not ansible_check_mode
    - holdfast_plan.members | length > 1
    - _hf_gate.leader in holdfast_plan.host_of

- name: Refuse to restart a server while another run does
  ansible.builtin.assert:
    that: _hf_turn.rc | default(0) != 75
    fail_msg: >-
      {{ _hf_turn.stdout | default('') }}. Two restarts at once could leave no majority, so {{ inventory_hostname }} was not restarted. Run this again
      when the other one has ended
    quiet: true
  when: _hf_turn is not skipped

- name: Look again, since another run had its turn
  holdfast.raft.raft_gate:
    members: "{{ holdfast_plan.url_of }}"
    node_id: "{{ _hf_me.node_id }}"
    state: dispensable
    wait_timeout: "{{ holdfast_plan.turn.seconds | int // 2 }}"
  when: _hf_turn is unreachable or _hf_turn.stdout | default('') == 'waited'
