# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    manual - new pages describe renaming a cluster, moving the data to a larger disk, IPv6 hosts, autopilot settings and
    listeners that require client certificates. The variables are grouped by task.
