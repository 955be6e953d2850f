# SPDX-License-Identifier: GPL-3.0-or-later
---
# Adds the firewall rules of the plan, and checks that the hosts reach each other.
- name: Open the server's ports in the firewall
  holdfast.raft.firewall_rules:
    cluster_name: "{{ holdfast_plan.name }}"
    node_id: "{{ holdfast_plan.firewall.node_ids[inventory_hostname] }}"
    ports: "{{ holdfast_plan.firewall.ports[inventory_hostname] }}"
    members: "{{ holdfast_plan.firewall.members }}"
    keep: "{{ holdfast_plan.firewall.keep }}"
  register: _hf_firewall
  become: "{{ _hf_become }}"
  when: inventory_hostname in holdfast_plan.firewall.node_ids

- name: Try the connections between the hosts
  when: inventory_hostname in holdfast_plan.port_checks
  become: "{{ _hf_become }}"
  vars:
    _hf_ports: "{{ holdfast_plan.port_checks[inventory_hostname] }}"
  block:
    - name: Listen in place of the server
      holdfast.raft.port_check:
        step: listen
        listen: "{{ _hf_ports.listen }}"
      when: _hf_ports.stands_in

    - name: Connect to the other hosts
      holdfast.raft.port_check:
        step: connect
        listen: "{{ _hf_ports.listen }}"
        targets: "{{ _hf_ports.targets }}"
      register: _hf_connected

    - name: Stop listening
      holdfast.raft.port_check:
        step: end
        listen: "{{ _hf_ports.listen }}"
        blocked: "{{ _hf_failures | map(attribute='value.source') | select | unique | list }}"
      register: _hf_listened
      vars:
        _hf_connections: "{{ holdfast_plan.port_checks | map('extract', hostvars, '_hf_connected') | list }}"
        _hf_failures: "{{ _hf_connections | map(attribute='failures') | map('dict2items') | flatten }}"

- name: Check that the ports are open
  holdfast.raft.cluster_plan:
    step: check_ports
  run_once: true
  when: holdfast_plan.connecting | length > 0
