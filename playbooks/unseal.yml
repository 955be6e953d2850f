# SPDX-License-Identifier: GPL-3.0-or-later
---
# Unseals the servers that a reboot has left sealed. It asks the API only, from the controller, and needs no token and no access to the hosts.
# Each server is unsealed as soon as it answers; the play fails when one stays sealed or silent for holdfast_wait_timeout seconds.
# One with an automatic seal that the playbook seal has sealed has to be restarted instead.
#
# Where several keepers have one share each, every one of them runs it with their own in holdfast_shares_file and holdfast_partial=true, on
# a controller that needs nothing else of the cluster but its CA. The last one that is needed unseals.
- name: Unseal the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: unseal
      register: holdfast_plan
      run_once: true

    - name: Unseal them, from the controller
      holdfast.raft.raft_unseal:
        url: "{{ holdfast_plan.here }}"
        recovery_keys: "{{ holdfast_plan.leaves_a_seal }}"
        ignore: "{{ ['uninitialized'] if holdfast_partial | default('') | holdfast.raft.flag(false) else [] }}"
        partial: "{{ holdfast_partial | default('') | holdfast.raft.flag(false) }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      register: _hf_unsealed
      run_once: true

    - name: Show who still has to come
      ansible.builtin.debug:
        msg: "{{ _hf_unsealed.progress | dict2items | map(attribute='key') | zip(_hf_unsealed.progress.values()) | map('join', ': ') | list }}"
      run_once: true
      when: _hf_unsealed.progress | length > 0
