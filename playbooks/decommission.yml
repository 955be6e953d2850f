# SPDX-License-Identifier: GPL-3.0-or-later
---
# Ends a cluster for good: saves a last snapshot (unless holdfast_backup=false) and, in holdfast_old_keys_dir, its keys. Then removes servers,
# data, installed versions and accounts from all hosts, and keys and certificates from the controller. Asks for the cluster's name.
- name: Make sure that this cluster is meant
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

- name: Keep what opens it
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    # Nobody could ever read it without them. Tables of a database are removed only after the shares have been tried on them (clean.yml).
    - name: Try the unseal shares on it, before anything is removed
      holdfast.raft.raft_snapshot:
        path: "{{ holdfast_plan.snapshot_file }}"
        state: checked
        shares_file: "{{ holdfast_plan.api.shares_file }}"
        shares_command: "{{ holdfast_plan.api.shares_command }}"
        seal_key_file: "{{ holdfast_plan.seal_key if holdfast_plan.seal_key is file else omit }}"
      register: _hf_tried
      failed_when: false
      run_once: true
      when:
        - not holdfast_plan.in_database
        - not holdfast_plan.leave_sealed  # their keepers have them

    - name: Refuse to leave a last snapshot that nobody here can open
      ansible.builtin.assert:
        that: _hf_tried.msg is not defined
        fail_msg: >-
          The last snapshot could not be opened: {{ _hf_tried.msg | default('') }}. Nothing was removed. Run it from the controller that has this
          cluster's unseal shares, or name them (holdfast_shares_file, holdfast_shares_command). To end the cluster without a last snapshot, set
          holdfast_backup=false
        quiet: true
      run_once: true
      when: _hf_tried is not skipped

    - name: Refuse to leave a last snapshot whose seal has no key here
      ansible.builtin.assert:
        that: holdfast_plan.seal_key | length == 0 or holdfast_plan.seal_key is file
        fail_msg: >-
          {{ holdfast_plan.seal_key }} is not on this controller, and nothing else opens the last snapshot. Nothing was removed. Copy it from the
          controller that built the cluster, or set holdfast_backup=false
        quiet: true
      run_once: true

    - name: Make the directory for the keys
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
      when:
        - holdfast_plan.seal_key is file or holdfast_plan.api.shares_file is file
        - not holdfast_plan.old_keys is directory

    - name: Save the seal key of the snapshot
      ansible.builtin.copy:
        src: "{{ holdfast_plan.seal_key }}"
        dest: "{{ holdfast_plan.old_keys }}/{{ holdfast_plan.snapshot_file | basename }}.seal.key"
        decrypt: false
        backup: true  # An earlier snapshot in another directory may have the same name.
        mode: "0600"
      diff: false
      register: _hf_seal_key_kept
      run_once: true
      delegate_to: localhost
      become: false
      vars:
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_become: false
      when:
        - holdfast_plan.seal_key is file
        - not ansible_check_mode

    - name: Save the unseal keys and the token of the snapshot
      ansible.builtin.copy:
        src: "{{ holdfast_plan.api.shares_file }}"
        dest: "{{ holdfast_plan.old_keys }}/{{ holdfast_plan.snapshot_file | basename }}.keys.json"
        decrypt: false
        backup: true  # An earlier snapshot in another directory may have the same name.
        mode: "0600"
      diff: false
      register: _hf_keys_kept
      run_once: true
      delegate_to: localhost
      become: false
      vars:
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_become: false
      when:
        - holdfast_plan.api.shares_file is file  # else a program keeps them, and goes on doing so
        - not ansible_check_mode

    - name: Show where they are
      ansible.builtin.debug:
        msg: >-
          the unseal shares and the token that open the last snapshot are in {{ _hf_keys_kept.dest }} (mode 0600). To restore it into a new
          cluster, give this file as holdfast_restore_shares_file
      run_once: true
      when: _hf_keys_kept.dest is defined

    - name: Show where the key is with which the servers have unsealed themselves
      ansible.builtin.debug:
        msg: >-
          the last snapshot opens only with the key in {{ _hf_seal_key_kept.dest }} (mode 0600): copy it to secrets/seal.key before you build
          the new cluster
      run_once: true
      when: _hf_seal_key_kept.dest is defined

- name: Remove everything else
  ansible.builtin.import_playbook: clean.yml
  vars:
    holdfast_clean: "{{ holdfast_confirm | default('', true) }}"
