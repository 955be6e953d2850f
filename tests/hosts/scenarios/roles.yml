# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the molecule scenario of the role holdfast_node passes on hosts with systemd
outage: 0
steps:
  - hosts: {vault1: bookworm, vault2: trixie}
  - molecule: holdfast_node
