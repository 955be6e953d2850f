# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Save a snapshot
  ansible.builtin.import_playbook: holdfast.raft.snapshot
  vars:
    holdfast_snapshot_file: "{{ holdfast_local_dir }}/snapshots/molecule.snap"

- name: Restore it
  ansible.builtin.import_playbook: holdfast.raft.restore
  vars:
    holdfast_snapshot_file: "{{ holdfast_local_dir }}/snapshots/molecule.snap"
