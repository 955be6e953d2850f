# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the tasks of holdfast_before_host
  ansible.builtin.include_tasks: "{{ holdfast_before_host | holdfast.raft.absolute }}"
  vars:
    holdfast_api: false  # Modules in the user's tasks keep their normal target.

- name: Check a program that these tasks have replaced
  ansible.builtin.include_tasks: check_program.yml
  when: inventory_hostname in holdfast_plan.inspecting_programs

# A system update takes minutes, during which another server may have failed.
- name: Repeat the restart check
  ansible.builtin.import_tasks: yield.yml
