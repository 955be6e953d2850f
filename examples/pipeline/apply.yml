# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Add servers, and apply the settings and the configuration
  ansible.builtin.import_playbook: holdfast.raft.build

- name: Remove the servers in the group holdfast_retired
  ansible.builtin.import_playbook: holdfast.raft.shrink
