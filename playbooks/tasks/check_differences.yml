# SPDX-License-Identifier: GPL-3.0-or-later
---
# Refuses a version in which a policy or role would stop working or grant more. It also runs in check mode.
- name: Find the policies and roles that the new version treats differently
  holdfast.raft.version_check:
    version: "{{ holdfast_plan.differing_version }}"
    optional: "{{ holdfast_plan.differences_optional }}"
    overridden: "{{ holdfast_plan.accepts_differences }}"
    accepts_possible: "{{ 'possible_differences' in holdfast_plan.overrides }}"
  run_once: true
