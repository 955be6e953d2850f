# SPDX-License-Identifier: GPL-3.0-or-later
---
about: an OpenBao from its package, with auto-unseal, is adopted although the first run is killed, and is given back
layout: openbao_package
outage: 20
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - install: [vault1, vault2, vault3]
  - play: adopt
    variables: {holdfast_export_file: production.yml}
    prints: disable_standby_reads would change
  - shell: stat -c %a production.secrets.yml
    prints: ^600$
  - inventory: production.yml
  - check: adopt
    variables: {holdfast_node_settings: {ui: false}, holdfast_node_tls_min_version: tls13}
    fails: FAILED!(?=.*\bui\b)(?=.*listener\.0\.0\.0\.0:8200\.tls_min_version)
  - unchanged: all

  - play: adopt
    variables: {holdfast_confirm: production, holdfast_accept_differences: disable_standby_reads}
    interrupted: true
  - adopted: 1
  - play: status
    fails: adoption is not finished
  - play: adopt
    variables: {holdfast_confirm: production, holdfast_accept_differences: disable_standby_reads}
    away: 1
  - adopted: 3
  - play: build
    changed: 0
  - shell: grep -r "disable_standby_reads = true" /etc/openbao-managed
    host: all

  - play: adopt
    variables: {holdfast_confirm: production, holdfast_undo_adoption: true}
    away: 1
  - adopted: 0
  - unchanged: all
  - inventory: ""
  - play: status
    changed: 0
