# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the example that builds, grows, restarts, shrinks, saves and restores with the modules, on Vault or OpenBao
outage: 30
steps:
  - release: live
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - example: own-playbook
  - variables: {holdfast_node_settings: {disable_standby_reads: false}}  # OpenBao's standbys then need a reload.
  - check: cluster.yml
    prints: 'Join the new servers\] .*changed: \[vault3\]'
  - shell: test ! -e private
  - play: cluster.yml
  - play: cluster.yml
    changed: 0
  - play: snapshot.yml
  # One run adds a server and restarts the three others.
  - hosts: {vault4: bookworm}
  - variables: {holdfast_node_tls_min_version: tls12}
  - check: cluster.yml
    prints: back in service
  - play: cluster.yml
    away: 1
  - shell: openssl s_client -brief -tls1_2 127.0.0.1:8200 </dev/null 2>&1
    host: all
    prints: TLSv1.2
  - play: cluster.yml
    changed: 0
  - members: [vault2, vault3, vault4]
  - check: shrink.yml
    prints: changed=2
  - play: shrink.yml
    changed: 2
  - play: shrink.yml
    changed: 0
  - check: restore.yml
    prints: changed=1
  - play: restore.yml
  - play: status
    prints: "is healthy, failure tolerance: 1"
  - play: cluster.yml
    variables: {holdfast_home: ~/another-clone}
    fails: (?s)has another CA than this controller.*vault3 . ok=\d+ changed=0 .*vault4 . ok=\d+ changed=0
  - reboot: [vault2, vault3, vault4]
  - play: cluster.yml
    unsealed: true
