# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/generate/awx_jobs.py.
---
- name: Rebuild the cluster
  ansible.builtin.import_playbook: holdfast.raft.rebuild
