# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Save a snapshot on the controller
  hosts: holdfast[0]
  gather_facts: false
  vars_files: [vars/cluster.yml]
  tasks:
    - name: Save and verify the snapshot
      holdfast.raft.raft_snapshot:
        path: "{{ snapshot_file }}"
