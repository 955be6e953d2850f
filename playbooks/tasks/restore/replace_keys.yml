# SPDX-License-Identifier: GPL-3.0-or-later
---
# After a restore, only the snapshot's keys are valid. The replaced keys are saved first, because they open the backup.
# A key file that is encrypted with Ansible Vault stays encrypted, and so does its saved copy.
- name: Save the key file that is replaced
  holdfast.raft.on_controller:
    write:
      src: "{{ holdfast_plan.api.shares_file }}"
      dest: "{{ _hf_outcome.old_keys_file }}"
      backup: true
  when: holdfast_plan.replaces_keys

- name: Save the command's keys that are replaced
  holdfast.raft.on_controller:
    write:
      content: "{{ _hf_read_keys.stdout | string }}"
      dest: "{{ _hf_outcome.old_keys_file }}"
      backup: true
  no_log: true
  register: _hf_keys_saved
  when:
    - _hf_read_keys is not skipped
    - _hf_read_keys.stdout | trim | length > 0
    - _hf_read_keys.stdout != lookup('ansible.builtin.file', holdfast_plan.other_shares)

- name: Keep the keys that are valid from now on, in the file
  holdfast.raft.on_controller:
    copy_key:
      src: "{{ holdfast_plan.other_shares }}"
      dest: "{{ holdfast_plan.api.shares_file }}"
  when: holdfast_plan.api.shares_file | length > 0

- name: Keep the keys that are valid from now on, with the command
  holdfast.raft.on_controller:
    command:
      argv: "{{ holdfast_plan.api.shares_command + ['store'] }}"
      stdin: "{{ lookup('ansible.builtin.file', holdfast_plan.other_shares) | string }}"
  changed_when: true
  no_log: true
  when: holdfast_plan.api.shares_command | length > 0

- name: Show where the replaced keys are
  ansible.builtin.debug:
    msg: >-
      the unseal keys and the token that were stored here before are in {{ _hf_outcome.old_keys_file }} (mode 0600).
      To roll back, give this file as holdfast_restore_shares_file. Keep it as long as you keep any snapshot that needs
      those keys
  when:
    - not _hf_in_migration  # A migration replaces the keys of an empty cluster.
    - not _hf_has_temporary_keys  # So does a rebuild.
    - holdfast_plan.replaces_keys or _hf_keys_saved is not skipped
  vars:
    _hf_in_migration: "{{ holdfast_plan.old_plan is defined }}"
