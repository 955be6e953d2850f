# SPDX-License-Identifier: GPL-3.0-or-later
---
# Takes over OpenBao or Vault servers that another tool has installed. With holdfast_service, it only writes their new
# inventory to holdfast_export_file. With that inventory, it proves that no setting changes, and replaces the units one
# at a time. The data stays where it is. holdfast_undo_adoption=true restores the old units.
#
# Decisions: plugins/plugin_utils/_features/adopt/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Read the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: adopt
      register: holdfast_plan
      run_once: true

    - name: Look for problems on the host
      holdfast.raft.raft_host_info:
        location: "{{ _hf_location }}"
      register: _hf_host
      become: "{{ _hf_become }}"
      when: holdfast_plan.adoption != 'undo'

    - name: Write the new inventory
      when: holdfast_plan.service | length > 0
      block:
        - name: Read the server's settings
          holdfast.raft.adoption_info:
            service: "{{ _hf_service }}"
            url: "{{ _hf_member.url }}"
          register: _hf_old_server
          become: "{{ _hf_become }}"
          failed_when: false
          no_log: true

        - name: Write the inventory and its secrets
          holdfast.raft.cluster_plan:
            step: write_inventory
          register: _hf_written
          run_once: true

        - name: Show the files, and what to do next
          ansible.builtin.debug:
            msg: "{{ _hf_written.summary }}"
          run_once: true

- name: Switch the units, one server at a time
  ansible.builtin.import_playbook: build.yml
  vars:
    _hf_playbook: adopt
    _hf_nested: true
  when: holdfast_service | default('', true) | length == 0

- name: Remove our files from the hosts that have their old unit again
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restoring_units') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Remove the configuration and the program
      ansible.builtin.import_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
