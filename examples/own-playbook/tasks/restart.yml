# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Move leadership to another server
  holdfast.raft.raft_step_down:
    node_ids: ["{{ inventory_hostname }}"]
  when: members | length > 1

- name: Wait until the cluster keeps its quorum without this server
  holdfast.raft.raft_gate:
    members: "{{ member_urls }}"
    node_id: "{{ inventory_hostname }}"
    state: dispensable
  register: restart_check

- name: Restart and unseal the server
  block:
    - name: Restart the server
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
      vars:
        holdfast_node_state: restarted
        holdfast_node_rollback: "{{ restart_check.way_back | default(true) }}"
  always:
    - name: Unseal the server, also after a rollback
      holdfast.raft.raft_unseal:
        url: "{{ holdfast_node_api_addr }}"

- name: Wait until the server is back in service
  holdfast.raft.raft_gate:
    members: "{{ member_urls }}"
    node_id: "{{ inventory_hostname }}"
    state: serving
