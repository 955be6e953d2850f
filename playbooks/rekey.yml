# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replaces the cluster's unseal keys (or recovery keys, with auto-unseal) and its data key, for example after a key
# holder has left. The new keys are stored before the old ones stop working. The old ones are saved in
# holdfast_old_keys_dir, because they open earlier snapshots. Every run replaces the keys.
# On OpenBao and Vault, it names the members that are sealed or away, because they will need one more restart.
#
# No server restarts, unless holdfast_rotate_seal_key=true asks for a new static seal key first.
#
# Decisions: plugins/plugin_utils/_features/rekey/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Plan and check the rekey
  ansible.builtin.import_playbook: steps/plan.yml
  vars:
    _hf_playbook: rekey

- name: Prepare the controller
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Refuse a rekey that would fail, and name the members that would miss it
      holdfast.raft.raft_rekey: &rekey
        backup_dir: "{{ holdfast_plan.old_keys }}"
        key_dirs: ["{{ holdfast_plan.snapshots }}"]  # Earlier versions saved old keys there.
        secret_shares: "{{ holdfast_plan.new_cluster.secret_shares or omit }}"
        secret_threshold: "{{ holdfast_plan.new_cluster.secret_threshold or omit }}"
        pgp_key_files: "{{ holdfast_plan.new_cluster.pgp_key_files or omit }}"
        share_dir: "{{ holdfast_plan.new_cluster.share_dir or omit }}"
        allow_ephemeral: "{{ holdfast_plan.new_cluster.allow_ephemeral }}"
        rotate_root_key: "{{ holdfast_plan.rotating | length > 0 }}"
        force: "{{ 'running_rekey' in holdfast_plan.overrides }}"
        members: "{{ holdfast_plan.url_of }}"
      check_mode: true
      changed_when: false
      run_once: true

    - name: Create the directory for the old keys
      ansible.builtin.import_tasks: tasks/create_directories.yml
      vars:
        _hf_directories: ["{{ holdfast_plan.old_keys }}"]

- name: Replace the seal key, if requested
  ansible.builtin.import_playbook: steps/rotate_seal_key.yml

- name: Replace the unseal keys
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Check the policies after a change of the version
      ansible.builtin.include_tasks: tasks/check_policies.yml
      run_once: true
      when: holdfast_plan.checks_policies | default(false)

    - name: Run the rekey
      holdfast.raft.raft_rekey: *rekey
      register: _hf_rekeyed
      run_once: true

    - name: Report the result
      when: not ansible_check_mode
      run_once: true
      block:
        - name: Prove the new keys
          holdfast.raft.cluster_plan:
            playbook: rekey
            step: prove_keys
            result: "{{ _hf_rekeyed }}"
          register: _hf_key_proof

        - name: Show where the old and the new keys are
          ansible.builtin.debug:
            msg: "{{ _hf_key_proof.summary }}"

        - name: Fail if the stored keys are not the cluster's
          ansible.builtin.fail:
            msg: "{{ _hf_key_proof.key_fault }}"
          when: _hf_key_proof.key_fault | length > 0

# The stored snapshots need the old keys.
- name: Store a snapshot of the rekeyed cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='scheduled') }}"
  strategy: linear
  gather_facts: false
  vars_files: [vars/plan.yml]
  tasks:
    - name: Run the snapshot job
      ansible.builtin.import_tasks: tasks/schedule.yml
      vars:
        _hf_snapshot_now: true

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
