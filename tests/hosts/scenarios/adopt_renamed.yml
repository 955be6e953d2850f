# SPDX-License-Identifier: GPL-3.0-or-later
---
about: an OpenBao with its own unit name, a configuration in JSON, two listeners, drop-ins and the check of file
  permissions is adopted and given back
layout: renamed
outage: 20
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - install: [vault1, vault2, vault3]
  - play: adopt
    variables: {holdfast_export_file: production.yml}
  - inventory: production.yml
  - play: adopt
    variables: {holdfast_confirm: production, holdfast_accept_differences: disable_standby_reads}
    away: 1
  - adopted: 3
  # The second listener serves, and the backup still depends on the running server.
  - shell: |
      set -e
      /usr/local/bin/bao status -address=http://127.0.0.1:8200
      systemctl is-active bao-backup.timer
      systemctl show -P RequiredBy bao
    host: all
    prints: bao-backup\.service
  # The settings of both drop-ins apply, but not the old command.
  - shell: |
      set -e
      grep -qz VAULT_ENABLE_FILE_PERMISSIONS_CHECK=true /proc/$(systemctl show -P MainPID bao)/environ
      systemctl show -P SystemCallFilter bao | grep -w read | grep -qvw keyctl
      systemctl show -P ExecStart bao
    host: all
    prints: -config=/etc/openbao-managed/
  - play: build
    changed: 0

  - play: adopt
    variables: {holdfast_confirm: production, holdfast_undo_adoption: true}
    away: 1
  - adopted: 0
  - unchanged: all
