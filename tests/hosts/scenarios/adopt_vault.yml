# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a Vault from its package, with an audit device, is adopted, and then grows, is upgraded, passes the drill and
  shrinks
layout: vault_package
outage: 20
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - install: [vault1, vault2, vault3]
  - play: rolling_restart  # Compare its outage with that of the adoption.
    away: 1
  - play: adopt
    variables: {holdfast_export_file: production.yml}
  - inventory: production.yml
  - check: adopt
    prints: no setting changes
  - unchanged: all
  - play: adopt
    variables: {holdfast_confirm: production}
    away: 1
    prints: adopted vault1, vault2, vault3.*do not purge their package.*is healthy
  - adopted: 3
  - shell: |
      for number in 1 2 3; do
        openssl s_client -tls1_2 -CAfile ca.pem -verify_return_error -connect 192.0.2.1$number:8200 < /dev/null || exit
      done
  - play: build
    changed: 0

  - hosts: {vault4: bookworm}
  - inventory: production.yml
    added: [vault4]
  - release: older_vault
  - play: grow
  - release: vault
  - play: upgrade
    away: 1
  - play: drill
    variables: {holdfast_drill_host: vault1}
    prints: passed
  - play: shrink
    variables: {holdfast_remove: vault3}
    without: [vault3]
  - unchanged: vault3
    removed: true
  # The old unit stays behind, and does not keep the host from joining again.
  - play: grow
    prints: joined vault3
