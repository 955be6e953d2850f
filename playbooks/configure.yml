# SPDX-License-Identifier: GPL-3.0-or-later
---
# Makes the cluster's mounts, policies, roles and other API objects match holdfast_config. It uses only the API. build
# does the same at its end.
#
# Decisions: plugins/plugin_utils/_features/configure/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_plan/plan.py
- name: Configure the cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: configure
      register: holdfast_plan
      run_once: true

    - name: Apply the configuration
      ansible.builtin.import_tasks: tasks/configure.yml

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
