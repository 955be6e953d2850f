# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - raft_dump, restore - refuse the dump of another cluster also if the data in the database uses auto-unseal. That data
    was replaced.
