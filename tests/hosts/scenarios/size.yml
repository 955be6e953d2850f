# SPDX-License-Identifier: GPL-3.0-or-later
---
about: three servers become five, then seven, and then other three without the leader, whose configuration changes
outage: 1
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - hosts: {vault4: trixie, vault5: bookworm}
  - play: grow
  - hosts: {vault6: trixie, vault7: bookworm}
  - play: grow
  - members: [vault3, vault4, vault5]  # vault1 leads, being the first that was built
  - play: shrink
  - shell: |
      set -e
      for path in /var/lib/holdfast /opt/holdfast /etc/holdfast /etc/needrestart/conf.d/holdfast.conf; do
        test ! -e $path
      done
      test ! -L /usr/local/bin/holdfast
      ! id holdfast && ! systemctl is-enabled holdfast
    host: vault1
  - variables: {holdfast_node_log_format: standard}
  - play: build
  - play: build
    changed: 0
