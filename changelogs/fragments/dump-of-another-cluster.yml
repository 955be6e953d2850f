# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - raft_dump, restore - refuse the dump of another cluster also if the data in the database uses auto-unseal. That data
    was replaced.
