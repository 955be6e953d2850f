# SPDX-License-Identifier: GPL-3.0-or-later
---
about: on Debian 11 with firewalld, Vault (or OpenBao) is installed, stores a snapshot, passes the drill and recovers
  its quorum
outage: .inf
steps:
  - mirror: live
  - hosts: {vault1: bullseye+firewalls, vault2: bullseye+firewalls, vault3: bullseye+firewalls}
  - shell: systemctl enable --now firewalld && python3 --version
    host: all
    prints: Python 3\.9
  - schedule: 30
    keep: 0
  - play: build
  - snapshots: 1
    kept: 99
  - play: drill
    prints: passed
  - lose: vault3
  - shell: sleep 2  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1  # the leader
  - hosts: {vault3: bullseye+firewalls}
  - shell: systemctl enable --now firewalld
    host: vault3
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: vault1}
  - shell: firewall-cmd --permanent --list-rich-rules | grep -o '192[0-9.]*'
    host: vault2
    prints: ^192.0.2.13$
  - shell: firewall-cmd --permanent --list-rich-rules | grep -o '192[0-9.]*'
    host: vault3
    prints: ^192.0.2.12$
