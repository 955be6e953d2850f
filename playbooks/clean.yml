# SPDX-License-Identifier: GPL-3.0-or-later
---
# Stops the cluster's servers and deletes their data, configuration, keys, certificates and database tables. This cannot
# be undone, so holdfast_clean must be the cluster's name; an inventory of test clusters may set it. Another group may
# use the same directories on the controller, so keys and certificates there are deleted only if they are known to
# belong to this cluster. A copy of the keys stays in holdfast_old_keys_dir, except for a local test cluster.
#
# Decisions: plugins/plugin_utils/_features/clean/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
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

- name: Remove the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='all_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  vars:
    _hf_keys_must_stay: "{{ _hf_controller_files.kept is defined }}"
  tasks:
    - name: Find out which cluster the stored keys belong to
      holdfast.raft.cluster_plan:
        playbook: clean
        step: plan
      register: holdfast_plan
      run_once: true

    # This is the most likely step to fail, so it comes first. Without the database or its client programs, nothing is
    # removed.
    - name: Remove the tables of the database
      holdfast.raft.raft_dump:
        connection_url: "{{ _hf_database_url }}"
        table: "{{ _hf_database_table }}"
        shares_file: "{{ holdfast_plan.shares_file or omit }}"
        shares_command: "{{ holdfast_plan.api.shares_command }}"
        state: absent
      register: _hf_dropped
      run_once: true
      when: holdfast_plan.in_database

    - name: Stop the scheduled snapshots
      ansible.builtin.import_tasks: tasks/unschedule.yml
      vars:
        _hf_remaining_urls: []

    - name: Remove the node
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: absent
        holdfast_node_remove_only: cluster

    - name: Stop if a server of the group was not removed
      ansible.builtin.assert:
        that: not _holdfast_node_seen.kept
        fail_msg: "{{ _holdfast_node_seen.kept }}. Keys and certificates are still on the controller"
        quiet: true
      when: inventory_hostname in groups[holdfast_plan.group]

    - name: Close the server's ports
      ansible.builtin.import_tasks: tasks/close_ports.yml

    - name: Check that no server still needs the keys
      holdfast.raft.cluster_plan:
        playbook: clean
        step: list_controller_files
      register: _hf_controller_files
      run_once: true

    - name: Warn about keys that are not removed
      ansible.builtin.debug:
        msg: "{{ _hf_controller_files.kept | holdfast.raft.warning }}"
      run_once: true
      when: _hf_keys_must_stay

    - name: Remove the cluster's files from the controller
      when: not _hf_keys_must_stay
      run_once: true
      block:
        - name: Save the keys that may still be needed
          when:
            - _hf_controller_files.saved | length > 0
            - not ansible_check_mode
          block:
            - name: Create their directory
              ansible.builtin.import_tasks: tasks/create_directories.yml
              vars:
                _hf_directories: ["{{ holdfast_plan.old_keys }}"]

            - name: Copy the keys
              holdfast.raft.on_controller:
                write:
                  src: "{{ item.src }}"
                  dest: "{{ item.dest }}"
              loop: "{{ _hf_controller_files.saved }}"

        - name: Show where the keys are
          ansible.builtin.debug:
            msg: "{{ _hf_controller_files.saved_note }}"
          when:
            - _hf_controller_files.saved_note | length > 0
            - not ansible_check_mode

        # They are removed by name, because other clusters may use the same directories.
        - name: Remove the certificates
          holdfast.raft.on_controller:
            pki:
              path: "{{ holdfast_plan.certificate_dir }}"
              servers: "{{ _hf_controller_files.certified }}"
              state: absent
          register: _hf_uncertified
          when: _hf_controller_files.certified | length > 0

        - name: Remove the keys
          holdfast.raft.on_controller:
            file:
              path: "{{ item }}"
              state: absent
          loop: "{{ _hf_controller_files.files }}"

        - name: Remove the directories that are now empty
          holdfast.raft.on_controller:
            command:
              argv: "{{ ['rmdir', '--'] + _hf_controller_files.directories }}"
          changed_when: false
          failed_when: false

    - name: Read the outcome
      holdfast.raft.cluster_plan:
        playbook: clean
        step: report_clean
        result: "{{ _hf_controller_files }}"
      register: _hf_report
      run_once: true

    - name: Show the result
      ansible.builtin.debug:
        msg: "{{ _hf_report.summary }}"
      run_once: true
