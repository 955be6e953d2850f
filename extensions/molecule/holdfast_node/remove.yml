# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Remove the servers
  hosts: holdfast
  gather_facts: false
  tasks:
    - name: Remove them
      ansible.builtin.import_role:
        name: holdfast.raft.holdfast_node
      vars:
        holdfast_node_state: absent

    - name: Look for what they have left
      ansible.builtin.stat:
        path: "{{ item }}"
      register: left
      loop:
        - >-
          {{ lookup('holdfast.raft.local_defaults').holdfast_node_prefix | default(holdfast_node_prefix)
          | default('/opt/holdfast') }}
        - >-
          {{ lookup('holdfast.raft.local_defaults').holdfast_node_config_dir | default(holdfast_node_config_dir)
          | default('/etc/holdfast') }}
        - >-
          {{ lookup('holdfast.raft.local_defaults').holdfast_node_data_dir | default(holdfast_node_data_dir)
          | default('/var/lib/holdfast') }}

    - name: Make sure that it is nothing
      ansible.builtin.assert:
        that: left.results | selectattr('stat.exists') | length == 0
