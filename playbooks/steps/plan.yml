# SPDX-License-Identifier: GPL-3.0-or-later
---
# Plans a playbook that installs or restarts servers, and changes none of them. _hf_playbook is the name of that
# playbook. If the plan changes the version, this also saves a snapshot.
- name: Read the inventory
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read and validate the inventory
      holdfast.raft.cluster_plan:
        playbook: "{{ _hf_playbook }}"
      register: holdfast_plan
      run_once: true

- name: Inspect the hosts
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='managed_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Inspect the hosts
      ansible.builtin.import_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: planned

- name: Inspect the unmanaged services
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='unmanaged_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Inspect the service
      ansible.builtin.systemd_service:
        name: "{{ _hf_service }}"
        state: started
      check_mode: true
      register: _hf_unit
      changed_when: false
      failed_when: false
      become: "{{ _hf_become }}"

    # tasks/check_program.yml reports a failure, unless its checks are overridden.
    - name: Read the server's node ID, and the version of a replaced program
      holdfast.raft.program_check:
        location: "{{ _hf_location }}"
      register: _hf_program
      failed_when: false
      become: "{{ _hf_become }}"
      when: _hf_playbook == 'rolling_restart'

- name: Query the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Plan and check the run
      holdfast.raft.cluster_plan:
        playbook: "{{ _hf_playbook }}"
        step: plan
      register: holdfast_plan
      run_once: true

- name: Check that the seal works before a restart
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='testing_seal') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Try the seal
      holdfast.raft.raft_host_info:
        location: "{{ _hf_location }}"
      register: _hf_host
      become: "{{ _hf_become }}"

    - name: Refuse a restart that would leave a server sealed
      holdfast.raft.cluster_plan:
        step: check_seals
      run_once: true

- name: Check that the standbys can take over
  ansible.builtin.import_playbook: check_successors.yml

- name: Check the policies and roles
  hosts: >-
    {{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='checking_differences') }}
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Check the differences between the versions
      ansible.builtin.include_tasks: ../tasks/check_differences.yml

- name: Check the new version
  hosts: >-
    {{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='checking_types') }}
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Check the types of the mounts and the seal
      ansible.builtin.include_tasks: ../tasks/check_types.yml

- name: Save a snapshot for a rollback
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='saving_first') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Save the snapshot
      ansible.builtin.include_tasks: ../tasks/rollback_snapshot.yml
