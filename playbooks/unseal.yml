# SPDX-License-Identifier: GPL-3.0-or-later
---
# Unseals the servers, for example after a reboot. It uses only the API, from the controller, and needs no token or
# access to the hosts. Each server is unsealed as soon as it answers. The play fails if one stays sealed or unreachable
# for holdfast_wait_timeout seconds. A server with auto-unseal that the seal playbook has sealed must be restarted
# instead. A server of OpenBao or Vault that has missed a rekey gets the old keys. If a server lacks the current data
# key, the report has the command for its restart.
#
# While a leader serves, the servers are unsealed one at a time. The play stops at the first that does not follow it.
# It also fails if the unsealed servers elect two leaders.
#
# If each key holder has one key, each runs this with that key in holdfast_shares_file and with holdfast_partial=true.
# Their controllers need only the cluster's CA certificate. The servers unseal when the threshold is reached.
#
# Decisions: plugins/plugin_utils/_features/seal/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_features/seal/plan.py, and the types that it extends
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

    - name: Bring the servers into service
      block:
        - name: Unseal the servers through the API
          holdfast.raft.raft_unseal:
            url: "{{ holdfast_plan.play_urls }}"
            watched: "{{ holdfast_plan.api.url }}"
            left_out: "{{ holdfast_plan.api.url | difference(holdfast_plan.play_urls) }}"
            last: "{{ holdfast_plan.lost_urls }}"
            recovery_keys: "{{ holdfast_plan.leaves_a_seal }}"
            old_keys_dir: "{{ holdfast_plan.old_keys }}"
            ignore: "{{ ['uninitialized'] if _hf_partial else [] }}"
            partial: "{{ _hf_partial }}"
            wait_timeout: "{{ _hf_wait_timeout }}"
          register: _hf_unsealed
          run_once: true
      rescue:
        - name: Fail with the errors in the logs
          ansible.builtin.import_tasks: tasks/fail.yml

    - name: Show the unseal progress
      ansible.builtin.debug:
        msg: "{{ _hf_unsealed.progress.items() | map('join', ': ') | list }}"
      run_once: true
      when: _hf_unsealed.progress | length > 0

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
