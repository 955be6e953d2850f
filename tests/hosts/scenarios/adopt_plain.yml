# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a Vault without TLS, with mlock and behind a shell, is rolled back when no adopted server can lead; then it is
  adopted and removed
layout: plain
outage: 20
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - install: [vault1, vault2, vault3]
  - play: adopt
    variables: {holdfast_export_file: production.yml}
  - inventory: production.yml

  # Only a leader opens the audit log. The cluster is out of service until the wait for one ends.
  - play: adopt
    variables:
      holdfast_confirm: production
      holdfast_node_unit_settings:
        InaccessiblePaths: /var/log/vault/audit.log
        AmbientCapabilities: CAP_IPC_LOCK
        CapabilityBoundingSet: CAP_IPC_LOCK
      holdfast_accept_differences: unit
      holdfast_override: takeover  # The check of successors would stop the run before the handover.
      holdfast_wait_timeout: 40
    fails: rolled back
    outage: 150
  - adopted: 0

  - play: adopt
    variables: {holdfast_confirm: production}
    away: 1
  - adopted: 3
  - shell: grep VmLck /proc/$(systemctl show -P MainPID vault)/status
    host: all
    prints: VmLck:\s+[1-9]
  - play: build
    changed: 0

  - shell: echo "not the server's" > /var/vault/notes.txt
    host: vault1
  - play: clean
    variables: {holdfast_clean: production}
  - unchanged: all
    removed: true
  - shell: test -s /var/vault/notes.txt && test -s /var/log/vault/audit.log
    host: vault1
  - shell: test -s init.json
