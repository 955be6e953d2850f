# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - tasks on the controller no longer start a Python process, connections are reused, and holdfast servers join in parallel.
  - server - a leader no longer waits 3 seconds for a successor when the other servers are stopping too.
bugfixes:
  - raft_unseal - no longer fails when a seal migration ends just before the keys are submitted to a holdfast server.
  - raft_peer, raft_gate - a lost host no longer makes a healthy voter look as if it did not receive the Raft log.
