# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the example that builds, grows, restarts, shrinks, saves and restores with the modules
ci: true
outage: 2
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - example: own-playbook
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
  - play: cluster.yml
    away: 1
  - shell: openssl s_client -brief -tls1_2 127.0.0.1:8200 </dev/null 2>&1
    host: all
    prints: TLSv1.2
  - members: [vault2, vault3, vault4]
  - play: shrink.yml
    changed: 2
  - play: shrink.yml
    changed: 0
  - play: restore.yml
  - play: status
    prints: "is healthy, failure tolerance: 1"
