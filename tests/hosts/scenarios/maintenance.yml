# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a cluster with a late host lives a quiet month, gets a library update, new certificates, audit logs, reboots and
  auto-unseal, and is removed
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
    prints: the memory of keys is locked
  - shell: systemd-analyze security --no-pager --threshold=15 holdfast  # at most 1.5 of 10
    host: all
  - shell: rm /etc/systemd/system/holdfast.service.d/late.conf && systemctl daemon-reload
    host: vault2

  - include: shared/month

  # After a reboot of all hosts, holdfast serves as soon as it is unsealed.
  - reboot: [vault1, vault2, vault3]
  - play: unseal
    outage: 2
    unsealed: true

  # An update of a system library, after which needrestart restarts what uses it, restarts and seals no server.
  - shell: systemctl show -p MainPID holdfast > /root/before
    host: all
  - shell: NEEDRESTART_MODE=a apt-get install --reinstall --yes /srv/libssl3.deb 2>&1
    host: all
    prints: deferred[^/]*holdfast.service
  - shell: systemctl show -p MainPID holdfast | cmp - /root/before
    host: all
  - play: status

  # Certificates and log level change, and then the CA is replaced, without a restart.
  - shell: systemctl show -p MainPID holdfast > /root/before
    host: all
  - shell: cp .holdfast/production/pki/vault1.pem before.pem
  - play: build
    variables: {holdfast_pki_valid_days: 400, holdfast_pki_renew_before_days: 366, holdfast_node_log_level: debug}
  - shell: grep -q 'log_level = "debug"' /etc/holdfast/default/holdfast.hcl
    host: all
  - shell: systemctl show -p MainPID holdfast | cmp - /root/before
    host: all
  - shell: "! cmp -s .holdfast/production/pki/vault1.pem before.pem"
  - play: build
    variables: {holdfast_node_log_level: debug}
    changed: 0
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_begin}
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_switch}
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_finish}
  - shell: test $(grep -c BEGIN .holdfast/production/pki/ca.pem) = 1
  - shell: systemctl show -p MainPID holdfast | cmp - /root/before
    host: all
  - play: build
    changed: 0

  # The cluster gets an audit log in a file and in the journal, and the file is rotated.
  - variables:
      holdfast_audit:
        - {type: file, path: month, options: {file_path: /var/log/cluster-audit/requests.log}}
        - {type: file, options: {file_path: /var/log/holdfast-audit/requests.log}}
        - {type: file, path: journal, options: {file_path: stdout}}
  - play: build
  - play: build
    changed: 0
  - shell: test $(stat -c %a /var/log/holdfast-audit/requests.log) = 600 && grep -q hmac-sha256
      /var/log/holdfast-audit/requests.log
    host: all
  - shell: journalctl -u holdfast | grep -c hmac-sha256
    host: all
  - shell: logrotate --force /etc/logrotate.conf && grep -q hmac-sha256 /var/log/holdfast-audit/requests.log.1
    host: all
  - shell: timeout 30 sh -c 'until grep -qs hmac-sha256 /var/log/holdfast-audit/requests.log; do sleep 0.2; done'
    host: all

  # All servers are restarted, and all hosts rebooted, one by one.
  - shell: systemctl show -p MainPID holdfast > /root/before
    host: all
  - play: rolling_restart
  - shell: "! systemctl show -p MainPID holdfast | cmp -s - /root/before"
    host: all
  - play: rolling_restart
    variables: {holdfast_reboot: true}
  - play: build
    changed: 0

  # The cluster gets auto-unseal, all hosts are rebooted at once, and nobody unseals a server.
  - variables: {holdfast_seal: {static: {}}}
  - play: build
    away: 1
  - check: restore  # It would refuse a snapshot with the old seal.
    variables: {holdfast_restore_from: latest}
  - shell: test "$(stat -c '%U %a' /etc/holdfast/default/holdfast.hcl)" = "holdfast 600"
    host: all
  - reboot: [vault1, vault2, vault3]
  - play: unseal  # gives no share, and waits until they serve
    outage: 60
  - play: rekey
  - play: rolling_restart
    variables: {holdfast_reboot: true}
    away: 1
  - play: build
    changed: 0

  - play: clean
    variables: {holdfast_clean: production}
  - shell: "! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep holdfast && ! id holdfast"
    host: vault1
