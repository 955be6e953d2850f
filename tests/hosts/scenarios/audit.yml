# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a cluster gets an audit log in a file and in the journal, the file is rotated, and the servers are restarted
outage: 1
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - variables:
      holdfast_audit:
        - {type: file, options: {file_path: /var/log/holdfast-audit/requests.log}}
        - {type: file, path: journal, options: {file_path: stdout}}
  - play: build
  - play: build
    changed: 0
  - shell: test $(stat -c %a /var/log/holdfast-audit/requests.log) = 600 && grep -q hmac-sha256 /var/log/holdfast-audit/requests.log
    host: all
  - shell: journalctl -u holdfast | grep -c hmac-sha256
    host: all
  - shell: logrotate --force /etc/logrotate.conf && grep -q hmac-sha256 /var/log/holdfast-audit/requests.log.1
    host: all
  - shell: timeout 30 sh -c 'until grep -qs hmac-sha256 /var/log/holdfast-audit/requests.log; do sleep 0.2; done'
    host: all
  - play: rolling_restart
