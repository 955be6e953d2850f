# SPDX-License-Identifier: GPL-3.0-or-later
---
# Stops the cluster's servers and removes their data, configuration, keys and certificates, and the tables of a database. There is no way
# back, so it asks for the cluster's name as holdfast_clean (an inventory of throw-away clusters may set it). Keys and certificates on the
# controller may be another cluster's, whose group has the same directories: they go only when they are known to be this one's.
- name: Check the cluster's name
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: clean
      register: holdfast_plan
      run_once: true

# From here on no other run on this machine changes the cluster.
- name: Remove the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='everybody', lock=true) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Find out whose keys are here
      holdfast.raft.cluster_plan:
        playbook: clean
        step: plan
      register: holdfast_plan
      run_once: true

    # First, since this is what may fail: without the programs for it, or the database, nothing is removed.
    - name: Remove the tables of the database
      holdfast.raft.raft_dump:
        connection_url: "{{ _hf_database_url }}"
        table: "{{ _hf_database_table }}"
        shares_file: "{{ holdfast_plan.shares_file or omit }}"
        shares_command: "{{ holdfast_plan.api.shares_command }}"
        state: absent
      run_once: true
      when: holdfast_plan.in_database

    - name: Remove the node
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        rolespec_validate: false
      vars:
        holdfast_node_state: absent
        holdfast_node_remove_only: cluster

    - name: Refuse to go on while a server of the group is still there
      ansible.builtin.assert:
        that: not _holdfast_node_seen.kept
        fail_msg: "{{ _holdfast_node_seen.kept }}. Keys and certificates are still on the controller"
        quiet: true
      when: inventory_hostname in groups[holdfast_plan.group]

    - name: Make sure that no server needs the keys still
      holdfast.raft.cluster_plan:
        playbook: clean
        step: end
      register: _hf_rest
      run_once: true

    - name: Say whose keys stay
      ansible.builtin.debug:
        msg: "WARNING: {{ _hf_rest.kept }}"
      run_once: true
      when: _hf_rest.kept is defined

    - name: Remove what is on the controller
      when: _hf_rest.kept is not defined
      run_once: true
      delegate_to: localhost
      become: false
      vars:
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_become: false
      block:
        - name: Save the keys of the snapshots that stay
          when:
            - _hf_rest.saved | length > 0
            - not ansible_check_mode
          block:
            - name: Make their directory
              ansible.builtin.file:
                path: "{{ holdfast_plan.old_keys }}"
                state: directory
                mode: "0700"
              when: not holdfast_plan.old_keys is directory

            - name: Copy the keys
              ansible.builtin.copy:
                src: "{{ item.src }}"
                dest: "{{ item.dest }}"
                decrypt: false
                mode: "0600"
              diff: false
              loop: "{{ _hf_rest.saved }}"

            - name: Say where they are
              ansible.builtin.debug:
                msg: >-
                  The snapshots that stay open only with {{ _hf_rest.saved | map(attribute='dest') | join(' and ') }}. Delete these files
                  with the last of those snapshots

        # By name: other clusters may have theirs in the same directories.
        - name: Remove the certificates
          holdfast.raft.holdfast_pki:
            path: "{{ holdfast_plan.certificate_dir }}"
            servers: "{{ _hf_rest.certified }}"
            state: absent
          when: _hf_rest.certified | length > 0

        - name: Remove the keys
          ansible.builtin.file:
            path: "{{ item }}"
            state: absent
          loop: "{{ _hf_rest.files }}"

        - name: Remove the directories that are empty now
          ansible.builtin.command:
            argv: "{{ ['rmdir', '--'] + _hf_rest.directories }}"
          register: _hf_rmdir
          changed_when: false
          failed_when: false
