# SPDX-License-Identifier: GPL-3.0-or-later
---
about: bare hosts become a cluster, though one of them starts 15 s late; a second run changes nothing, and the last one
  removes all
outage: 1
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - shell: |
      mkdir -p /etc/systemd/system/holdfast.service.d
      printf '[Service]\nExecStartPre=/bin/sleep 15\n' > /etc/systemd/system/holdfast.service.d/late.conf
    host: vault2
  - play: build
  - play: build
    changed: 0
  - shell: journalctl -u holdfast
    host: all
    prints: keys are never swapped out
  - shell: systemd-analyze security --no-pager --threshold=15 holdfast  # at most 1.5 of 10
    host: all
  - play: clean
    variables: {holdfast_clean: production}
  - shell: "! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep holdfast && ! id holdfast"
    host: vault1
