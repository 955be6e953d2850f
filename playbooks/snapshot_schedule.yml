# SPDX-License-Identifier: GPL-3.0-or-later
---
# Installs the timer of holdfast_snapshot_schedule on every host, or removes it if that variable is false. It replaces a
# job's token that no longer works. build does the same at its end.
#
# Decisions: plugins/plugin_utils/_features/snapshot/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Schedule snapshots
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: snapshot_schedule
      register: holdfast_plan
      run_once: true

    - name: Check that the token can create those of the jobs
      holdfast.raft.cluster_plan:
        step: check_token
      run_once: true

    - name: Look for a restore that has stopped for a new login
      holdfast.raft.cluster_plan:
        step: find_restore
      register: _hf_stopped_restore
      run_once: true

    - name: Install or remove the job
      ansible.builtin.import_tasks: tasks/schedule.yml
      vars:
        _hf_snapshot_now: "{{ _hf_stopped_restore.awaits_snapshot }}"
      when: inventory_hostname in holdfast_plan.wanted

    - name: Record that the restored data has its snapshot
      holdfast.raft.cluster_plan:
        step: finish_restore
      run_once: true
      when:
        - _hf_stopped_restore.awaits_snapshot
        - _hf_unstored is skipped
        - ansible_play_hosts == ansible_play_hosts_all

    - name: Show the schedule
      ansible.builtin.debug:
        msg: >-
          snapshots go to {{ holdfast_snapshot_schedule.to }}
          every {{ holdfast_snapshot_schedule.every | default('1h') }}
      run_once: true
      when:
        - holdfast_plan.schedule == 'present'
        - not ansible_check_mode
        - ansible_play_hosts == ansible_play_hosts_all

    - name: Report that there is no schedule
      ansible.builtin.debug:
        msg: no snapshots are scheduled; the stored ones stay
      run_once: true
      when:
        - holdfast_plan.schedule != 'present'
        - not ansible_check_mode
        - ansible_play_hosts == ansible_play_hosts_all

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
