# SPDX-License-Identifier: GPL-3.0-or-later
---
about: OpenBao 2.7 with the plugin of the seal awskms is built, grown, rebooted, drilled and rebuilt on empty hosts;
  it recovers a secret and its quorum
outage: .inf
steps:
  - release: openbao
  - publish_plugins: [kms-aws 0.1.1]
  - key_service: awskms
  - variables: {holdfast_plugins: [kms-aws 0.1.1]}
  - hosts: {vault1: bookworm}
  - play: build
  - hosts: {vault2: bookworm, vault3: bookworm}
  - play: grow
  - reboot: [vault1, vault2, vault3]
  - shell: rm -r .cache/holdfast/releases
  - play: build
    variables: {holdfast_release_mirror: "file:///nowhere"}
    changed: 0
  - shell: rm /opt/openbao/plugins/*
    host: vault2
  - play: status
    fails: kms-aws-v0.1.1 is missing
  - play: build
  - store: team/database
  - play: snapshot
    variables: {holdfast_snapshot_file: kept.snap}
  - delete: team/database
  - play: recover_secrets
    variables: {holdfast_snapshot_file: kept.snap, holdfast_items: team/database}
    prints: 1 missing, 1 recovered
  - play: drill
    variables: {holdfast_snapshot_file: kept.snap}
    prints: passed
  - lose: vault1
  - lose: vault2
  - lose: vault3
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - play: rebuild
    variables: {holdfast_confirm: production, holdfast_take_over: true, holdfast_snapshot_file: kept.snap}

  - lose: vault3
  - shell: sleep 2  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1
  - hosts: {vault3: bookworm}
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: vault1, holdfast_override: fencing}
