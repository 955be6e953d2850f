# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a snapshot is restored into its own cluster, and into a new one that another administrator has built
outage: 2
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - play: snapshot
    variables: {holdfast_snapshot_file: kept.snap}
  - play: restore
    variables: {holdfast_snapshot_file: kept.snap}
  - controller: second
  - members: []
  - hosts: {vault4: trixie, vault5: bookworm, vault6: trixie}
  - play: build
  - play: restore
    variables:
      holdfast_snapshot_file: ../first/kept.snap
      holdfast_restore_shares_file: ../first/.holdfast/production/secrets/init.json
    unsealed: true
    prints: each lead a copy of the cluster
  # The first cluster still runs on the retired hosts, which status would report as a second leader.
  - members: [vault4, vault5, vault6]
  - play: status
