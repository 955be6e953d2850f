# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Replace the cluster's data with a snapshot
  hosts: holdfast[0]
  gather_facts: false
  vars_files: [vars/cluster.yml]
  tasks:
    - name: Save the current data, then restore the snapshot
      holdfast.raft.raft_snapshot:
        path: "{{ snapshot_file }}"
        state: restored
        shares_file: "{{ holdfast_api.shares_file }}"

    - name: Wait until every server is healthy again
      holdfast.raft.raft_gate:
        members: "{{ member_urls }}"
        node_id: "{{ item }}"
        state: serving
      loop: "{{ groups.holdfast }}"
