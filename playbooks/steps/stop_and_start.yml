# SPDX-License-Identifier: GPL-3.0-or-later
---
# Stops and then starts the servers that the last step of a migration has named. They may belong to either cluster.
- name: Stop servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='stopping') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Stop and disable the server
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: stopped
      register: _hf_stopped
      become: "{{ _hf_become }}"

- name: Start servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='starting') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Start and enable the server
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: started
      register: _hf_started
      become: "{{ _hf_become }}"
