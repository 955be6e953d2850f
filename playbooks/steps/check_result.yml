# SPDX-License-Identifier: GPL-3.0-or-later
---
# Ends each playbook that changes a cluster, and decides its result: see _features/status/verdict.py. It comes
# last, so that its failure skips no work. A playbook that imports another one and then goes on sets _hf_nested.
- name: Check the result
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='closing') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Confirm that the cluster serves requests
      when: _hf_nested is undefined
      block:
        - name: Wait until the leader and the changed servers serve requests
          holdfast.raft.cluster_plan:
            step: check_result
          run_once: true
      rescue:
        - name: Fail with the errors in the logs
          ansible.builtin.import_tasks: ../tasks/fail.yml
