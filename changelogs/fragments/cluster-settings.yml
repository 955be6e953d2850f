# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - playbooks - ``build`` joined hosts with different values of ``holdfast_cluster_name`` into one cluster. With such a
    group, a run that would initialise or join a server is now refused, and so are ``rebuild`` and ``recover_quorum``.
    Choose one cluster with ``-e holdfast_group=GROUP``. Other runs warn.
  - holdfast_node - a stopped server with data was started with a changed node ID, and was then no member of its
    cluster. That is now refused. Set ``holdfast_node_id`` to the ID that the error names.
minor_changes:
  - playbooks - a run warns if the hosts differ in a variable that belongs to the whole cluster.
