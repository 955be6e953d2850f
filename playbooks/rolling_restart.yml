# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restarts all servers one at a time, the leader last, and each only while the others have a quorum without it. This
# applies a pending configuration or version. With holdfast_reboot=true, the hosts are rebooted instead, and such
# changes stay pending.
#
# holdfast_before_host and holdfast_after_host name task files that run on each host, for example to update the system
# or to drain a load balancer. With holdfast_leave_sealed, a restart waits up to holdfast_wait_timeout seconds until
# the key holders have unsealed enough servers for that quorum, and the last server stays sealed. With holdfast_service,
# the run restarts that service of an unmanaged OpenBao or Vault server and changes nothing else.
#
# Decisions: plugins/plugin_utils/_features/servers/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Plan and check the restarts
  ansible.builtin.import_playbook: steps/plan.yml
  vars:
    _hf_playbook: rolling_restart

- name: Check the programs of unmanaged servers
  hosts: >-
    {{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='inspecting_programs') }}
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  vars_files: [vars/plan.yml]
  tasks:
    - name: Check a program that was replaced
      ansible.builtin.include_tasks: tasks/check_program.yml

- name: Restart the servers, one at a time
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restarting') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  serial: 1
  vars_files: [vars/plan.yml]
  tasks:
    - name: Stop if an earlier host was lost
      ansible.builtin.import_tasks: tasks/check_earlier_hosts.yml

    - name: Note that the server has not restarted yet
      ansible.builtin.set_fact:
        _hf_was_restarted: false

    - name: Check the successors of the leader
      ansible.builtin.import_tasks: tasks/check_successors_again.yml

    - name: Check the restart
      block:
        # A restart could hide the reason why an unmanaged server has failed.
        - name: Check that this server has not failed since the plan was made
          holdfast.raft.raft_gate:
            members: "{{ holdfast_plan.url_of }}"
            node_id: "{{ _hf_member.node_id }}"
            state: serving
            leave_sealed: "{{ _hf_leave_sealed }}"
            wait_timeout: "{{ _hf_wait_timeout }}"
          when:
            - holdfast_plan.service | length > 0
            - not ansible_check_mode

        - name: Run the restart check, and move leadership away
          ansible.builtin.import_tasks: tasks/yield.yml
          when: inventory_hostname not in holdfast_plan.handing_over
      rescue:
        - name: Fail with the errors in the logs
          ansible.builtin.include_tasks: tasks/fail.yml

    - name: Let a server with the new configuration lead
      ansible.builtin.include_tasks: tasks/hand_over.yml
      when: inventory_hostname in holdfast_plan.handing_over

    - name: Prepare the host with holdfast_before_host
      ansible.builtin.include_tasks: tasks/before_host.yml
      when: holdfast_before_host | default('', true) | length > 0

    - name: Restart the server
      ansible.builtin.include_tasks: tasks/restart.yml
      when: not _hf_reboot and holdfast_plan.restart_tasks == 'restart'

    - name: Restart the unmanaged service
      ansible.builtin.include_tasks: tasks/restart_service.yml
      when: not _hf_reboot and holdfast_plan.restart_tasks == 'restart_service'

    - name: Reboot the server's host
      ansible.builtin.include_tasks: tasks/reboot.yml
      when: _hf_reboot

    - name: Note the restart for the report
      ansible.builtin.set_fact:
        _hf_was_restarted: true

    - name: Run the tasks of holdfast_after_host
      ansible.builtin.include_tasks: "{{ holdfast_after_host | holdfast.raft.absolute }}"
      vars:
        holdfast_api: false  # Modules in the user's tasks keep their normal target.
      when: holdfast_after_host | default('', true) | length > 0

    - name: Try what a leader needs after the restart
      ansible.builtin.include_tasks: tasks/try_successor.yml
      when: inventory_hostname in holdfast_plan.retried_successors | default([])

- name: Roll back a configuration with which no server can lead
  ansible.builtin.import_playbook: steps/roll_back.yml

- name: Finish a migration to unseal keys
  ansible.builtin.import_playbook: steps/restart_again.yml

- name: Inspect the cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the cluster's state
      ansible.builtin.import_tasks: tasks/show.yml
      vars:
        _hf_may_end_play: true

    # The stored snapshots need the old seal.
    - name: Store a snapshot with the new seal
      ansible.builtin.include_tasks: tasks/schedule.yml
      vars:
        _hf_snapshot_now: true
      when: _hf_summary.has_new_seal and holdfast_plan.schedule == 'present'

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
