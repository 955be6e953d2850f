# SPDX-License-Identifier: GPL-3.0-or-later
---
# Shows the cluster of the inventory group holdfast, and changes nothing. It fails if there is no leader, if the state cannot be read, or if
# a server is sealed, unhealthy or unreachable. With holdfast_status_fail=false, it only reports such problems.
# A cluster that was never built (no keys or CA on this controller, and no initialized server) is not a failure.
- name: Show the cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: status
      register: holdfast_plan
      run_once: true

    - name: Show the cluster
      ansible.builtin.import_tasks: tasks/show.yml

    - name: Fail when something is wrong
      ansible.builtin.assert:
        that: not _hf_shown.fault
        fail_msg: "{{ _hf_shown.fault }}"
        quiet: true
      run_once: true
      when: holdfast_status_fail | default('') | holdfast.raft.flag(true)
