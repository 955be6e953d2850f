# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a team without a root token restores by time, recovers the quorum and rebuilds on empty hosts, each with a dry
  run and the command that it prints; its batch tokens suffice, unless the snapshot jobs need new tokens
outage: .inf
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - play: build
  - create_login: true
  - revoke_root_token: [default]
  - use_login: true

  - login_type: batch
  - schedule: 15
    keep: 0
  - play: build
    fails: has a batch token.*Nothing was changed
    changed: 0
  - play: snapshot_schedule
    fails: has a batch token.*Nothing was changed
    changed: 0
  - login_type: service
  - play: build
  - login_type: batch
  - play: build
    changed: 0
  - snapshots: 1
    kept: 1000
  - recover: restore
    by_time: true

  - lose: vault3
  - shell: sleep 10  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1
  - shell: sleep 5  # vault2 may have been the leader.
  - recover: recover_quorum
    variables: {holdfast_remove: "vault1,vault3"}
    without: [vault1, vault3]

  - login_type: service
  - snapshots: 1
    kept: 1000
  - lose: vault2
  - shell: cd .holdfast/production && ls | grep -vx -e secrets -e pki | xargs rm -r
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - use_login: true
  - recover: rebuild
    variables: {holdfast_take_over: true}
  - shell: systemctl is-active holdfast-snapshot-production.timer
    host: all
  - play: status
