# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - playbooks - a run could succeed although it ended with no leader, with two leaders, or with a changed server that
    served no client. Every playbook that changes a cluster now waits up to ``holdfast_wait_timeout`` for that to end,
    and otherwise fails with a list of its changes. Run ``status`` for the remedy. Check mode, servers that are meant to
    stay sealed or are removed, a restore into an unused database, and partial repairs of a cluster without a leader are
    exempt. To work beside an old site that still has its own leader, name its hosts in ``holdfast_remove``.
