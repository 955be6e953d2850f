# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a cluster that the previous release built is upgraded, rolled back with that release, upgraded for good, and
  restored from an old snapshot
outage: 1
steps:
  - release: previous
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - variables:
      holdfast_audit: [{type: file, options: {file_path: /var/log/holdfast-audit/requests.log}}]
  - schedule: 30
    keep: 0
  - play: build
  - play: snapshot
    variables: {holdfast_snapshot_file: previous.snap}
  # Soon after a release, the checkout has the same version, or even the same server. `next` always differs.
  - release: next
  - play: status
    prints: &previous_version '(True True \S*0\.11\.0 .*){3}'
  - play: upgrade
    away: 1
  - shell: cat /etc/holdfast/default/turn  # The restart lock was taken over SSH, with sudo.
    host: vault1  # It led, being the first that was built.
    prints: restarts vault\d, since
  - shell: &is_next grep -c 'the next release' /opt/holdfast/current/lib/*/site-packages/holdfast/cli/server.py || true
    host: all
    prints: ^1$
  - play: status
    prints: &any_version '(True True \d.*){3}'
  - snapshots: 1
    kept: 99
  - release: previous
  - play: upgrade
    away: 1
  - shell: *is_next
    host: all
    prints: ^0$
  - play: status
    prints: *previous_version
  - snapshots: 1
    kept: 99
  - release: next
  - play: upgrade
    variables: {holdfast_finish_upgrade: true}
    away: 1
  - play: build
  - play: build
    changed: 0
  - play: restore
    variables: {holdfast_snapshot_file: previous.snap}
    outage: 10
  - shell: *is_next
    host: all
    prints: ^1$
  - play: status
    prints: *any_version
