# SPDX-License-Identifier: GPL-3.0-or-later
---
# An ordinary month of the hosts vault1 to vault3, with unseal keys, an audit file and a schedule, but no root token.
steps:
  - variables:
      ansible_python_interpreter: auto_silent  # Ansible's own warning is not the subject.
      holdfast_audit: [{type: file, path: month, options: {file_path: /var/log/cluster-audit/requests.log}}]
  - schedule: 3600
    keep: 3
  - play: build
  - quiet: true
  - play: policies
  - revoke_root_token: [holdfast-members, holdfast-snapshot, holdfast-upgrade, holdfast-status]
  - play: build  # It writes the new token's source into the file env, and says how to load that.
    allows: '"next:'

  - play: build
    changed: 0
  - play: status
    changed: 0
  - play: snapshot
  - reboot: [vault1]  # It leads, being the first that was built.
  - play: unseal
  - reboot: [vault3]
  - play: build
  - reboot: [vault1, vault2, vault3]
  - play: unseal
    outage: 60
    unsealed: true
  - play: unseal
    changed: 0
  - play: build
    changed: 0
  - play: rolling_restart
    away: 1
    allows: restarted vault\d, vault\d, vault\d

  - hosts: {vault4: bookworm, vault5: bookworm}
  - play: grow
  - play: status
    changed: 0
  - members: [vault1, vault2, vault3]
  - play: shrink
  - members: [vault1, vault2, vault3]  # The wiped hosts also leave the group of retired hosts.

  # A lost host is replaced under its old name, as the manual describes.
  - lose: vault3
  - play: shrink
    variables: {holdfast_remove: vault3}
    without: [vault3]
    outage: 30
    allows: vault3|the cluster has (2|two) voters|"next:"
  - hosts: {vault3: bookworm}
  - play: build
  - shell: systemctl is-active holdfast-snapshot-production.timer
    host: all
  - play: build
    changed: 0
  - play: status
    changed: 0
  - take_over: [vault1, vault2, vault3]
  - quiet: false
  - replace_root_token: true
