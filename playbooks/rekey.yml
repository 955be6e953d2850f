# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replaces the unseal shares of the cluster (with an automatic seal, the recovery shares) and its keys: a keeper has left, or a share was lost.
# The present shares are read where the playbooks keep them, and the new ones are kept there before the old ones stop working. The old
# ones are saved in holdfast_old_keys_dir, since they open the earlier snapshots. Every run replaces them.
#
# No server restarts, unless holdfast_rotate_seal_key=true asks for a new static seal key first.
- name: Plan the rekey, and refuse what cannot be finished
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
    - name: Make the directory for the old shares, on the controller
      ansible.builtin.file:
        path: "{{ holdfast_plan.old_keys }}"
        state: directory
        mode: "0700"
      run_once: true
      delegate_to: localhost
      become: false
      vars:
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_become: false
      when: not holdfast_plan.old_keys is directory

    - name: Refuse a rekey that would fail after the restarts
      holdfast.raft.raft_rekey: &rekey
        backup_dir: "{{ holdfast_plan.old_keys }}"
        key_dirs: ["{{ holdfast_plan.snapshots }}"]  # where earlier versions saved the old shares
        secret_shares: "{{ holdfast_plan.new_cluster.secret_shares or omit }}"
        secret_threshold: "{{ holdfast_plan.new_cluster.secret_threshold or omit }}"
        pgp_key_files: "{{ holdfast_plan.new_cluster.pgp_key_files or omit }}"
        share_dir: "{{ holdfast_plan.new_cluster.share_dir or omit }}"
        allow_ephemeral: "{{ holdfast_plan.new_cluster.allow_ephemeral }}"
        rotate_root_key: "{{ holdfast_plan.rotating | length > 0 }}"
        force: "{{ holdfast_force | default('') | holdfast.raft.flag(false) }}"
      check_mode: true
      changed_when: false
      run_once: true
      when: holdfast_plan.rotating | length > 0

- name: Replace the seal key, if that is asked for
  ansible.builtin.import_playbook: steps/rotate_seal_key.yml

- name: Replace the unseal shares
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Replace them, from the controller
      holdfast.raft.raft_rekey: *rekey
      register: _hf_rekeyed
      run_once: true

    - name: Say where the old and the new shares are
      ansible.builtin.debug:
        msg: >-
          The new shares are in {{ holdfast_plan.shares_place }}. The old ones are in {{ _hf_rekeyed.former_shares_file }}, with the
          token that is kept beside them: they open the snapshots that were saved until now, so remove the file with the last of those.
          {% if holdfast_plan.rotating %}
          The new seal key is in {{ holdfast_plan.seal_key }}: back it up now. Those snapshots also need the old one, which is in the same
          directory as the old shares.
          {% endif %}
          {% if _hf_rekeyed.share_files %}
          Give each keeper the share that only they can decrypt: {{ _hf_rekeyed.share_files | join(', ') }}.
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

    - name: Show the result, and what to back up
      ansible.builtin.debug:
        msg: "{{ _hf_proven.said }}"
      run_once: true
      when: not ansible_check_mode
