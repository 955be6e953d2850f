# SPDX-License-Identifier: GPL-3.0-or-later
---
about: two of three hosts are destroyed under load, one is replaced by a bare machine, and the third recovers the
  cluster; the newest snapshot is found in the hosts' own directories; after a second recovery, the old side keeps
  storing snapshots, and a rebuild asks which side to take
outage: .inf
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - variables: {holdfast_snapshot_schedule: {to: /var/backups/holdfast, every: 1d}}
  - play: build
  - lose: vault3
  - shell: sleep 2  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1  # the leader
  - play: drill
    fails: a host that cannot be listed may have some \(vault1
    unused: true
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
  - play: build
  - step_down: 1
    settle: 1
  - shell: systemctl start holdfast-snapshot-production.service
    host: all
  # The cluster's record names the new leader's snapshot, so these runs would refuse an older one.
  - play: drill
    prints: passed
  - check: recover_secrets
    variables: {holdfast_items: sys/policies/acl/holdfast-snapshot}
    prints: holdfast-snapshot from production-
  - check: restore
    variables: {holdfast_restore_from: latest}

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
    fails: which may have been a rehearsal, and production-\w+-h\w+-\w+.snap of .* is newer
    unused: true
  - play: rebuild
    variables:
      holdfast_confirm: production
      holdfast_take_over: true
      holdfast_restore_from: "{{ (lookup('file', '~/.holdfast/production/cluster.json') | from_json).lineage[-1] }}"
    prints: is newer, but from another side
  - histories: 3
