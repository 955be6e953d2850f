# SPDX-License-Identifier: GPL-3.0-or-later
---
# Brings back the servers that lack a restored snapshot, or that have not noticed it. The former start empty and join
# again.
- name: Bring the other servers into the restored cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='rejoining') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Restart the servers, and let them join
      block:
        - name: Stop the server
          holdfast.raft.raft_data:
            location: "{{ _hf_location }}"
            state: stopped
          become: "{{ _hf_become }}"
          when: inventory_hostname in holdfast_plan.emptied + holdfast_plan.restarting_with_data

        - name: Move its data aside
          holdfast.raft.raft_data:
            location: "{{ _hf_location }}"
            state: moved
          become: "{{ _hf_become }}"
          when: inventory_hostname in holdfast_plan.emptied

        - name: Start the server
          holdfast.raft.raft_data:
            location: "{{ _hf_location }}"
            state: started
          become: "{{ _hf_become }}"

        - name: Unseal the servers that have the snapshot
          holdfast.raft.raft_unseal:
            url: "{{ _hf_member.url }}"
            wait_timeout: "{{ _hf_wait_timeout }}"
          when: inventory_hostname in holdfast_plan.restarting_with_data

        - name: Remove the members that have lost their data
          holdfast.raft.raft_peer:
            node_ids: "{{ holdfast_plan.leaving }}"
            state: absent
            wait_timeout: "{{ _hf_wait_timeout }}"
          run_once: true
          when: holdfast_plan.leaving | length > 0

        - name: Join the servers
          ansible.builtin.import_tasks: ../tasks/join.yml
          vars:
            _hf_leader_url: "{{ holdfast_plan.first_url }}"
      rescue:
        - name: Fail with the errors in the logs
          ansible.builtin.import_tasks: ../tasks/fail.yml
