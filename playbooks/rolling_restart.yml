# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restarts all servers, one by one and the leader last, each only while the others can do without it. What waits for a restart (a new
# configuration or version) is taken up. With holdfast_reboot=true the hosts are rebooted instead; then such changes go on waiting.
# holdfast_before_host and holdfast_after_host name files of tasks that run on each host before and after: updates of the system, a load
# balancer. With holdfast_leave_sealed=true the run waits after each server until its keepers have unsealed it. With holdfast_service the
# servers are those that somebody else has installed, of OpenBao or Vault: nothing but that service is touched.
- name: Plan the restarts, and refuse what cannot be finished
  ansible.builtin.import_playbook: steps/plan.yml
  vars:
    _hf_playbook: rolling_restart

- name: Restart, one by one
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restarting') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars_files: [vars/plan.yml]
  tasks:
    # Whoever has installed it knows why it is away. A restart might hide that.
    - name: Make sure that this server has not failed meanwhile
      holdfast.raft.raft_gate:
        members: "{{ holdfast_plan.url_of }}"
        node_id: "{{ _hf_me.node_id }}"
        state: serving
        leave_sealed: "{{ _hf_leave_sealed }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      when:
        - holdfast_plan.service | length > 0
        - not ansible_check_mode

    - name: Make sure that the others can do without it, and that another one leads
      ansible.builtin.import_tasks: tasks/yield.yml

    - name: Do what comes before it on this host
      ansible.builtin.include_tasks: "{{ holdfast_before_host | holdfast.raft.absolute }}"
      vars: &theirs
        holdfast_api: false  # modules in them run where they are told to
      when: holdfast_before_host | default('', true) | length > 0

    # Updates of a system take minutes, in which another server may have gone.
    - name: Make sure of it once more
      ansible.builtin.include_tasks: tasks/yield.yml
      when: holdfast_before_host | default('', true) | length > 0

    - name: Restart the server, or reboot its host
      ansible.builtin.include_tasks: "tasks/{{ 'reboot' if holdfast_reboot | default('') | holdfast.raft.flag(false) else holdfast_plan.way }}.yml"

    - name: Do what comes after it on this host
      ansible.builtin.include_tasks: "{{ holdfast_after_host | holdfast.raft.absolute }}"
      vars: *theirs
      when: holdfast_after_host | default('', true) | length > 0

- name: Show the cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Show the cluster
      ansible.builtin.import_tasks: tasks/show.yml
