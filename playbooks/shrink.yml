# SPDX-License-Identifier: GPL-3.0-or-later
---
# Removes members from the cluster: the hosts of holdfast_remove, or, without it, every member that the inventory group holdfast does not
# name. Hosts of the group holdfast_retired leave in both cases. All hosts that left are then stopped and wiped; with holdfast_service that
# service is stopped and disabled, and its files stay.
- name: Refuse what cannot be meant
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: shrink
      register: holdfast_plan
      run_once: true

# From here on no other run on this machine changes the cluster.
- name: Take servers out of the membership
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='everybody', lock=true) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Find out who leaves
      holdfast.raft.cluster_plan:
        playbook: shrink
        step: plan
      register: holdfast_plan
      run_once: true

    - name: Remove, one safe step at a time, the servers that are not wanted
      holdfast.raft.raft_peer:
        url: "{{ holdfast_plan.asked }}"
        node_ids: "{{ holdfast_plan.leaving }}"
        state: absent
        force: "{{ holdfast_force | default('') | holdfast.raft.flag(false) }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      run_once: true

    - name: Name removed servers that this run does not stop
      ansible.builtin.debug:
        msg: "{{ holdfast_plan.not_wiped | map('regex_replace', '^', 'WARNING: ') | list }}"
      run_once: true
      when: holdfast_plan.not_wiped | length > 0

    - name: Name removed servers of OpenBao, which does not seal them
      ansible.builtin.debug:
        msg: >-
          WARNING: {{ holdfast_plan.answering | join(', ') }}: no longer in the cluster, and goes on answering from its old data. Stop it, or
          seal it with the module raft_seal
      run_once: true
      when: holdfast_plan.answering | length > 0

# A host that cannot be reached (a dead server is the usual reason to shrink) has left all the same: that is a warning. What fails on
# a host that can be reached is an error.
- name: Stop and wipe the servers that left
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wiped') }}"
  strategy: linear
  gather_facts: false
  vars_files: [vars/plan.yml]
  tasks:
    - name: Try to reach the host
      ansible.builtin.ping:
      register: _hf_reached
      ignore_unreachable: true

    - name: Stop the service that somebody else has installed, for good
      ansible.builtin.systemd_service:
        name: "{{ _hf_service }}"
        state: stopped
        enabled: false
      become: "{{ _hf_become }}"
      when:
        - holdfast_plan.service | length > 0
        - _hf_reached is not unreachable

    - name: Remove the node
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        rolespec_validate: false
      vars:
        holdfast_node_state: absent
        holdfast_node_remove_only: left
      when:
        - not holdfast_plan.service
        - _hf_reached is not unreachable

    # A retired host may have been another cluster's.
    - name: Refuse to call a server removed that is still there
      ansible.builtin.assert:
        that: not _holdfast_node_seen.kept | default('') or inventory_hostname not in holdfast_plan.removed
        fail_msg: "{{ _holdfast_node_seen.kept | default('') }}"
        quiet: true
      when:
        - not holdfast_plan.service
        - _hf_reached is not unreachable

    - name: Name a retired host whose server was left in place
      ansible.builtin.debug:
        msg: "WARNING: {{ inventory_hostname }} was not wiped: {{ _holdfast_node_seen.kept }}"
      when: _holdfast_node_seen.kept | default('') | length > 0

    - name: Warn of what is left on a host that cannot be reached
      ansible.builtin.debug:
        msg: "WARNING: {{ holdfast_plan.left_behind[inventory_hostname] }}"
      when: _hf_reached is unreachable

- name: Show the remaining cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Show the cluster
      ansible.builtin.import_tasks: tasks/show.yml

    - name: Name the servers that were left out
      ansible.builtin.debug:
        msg: >-
          WARNING: {{ _hf_unwiped | join(', ') }}: no longer in the cluster, but this run left them out (--limit), so their servers and data are
          still there. Run it again without --limit.
      run_once: true
      when: _hf_unwiped | length > 0
      vars:
        _hf_unwiped: >-
          {{ holdfast_plan.wiped | map('extract', hostvars) | rejectattr('_hf_reached', 'defined') | map(attribute='inventory_hostname') | list }}

    - name: Say what the next build would do
      ansible.builtin.debug:
        msg: >-
          {{ holdfast_plan.returning | join(', ') }}: still in the inventory group {{ holdfast_plan.group }}. Take it out of the group, or the
          next build lets it join again.
      run_once: true
      when: holdfast_plan.returning | length > 0
