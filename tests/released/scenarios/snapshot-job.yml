# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a snapshot job stores snapshots before and after a rebuild, and its host's files are copied to $RECORDING
outage: .inf
steps:
  - hosts: {vault1: bookworm}
  - variables:
      holdfast_snapshot_schedule: {to: /srv/snapshots, every: 1h, keep: 1}
      holdfast_node_cluster_addr: https://127.0.0.1:26081  # The check starts this server outside the test network.
  - play: build
    unused: true
  - play: snapshot
    variables: {holdfast_snapshot_file: kept.snap}
    unused: true
  - shell: systemctl stop holdfast && rm -r /var/lib/holdfast/default
    host: vault1
  - play: rebuild
    variables: {holdfast_snapshot_file: kept.snap, holdfast_confirm: production}
    unused: true
  - shell: systemctl start holdfast-snapshot-production && systemctl stop holdfast-snapshot-production.timer holdfast
    host: vault1
  - shell: |
      set -e
      cp .holdfast/production/secrets/init.json "$RECORDING"
      cd ../../machine-1/root
      cp -a --parents etc/holdfast-snapshot var/lib/holdfast-snapshot var/lib/holdfast srv/snapshots "$RECORDING"
      cp -a --parents etc/systemd/system/holdfast-snapshot* "$RECORDING"
      rm "$RECORDING/etc/holdfast-snapshot/production/job.pyz"  # A later version installs its own.
