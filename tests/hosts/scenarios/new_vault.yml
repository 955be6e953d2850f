# SPDX-License-Identifier: GPL-3.0-or-later
---
about: bare hosts become a cluster of Vault (or OpenBao) from its release file; it is restarted, rebooted, made smaller
  and removed
outage: 20
steps:
  - release: live
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - play: build
    changed: 0
  - shell: |
      set -e
      name=$(ls /etc | grep -x -e openbao -e vault)
      test "$(systemctl is-enabled $name)" = enabled
      test "$(stat -c '%U %a' /var/lib/$name/default)" = "$name 700"
      test "$(stat -c '%U %G %a' /etc/$name/default/tls.key)" = "root $name 640"
      grep -q "(^$name)" /etc/needrestart/conf.d/$name.conf
      $(ls /opt/$name/current/bin) version
      systemd-analyze security --no-pager --threshold=15 $name
    host: all
    prints: v\d
  - variables: {holdfast_node_settings: {default_lease_ttl: 24h}}
  - play: build
    away: 1
  - play: rolling_restart
    variables: {holdfast_reboot: true}
    away: 1
  - play: shrink
    variables: {holdfast_remove: vault3}
    without: [vault3]
  - shell: >-
      ! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep -e openbao -e vault && ! id openbao && ! id vault
    host: vault3
  - members: [vault1, vault2]
  - play: clean
    variables: {holdfast_clean: production, holdfast_release: ""}
  - shell: >-
      ! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep -e openbao -e vault && ! id openbao && ! id vault
    host: all
