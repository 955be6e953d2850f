# SPDX-License-Identifier: GPL-3.0-or-later
---
# After a migration to unseal keys, OpenBao and Vault need one more restart of each server.
- name: Load the unseal keys after the seal migration, one server at a time
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restarting_again') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 99
  serial: 1
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Stop if an earlier host was lost
      ansible.builtin.include_tasks: ../tasks/check_earlier_hosts.yml

    - name: Check and restart the server
      ansible.builtin.include_tasks: ../tasks/update.yml
