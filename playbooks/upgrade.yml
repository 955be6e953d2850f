# SPDX-License-Identifier: GPL-3.0-or-later
---
# Upgrades all servers to the version of holdfast_node_archive, or of this collection. It saves and verifies a snapshot,
# installs the new version beside the old one, checks the configuration with it, and switches one server at a time. A
# server that fails is rolled back, and the run ends there.
#
# The previous version stays installed, so running this playbook with the old archive is a rollback. That ends when
# holdfast_finish_upgrade=true lets the new version write data that the old one cannot read. OpenBao and Vault
# (holdfast_release) can be rolled back only until a server of the new version becomes leader.
#
# Decisions: plugins/plugin_utils/_features/upgrade/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_features/servers/plan.py, and the types that it extends
- name: Check the upgrade
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory, and refuse unmanaged servers
      holdfast.raft.cluster_plan:
        playbook: upgrade
      register: holdfast_plan
      run_once: true

    - name: Refuse another product
      holdfast.raft.cluster_plan:
        step: check_product
      run_once: true

    # Check the token before any server is upgraded.
    - name: Refuse a token that may not finish the upgrade
      holdfast.raft.raft_upgrade:
      check_mode: true
      register: _hf_permission
      changed_when: false
      failed_when: _hf_permission.status | default(0) == 403 or _hf_token_is_missing
      vars:
        _hf_token_is_missing: "{{ _hf_permission.missing is defined }}"
      when: _hf_finish_upgrade
      run_once: true

- name: Save a snapshot first
  ansible.builtin.import_playbook: snapshot.yml

- name: Install the new version, and switch one server at a time
  ansible.builtin.import_playbook: build.yml
  vars:
    _hf_playbook: upgrade
    _hf_nested: true

- name: Finish the upgrade
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Check the policies
      ansible.builtin.import_tasks: tasks/check_policies.yml
      when: not _hf_finish_upgrade

    - name: Enable the data format of the new version
      holdfast.raft.raft_upgrade:
        accept_policies: "{{ _hf_accept_policies }}"
      register: _hf_finished
      when: _hf_finish_upgrade
      run_once: true

    - name: Show the policies that gain rights
      ansible.builtin.debug:
        msg: "{{ _hf_finished.report }}"
      when: _hf_policies_gain_rights
      vars:
        _hf_policies_gain_rights: "{{ _hf_finished.report is defined }}"
      run_once: true

    - name: Report that the upgrade is finished
      ansible.builtin.debug:
        msg: the upgrade is finished, and the cluster writes data format {{ _hf_finished.format }}
      when:
        - _hf_finished.format | default(0) > 0
        - _hf_finished.waiting_for | default([]) | length == 0
        - not ansible_check_mode
      run_once: true

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
