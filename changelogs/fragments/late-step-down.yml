# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - >-
    raft_step_down, raft_peer - wait for the election if OpenBao or Vault steps down between two requests. The task
    sometimes failed with ``local node not active``.
