# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replaces the cluster's unseal keys (or recovery keys, with auto-unseal) and its data key, for example after a key holder has left.
# The new keys are stored before the old ones stop working. The old ones are saved in holdfast_old_keys_dir, because they open earlier
# snapshots. Every run replaces the keys.
#
# No server restarts, unless holdfast_rotate_seal_key=true asks for a new static seal key first.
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
    - name: Create the directory for the old keys
      ansible.builtin.import_tasks: tasks/create_old_keys_directory.yml

    - name: Refuse a rekey that would fail after the restarts
      holdfast.raft.raft_rekey: &rekey
        backup_dir: "{{ holdfast_plan.old_keys }}"
        key_dirs: ["{{ holdfast_plan.snapshots }}"]  # Earlier versions saved old keys there.
        secret_shares: "{{ holdfast_plan.new_cluster.secret_shares or omit }}"
        secret_threshold: "{{ holdfast_plan.new_cluster.secret_threshold or omit }}"
        pgp_key_files: "{{ holdfast_plan.new_cluster.pgp_key_files or omit }}"
        share_dir: "{{ holdfast_plan.new_cluster.share_dir or omit }}"
        allow_ephemeral: "{{ holdfast_plan.new_cluster.allow_ephemeral }}"
        rotate_root_key: "{{ holdfast_plan.rotating | length > 0 }}"
        force: "{{ _hf_force }}"
      check_mode: true
      changed_when: false
      run_once: true
      when: holdfast_plan.rotating | length > 0

- name: Replace the seal key, if requested
  ansible.builtin.import_playbook: steps/rotate_seal_key.yml

- name: Replace the unseal keys
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Run the rekey
      holdfast.raft.raft_rekey: *rekey
      register: _hf_rekeyed
      run_once: true

    - name: Show where the old and the new keys are
      ansible.builtin.debug:
        msg: >-
          The new shares are in {{ holdfast_plan.shares_place }}. The old ones are in {{ _hf_rekeyed.former_shares_file }}, with the
          token that is kept beside them: they open the snapshots that were saved until now, so remove the file with the last of those.
          {% if holdfast_plan.rotating %}
          The new seal key is in {{ holdfast_plan.seal_key }}: back it up now. Those snapshots also need the old one, which is in the same
          directory as the old shares.
          {% endif %}
          {% if _hf_rekeyed.share_files %}
          Give each key holder their encrypted share: {{ _hf_rekeyed.share_files | join(', ') }}.
          {% endif %}
      run_once: true
      when: not ansible_check_mode

    - name: Prove the new keys
      holdfast.raft.cluster_plan:
        playbook: rekey
        step: end
      register: _hf_proven
      run_once: true
      when: not ansible_check_mode

    - name: Show the result and the files to back up
      ansible.builtin.debug:
        msg: "{{ _hf_proven.said }}"
      run_once: true
      when: not ansible_check_mode
