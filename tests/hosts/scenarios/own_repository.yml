# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the example whose site.yml imports build between two other plays
outage: 2
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm, web1: bookworm}
  - members: [vault1, vault2, vault3]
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
  - shell: git init --quiet && git check-ignore private/secrets/init.json && git check-ignore private/pki/ca.key
