# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - shrink, holdfast_node - ``remove_only=left`` wiped a running server that did not report its status, although it
    could be a member of another cluster. It is now kept, unless ``shrink`` has just removed its member. Stop its
    service first, or use the new value ``removed``.
  - migrate - a cluster counted as stopped if it did not respond, for example behind a dead proxy, so a repeated run
    could leave two live copies. Each host must now also report its service as stopped.
  - raft_join - a member at another address was removed if the leader did not report its health. The task now fails if
    that server responds. If its state is unknown, a non-voter needs ``replace`` too.
  - clean, decommission - the keys were deleted although a server that did not respond could still need them. A copy now
    stays in ``old-keys``, unless the run has stopped that server or its port is closed.
minor_changes:
  - rebuild - the plan names the old addresses whose state is unknown, and which only ``holdfast_confirm`` covers.
