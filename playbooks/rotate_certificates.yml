# SPDX-License-Identifier: GPL-3.0-or-later
---
# Gives all servers new keys and certificates for their API, without a restart. With holdfast_rotate it replaces their CA, in three runs, so
# that clients can go on meanwhile: ca_begin makes the next CA, and ca.pem holds both, which all clients must get; ca_switch has the next CA
# sign; ca_finish drops the one before. The cluster port has a CA of its own, which the servers replace by themselves, in the first run.
# What was made on the same day stays, unless holdfast_force=true.
- name: Refuse what is no rotation
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Read the inventory, and refuse certificates that somebody else makes
      holdfast.raft.cluster_plan:
        playbook: rotate_certificates
      register: holdfast_plan
      run_once: true

    # Later, all certificates would be new already. Servers that do not answer are no reason to stop.
    - name: Refuse a token that may not end this
      holdfast.raft.raft_tls:
      check_mode: true
      register: _hf_allowed
      changed_when: false
      failed_when: _hf_allowed.status | default(0) == 403 or _hf_allowed.missing is defined
      when: holdfast_rotate | default('certificates', true) == 'certificates'
      run_once: true

- name: Make new certificates, and have the servers load them
  ansible.builtin.import_playbook: build.yml
  vars:
    _hf_playbook: rotate_certificates

- name: Give the cluster port a new CA
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Say that all certificates of the API are new already
      ansible.builtin.debug:
        msg: >-
          The certificates of the API were made less than a day ago, for the time that is wanted, so they were left as they are. After a leak,
          replace them all the same with holdfast_force=true
      run_once: true
      when:
        - holdfast_rotate | default('certificates', true) == 'certificates'
        - not holdfast_plan.certificates_due

    - name: Have the servers make it, and certificates of it
      holdfast.raft.raft_tls:
        older_than: "{{ holdfast_plan.pki.older_than }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      when: holdfast_rotate | default('certificates', true) == 'certificates'
      run_once: true
