# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the main job templates of awx/ keep their keys, also without a volume and with an empty second one
ci: true
outage: .inf
steps:
  - hosts: {vault1: bookworm}
  - variables: {holdfast_secret_shares: 7, holdfast_secret_threshold: 4, holdfast_allow_ephemeral: true}
  - job: build
  - shell: holdfast status
    host: vault1
    prints: Total Shares +7\s+Threshold +4
  - job: rekey
    volume: ""
    fails: covers only the keys of a new cluster
    changed: 0
    unused: true
  - job: snapshot
    volume: second
    fails: has none of the files of the cluster production
    changed: 0
    unused: true
  - job: rekey
  - job: snapshot
    answers: {holdfast_snapshot_file: /var/lib/holdfast-controller/a.snap}
  - job: restore
    answers: {holdfast_snapshot_file: /var/lib/holdfast-controller/a.snap, holdfast_confirm: production}
