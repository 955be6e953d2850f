# SPDX-License-Identifier: GPL-3.0-or-later
---
# Joins the hosts in the plan's `joining` to the server at _hf_leader_url, and gives all members their roles.
- name: Let every server join
  holdfast.raft.raft_join:
    url: "{{ _hf_member.url }}"
    node_id: "{{ _hf_member.node_id }}"
    non_voter: "{{ _hf_member.non_voter }}"
    keep_role: "{{ not ansible_check_mode }}"  # In check mode, this task predicts the changes of the next one.
    leader_api_addr: "{{ _hf_leader_url }}"
    leader_ca_cert_file: "{{ holdfast_plan.api.ca_cert }}"
    leader_tls_servername: >-
      {{ holdfast_leader_tls_servername | default(holdfast_tls_server_name, true) | default(omit, true) }}
    auto_join: "{{ holdfast_auto_join | default(omit, true) }}"
    auto_join_scheme: "{{ holdfast_auto_join_scheme | default(omit, true) }}"
    auto_join_port: "{{ holdfast_auto_join_port | default(omit, true) }}"
    log_command: "{{ _holdfast_node_seen.log_command | default(omit) }}"
    cluster_url: "{{ holdfast_plan.api.url }}"
    shares_file: "{{ holdfast_plan.join_keys.shares_file }}"
    shares_command: "{{ holdfast_plan.join_keys.shares_command }}"
    wait_for: member
    wait_timeout: "{{ _hf_wait_timeout }}"
  register: _hf_joined
  throttle: "{{ 0 if holdfast_plan.joins_at_once | default(false) else 1 }}"
  when: inventory_hostname in holdfast_plan.joining

- name: Try what a leader needs on the changed hosts that do not restart
  ansible.builtin.include_tasks: try_successor.yml
  when:
    - inventory_hostname in holdfast_plan.retried_successors | default([])
    - inventory_hostname not in holdfast_plan.restarting

- name: Check the successors of a leader that loses its vote
  ansible.builtin.import_tasks: check_successors_again.yml
  when: _hf_non_voter

- name: Wait until all of them vote
  holdfast.raft.raft_peer:
    node_ids: "{{ holdfast_plan.voters }}"
    non_voters: "{{ holdfast_plan.non_voters }}"
    leaving: "{{ holdfast_plan.retired_ids }}"
    wait_timeout: "{{ _hf_wait_timeout }}"
  register: _hf_votes
  run_once: true
  when:
    - not ansible_check_mode
    - (holdfast_plan.voters + holdfast_plan.non_voters) | length > 0
