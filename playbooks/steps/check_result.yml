# SPDX-License-Identifier: GPL-3.0-or-later
---
# Ends each playbook that changes a cluster, and decides its result: see _features/status/verdict.py. It comes
# last, so that its failure skips no work, and it prints what the run has changed and the cluster's state.
# A playbook that imports another one and then goes on sets _hf_nested. _hf_closing_warnings join the report.
- name: Check the result
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='run_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Confirm that the cluster serves requests
      when: _hf_has_closing_check
      block:
        - name: Let a failure reach the rescue on all hosts
          block:
            - name: Wait until the leader and the changed servers serve requests
              holdfast.raft.cluster_plan:
                step: check_result
              register: _hf_report
              run_once: true
      rescue:
        - name: Show the cluster, and what to do next
          ansible.builtin.debug:
            msg: "{{ _hf_summary.summary }}"
          run_once: true
          when: _hf_summary.made_at | default(0) >= holdfast_plan.made_at

        - name: Fail with the errors in the logs
          ansible.builtin.import_tasks: ../tasks/fail.yml

    - name: Report the result
      when: _hf_has_closing_check
      run_once: true
      block:
        - name: Show the changes, the cluster, and what to do next
          ansible.builtin.debug:
            msg: "{{ _hf_report.summary }}"

        - name: Record the reminders that were shown
          holdfast.raft.cluster_plan:
            step: record_reminders
            result:
              fingerprints: "{{ _hf_report.fingerprints }}"
          when: _hf_report.fingerprints | length > 0

        - name: Fail if the run has left a mount without its plugin
          ansible.builtin.fail:
            msg: "{{ _hf_mount_error }}"
          when: _hf_mount_error | length > 0
          vars:
            _hf_mount_error: "{{ _hf_mounts.error | default('') or _hf_moved.error | default('') }}"
