# SPDX-License-Identifier: GPL-3.0-or-later
---
about: through a bastion, Vault (or OpenBao) is installed from a mirror, and recovered without that mirror or a cache;
  the lost hosts of a first recovery return, and those of a second one are destroyed
outage: .inf
bastion: bookworm
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - mirror: live
  - variables: {holdfast_proxy: ssh}
  - play: build
  - play: snapshot

  - reboot: [vault2, vault3]
  - shell: ip link set vault2 down && ip link set vault3 down
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: [vault2, vault3]}
    fails: If the lost hosts may come back
    unused: true
  - follow: holdfast_node_cluster_addr
    without: [vault2, vault3]
  - shell: ip link set vault2 up && ip link set vault3 up
  - play: unseal
    variables: {holdfast_wait_timeout: 15}
    fails: does not follow the leader
    without: [vault2, vault3]
  - play: recover_quorum
    variables: {holdfast_confirm: production}
    fails: The inventory lacks a cluster port
    without: [vault2, vault3]
  - variables: {holdfast_node_cluster_addr: "https://{{ ansible_host }}:8202"}
  - play: recover_quorum
    variables: {holdfast_confirm: production}
  - play: unseal

  - lose: vault3
  - shell: sleep 2  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1
  - shell: test -d .cache/holdfast/releases
  - offline: .cache/holdfast
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: [vault1, vault3]}
    fails: If the lost hosts are destroyed
    unused: true
  - follow: holdfast_override=fencing
