# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the directory for old keys on the controller
  holdfast.raft.on_controller:
    file:
      path: "{{ holdfast_plan.old_keys }}"
      state: directory
      mode: "0700"
  run_once: true
  when: not holdfast_plan.old_keys is directory
