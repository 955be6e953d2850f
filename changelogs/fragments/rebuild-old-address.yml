# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - rebuild - refuse to run while an initialised server responds at a former address of the cluster. Runs that add or
    remove servers record the addresses in ``cluster.json`` in the cluster's directory, and ``env`` is read too.
    A second copy of a running cluster could be built after its hosts were replaced in the inventory. Stop the old
    servers first. A server of another cluster at such an address is ignored.
