# SPDX-License-Identifier: GPL-3.0-or-later
---
# Rebuilds a lost cluster on empty hosts, from its saved keys and a snapshot: holdfast_snapshot_file, or else the newest
# at the target of holdfast_snapshot_schedule, or else the newest in holdfast_snapshot_dir. With --check, it only
# chooses the snapshot and tries the keys on it. An interrupted run can be repeated.
#
# Decisions: plugins/plugin_utils/_features/rebuild/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Check the rebuild
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read and validate the inventory
      holdfast.raft.cluster_plan:
        playbook: rebuild
      register: holdfast_plan
      run_once: true

- name: Choose the snapshot
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Look for data on the host
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
      register: _hf_data
      become: "{{ _hf_become }}"

    # A real run does this at the beginning of the build.
    - name: Check the hosts that must have their own certificate
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: planned
      when:
        - ansible_check_mode
        - inventory_hostname in holdfast_plan.own_certificates

    - name: Plan the rebuild
      run_once: true
      block:
        - name: Check that the old cluster is gone
          holdfast.raft.cluster_plan:
            step: plan
          register: holdfast_plan

        - name: Fetch the snapshot from the target of the schedule
          ansible.builtin.import_tasks: tasks/restore/fetch.yml
          when: holdfast_plan.source.snapshot | length > 0

        - name: Try the saved keys on the snapshot
          holdfast.raft.cluster_plan:
            step: plan_phases
            result: "{{ _hf_fetched }}"
          register: holdfast_plan

        - name: Show the plan
          ansible.builtin.debug:
            msg: "{{ holdfast_plan.summary }}"
          changed_when: ansible_check_mode

        - name: Remove the files of an abandoned rebuild
          holdfast.raft.on_controller:
            file:
              path: "{{ holdfast_plan.rebuild.directory }}"
              state: absent
          when: holdfast_plan.rebuild.starts_over

    # A host that has only lost its data still has its job, whose token the restore brings back.
    - name: Keep the snapshot jobs out of the old history
      ansible.builtin.import_tasks: tasks/fork_history.yml
      vars:
        _hf_history: "{{ holdfast_plan.rebuild.history }}"

- name: Load the data that an interrupted run has restored on the standbys
  ansible.builtin.import_playbook: steps/reload_standbys.yml

- name: Check the standbys
  ansible.builtin.import_playbook: steps/check_standbys.yml

# The imported playbooks replace holdfast_plan. Their first plays also have the hosts in holdfast_remove.
- name: Prepare the rebuild
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Keep the plan of the rebuild
      ansible.builtin.set_fact:
        _hf_rebuild_plan: "{{ hostvars[holdfast_plan.wanted[0]].holdfast_plan }}"
        _hf_rebuild: "{{ hostvars[holdfast_plan.wanted[0]].holdfast_plan.rebuild }}"
      run_once: true

    - name: Announce the build
      ansible.builtin.debug:
        msg: "rebuild, part 1 of 3: build an empty cluster, with temporary keys"
      run_once: true
      when: "'build' in _hf_rebuild.phases"

- name: Build an empty cluster, with temporary keys
  ansible.builtin.import_playbook: build.yml
  vars:
    _hf_replaced: "{{ _hf_rebuild.variables.build }}"
    _hf_nested: true
  when: "'build' in _hf_rebuild.phases"

- name: Prepare the restore
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check the servers, and provide the saved keys
      run_once: true
      when: "'restore' in _hf_rebuild.phases"
      block:
        - name: Announce the restore
          ansible.builtin.debug:
            msg: "rebuild, part 2 of 3: restore the snapshot"

        - name: Return to the plan of the rebuild
          ansible.builtin.set_fact:
            # The first build may have renewed the CA, and only the second one prints a report.
            _hf_first_client_files: >-
              {{ hostvars[_hf_rebuild_plan.wanted[0]].holdfast_plan.client_files | default({}) }}
            holdfast_plan: "{{ _hf_rebuild_plan }}"

        - name: Check that the cluster is the empty one
          holdfast.raft.cluster_plan:
            playbook: rebuild
            step: check_empty

        - name: Read the saved keys with their command
          holdfast.raft.on_controller:
            command:
              argv: "{{ holdfast_plan.api.shares_command + ['read'] }}"
          register: _hf_saved_keys
          changed_when: false
          no_log: true
          when: holdfast_plan.api.shares_command | length > 0

        - name: Keep them in a file until the restore is done
          holdfast.raft.on_controller:
            write:
              content: "{{ _hf_saved_keys.stdout | string }}"
              dest: "{{ _hf_rebuild.saved_keys }}"
          no_log: true
          when: _hf_saved_keys is not skipped

- name: Restore the snapshot
  ansible.builtin.import_playbook: restore.yml
  vars:
    _hf_replaced: "{{ _hf_rebuild.variables.restore }}"
    _hf_history: "{{ _hf_rebuild.history }}"
    _hf_nested: true
  when: "'restore' in _hf_rebuild.phases"

- name: Prepare the second build
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Announce the second build
      ansible.builtin.debug:
        msg: "rebuild, part 3 of 3: prove the saved keys, and apply the configuration and the schedule"
      run_once: true
      when: "'finish' in _hf_rebuild.phases"

- name: Prove the saved keys, and apply the configuration and the schedule
  ansible.builtin.import_playbook: build.yml
  vars:
    _hf_rebuilt: true
    _hf_history: "{{ _hf_rebuild.history }}"
    _hf_nested: true
  when: "'finish' in _hf_rebuild.phases"

- name: Remove the temporary keys
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    # The restore has done this, unless an earlier run was interrupted after it.
    - name: Record the new history of the snapshots
      holdfast.raft.cluster_plan:
        playbook: rebuild
        step: start_history
        result:
          history: "{{ _hf_rebuild.history }}"
      run_once: true
      when: "'finish' in _hf_rebuild.phases"

    - name: Remove the temporary keys
      holdfast.raft.on_controller:
        file:
          path: "{{ _hf_rebuild.directory }}"
          state: absent
      run_once: true
      when: "'finish' in _hf_rebuild.phases"

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
  vars:
    _hf_closing_warnings: "{{ _hf_rebuild.choice_warnings | default([]) }}"
    _hf_rebuilt: true

- name: Check the rebuilt cluster
  ansible.builtin.import_playbook: status.yml
  vars:
    _hf_shown: true
  when: "'finish' in _hf_rebuild.phases"
