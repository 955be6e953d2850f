# SPDX-License-Identifier: GPL-3.0-or-later
---
# If the plan moves the leadership, checks that each voter could take over. See _features/status/successors.py.
- name: Check that the standbys can take over
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='successor_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Try what a leader needs
      ansible.builtin.include_tasks: ../tasks/try_successor.yml

    - name: Refuse a successor that would fail its clients
      holdfast.raft.cluster_plan:
        step: check_successors
      run_once: true
