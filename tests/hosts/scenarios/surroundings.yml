# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the data have a disk of their own, a link leads to the configuration, paths are hidden from the server, and its
  Python changes with a reboot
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
