# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the life of a cluster of Vault (or OpenBao) on port 443, which gets a new version, grows, gets new
  certificates, shrinks, is restored and removed; then a rollback
outage: 20
default_timers: true
steps:
  - release: older
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - variables: {holdfast_node_api_addr: "https://{{ ansible_host }}:443"}
  - variables:
      holdfast_node_settings:
        disable_standby_reads: false  # OpenBao's standbys then need a reload.
        log_file: /var/log/server/current.log
        pid_file: /run/server/pid
        listener: {unix: {address: /run/server/api.sock}}
  - play: build
  - release: live
  - play: upgrade
    variables: {holdfast_snapshot_file: older.snap}
    away: 1
  - hosts: {vault4: trixie, vault5: bookworm}
  - play: grow
  - reboot: [vault5]
  - shell: >-
      systemctl start $(ls /etc | grep -x -e openbao -e vault) && test -s /run/server/pid -a -S /run/server/api.sock
      && test -s /var/log/server/current.log
    host: vault5
  - play: unseal
  - play: build
    changed: 0
  - shell: "systemctl show -p MainPID $(ls /etc | grep -x -e openbao -e vault) > /root/before"
    host: all
  - play: rotate_certificates
    variables: {holdfast_override: young_certificates}
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_begin}
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_switch}
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_finish}
  - shell: "systemctl show -p MainPID $(ls /etc | grep -x -e openbao -e vault) | cmp - /root/before"
    host: all
  - members: [vault1, vault2, vault3]
  - play: shrink
  - members: [vault1, vault2, vault3]  # The wiped hosts also leave the group of retired hosts.
  - play: snapshot
    variables: {holdfast_snapshot_file: newer.snap}
  - play: restore
    variables: {holdfast_snapshot_file: newer.snap}
  - play: decommission
    variables: {holdfast_confirm: production}
  - shell: >-
      ! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep -e openbao -e vault && ! id openbao && ! id vault
    host: all
  # The rollback: new servers of the older version, with what was saved before the upgrade.
  - release: older
  - play: build
  - shell: mv .holdfast/production/old-keys/*.keys.json keys.json
  - play: restore
    variables: {holdfast_snapshot_file: older.snap, holdfast_restore_shares_file: keys.json, holdfast_take_over: true}
    outage: 60
    unsealed: true
  - play: status
    changed: 0
  - take_over: [vault1, vault2, vault3]
