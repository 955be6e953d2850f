# SPDX-License-Identifier: GPL-3.0-or-later
---
about: two of three hosts are destroyed under load, one is replaced by a bare machine, and the third recovers the
  cluster; after a second recovery, the old side keeps storing snapshots, and a rebuild takes the recovered side's
outage: .inf
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - lose: vault3
  - shell: sleep 2  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1  # the leader
  - hosts: {vault3: bookworm}
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: vault1}
  - shell: |
      set -e
      name=$(ls /etc | grep -x -e holdfast -e openbao -e vault)
      test "$(systemctl is-enabled $name)" = enabled
      test -z "$(find /var/lib/$name/default ! -user $name)"
      ls /var/lib/$name/default
    host: vault2
    prints: before-recovery-

  - hosts: {vault4: bookworm}
  - members: [vault2, vault3, vault4]
  - schedule: 15
    keep: 2
  - play: build
  - sites: {east: [vault2, vault3], west: [vault4]}
    round_trip: 0.01
    rate: 20
  - cut_off: east
    loss: 5
    stores: true
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: "vault2,vault3"}
  - snapshots: 2
    kept: 2
  - lose: vault4
  - histories: 2
    old_side_stores: 3
  - hosts: {vault4: bookworm}
  - members: [vault4]
  - play: rebuild
    variables: {holdfast_confirm: production, holdfast_take_over: true}
    prints: is newer, but from another side
  - histories: 3
