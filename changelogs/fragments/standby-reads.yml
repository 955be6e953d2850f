# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - holdfast_node - an OpenBao standby that caught up from a snapshot served old secrets and withdrawn permissions. New
    clusters of OpenBao 2.5 or later get ``disable_standby_reads = true``. Existing and adopted clusters do not change,
    so add it to ``holdfast_node_settings``. The playbooks warn until you set it to ``true`` or ``false``.
breaking_changes:
  - holdfast_node - the standbys of a new or rebuilt OpenBao cluster, or of one that is upgraded from 2.4, forward all
    requests to the leader. So does a server that the role first installs in your own play. To let them answer reads,
    set ``disable_standby_reads`` to ``false``. An installed value stays if you remove it from the inventory.
minor_changes:
  - manual - the example of a load balancer sends requests only to the leader.
known_issues:
  - OpenBao 2.6 - with ``disable_standby_reads``, a standby forwards ``sys/generate-root`` and ``sys/rekey`` without a
    token, although its listener disables them. They still need the unseal keys. Let clients reach only the leader.
