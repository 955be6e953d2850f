# SPDX-License-Identifier: GPL-3.0-or-later
---
about: Vault (or OpenBao) lives a quiet month, snapshots arrive in S3 across a failover, a drill proves them, and the
  cluster comes back from S3
outage: .inf
steps:
  - release: live
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - include: shared/month
  - schedule: 60
    keep: 2
  - play: build
  - shell: sleep 61  # The intervals are measured from a snapshot of the new schedule.
  - snapshots: 2
    kept: 2
    failover: true
  - play: unseal
  - schedule: 3600
    keep: 0
  - shell: cp .holdfast/production/secrets/init.json wrong.json
  - play: rekey
  - play: drill
    prints: passed
  - play: drill
    variables: {holdfast_restore_shares_file: wrong.json}
    fails: keys
  - damage: 2000
  - play: drill
    fails: is damaged
  - schedule: 30
    keep: 2
  - play: snapshot_schedule
  - expire_job_tokens: production
  - shell: sleep 61
  - play: status
    fails: no snapshot has been stored.*holdfast.raft.snapshot_schedule
  - play: snapshot_schedule
  - snapshots: 1
    kept: 2
  - play: status
  - lose: vault1
  - lose: vault2
  - lose: vault3
  - shell: cd .holdfast/production && ls | grep -vx secrets | xargs rm -r
  - hosts: {vault1: trixie, vault2: bookworm, vault3: bookworm}
  - play: rebuild
    variables: {holdfast_confirm: production, holdfast_take_over: true}
  - snapshots: 1
    kept: 2
  - play: status
