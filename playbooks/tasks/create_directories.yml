# SPDX-License-Identifier: GPL-3.0-or-later
---
# Creates the directories in _hf_directories that are missing. The mode of an existing one never changes.
- name: Create the private directories on the controller
  holdfast.raft.on_controller:
    file:
      path: "{{ item }}"
      state: directory
      mode: "0700"
  loop: "{{ _hf_directories | reject('directory') }}"
  register: _hf_created
  run_once: true
