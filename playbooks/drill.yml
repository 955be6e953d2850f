# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restores a snapshot into a temporary server in a sandbox on one host, opens it with the stored keys, and reads every
# KV secret. If the inventory names another version than that host runs, it also starts that version on the copy. The
# cluster is not touched, and may be down.
#
# The snapshot is holdfast_snapshot_file, or else the newest at the target of holdfast_snapshot_schedule, or else the
# newest in holdfast_snapshot_dir.
#
# Decisions: plugins/plugin_utils/_features/drill/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Prove that a snapshot can be restored
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: drill
      register: holdfast_plan
      run_once: true

    - name: Show why the workflow goes on without a drill
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.no_drill }}"
      run_once: true
      when: holdfast_plan.no_drill | length > 0

    - name: End without a drill
      ansible.builtin.meta: end_play
      when: holdfast_plan.no_drill | length > 0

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
        playbook: drill
        step: plan
      register: holdfast_plan
      run_once: true

    - name: Run the drill on that host
      when: inventory_hostname == holdfast_plan.drilling
      block:
        - name: Restore the snapshot in a sandbox, and read it
          holdfast.raft.raft_drill:
            location: "{{ _hf_location }}"
            cluster_name: "{{ holdfast_plan.name }}"
            cluster_id: "{{ holdfast_plan.drill.cluster_id }}"
            lineage: "{{ holdfast_plan.drill.lineage }}"
            elsewhere: "{{ holdfast_plan.drill.elsewhere }}"
            path: "{{ holdfast_plan.drill.path or omit }}"
            schedule: "{{ omit if holdfast_plan.drill.path else holdfast_snapshot_schedule }}"
            snapshot: "{{ holdfast_plan.drill.snapshot }}"
            shares_file: "{{ holdfast_plan.drill.shares_file or omit }}"
            shares_command: "{{ holdfast_plan.drill.shares_command }}"
            seal_key_files: "{{ holdfast_plan.drill.seal_key_files }}"
            static_seal: "{{ (holdfast_seal | default({}, true)).static | default({}, true) }}"
            seal: "{{ holdfast_seal | default({}, true) }}"
            package: "{{ holdfast_plan.drill.package }}"
            package_checksum: "{{ holdfast_release_checksum | default('', true) }}"
            extras: "{{ holdfast_plan.drill.extras }}"
            archive_cache: "{{ holdfast_plan.drill.archive_cache or omit }}"
            python: "{{ holdfast_plan.drill.python or omit }}"
            timeout: "{{ _hf_restore_timeout }}"
          register: _hf_drill
          become: "{{ _hf_become }}"
          failed_when: _hf_drill is failed and not _hf_has_report
          vars:
            _hf_has_report: "{{ _hf_drill.report is defined }}"

        - name: Pass the report to the workflow
          ansible.builtin.set_stats:
            data:
              holdfast_result_drill: "{{ _hf_drill.report }}"
            per_host: false
            aggregate: false
          when: not ansible_check_mode

        - name: Show the report
          ansible.builtin.debug:
            msg: "{{ _hf_drill.lines | default(_hf_drill.msg) }}"

        - name: Fail unless the snapshot is good
          ansible.builtin.fail:
            msg: "{{ _hf_drill.msg }}"
          when: _hf_drill.report.verdict | default('') in ['failed', 'refused']
