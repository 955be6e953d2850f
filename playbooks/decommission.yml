# SPDX-License-Identifier: GPL-3.0-or-later
---
# Removes a cluster permanently. It saves a last snapshot (unless holdfast_backup=false), and that snapshot's keys in
# holdfast_old_keys_dir. Then it removes servers, data, installed versions and accounts from all hosts, and keys and
# certificates from the controller. holdfast_confirm must be the cluster's name.
#
# Decisions: plugins/plugin_utils/_features/clean/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Check the confirmation
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read the inventory, and refuse without the cluster's name
      holdfast.raft.cluster_plan:
        playbook: decommission
      register: holdfast_plan
      run_once: true

- name: Save a last snapshot
  ansible.builtin.import_playbook: snapshot.yml
  when: holdfast_backup | default('') | holdfast.raft.flag(true)

- name: Save the keys of the last snapshot
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    # The snapshot is useless without its keys. For a database, clean.yml tries the keys before it removes the tables.
    - name: Try the keys on the snapshot, before anything is removed
      holdfast.raft.raft_snapshot:
        path: "{{ holdfast_plan.snapshot_file }}"
        state: checked
        shares_file: "{{ holdfast_plan.api.shares_file }}"
        shares_command: "{{ holdfast_plan.api.shares_command }}"
        seal_key_file: "{{ holdfast_plan.stored_seal_key or omit }}"
      register: _hf_key_trial
      failed_when: false
      run_once: true
      when:
        - not holdfast_plan.in_database
        - not holdfast_plan.leave_sealed  # The key holders have the keys.

    - name: Stop if the stored keys do not open the last snapshot
      ansible.builtin.assert:
        that: not _hf_key_trial_failed
        fail_msg: >-
          The last snapshot could not be opened: {{ _hf_key_trial.msg | default('') }}. Nothing was removed. Run it from
          the controller that has this cluster's unseal keys, or name them
          (holdfast_shares_file, holdfast_shares_command). To end the cluster without a last snapshot, set
          holdfast_backup=false
        quiet: true
      vars:
        _hf_key_trial_failed: "{{ _hf_key_trial.msg is defined }}"
      run_once: true
      when: _hf_key_trial is not skipped

    - name: List the key files of the last snapshot
      holdfast.raft.cluster_plan:
        playbook: decommission
        step: list_snapshot_keys
      register: _hf_keys
      run_once: true

    - name: Create the directory for the keys
      ansible.builtin.import_tasks: tasks/create_directories.yml
      vars:
        _hf_directories: ["{{ holdfast_plan.old_keys }}"]
      when: _hf_keys.saved | length > 0

    - name: Save the keys of the last snapshot
      holdfast.raft.on_controller:
        write:
          src: "{{ item.src }}"
          dest: "{{ item.dest }}"
          backup: true  # An earlier snapshot in another directory may have the same name.
      loop: "{{ _hf_keys.saved }}"
      run_once: true
      when: not ansible_check_mode

    - name: Show where the keys are
      ansible.builtin.debug:
        msg: "{{ _hf_keys.notes }}"
      run_once: true
      when:
        - _hf_keys.notes | length > 0
        - not ansible_check_mode

- name: Remove everything else
  ansible.builtin.import_playbook: clean.yml
  vars:
    holdfast_clean: "{{ holdfast_confirm | default('', true) }}"
