# SPDX-License-Identifier: GPL-3.0-or-later
---
about: status names a required unit that keeps systemd from starting the server
outage: 1
steps:
  - hosts: {vault1: bookworm}
  - play: build
  - shell: |
      cd /etc/systemd/system && mkdir -p holdfast.service.d
      printf '%s\n' '[Unit]' 'Requires=a\x2db.target' > holdfast.service.d/needs.conf
      printf '%s\n' '[Unit]' 'Requires=consul.service' > 'a\x2db.target'
      systemctl daemon-reload && ! systemctl restart holdfast
    host: vault1
  - play: status
    fails: Requires=consul.service, which does not exist
  - shell: |
      printf '%s\n' '[Service]' 'ExecStart=sleep infinity' > /usr/lib/systemd/system/consul.service
      systemctl mask consul && ! systemctl restart holdfast
    host: vault1
  - play: status
    fails: Requires=consul.service, which is masked
  - shell: systemctl unmask consul.service && systemctl start holdfast
    host: vault1
  - play: status
    prints: is healthy
