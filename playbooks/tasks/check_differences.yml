# SPDX-License-Identifier: GPL-3.0-or-later
---
# Refuses a version in which a policy or role would stop working or grant more. It also runs in check mode.
- name: Find the policies and roles that the new version treats differently
  holdfast.raft.cluster_plan:
    step: check_differences
  run_once: true
