# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - >-
    raft_peer, raft_step_down, raft_join - also wait for the election if the leader steps down while the task first
    reads the membership, or waits for autopilot.
