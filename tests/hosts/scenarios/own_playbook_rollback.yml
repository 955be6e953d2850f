# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the example made of the modules rolls back a server that does not start, and restarts no other
outage: 2
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - example: own-playbook
  - play: cluster.yml
  - play: cluster.yml
    variables: {holdfast_node_settings: {pid_file: /proc/nowhere/pid}}
    fails: cannot write pid_file.*vault2 . ok=\d+ changed=0 unreachable=0 failed=0
    away: 1
  - play: cluster.yml
    changed: 0
  # The collection's playbooks and the example agree on the servers' configuration.
  - play: build
    away: 0
  - play: cluster.yml
    changed: 0
