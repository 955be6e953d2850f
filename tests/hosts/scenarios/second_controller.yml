# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a second administrator, who has at first neither keys nor CA, changes the addresses and restores a snapshot; a
  third restores it into a new cluster
outage: 1
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  # A second address for each host, 192.0.2.111 beside 192.0.2.11; certificates must name a new address before it is
  # used.
  - variables:
      holdfast_pki_subject_alt_names: ["IP:{{ ansible_host }}", "IP:{{ ansible_host | replace('.2.1', '.2.11') }}"]
  - play: build
  - shell: ip address add 192.0.2.11$(hostname | tr -d a-z)/24 dev host0
    host: all
  - controller: second
  - variables: {holdfast_node_api_addr: "https://{{ ansible_host | replace('.2.1', '.2.11') }}:8200"}
  - play: status
    fails: servers are initialised, but
  - play: build
    fails: (?i)nothing was changed
    changed: 0
  - shell: mkdir -p .holdfast/production && cp -r ../first/.holdfast/production/pki .holdfast/production/
  - play: build
    fails: this needs the unseal keys.*(?i:nothing was changed)
    changed: 0
  - shell: cp -r ../first/.holdfast/production/secrets .holdfast/production/
  - play: build
  - play: build
    changed: 0
  - play: status

  - play: snapshot
    variables: {holdfast_snapshot_file: kept.snap}
  - play: restore
    variables: {holdfast_snapshot_file: kept.snap}
    outage: 2
  - controller: third
  - members: []
  - hosts: {vault4: trixie, vault5: bookworm, vault6: trixie}
  - variables: {holdfast_node_api_addr: "https://{{ ansible_host }}:8200"}
  - play: build
  - play: restore
    variables:
      holdfast_snapshot_file: ../second/kept.snap
      holdfast_restore_shares_file: ../second/.holdfast/production/secrets/init.json
    unsealed: true
    outage: 2
    prints: each lead a copy of the cluster
  # The first cluster still runs on the retired hosts, which status would report as a second leader.
  - members: [vault4, vault5, vault6]
  - play: status
