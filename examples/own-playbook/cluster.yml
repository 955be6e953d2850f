# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Build or grow the cluster
  hosts: holdfast
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/cluster.yml]
  roles:
    - holdfast.raft.holdfast_pki
    - holdfast.raft.holdfast_node
  tasks:
    - name: Initialise the first server, unless the cluster exists
      holdfast.raft.raft_bootstrap:
        unseal: true
      register: bootstrap
      run_once: true

    - name: Unseal the members that are sealed
      holdfast.raft.raft_unseal:
        ignore: [uninitialized]
      run_once: true

    - name: Join the new servers
      holdfast.raft.raft_join:
        url: "{{ holdfast_node_api_addr }}"
        node_id: "{{ inventory_hostname }}"
        leader_api_addr: "{{ bootstrap.initialized_url }}"
        leader_ca_cert_file: "{{ holdfast_api.ca_cert }}"
      throttle: 1

- name: Apply the changes that need a restart, one server at a time
  hosts: holdfast
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars_files: [vars/cluster.yml]
  tasks:
    # An import would test the condition for each task, and skip the unsealing after the restart.
    - name: Restart the server if it is outdated
      ansible.builtin.include_tasks: tasks/restart.yml
      when: holdfast_node_restart_pending
