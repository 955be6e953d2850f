# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a much used Vault with an audit device and scheduled snapshots moves to OpenBao (or another Vault), and from
  there to a new Vault
outage: .inf
steps:
  - release: vault
  - hosts: {vault1: bookworm}
  - schedule: 3600
    keep: 0
  - variables:
      {holdfast_audit: [{type: file, options: {file_path: /var/log/secrets-audit/requests.log}, declare: false}]}
  - play: build
  - use: vault1

  - succeed: second
  - release: live
  - hosts: {new1: bookworm, new2: trixie, new3: bookworm}
  - variables: {holdfast_node_settings: {disable_standby_reads: false}}  # OpenBao's standbys then need a reload.
  - play: build
    unused: true
  - play: migrate
    variables: {holdfast_migrate_from: old, holdfast_confirm: production,
                holdfast_leave_behind: ["database/config/pg:verify_connection"]}
    prints: equal in a copy that .* has opened in a sandbox.* has taken over
  - play: build
  - play: drill
    prints: ^(?!.*another cluster with the same name).*passed

  - play: rekey
  - play: rolling_restart

  - succeed: third
  - release: vault
  - hosts: {back1: bookworm}
  - play: build
    unused: true
  - play: migrate
    variables:
      holdfast_migrate_from: old
      holdfast_confirm: second
      # The first move has given the role a not_before_bound, which Vault lacks.
      holdfast_leave_behind: [ssh/, "pki/roles/web:not_before_bound"]
      # The converter is part of it, and this controller has no package index.
      holdfast_node_archive: "{{ server_archive }}"
    prints: equal in a copy that Vault has opened in a sandbox.* has taken over
  - play: build
  - play: drill
    prints: ^(?!.*another cluster with the same name).*passed
