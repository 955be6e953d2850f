# SPDX-License-Identifier: GPL-3.0-or-later
---
about: AWX jobs write the inventory of a single Vault, and adopt it
layout: vault_package
outage: 120
steps:
  - hosts: {vault1: bookworm}
  - install: [vault1]
  - volume: [init.json, ca.pem]
  - variables:
      holdfast_token_file: /var/lib/holdfast-controller/init.json
      holdfast_shares_file: /var/lib/holdfast-controller/init.json
      holdfast_ca_cert: /var/lib/holdfast-controller/ca.pem
      ansible_become_password: not needed  # The new inventory then has a file of secrets.
  - job: adopt
    answers: {holdfast_export_file: /var/lib/holdfast-controller/production.yml}
  - inventory: .holdfast/production.yml
  - job: adoption plan
    prints: no setting changes
  - job: adopt
    answers: {holdfast_confirm: production}
    prints: fewer than three voters
  - adopted: 1
