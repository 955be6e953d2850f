# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the search for leaks finds the unseal keys that version 0.5.0 writes into an exported inventory and sudo's log
layout: plain
outage: .inf
steps:
  - release: 0.5.0
  - hosts: {vault1: bookworm}
  - install: [vault1]
  - upload: init.json
    to: /etc/vault.d/init.json
  - record:
      controller:~/init.json: &keys [unseal or recovery key, root token]
      controller:~/.holdfast/init.json: *keys
      host:/etc/vault.d/init.json: *keys
  - play: adopt
    variables: {holdfast_export_file: production.yml, ansible_pipelining: false}
  - play: snapshot
  - volume: [init.json]
  - variables:
      holdfast_token_file: /var/lib/holdfast-controller/init.json
      holdfast_shares_file: /var/lib/holdfast-controller/init.json
  - job: drill
    prints: passed
    unused: true
  - search: {unseal or recovery key: 5, root token: 1}
    finds:
      - "controller:~/production.yml has, from adopt: unseal"
      - "vault1:/var/log/sudo-io/.*/stdin has, from drill: .*unseal"
