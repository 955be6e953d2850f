# SPDX-License-Identifier: GPL-3.0-or-later
---
# Reads the restored cluster's state, and warns of each thing that the operator has to do next.
- name: Warn that the given token no longer exists
  ansible.builtin.debug:
    msg: "{{ _hf_warning | holdfast.raft.warning }}"
  when: holdfast_plan.replaced_token
  vars:
    _hf_warning: >-
      the restored data do not know the token that was given (holdfast_token and the like). This run continues
      with the root token that is stored with the unseal keys. Create a new token, and put it where the old one came
      from (in AWX, the credential of the type holdfast cluster)

- name: Report that no server uses the database yet
  ansible.builtin.debug:
    msg: The database holds the restored data, and no server uses it yet. Build the cluster next, with the playbook
      holdfast.raft.build.
  when: _hf_outcome.unused_database

- name: Warn that retired keys are valid again
  ansible.builtin.debug:
    msg: "{{ _hf_warning | holdfast.raft.warning }}"
  when: _hf_outcome.retired_keys
  vars:
    _hf_warning: >-
      the snapshot is from before a rekey, so the keys that were retired then are valid again. To retire them,
      run the playbook holdfast.raft.rekey

- name: Fail if no token on this controller works
  holdfast.raft.cluster_plan:
    playbook: restore
    step: require_token
  register: holdfast_plan

- name: Test the mounts of plugins, and move those that could not be read beforehand
  holdfast.raft.cluster_plan:
    playbook: restore
    step: confirm_mounts
  register: _hf_mounts
  when: _hf_restored.unconfirmed_mounts | default({}) | dict2items | selectattr('value') | list | length > 0

- name: Read the cluster's state
  ansible.builtin.import_tasks: ../show.yml
