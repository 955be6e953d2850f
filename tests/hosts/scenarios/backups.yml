# SPDX-License-Identifier: GPL-3.0-or-later
---
about: snapshots arrive in S3 across a failover, a drill proves them, and the cluster comes back from S3 after all its
  hosts are lost; the hosts and the controller are hardened
outage: .inf
steps:
  - controller: first
    hardened: true
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
    traits: [fips, directory, noexec, umask]
  - shell: |
      python3 -c 'import hashlib; hashlib.md5()' 2>&1 | grep -c '^ValueError'
      id -u holdfast-snapshot
      getent passwd | grep -c holdfast
      for place in /tmp /var/tmp; do cp /bin/true $place && ! $place/true 2>/dev/null && echo noexec; done
      umask
    host: all
    prints: ^1\n70002\n0\nnoexec\nnoexec\n0077\n$
  - shell: umask 022 && mkdir -p /var/lib/prometheus/node-exporter
    host: all
  - variables: {holdfast_environment: {TZ: UTC}}  # The unit holds a hash of the environment.
  - schedule: 30
    keep: 2
  - play: build
  - play: build
    changed: 0
    prints: "^(?!.*WARNING: no snapshot)"
  - snapshots: 3
    kept: 2
    failover: true
  - play: unseal
  - shell: su nobody -s /bin/sh -c 'cat /var/lib/prometheus/node-exporter/*.prom'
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
    fails: ^(?!.*(none of this|snapshots go to)).*rclone cannot write.*this run has failed on vault
  - shell: sleep 60
  - play: status
    fails: rclone cannot write
  - schedule: 3600
    keep: 0
  - shell: cp .holdfast/production/secrets/init.json wrong.json
  - play: rekey
  - play: drill
    prints: passed
  - play: drill
    variables: {holdfast_restore_shares_file: wrong.json}
    fails: keys
  - damage: 2000
  - play: drill
    fails: is damaged
  - schedule: 30
    keep: 2
  - play: snapshot_schedule
  - expire_job_tokens: production
  - shell: sleep 61
  - play: status
    fails: no snapshot has been stored.*holdfast.raft.snapshot_schedule
  - play: snapshot_schedule
  - snapshots: 1
    kept: 2
  - play: status
  - lose: vault1
  - lose: vault2
  - lose: vault3
  - shell: cd .holdfast/production && ls | grep -vx secrets | xargs rm -r
  - hosts: {vault1: trixie, vault2: bookworm, vault3: bookworm}
    traits: [fips, directory, noexec, umask]
  - play: rebuild
    variables: {holdfast_confirm: production}
  - snapshots: 1
    kept: 2
  - play: status
  - hosts: {vault4: trixie}
    traits: [fips, noexec, umask]
  - play: grow
  - play: shrink
    variables: {holdfast_remove: vault4}
    without: [vault4]
  - shell: ls -d /etc/holdfast-snapshot /var/lib/holdfast-snapshot /etc/systemd/system/holdfast* 2>/dev/null; id
      holdfast-snapshot || echo gone
    host: vault4
    prints: ^gone
  - members: [vault1, vault2, vault3]
  - play: snapshot_schedule
    variables: {holdfast_snapshot_schedule: {to: /srv/snapshots}}
    prints: is on the host's root file system
  - play: status
    fails: the snapshots go to /srv/snapshots
  - play: seal
  - play: snapshot_schedule
    prints: "WARNING: no snapshot was stored"
    unused: true
  - play: unseal
  - play: snapshot_schedule
    variables: {holdfast_snapshot_schedule: false}
  - play: status
    variables: {holdfast_snapshot_schedule: false}
  - play: clean
    variables: {holdfast_clean: production}
  - shell: ls .holdfast/production/old-keys
    prints: before-clean
