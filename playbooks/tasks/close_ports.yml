# SPDX-License-Identifier: GPL-3.0-or-later
---
# Removes the firewall rules of a server that was removed from its host.
- name: Remove the server's firewall rules
  holdfast.raft.firewall_rules:
    cluster_name: "{{ holdfast_plan.name }}"
    node_id: "{{ holdfast_plan.firewall.node_ids[inventory_hostname] }}"
    state: absent
  register: _hf_closed
  become: "{{ _hf_become }}"
  when:
    - inventory_hostname in holdfast_plan.firewall.node_ids
    - not _holdfast_node_seen.kept
