# SPDX-License-Identifier: GPL-3.0-or-later
---
# Runs before a restore sends anything to the cluster.
- name: Create the directories for the backup and the keys
  ansible.builtin.import_tasks: ../create_directories.yml
  vars:
    _hf_directories: "{{ holdfast_plan.directories }}"

# Keys that cannot be read could not be saved, and would be lost when they are replaced.
- name: Read the keys that will be replaced
  holdfast.raft.on_controller:
    command:
      argv: "{{ holdfast_plan.api.shares_command + ['read'] }}"
  register: _hf_read_keys
  check_mode: false
  changed_when: false
  no_log: true
  when:
    - holdfast_plan.other_shares | length > 0
    - holdfast_plan.api.shares_command | length > 0

- name: Report that the stored root token is used
  ansible.builtin.debug:
    msg: >-
      the cluster does not know the token that was given (holdfast_token and the like, BAO_TOKEN or VAULT_TOKEN), so the
      root token that is stored with the unseal keys is used
  when:
    - holdfast_plan.uses_root_token
    - not _hf_has_temporary_keys  # The empty cluster of a rebuild cannot know the token.
