# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Manage the CA and the certificates on the controller
  holdfast.raft.holdfast_pki:
    path: "{{ holdfast_pki_dir | default('~/.holdfast/pki', true) }}"
    ca_valid_days: "{{ holdfast_pki_ca_valid_days }}"
    valid_days: "{{ holdfast_pki_valid_days }}"
    renew_before_days: "{{ holdfast_pki_renew_before_days }}"
    servers: "{{ hostvars | holdfast.raft.members(ansible_play_hosts) }}"
    # make generate writes the lines below, for each option of the module that has no line above.
    ca_common_name: "{{ holdfast_pki_ca_common_name | default(omit, true) }}"
    clients: "{{ holdfast_pki_client_names }}"
    new_keys: "{{ holdfast_pki_new_keys }}"
    ca_rotation: "{{ holdfast_pki_ca_rotation | default(omit, true) }}"
    allow_ephemeral: "{{ holdfast_pki_allow_ephemeral }}"
  run_once: true
  delegate_to: localhost
  become: false
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_become: false
