# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the README's inventory is built, grown, shrunk in both ways and restored; then the example whose site.yml
  imports build between two other plays
outage: 2
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - readme: true
  - quiet: true
  - play: build
    prints: cluster production is healthy
    allows: '"next:'
  - quiet: false
  - play: snapshot
    variables: {holdfast_snapshot_file: three.snap}
  # web1 is a server for now, and gets the address that it has in the example.
  - hosts: {web1: bookworm, vault5: bookworm}
  - play: grow
  - play: shrink
    variables: {holdfast_remove: vault5}
    without: [vault5]
  - shell: &wiped >-
      ! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep holdfast && ! pgrep -f 'holdfast'
    host: vault5
  - members: [vault1, vault2, vault3]
  - play: shrink
    prints: wiped web1
  - shell: *wiped
    host: web1
  - members: [vault1, vault2, vault3]  # The wiped hosts also leave the group of retired hosts.
  - play: restore
    variables: {holdfast_snapshot_file: three.snap}
  - play: clean
    variables: {holdfast_clean: production}

  - example: own-repository
  - check: site.yml
    prints: \+VAULT_ADDR=https://192.0.2.11:8200
  - shell: test ! -e private
  - play: site.yml
  - play: site.yml
    changed: 0
  - shell: |
      . private/env
      curl -fsS --noproxy '*' --cacert "$BAO_CACERT" -H "X-Vault-Token: $BAO_TOKEN" "$BAO_ADDR/v1/sys/policies/acl/web"
    prints: secret/data/web/
  - shell: |
      . /etc/default/web
      openssl s_client -brief -verify_return_error -CAfile "$VAULT_CACERT" "${VAULT_ADDR#https://}" </dev/null 2>&1
    host: web1
    prints: "Verification: OK"
  - shell: cat /etc/default/web-password
    host: web1
    prints: ^change-me$
  - shell: git init --quiet && git check-ignore private/secrets/init.json && git check-ignore private/pki/ca.key
