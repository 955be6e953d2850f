# SPDX-License-Identifier: GPL-3.0-or-later
---
# Initializes a new cluster, unseals the sealed members, and joins the new ones.
- name: Initialize the cluster
  block:
    - name: Let a failure reach the rescue on all hosts
      block:
        - name: Initialize the first server, unless the cluster exists
          holdfast.raft.raft_bootstrap:
            url: "{{ holdfast_plan.first_url }}"
            peers: "{{ holdfast_plan.api.url | difference([holdfast_plan.first_url]) }}"
            watched: "{{ holdfast_plan.watched_urls }}"
            secret_shares: "{{ holdfast_plan.new_cluster.secret_shares }}"
            secret_threshold: "{{ holdfast_plan.new_cluster.secret_threshold }}"
            recovery_shares: "{{ holdfast_plan.new_cluster.secret_shares }}"
            recovery_threshold: "{{ holdfast_plan.new_cluster.secret_threshold }}"
            pgp_key_files: "{{ holdfast_plan.new_cluster.pgp_key_files or omit }}"
            share_dir: "{{ holdfast_plan.new_cluster.share_dir or omit }}"
            allow_ephemeral: "{{ holdfast_plan.new_cluster.allow_ephemeral }}"
            unseal: "{{ holdfast_plan.activates_first }}"
            ha_storage: "{{ holdfast_plan.in_database and holdfast_plan.activates_first }}"
            wait_timeout: "{{ _hf_wait_timeout }}"
          register: _hf_bootstrap
          run_once: true
          when: inventory_hostname not in holdfast_plan.not_running
  rescue:
    - name: Fail with the errors in the logs
      ansible.builtin.import_tasks: fail.yml

- name: Hand over to the key holders
  run_once: true
  when:
    - holdfast_plan.leave_sealed
    - not holdfast_plan.initialized
    - not ansible_check_mode
  block:
    - name: List the next steps for the key holders
      holdfast.raft.cluster_plan:
        playbook: build
        step: instruct_key_holders
        result: "{{ _hf_bootstrap }}"
      register: _hf_handover

    - name: Show the next steps for the key holders
      ansible.builtin.debug:
        msg: "{{ _hf_handover.summary }}"

- name: Unseal and join the servers, if the cluster exists
  when:
    # In check mode, a cluster that would be initialized or started cannot be contacted.
    - not (ansible_check_mode and _hf_bootstrap is changed)
    - not (ansible_check_mode and _hf_bootstrap is skipped)
    # No server can join before the key holders have unsealed the first one. The next run continues from there.
    - holdfast_plan.initialized or not holdfast_plan.leave_sealed
  block:
    - name: Let a failure reach the rescue on all hosts
      block:
        - name: Unseal the members that are sealed
          holdfast.raft.raft_unseal:
            url: "{{ holdfast_plan.urls_to_call }}"
            watched: "{{ holdfast_plan.watched_urls }}"
            recovery_keys: "{{ holdfast_plan.leaves_a_seal }}"
            old_keys_dir: "{{ holdfast_plan.old_keys }}"
            ignore: "{{ holdfast_plan.unseal_ignores }}"
            wait_timeout: "{{ _hf_wait_timeout }}"
          register: _hf_unsealed
          run_once: true
          when: not holdfast_plan.leave_sealed

    - name: Go on without a leader, if too few servers run
      run_once: true
      when: holdfast_plan.may_lack_quorum
      block:
        - name: Check whether the servers can elect a leader
          holdfast.raft.cluster_plan:
            step: check_election
          register: _hf_election

        - name: Leave out the work that has to wait for a leader
          ansible.builtin.set_fact:
            holdfast_plan: "{{ [holdfast_plan, _hf_election.entries] | combine }}"

    - name: Check whether the votes would move
      holdfast.raft.cluster_plan:
        step: check_switchover
      run_once: true
      when: holdfast_plan.checks_switchover

    - name: Show the switchover
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.switchover }}"
      run_once: true
      when: holdfast_plan.switchover | length > 0

    - name: Join the servers
      ansible.builtin.import_tasks: join.yml
      vars:
        _hf_leader_url: "{{ _hf_bootstrap.initialized_url }}"

    - name: Order the servers that were sealed or stopped
      run_once: true
      when: holdfast_plan.may_lack_data_key | length > 1
      block:
        - name: Find the servers that may lack the current data key
          holdfast.raft.cluster_plan:
            step: order_returning
          register: _hf_returning

        - name: Put those first that are known to lack it
          ansible.builtin.set_fact:
            holdfast_plan: "{{ [holdfast_plan, _hf_returning.entries] | combine }}"
  rescue:
    - name: Fail with the errors in the logs
      ansible.builtin.import_tasks: fail.yml
