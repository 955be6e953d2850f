# SPDX-License-Identifier: GPL-3.0-or-later
---
# Gives all servers new API keys and certificates. Certificates younger than a day stay, unless
# holdfast_override=young_certificates. The rotation needs no restart. But like build, the run also applies pending
# changes of the inventory, which may restart the servers.
#
# holdfast_rotate replaces their CA in three runs, so that clients keep working. ca_begin creates the next CA and adds
# it to ca.pem, which all clients must then get. ca_switch issues certificates from the next CA. ca_finish removes the
# old CA.
#
# The cluster port has its own CA, which the servers replace themselves when certificates are rotated.
#
# Decisions: plugins/plugin_utils/_features/certificates/, starting with playbooks.py
# Keys of holdfast_plan: plugins/plugin_utils/_features/servers/plan.py, and the types that it extends
- name: Check the rotation
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory, and refuse external certificates
      holdfast.raft.cluster_plan:
        playbook: rotate_certificates
      register: holdfast_plan
      run_once: true

    # Check the token before any certificate is replaced. Unreachable servers do not stop the run.
    - name: Check that the token may rotate the cluster port's CA
      holdfast.raft.raft_tls:
      check_mode: true
      register: _hf_permission
      changed_when: false
      failed_when: _hf_permission.status | default(0) == 403 or _hf_token_is_missing
      vars:
        _hf_token_is_missing: "{{ _hf_permission.missing is defined }}"
      when: _hf_rotates_certificates
      run_once: true

- name: Issue and load new certificates
  ansible.builtin.import_playbook: build.yml
  vars:
    _hf_playbook: rotate_certificates
    _hf_nested: true

- name: Give the cluster port a new CA
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Report that the API certificates are already new
      ansible.builtin.debug:
        msg: >-
          The certificates of the API were made less than a day ago, for the time that is wanted, so they were left as
          they are. After a leak, replace them all the same with holdfast_override=young_certificates
      run_once: true
      when:
        - _hf_rotates_certificates
        - not holdfast_plan.certificates_due

    - name: Rotate the cluster port's CA and certificates
      holdfast.raft.raft_tls:
        older_than: "{{ holdfast_plan.pki.older_than }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      register: _hf_rotated
      when: _hf_rotates_certificates
      run_once: true

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
