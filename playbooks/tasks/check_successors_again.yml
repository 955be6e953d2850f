# SPDX-License-Identifier: GPL-3.0-or-later
---
# Comes directly before the leadership moves. The hosts that this run has changed have tried again what a leader needs.
- name: Refuse a successor that would still fail its clients
  holdfast.raft.cluster_plan:
    step: check_successors
    result:
      is_last: true
  when:
    - inventory_hostname == holdfast_plan.departing_leader | default('')
    - holdfast_plan.retried_successors | default([]) | length > 0
