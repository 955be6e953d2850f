# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Remove the cluster
  ansible.builtin.import_playbook: holdfast.raft.clean
  vars:
    holdfast_group: five

# clean keeps it, and the next run's cluster would refuse to overwrite it.
- name: Remove the scenario's snapshot
  hosts: five[0]
  gather_facts: false
  tasks:
    - name: Remove the file
      ansible.builtin.file:
        path: "{{ holdfast_local_dir }}/snapshots/molecule.snap"
        state: absent
