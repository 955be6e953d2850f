# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Install the servers
  hosts: holdfast
  gather_facts: false
  tags: [install]
  vars:
    holdfast_pki_dir: "{{ home }}/pki"
    holdfast_node_cluster_name: "{{ holdfast_cluster_name }}"
    holdfast_node_tls_ca_src: "{{ home }}/pki/ca.pem"
    holdfast_node_tls_cert_src: "{{ home }}/pki/{{ inventory_hostname }}.pem"
    holdfast_node_tls_key_src: "{{ home }}/pki/{{ inventory_hostname }}.key"
  roles:
    - role: holdfast.raft.holdfast_pki
    - role: holdfast.raft.holdfast_node
      vars:
        holdfast_color: the user's own

- name: Form and use the cluster
  hosts: n1
  gather_facts: false
  vars:
    members: "{{ hostvars | holdfast.raft.members(groups.holdfast) | items2dict(key_name='host', value_name='url') }}"
    key_file: "{{ home }}/secrets/init.json"
    holdfast_api:
      url: "{{ members.values() | list }}"
      ca_cert: "{{ home }}/pki/ca.pem"
      shares_file: "{{ key_file }}"
      token_file: "{{ token_file | default(key_file) }}"
  tasks:
    - name: Read the role's variable in a later play
      ansible.builtin.debug:
        msg: "pending: {{ hostvars.n1.holdfast_node_restart_pending | to_json }}"
      tags: [install]
    - name: Initialise
      holdfast.raft.raft_bootstrap:
        url: "{{ members.n1 }}"
        peers: "{{ holdfast_api.url }}"
        unseal: true
    - name: Join
      holdfast.raft.raft_join:
        url: "{{ members[item] }}"
        node_id: "{{ item }}"
        leader_api_addr: "{{ members.n1 }}"
        leader_ca_cert_file: "{{ holdfast_api.ca_cert }}"
      loop: "{{ groups.holdfast }}"
    - name: Unseal
      holdfast.raft.raft_unseal:
    - name: Wait for the voters
      holdfast.raft.raft_peer:
        node_ids: "{{ groups.holdfast }}"
    - name: Check a restart
      holdfast.raft.raft_gate:
        node_id: "{{ groups.holdfast | last }}"
        members: "{{ members }}"
        state: dispensable
    - name: Step down
      holdfast.raft.raft_step_down:
        node_ids: [n1]
      when: members | length > 1
    - name: Write a policy
      holdfast.raft.acl_policy:
        name: reader
        policy: path "kv/*" { capabilities = ["read"] }
    - name: Enable a secrets engine
      holdfast.raft.api_objects:
        objects:
          - path: sys/mounts/kv
            data: {type: kv}
    - name: Save, check and restore
      holdfast.raft.raft_snapshot:
        path: "{{ home }}/../{{ members | length }}.snap"
        shares_file: "{{ key_file }}"
        state: "{{ item }}"
      loop: [saved, checked, restored]
    - name: Read the state
      holdfast.raft.raft_info:
