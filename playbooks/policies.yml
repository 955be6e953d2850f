# SPDX-License-Identifier: GPL-3.0-or-later
---
# Writes an ACL policy for each job: holdfast-status, -snapshot, -restore, -members, -upgrade, -certificates, -seal,
# -rekey and -root-token. Each grants only the permissions that its playbooks need. With holdfast-root-token and the
# unseal keys, you can generate a new root token, so the first one can be revoked. holdfast-metrics is for Prometheus.
# It also writes the token role holdfast-snapshot, with which holdfast-members gives a new host its snapshot job.
#
# Decisions: plugins/plugin_utils/_features/configure/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_plan/plan.py
- name: Write the policies
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: policies
      register: holdfast_plan
      run_once: true

    - name: Make sure that the policies reach no secret of your own
      holdfast.raft.snapshot_token:
        namespace: ""
        state: checked
      run_once: true

    - name: Write the token role for the snapshot jobs
      holdfast.raft.snapshot_token:
        namespace: ""
        state: role
      register: _hf_token_role
      run_once: true

    - name: Find the mounts and namespaces that need rules of their own
      holdfast.raft.upgrade_rules:
        namespace: ""
      register: _hf_upgrade
      run_once: true

    # A rule for a role that cannot exist yet would count as a gained right, and keep an upgrade from being finished.
    - name: Write the policies through the API
      holdfast.raft.acl_policy:
        namespace: ""
        policies: "{{ _hf_shipped | combine(_hf_completed) }}"
      register: _hf_policies
      run_once: true
      vars:
        _hf_jobs: [status, snapshot, restore, members, upgrade, certificates, seal, rekey, root-token, metrics]
        _hf_policy_names: "{{ _hf_jobs | map('regex_replace', '^', 'holdfast-') | list }}"
        _hf_policy_files: >-
          {{ _hf_jobs | map('regex_replace', '(.+)', 'policies/\1.hcl') | list }}
        _hf_policy_texts: "{{ query('ansible.builtin.file', *_hf_policy_files) }}"
        _hf_shipped: "{{ dict(_hf_policy_names | zip(_hf_policy_texts)) }}"
        _hf_role_rule: "\n\n{{ lookup('ansible.builtin.file', 'snapshot_role.hcl') }}"
        _hf_text_with_role: >-
          {{ _hf_shipped['holdfast-members'] ~ (_hf_role_rule if _hf_token_role.grants_role else '') }}
        _hf_completed:
          holdfast-members: "{{ _hf_text_with_role }}"
          holdfast-status: "{{ _hf_shipped['holdfast-status'] ~ _hf_upgrade.status_rules }}"
          holdfast-upgrade: "{{ _hf_shipped['holdfast-upgrade'] ~ _hf_upgrade.rules }}"

    - name: List the rules that replace wider ones
      holdfast.raft.cluster_plan:
        step: describe_read_only_rules
        result:
          written: "{{ _hf_policies.written }}"
      register: _hf_read_only
      run_once: true

    - name: Show the rules that replace wider ones
      ansible.builtin.debug:
        msg: "{{ _hf_read_only.note }}"
      run_once: true
      when: _hf_read_only.note | length > 0

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
