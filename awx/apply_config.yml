# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/generate/awx_jobs.py.
---
- name: Configure the cluster
  ansible.builtin.import_playbook: holdfast.raft.configure
