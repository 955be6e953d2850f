# SPDX-License-Identifier: GPL-3.0-or-later
---
# Seals the servers of the inventory group holdfast, or some of them with --limit, for example after a break-in. It uses
# only the API. Nobody can read their data until they are unsealed again. Servers with auto-unseal must be restarted for
# that.
#
# Vault can seal only its leader, so its servers are sealed one after another. A warning names the servers that are left
# without a leader. Restart those to remove the keys from their memory.
#
# Without --limit, the run fails unless the cluster cannot serve. A server that does not respond counts as unsealed.
#
# Decisions: plugins/plugin_utils/_features/seal/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_plan/plan.py
- name: Seal the servers
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: seal
      register: holdfast_plan
      run_once: true

    - name: Seal the servers through the API
      holdfast.raft.raft_seal:
        url: "{{ holdfast_plan.play_urls }}"
      register: _hf_sealed
      failed_when: false  # The report comes first.
      run_once: true

    - name: Read the outcome
      holdfast.raft.cluster_plan:
        step: report_seal
        result: "{{ _hf_sealed }}"
      register: _hf_report
      run_once: true

    - name: Show the result
      ansible.builtin.debug:
        msg: "{{ _hf_report.summary }}"
      run_once: true

    - name: Fail if secrets may still be read
      ansible.builtin.fail:
        msg: "{{ _hf_report.fault }}"
      run_once: true
      when: _hf_report.fault | length > 0
