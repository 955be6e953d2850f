# SPDX-License-Identifier: GPL-3.0-or-later
---
about: through a bastion, the hosts are rebooted one by one, and get a snapshot schedule
outage: .inf
bastion: bookworm
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - variables: {holdfast_proxy: ssh}
  - play: build
  - play: rolling_restart
    variables: {holdfast_reboot: true}
  - schedule: 3600
    keep: 0
  - play: snapshot_schedule
