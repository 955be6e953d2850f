# SPDX-License-Identifier: GPL-3.0-or-later
---
# Diagnoses the cluster of the inventory group holdfast, and changes nothing. It names the cause and the remedy of each
# fault, and fails if one of them is a problem. With holdfast_status_fail=false, it only reports them. It needs no
# access to the hosts, but finds more with it. A cluster that was never built (no keys or CA on this controller, and no
# initialized server) is not a failure.
# With holdfast_status_preview, only the second play works. It logs in to no host, and needs no keys.
#
# Decisions: plugins/plugin_utils/_features/status/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Show the cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Query the servers
      holdfast.raft.cluster_plan:
        playbook: status
        step: plan
      register: holdfast_plan
      run_once: true

    - name: Leave out the diagnosis in a preview
      ansible.builtin.meta: end_play
      when: holdfast_plan.previewing is defined

    - name: Inspect the hosts
      holdfast.raft.raft_host_info:
        location: "{{ _hf_location }}"
        connect_to: "{{ holdfast_plan.cluster_urls }}"
        audit_devices: "{{ holdfast_plan.audit_devices }}"
        has_schedule: "{{ holdfast_plan.schedule == 'present' and holdfast_plan.has_systemd }}"
      register: _hf_host
      become: "{{ _hf_become }}"
      vars:
        ansible_ssh_timeout: 3
      when: inventory_hostname in holdfast_plan.inspecting

    # These are the tasks of tasks/show.yml that apply here. Ansible would start a process to skip each of the others.
    - name: Diagnose the cluster
      block:
        - name: Let a failure reach the rescue on all hosts
          block:
            - name: Read the state of the cluster
              holdfast.raft.cluster_plan:
                step: show
              register: _hf_summary
              run_once: true
      rescue:
        - name: Fail with the errors in the logs
          ansible.builtin.import_tasks: tasks/fail.yml

    - name: Show the cluster, and what to do next
      ansible.builtin.debug:
        msg: "{{ _hf_summary.summary }}"
      run_once: true

    - name: Fail when something is wrong
      ansible.builtin.assert:
        that: not _hf_summary.fault
        fail_msg: "{{ _hf_summary.fault }}"
        quiet: true
      vars:
        _hf_repeats_problems: true  # The callback brief does not print them again.
      run_once: true
      when: holdfast_status_fail | default('') | holdfast.raft.flag(true)

- name: Preview the changes of the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='previewing') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  vars_files: [vars/plan.yml]
  tasks:
    - name: Validate the inventory as build does
      holdfast.raft.cluster_plan:
        playbook: build
      register: holdfast_plan
      check_mode: true  # It must not wait for the lock.
      changed_when: false
      run_once: true

    - name: Validate the settings of each server
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: planned
        _hf_previews: true

    - name: Compare the inventory with the cluster
      holdfast.raft.cluster_plan:
        step: preview
      register: _hf_preview
      run_once: true

    - name: Show what would change
      ansible.builtin.debug:
        msg: "{{ _hf_preview.summary }}"
      run_once: true
