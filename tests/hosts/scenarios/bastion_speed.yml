# SPDX-License-Identifier: GPL-3.0-or-later
---
about: an unchanged build and a snapshot of 100 MB are timed through a bastion and directly
outage: .inf
bastion: bookworm
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - variables: {holdfast_proxy: ssh}
  - play: build
  - compare: build
    changed: 0
  - fill: 100
  - compare: snapshot
  - shell: find .holdfast -name '*.snap' -size +100000000c -size -110000000c
    prints: snap
