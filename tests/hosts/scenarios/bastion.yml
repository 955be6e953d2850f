# SPDX-License-Identifier: GPL-3.0-or-later
---
about: through a bastion, a cluster is built, rebooted, scheduled, grown, saved and restored, and recovered without a
  cache or package index
outage: .inf
bastion: bookworm
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - play: build
    fails: holdfast_proxy
    unused: true
  - variables: {holdfast_proxy: ssh}
  - sshd: AllowTcpForwarding no
  - play: build
    fails: AllowTcpForwarding
    unused: true
  - shell: test ! -e /etc/holdfast
    host: all
  - sshd: AllowTcpForwarding yes
  - play: build
  - play: build
    changed: 0
  - play: status
    changed: 0
  - play: rolling_restart
    variables: {holdfast_reboot: true}
  - schedule: 3600
    keep: 0
  - play: snapshot_schedule
  - hosts: {vault4: bookworm, vault5: bookworm}
  - play: grow
  - play: snapshot
    variables: {holdfast_snapshot_file: kept.snap}
  - play: restore
    variables: {holdfast_snapshot_file: kept.snap}
  - lose: vault5
  - lose: vault4
  - shell: sleep 2  # From now on, a write is acknowledged only when both survivors have it.
  - lose: vault1
  - offline: .cache/holdfast
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: [vault1, vault4, vault5]}
  - shell: ip netns exec outside ss --no-header --listening --tcp  # No run has left a port open on the controller.
    prints: \A\Z
