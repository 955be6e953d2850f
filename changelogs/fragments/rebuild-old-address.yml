# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - rebuild - refuse to run while an initialised server responds at the address in the cluster's file ``env``. That
    address was never asked, so a second copy of a running cluster could be built after its hosts were replaced in the
    inventory. Stop the old servers first. A server whose cluster ID differs from that in the snapshot's name is
    ignored.
