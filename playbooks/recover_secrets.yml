# SPDX-License-Identifier: GPL-3.0-or-later
---
# Copies the KV secrets, folders, KV mounts and policies in holdfast_items from a snapshot into the running cluster.
# Nothing else changes. With --check, it only compares them. Items that exist and differ are left alone, unless
# holdfast_items_overwrite=true.
#
# It finds snapshots and keys as the playbook drill does, and takes the newest snapshot that has the item.
#
# Decisions: plugins/plugin_utils/_features/recover_secrets/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_features/drill/plan.py, and the types that it extends
- name: Recover secrets from a snapshot
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: recover_secrets
      register: holdfast_plan
      run_once: true

    - name: Find the hosts that can be reached
      holdfast.raft.raft_host_info:
        location: "{{ _hf_location }}"
      register: _hf_host
      become: "{{ _hf_become }}"
      when: inventory_hostname in holdfast_plan.inspecting

    - name: Look for the scheduled snapshots
      ansible.builtin.import_tasks: tasks/list_snapshots.yml

    - name: Choose the host
      holdfast.raft.cluster_plan:
        playbook: recover_secrets
        step: plan
      register: holdfast_plan
      run_once: true

    - name: Open the snapshot on that host
      when: inventory_hostname == holdfast_plan.drilling
      block:
        - name: Compare the items, and recover them
          holdfast.raft.secret_recovery:
            location: "{{ _hf_location }}"
          register: _hf_items
          become: "{{ _hf_become }}"

        - name: Show the report
          ansible.builtin.debug:
            msg: "{{ _hf_items.lines }}"

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
