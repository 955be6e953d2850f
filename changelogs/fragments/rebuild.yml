# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - rebuild - the new playbook brings a lost cluster back on empty hosts, from its saved keys and its newest snapshot.
  - raft_snapshot - ``state=checked`` returns the snapshot's product, seal and numbers of keys.
  - build - the summary says so if nothing changed.
