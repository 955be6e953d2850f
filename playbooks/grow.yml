# SPDX-License-Identifier: GPL-3.0-or-later
---
# Joins the new hosts of the inventory group holdfast to the existing cluster. Unlike build, it never initializes a
# cluster.
#
# Decisions: plugins/plugin_utils/_features/servers/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Join the new servers
  ansible.builtin.import_playbook: build.yml
  vars:
    _hf_playbook: grow
