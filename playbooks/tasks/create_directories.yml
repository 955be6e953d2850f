# SPDX-License-Identifier: GPL-3.0-or-later
---
# Only missing directories are listed, so the mode of an existing one never changes.
- name: Create the private directories on the controller
  holdfast.raft.on_controller:
    file:
      path: "{{ item }}"
      state: directory
      mode: "0700"
  loop: "{{ holdfast_plan.new_directories }}"
  run_once: true
