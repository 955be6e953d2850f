# SPDX-License-Identifier: GPL-3.0-or-later
---
# Saves a snapshot on the controller, as holdfast_snapshot_file or as a new file in holdfast_snapshot_dir. With
# holdfast_storage=postgresql, the file is a dump of both tables, made with the controller's pg_dump.
#
# Decisions: plugins/plugin_utils/_features/snapshot/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Save a snapshot
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory, and name the file
      holdfast.raft.cluster_plan:
        playbook: snapshot
        step: plan
      register: holdfast_plan
      run_once: true

    - name: Create the snapshot's directory
      ansible.builtin.import_tasks: tasks/create_directories.yml
      vars:
        _hf_directories: "{{ holdfast_plan.directories }}"

    - name: Save the snapshot
      holdfast.raft.raft_snapshot:
        path: "{{ holdfast_plan.snapshot_file }}"
        force: "{{ 'overwrite_file' in holdfast_plan.overrides }}"
        allow_ephemeral: "{{ _hf_allow_ephemeral }}"
      register: _hf_saved
      when:
        - not holdfast_plan.in_database
        - holdfast_plan.can_save

    - name: Save both tables of the database
      holdfast.raft.raft_dump:
        url: "{{ holdfast_plan.api.url }}"  # Only to renew the token.
        connection_url: "{{ _hf_database_url }}"
        table: "{{ _hf_database_table }}"
        path: "{{ holdfast_plan.snapshot_file }}"
        force: "{{ 'overwrite_file' in holdfast_plan.overrides }}"
        allow_ephemeral: "{{ _hf_allow_ephemeral }}"
      register: _hf_dumped
      when:
        - holdfast_plan.in_database
        - holdfast_plan.can_save

    - name: Read the outcome
      holdfast.raft.cluster_plan:
        playbook: snapshot
        step: report_snapshot
        result: "{{ _hf_dumped if holdfast_plan.in_database else _hf_saved }}"
      register: _hf_outcome

    - name: Show where the snapshot is
      ansible.builtin.debug:
        msg: "{{ _hf_outcome.summary }}"
      when: _hf_outcome.summary | length > 0

    - name: Remove the snapshots beyond holdfast_snapshot_keep
      holdfast.raft.on_controller:
        file:
          path: "{{ item }}"
          state: absent
      loop: "{{ _hf_outcome.surplus | default([]) }}"

    # AWX passes this to later jobs as an extra variable, which overrides their surveys. So it must not be called
    # holdfast_snapshot_file.
    - name: Pass the file name to the workflow
      ansible.builtin.set_stats:
        data:
          holdfast_result_snapshot: "{{ holdfast_plan.snapshot_file }}"
        per_host: false
        aggregate: false
