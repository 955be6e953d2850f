# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Remove the retired servers
  hosts: holdfast_retired:!holdfast
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/cluster.yml]
  tasks:
    - name: Remove them from the cluster
      holdfast.raft.raft_peer:
        node_ids: "{{ ansible_play_hosts }}"
        state: absent
      run_once: true

    - name: Stop them and delete their data
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
      vars:
        holdfast_node_state: absent
        holdfast_node_remove_only: cluster
