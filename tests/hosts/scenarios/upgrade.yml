# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a new release is installed, then the old one, and broken changes are rolled back; three servers then become five,
  seven, and three others without the leader
outage: 1
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - release: next
  - play: build
  - release: this
  - play: build
  - release: broken
  - play: build
    fails: an empty server does not start
    changed: 0
  - play: build
    variables: {holdfast_override: mount_types}
    fails: could not be switched
  - release: this
  - play: build
  - play: build
    changed: 0
  # What passes the check and does not start costs one server a moment.
  - variables: {holdfast_node_settings: {pid_file: /proc/nowhere/pid}}
  - play: build
    fails: cannot write pid_file
  - variables: {holdfast_node_settings: {}}
  - play: build
    changed: 0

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
