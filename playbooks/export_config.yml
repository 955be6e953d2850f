# SPDX-License-Identifier: GPL-3.0-or-later
---
# Writes the cluster's mounts, policies, roles and groups as holdfast_config into holdfast_export_file. It exports no
# secret, lists what it has left out, and changes nothing in the cluster.
#
# Decisions: plugins/plugin_utils/_features/export_config/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_plan/plan.py
- name: Export the configuration
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: export_config
      register: holdfast_plan

    - name: Read the cluster, and write the file
      holdfast.raft.config_export:
        path: "{{ holdfast_export_file | holdfast.raft.absolute }}"
      register: _hf_exported

    - name: Show what was exported
      ansible.builtin.debug:
        msg: "{{ _hf_exported.summary }}"
