# SPDX-License-Identifier: GPL-3.0-or-later
---
# Makes OpenBao's standbys load the restored data. Those that cannot be resealed over the API are restarted. For the
# rest, check_standbys.yml must follow.
- name: Load the restored data on the standbys
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='reloading') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Seal and unseal the standbys, one at a time
      holdfast.raft.cluster_plan:
        step: reseal_standbys
      register: _hf_standbys
      run_once: true
      when: not holdfast_plan.restarts_all

    - name: Inspect the hosts for a restart
      holdfast.raft.raft_host_info:
        location: "{{ _hf_location }}"
      register: _hf_host
      become: "{{ _hf_become }}"
      when: holdfast_plan.restarts_all or _hf_standbys.stale | length > 0

    - name: Choose the standbys to restart
      holdfast.raft.cluster_plan:
        step: plan_standby_restarts
        result: "{{ _hf_standbys }}"
      register: holdfast_plan
      run_once: true

- name: Restart the standbys, one at a time
  hosts: >-
    {{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restarting_standbys') }}
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Restart the standby, or fail
      block:
        - name: Restart the standby
          holdfast.raft.raft_data:
            location: "{{ _hf_location }}"
            state: restarted
          become: "{{ _hf_become }}"

        - name: Unseal the standby
          holdfast.raft.raft_unseal:
            url: "{{ _hf_member.url }}"
            wait_timeout: "{{ _hf_wait_timeout }}"

        - name: Wait until the standby serves again
          holdfast.raft.cluster_plan:
            step: wait_for_standby
            result:
              url: "{{ _hf_member.url }}"
          when: not holdfast_plan.restarts_all or inventory_hostname == holdfast_plan.restarting_standbys[-1]
      rescue:
        - name: Fail with the errors in the logs
          ansible.builtin.include_tasks: ../tasks/fail.yml
          vars:
            _hf_error: >-
              The snapshot is restored, but the restart of {{ inventory_hostname }} has failed:
              {{ ansible_failed_result.msg | default('see above') }}. Other standbys may still have the old state.
              Repair this server first. {{ holdfast_plan.standby_remedy }}
