# SPDX-License-Identifier: GPL-3.0-or-later
---
# Gives the previous configuration back to all servers that got a new one, with which none of them could lead. The run
# then fails. There is no restart check, because it needs a leader.
- name: Roll back the configuration
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='rolling_back') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Restart the server with its previous configuration
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: previous

    - name: Find the server, which may have its previous address again
      holdfast.raft.cluster_plan:
        step: locate_rolled_back
        result:
          host: "{{ inventory_hostname }}"
      register: _hf_previous

    - name: Unseal it
      holdfast.raft.raft_unseal:
        url: "{{ _hf_previous.url }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      when: not _hf_leave_sealed

    - name: Wait for the key holders to unseal it
      holdfast.raft.raft_gate: &serving
        url: "{{ _hf_previous.urls }}"
        members: "{{ _hf_previous.url_of }}"
        node_id: "{{ _hf_member.node_id }}"
        state: serving
        wait_timeout: "{{ _hf_wait_timeout }}"
      failed_when: false  # The cluster may have no leader until all servers are rolled back.
      when: _hf_leave_sealed

- name: End the rollback
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='rolling_back') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Wait until the server is back in service
      holdfast.raft.raft_gate: *serving
      register: _hf_rolled_back
      failed_when: false

    - name: Fail with the errors in the logs
      ansible.builtin.include_tasks: ../tasks/fail.yml
      vars:
        _hf_error: >-
          {{ hostvars[holdfast_plan.handing_over[0]].holdfast_plan.rollback_reason }}. {{ _hf_rolled_back.msg
          | default('The cluster serves requests again') }}
