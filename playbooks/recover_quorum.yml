# SPDX-License-Identifier: GPL-3.0-or-later
---
# Recovers a cluster that has lost its quorum for good. The server with the most up-to-date log becomes the only voter,
# and the others join it again. Hosts that cannot be reached must be named in holdfast_remove. Every server's old data
# stays in a folder before-recovery-TIME in its data directory. The servers keep their version, plugins and settings,
# apart from their addresses, and the run names what is still pending.
#
# OpenBao and Vault need a fence against the lost servers: managed firewall rules, or another cluster port. For
# destroyed hosts, set holdfast_override=fencing.
#
# When lost hosts return, another run stops their servers, moves their data aside and joins them.
#
# With --check, it only shows each server's log and which one it would keep. An interrupted run can be repeated.
#
# Decisions: plugins/plugin_utils/_features/recover_quorum/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Check the recovery
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read and validate the inventory
      holdfast.raft.cluster_plan:
        playbook: recover_quorum
      register: holdfast_plan
      run_once: true

- name: Read the servers' logs
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='all_hosts') }}"
  strategy: linear
  gather_facts: false
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the Raft log from the disk
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
      register: _hf_data
      become: "{{ _hf_become }}"
      ignore_unreachable: true
      failed_when: false  # The plan reports errors, and stops the run for all hosts.

- name: Make one server the only voter
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='all_hosts') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Inspect the managed hosts
      ansible.builtin.import_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: planned
      when:
        - inventory_hostname in holdfast_plan.managed_hosts
        - _hf_data is not unreachable

    - name: Plan and check the recovery
      holdfast.raft.cluster_plan: &plan
        playbook: recover_quorum
        step: plan
      register: holdfast_plan
      run_once: true

    # They could take the recovered servers back as soon as the ports are open.
    - name: Stop the old members that are back
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: stopped
      become: "{{ _hf_become }}"
      when: inventory_hostname in holdfast_plan.former_members

    - name: Open and check the ports
      ansible.builtin.import_tasks: tasks/open_ports.yml

    - name: Keep the lost hosts out before a server starts
      ansible.builtin.import_tasks: tasks/prune_rules.yml
      vars:
        _hf_must_prune: "{{ 'fencing' not in holdfast_plan.overrides }}"
      when: inventory_hostname in holdfast_plan.fencing

    - name: Keep the CA and the certificates for the recovered cluster
      holdfast.raft.on_controller:
        pki: "{{ holdfast_plan.pki }}"
      run_once: true
      when:
        - holdfast_plan.starting | length > 0
        - holdfast_plan.certificates_due

    - name: Stop and disable the servers
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: stopped
      register: _hf_stopped
      become: "{{ _hf_become }}"
      when: inventory_hostname in holdfast_plan.stopping

    - name: Choose the survivor from the final logs
      holdfast.raft.cluster_plan: *plan
      register: holdfast_plan
      run_once: true

    - name: Show the survivors
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.survivors }}"
      changed_when: ansible_check_mode and holdfast_plan.stage != 'finished'
      run_once: true

    # The playbook snapshot replaces holdfast_plan with its own.
    - name: Keep the plan of the recovery
      ansible.builtin.set_fact:
        _hf_recovery: "{{ holdfast_plan }}"
      run_once: true

    # The recovery command takes the server's address from the configuration.
    - name: Install and configure the managed servers
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: configured
      when:
        - inventory_hostname in holdfast_plan.managed_hosts
        - inventory_hostname in holdfast_plan.stopping
        - inventory_hostname in holdfast_plan.starting

    - name: Keep the snapshot jobs out of the old history
      ansible.builtin.import_tasks: tasks/fork_history.yml
      vars:
        _hf_history: "{{ holdfast_plan.history }}"
      when: inventory_hostname in holdfast_plan.starting

    - name: Copy the survivor's data
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: copied
      become: "{{ _hf_become }}"
      when: inventory_hostname in holdfast_plan.recovering

    # This comes before the recovery, so that no reachable server can bring the old cluster back afterwards.
    - name: Move the data of the other servers aside
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: moved
      become: "{{ _hf_become }}"
      when: inventory_hostname in holdfast_plan.emptied

    - name: Make the survivor the only voter
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: recovered
        node_id: "{{ holdfast_plan.survivor.node_id }}"
        address: "{{ holdfast_plan.survivor.address }}"
        absent: "{{ holdfast_plan.survivor.absent }}"
        history: "{{ holdfast_plan.history }}"
        ignore_quorum: "{{ holdfast_recover_despite_quorum | default('') | holdfast.raft.flag(false) }}"
      become: "{{ _hf_become }}"
      when: inventory_hostname in holdfast_plan.recovering

    - name: Record the hosts that still have the old data
      holdfast.raft.cluster_plan:
        step: record_lost_hosts
      run_once: true

- name: Start, unseal and join the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='starting') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Start the managed servers
      ansible.builtin.import_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_restart: false
      when: not holdfast_plan.service

    - name: Start the unmanaged servers
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: started
      become: "{{ _hf_become }}"
      when: holdfast_plan.service | length > 0

    - name: Bring the servers into service
      block:
        - name: Unseal the servers that have data
          holdfast.raft.raft_unseal:
            url: "{{ holdfast_plan.urls_to_call }}"
            recovery_keys: "{{ holdfast_plan.leaves_a_seal }}"
            ignore: [uninitialized]
            wait_timeout: "{{ _hf_wait_timeout }}"
          run_once: true
          when: not holdfast_plan.leave_sealed

        # A server that was wiped generates its node ID while it starts.
        - name: Read the node IDs of the running servers
          holdfast.raft.raft_data: &read
            location: "{{ _hf_location }}"
          register: _hf_started
          become: "{{ _hf_become }}"
          when: holdfast_plan.service | length > 0

        - name: Compare the membership with the plan
          holdfast.raft.cluster_plan:
            playbook: recover_quorum
            step: plan_joins
          register: holdfast_plan
          run_once: true

        - name: Join the other servers
          ansible.builtin.import_tasks: tasks/join.yml
          vars:
            _hf_leader_url: "{{ holdfast_plan.first_url }}"

        - name: Connect to the members' addresses
          holdfast.raft.raft_data: *read
          register: _hf_started
          become: "{{ _hf_become }}"

        - name: Check that every server is a member
          holdfast.raft.cluster_plan:
            step: check_members
          run_once: true

        - name: Record the new history of the snapshots
          holdfast.raft.cluster_plan:
            step: start_history
          run_once: true
      rescue:
        # The result of a failed step may have replaced it.
        - name: Return to the plan of the recovery
          ansible.builtin.set_fact:
            holdfast_plan: "{{ _hf_recovery }}"

        - name: Fail with the errors in the logs
          ansible.builtin.import_tasks: tasks/fail.yml

- name: Save a snapshot of the recovered cluster
  ansible.builtin.import_playbook: snapshot.yml
  when: _hf_recovery.starting | length > 0

- name: Finish the recovery
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Return to the plan of the recovery
      ansible.builtin.set_fact:
        holdfast_plan: "{{ _hf_recovery }}"
      run_once: true

    - name: Record that the recovery is finished
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: finished
      become: "{{ _hf_become }}"
      when: inventory_hostname in holdfast_plan.starting

    - name: Close the cluster port for former members and addresses
      ansible.builtin.import_tasks: tasks/prune_rules.yml
      when: inventory_hostname in holdfast_plan.pruning

    - name: Say what is left to do
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.recovery_warnings }}"
      run_once: true
      when:
        - not ansible_check_mode
        - holdfast_plan.recovery_warnings | length > 0

    - name: Schedule the snapshots, also on hosts that were replaced
      ansible.builtin.import_tasks: tasks/schedule.yml
      vars:
        _hf_history: "{{ holdfast_plan.history }}"
      when:
        - inventory_hostname in holdfast_plan.starting
        - not (ansible_check_mode or holdfast_plan.leave_sealed)

    - name: Read the recovered cluster's state
      ansible.builtin.import_tasks: tasks/show.yml
      when: not ansible_check_mode

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
