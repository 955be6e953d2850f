# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a host on which another program has the port or the unit is left as it is, and a new server that does not start
  is not tried again
outage: 1
steps:
  - hosts: {vault1: bookworm}
  - play: build
  - hosts: {vault2: trixie}
  - shell: systemd-run --quiet --unit other python3 -m http.server 8200 && sleep 1
    host: vault2
  - play: grow
    fails: port 8200, the API port of the node, is held by python3 .PID \d+.
    changed: 0
    without: [vault2]
  - shell: |
      set -e
      test ! -e /etc/holdfast
      test ! -e /opt/holdfast
      systemctl stop other
      printf '[Service]\nExecStart=/bin/sleep 1d\n' > /run/systemd/system/holdfast.service
      systemctl daemon-reload
    host: vault2
  - play: grow
    fails: there is a systemd unit holdfast of another program
    changed: 0
    without: [vault2]
  - shell: |
      set -e
      rm /run/systemd/system/holdfast.service
      systemctl daemon-reload
      mkdir /etc/systemd/system/holdfast.service.d
      printf '[Service]\nExecStartPre=/bin/false\n' > /etc/systemd/system/holdfast.service.d/broken.conf
    host: vault2
  - play: grow
    fails: will not start by itself
    without: [vault2]
  - shell: |
      set -e
      test "$(systemctl is-enabled holdfast)" = disabled
      test "$(systemctl is-active holdfast)" != activating
      rm /etc/systemd/system/holdfast.service.d/broken.conf
    host: vault2
  - play: grow
  - shell: systemctl is-enabled holdfast
    host: vault2
    prints: enabled
