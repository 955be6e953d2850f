# SPDX-License-Identifier: GPL-3.0-or-later
---
about: one host has its own disk, links, hidden paths, a changing Python and required units, and on a second one another
  program has the port or the unit
outage: 1
steps:
  - hosts: {vault1: bookworm}
  - shell: |
      set -e
      mkdir -p /srv/disk/lost+found /srv/etc /var/lib/holdfast
      ln -s /srv/etc /etc/holdfast
      ln -s /usr/bin/python3 /root/python3
      echo '/srv/disk /var/lib/holdfast none bind' >> /etc/fstab
      systemctl daemon-reload
      mount /var/lib/holdfast
    host: vault1
  - play: build
  - play: build
    variables: {holdfast_node_python: /root/python3}
    fails: holdfast_node_python. /root/python3 is hidden from the server .* Nothing was changed
    changed: 0
  - play: build
    variables: {holdfast_node_data_dir: /home/vault/data, holdfast_node_settings: {pid_file: /run/holdfast.pid}}
    fails: holdfast_node_data_dir. /home/vault/data/default is hidden from the server
    changed: 0
  # What an upgrade of the system does to an installation: systemd starts the server again and again.
  - shell: mv /opt/holdfast/current/lib/python3.* /opt/holdfast/current/lib/python3.9
    host: vault1
  - reboot: [vault1]
  - play: build
    outage: 300
  - play: build
    changed: 0

  # status names a required unit that keeps systemd from starting the server.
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
  - shell: rm /etc/systemd/system/holdfast.service.d/needs.conf && systemctl daemon-reload
    host: vault1

  # A host on which another program has the port or the unit is left as it is. A failed start is not tried again.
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

  - play: clean
    variables: {holdfast_clean: production}
  - shell: |
      set -e
      test "$(ls -A /var/lib/holdfast)" = lost+found
      test -L /etc/holdfast
      test -z "$(ls -A /srv/etc)"
      test ! -e /opt/holdfast
      ! id holdfast
    host: vault1
