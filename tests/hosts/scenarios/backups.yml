# SPDX-License-Identifier: GPL-3.0-or-later
---
about: snapshots arrive in S3 across a failover, a drill proves them, and the cluster comes back from S3 after all its hosts are lost
outage: .inf
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - shell: mkdir -p /var/lib/prometheus/node-exporter
    host: all
  - schedule: 30
    keep: 2
  - play: build
  - play: build
    changed: 0
  - snapshots: 3
    kept: 2
    failover: true
  - play: unseal
  - shell: cat /var/lib/prometheus/node-exporter/*.prom
    host: all
    prints: 'stored_timestamp_seconds{cluster="production"} [1-9]'
  - shell: |
      journalctl --no-pager | grep -c s3-secret
      systemctl show holdfast-snapshot-production | grep -c s3-secret
      su nobody -s /bin/sh -c 'grep -rl s3-secret /etc /var/lib/holdfast-snapshot 2>/dev/null' | wc -l
    host: all
    prints: ^0\n0\n0\n$
  - schedule: 30
    keep: 2
    environment: {RCLONE_S3_ACCESS_KEY_ID: key-of-reader}
  - play: snapshot_schedule
    fails: "the snapshot job is installed, but fails: rclone cannot write to :s3:backups/production"
  - play: snapshot_schedule
    fails: rclone cannot write
  - schedule: 30
    keep: 2
  - play: snapshot_schedule
  - play: rekey
  - hosts: {vault4: trixie}
  - play: grow
  - play: shrink
    variables: {holdfast_remove: vault4}
    without: [vault4]
  - shell: ls -d /etc/holdfast-snapshot /var/lib/holdfast-snapshot /etc/systemd/system/holdfast* 2>/dev/null; id holdfast-snapshot || echo gone
    host: vault4
    prints: ^gone
  - members: [vault1, vault2, vault3]
  - play: snapshot_schedule
    variables: {holdfast_snapshot_schedule: false}
  - play: clean
    variables: {holdfast_clean: production}
  - shell: ls .holdfast/production/old-keys
    prints: before-clean
