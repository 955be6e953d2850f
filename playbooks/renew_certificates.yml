# SPDX-License-Identifier: GPL-3.0-or-later
---
# Renews the API certificates that expire soon. It restarts no server and applies no other change of the inventory, so
# it can run on a schedule. It needs neither a token nor the unseal keys.
#
# Decisions: plugins/plugin_utils/_features/certificates/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_features/servers/plan.py, and the types that it extends
- name: Plan and check the renewal
  ansible.builtin.import_playbook: steps/plan.yml
  vars:
    _hf_playbook: renew_certificates

- name: Renew the certificates
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='installing') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Issue the certificates on the controller
      holdfast.raft.on_controller:
        pki: "{{ holdfast_plan.pki }}"
      run_once: true
      when: holdfast_plan.certificates_due

    - name: Load the certificate
      ansible.builtin.import_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: renewed

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
