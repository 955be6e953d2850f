# SPDX-License-Identifier: GPL-3.0-or-later
---
# Moves the cluster of the group holdfast_migrate_from into an empty cluster that build has made, between Vault, OpenBao
# and holdfast. The old cluster is stopped before the new one gets the data, and its data stays as it is. If the proof
# finds a difference, the old cluster is put back in service. holdfast_back=true does that on request.
#
# With --check, it only reports what moves. An interrupted run can be repeated: each step acts only when it is due.
#
# Decisions: plugins/plugin_utils/_features/migrate/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Check the migration
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read and validate the inventory
      holdfast.raft.cluster_plan:
        playbook: migrate
      register: holdfast_plan
      run_once: true

    - name: Give the old cluster's hosts their own plan
      ansible.builtin.set_fact:
        holdfast_plan: "{{ item[1] }}"
      delegate_to: "{{ item[0] | default(inventory_hostname) }}"  # Ansible needs a host even if the import is skipped.
      delegate_facts: true
      # Later items would see the new fact.
      loop: "{{ holdfast_plan.old_plan.wanted | product([holdfast_plan.old_plan]) | list }}"
      loop_control:
        label: "{{ item[0] }}"

- name: Inspect the hosts of both clusters
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='all_hosts') }}"
  strategy: linear
  gather_facts: false
  vars_files: [vars/plan.yml]
  tasks:
    - name: Find the server and its data
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
      register: _hf_data
      become: "{{ _hf_become }}"
      ignore_unreachable: true
      failed_when: false  # The plan reports errors, and stops the run for all hosts.

- name: Examine both clusters
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Plan and check the migration
      holdfast.raft.migration_step:
        step: plan
        location: "{{ _hf_location }}"
      register: holdfast_plan
      become: "{{ _hf_become }}"  # The sandbox for the trial is on this host.
      run_once: true

    - name: Show what moves
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.summary }}"
      when: holdfast_plan.summary | length > 0
      run_once: true

    - name: Try the old cluster's audit devices as the server
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        audit_devices: "{{ holdfast_plan.audit_devices }}"
      register: _hf_audit
      become: "{{ _hf_become }}"
      when: holdfast_plan.audit_devices | default({}) | length > 0

    - name: Refuse the move, with all reasons
      ansible.builtin.fail:
        msg: "{{ _hf_reasons | join('. ') }}. Nothing was changed"
      when: _hf_reasons | length > 0
      vars:
        _hf_reasons: >-
          {{ [holdfast_plan.refusal | default(''), _hf_audit.audit_errors | default([])] | flatten | select | list }}

- name: Start the servers that an interrupted run needs
  ansible.builtin.import_playbook: steps/stop_and_start.yml

- name: Save the old cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='migrating_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Create the canaries, and save a snapshot and an inventory
      holdfast.raft.migration_step:
        step: save
        location: "{{ _hf_location }}"
      register: holdfast_plan
      become: "{{ _hf_become }}"

- name: Stop the old cluster
  ansible.builtin.import_playbook: steps/stop_and_start.yml

- name: Fill the new cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='migrating_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Convert and restore the snapshot
      holdfast.raft.migration_step:
        step: restore
      register: holdfast_plan

- name: Restart servers that need it to use the restored keys
  ansible.builtin.import_playbook: steps/stop_and_start.yml

- name: Prove the move
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='migrating_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Unseal the new cluster
      holdfast.raft.migration_step:
        step: unseal
      register: holdfast_plan

    - name: Store the old cluster's keys as those of the new one
      when: holdfast_plan.keys_due
      block:
        - name: Prepare the controller
          ansible.builtin.import_tasks: tasks/restore/prepare.yml

        - name: Name the file for the replaced keys
          holdfast.raft.cluster_plan:
            step: report_restore
          register: _hf_outcome

        - name: Replace the stored keys
          ansible.builtin.import_tasks: tasks/restore/replace_keys.yml

    - name: Compare the two clusters
      holdfast.raft.migration_step:
        step: prove
      register: holdfast_plan

    - name: Show the proof
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.summary }}"
      when: holdfast_plan.summary | length > 0

- name: Choose the cluster that serves
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Choose the new servers that must join or stop
      holdfast.raft.migration_step:
        step: settle
      register: holdfast_plan

- name: Join the servers that lack the data
  ansible.builtin.import_playbook: steps/rejoin.yml

- name: Stop the new cluster, if the run goes back
  ansible.builtin.import_playbook: steps/stop_and_start.yml

- name: Release the old cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='rolling_back') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Release the old cluster, if the run goes back
      holdfast.raft.migration_step:
        step: release
      register: holdfast_plan

- name: Start the old cluster, if the run goes back
  ansible.builtin.import_playbook: steps/stop_and_start.yml

- name: End the migration
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Remove the canaries
      holdfast.raft.migration_step:
        step: end
      register: holdfast_plan

    - name: Show the outcome
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.summary }}"
      when: holdfast_plan.summary | length > 0

    - name: Fail if the run had to go back
      ansible.builtin.include_tasks: tasks/fail.yml
      run_once: false
      vars:
        _hf_error: "{{ holdfast_plan.rollback_reason }}"
        _hf_move_failed: "{{ holdfast_plan.rollback_reason is defined }}"
      when: _hf_move_failed

- name: Check the new cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='migrated_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Find a token that the new cluster accepts
      holdfast.raft.cluster_plan:
        step: plan_token
      register: holdfast_plan
      run_once: true

    - name: Run the snapshot job
      ansible.builtin.import_tasks: tasks/schedule.yml
      vars:
        _hf_snapshot_now: true
      when: inventory_hostname in holdfast_plan.scheduled

    - name: Read the cluster's state, and prove its stored keys
      ansible.builtin.import_tasks: tasks/show.yml

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
