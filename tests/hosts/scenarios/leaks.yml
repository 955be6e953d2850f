# SPDX-License-Identifier: GPL-3.0-or-later
---
about: secrets reach only the places that the security page lists, while one Vault is adopted, and another is built,
  moved to holdfast, restored and rekeyed
layout: plain
outage: .inf
steps:
  - hosts: {vault1: bookworm}
  - install: [vault1]
  - upload: init.json
    to: /etc/vault.d/init.json
  - record:
      controller:~/init.json: [unseal or recovery key, root token]
      controller:~/inventory.yml: [credential]
      host:/etc/vault.d/init.json: [unseal or recovery key, root token]
  - play: adopt
    variables: {holdfast_export_file: production.yml}
  - inventory: production.yml
  - play: adopt
    variables: {holdfast_confirm: production}
  - play: drill
    prints: passed

  - start_over: second
  - release: older_vault
  - hosts: {vault2: bookworm}
  - play: build
  - store: team/database
  - succeed: third
  - release: this
  - hosts: {vault3: trixie}
  - schedule: 3600
    keep: 0
  - play: build
  - play: migrate
    variables: {holdfast_migrate_from: old, holdfast_confirm: second}
    prints: has opened in a sandbox

  - play: snapshot
    variables: {holdfast_snapshot_file: kept.snap}
  - delete: team/database
  # Without pipelining, Ansible writes each module's arguments to the host's disk.
  - play: recover_secrets
    variables: {holdfast_snapshot_file: kept.snap, holdfast_items: team/database, ansible_pipelining: false}
    prints: 1 missing, 1 recovered
  - play: restore
    variables: {holdfast_snapshot_file: kept.snap}
  - play: rekey
  - play: seal
  - play: unseal
  - variables: {holdfast_seal: {static: {}}}
  - play: build
  - play: rekey
  - job: drill
    prints: passed
    unused: true
  - search:
      {unseal or recovery key: 25, root token: 3, job token: 1, seal key: 1, CA key: 2, TLS key: 2, credential: 1,
       stored value: 1}
