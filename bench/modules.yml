# SPDX-License-Identifier: Apache-2.0
---
- name: Run one of the four main modules on a finished cluster, as chosen by the tag
  hosts: holdfast
  gather_facts: false
  vars:
    holdfast_api:
      url: "{{ bench_urls }}"
      ca_cert: "{{ holdfast_home }}/pki/ca.pem"
      shares_file: "{{ holdfast_home }}/secrets/init.json"
      token_file: "{{ holdfast_home }}/secrets/init.json"
  tasks:
    - name: Initialize the cluster
      holdfast.raft.raft_bootstrap:
        unseal: true
      run_once: true
      tags: [raft_bootstrap]

    - name: Join every server
      holdfast.raft.raft_join:
        url: "{{ holdfast_node_api_addr }}"
        node_id: "{{ inventory_hostname }}"
        leader_api_addr: "{{ bench_urls[0] }}"
        leader_ca_cert_file: "{{ holdfast_api.ca_cert }}"
      tags: [raft_join]

    - name: Set the members
      holdfast.raft.raft_peer:
        node_ids: "{{ groups.holdfast }}"
      run_once: true
      tags: [raft_peer]

    - name: Save a snapshot
      holdfast.raft.raft_snapshot:
        path: "{{ holdfast_home }}/module.snap"
        force: true
      run_once: true
      tags: [raft_snapshot]
