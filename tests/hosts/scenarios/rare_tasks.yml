# SPDX-License-Identifier: GPL-3.0-or-later
---
about: on IPv6 hosts, the manual's steps declare autopilot's settings, move the data, rename the cluster and require
  client certificates
outage: 5
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: trixie}
    ipv6: true
  - shell: install -d -m 777 /var/backups/holdfast
    host: all
  - variables:
      holdfast_pki_client_names: [controller]
      holdfast_snapshot_schedule: {to: /var/backups/holdfast}
      holdfast_config:
        - path: sys/storage/raft/autopilot/configuration
          data: {cleanup_dead_servers: true, dead_server_last_contact_threshold: 1h, min_quorum: 3}
  - play: build
    prints: cluster production is healthy
  - play: configure
    changed: 0

  # docs/operate/larger-disk.md. A file system in memory stands for the new disk.
  - shell: |
      set -e
      systemctl stop holdfast
      mv /var/lib/holdfast /var/lib/holdfast.old
      mkdir /var/lib/holdfast
      echo "tmpfs /var/lib/holdfast tmpfs defaults 0 0" >> /etc/fstab
      systemctl daemon-reload
      mount /var/lib/holdfast && cp -a /var/lib/holdfast.old/. /var/lib/holdfast/
    host: vault2
  - play: build
    prints: "is healthy, failure tolerance: 1"
  - shell: rm -r /var/lib/holdfast.old
    host: vault2
  - shell: systemctl stop holdfast && mkdir /srv/holdfast && mv /var/lib/holdfast/default /srv/holdfast/
    host: vault3
  - variables:
      holdfast_node_data_dir: "{{ '/srv/holdfast' if inventory_hostname == 'vault3' else '/var/lib/holdfast' }}"
  - play: build
    prints: "is healthy, failure tolerance: 1"

  # docs/operate/several-clusters.md
  - play: snapshot_schedule
    variables: {holdfast_snapshot_schedule: false}
    prints: removed the snapshot job
  - variables:
      holdfast_cluster_name: payments
      holdfast_home: ~/.holdfast/production
      holdfast_node_unit_settings: {RequiresMountsFor: /var/lib/holdfast}
  - play: build
    prints: cluster payments is healthy
    away: 1
  - shell: systemctl list-timers --all --no-legend 'holdfast*' | grep -o 'holdfast[^ ]*timer'
    host: all
    prints: \A\S*payments\S*\n\Z

  # docs/operate/tls-certificates.md. The test's own clients have no certificate.
  - export:
      BAO_CLIENT_CERT: .holdfast/production/pki/client-controller.pem
      BAO_CLIENT_KEY: .holdfast/production/pki/client-controller.key
  - variables:
      holdfast_snapshot_schedule: false
      holdfast_node_listener_settings:
        tls_require_and_verify_client_cert: true
        tls_client_ca_file: /etc/holdfast/default/ca.pem
  - play: build
    prints: cluster payments is healthy
    unused: true
  - shell: "! curl --silent --cacert .holdfast/production/pki/ca.pem 'https://[2001:db8::11]:8200/v1/sys/health'"
  - play: status
    unused: true
  - play: snapshot
    variables: {holdfast_snapshot_file: ~/payments.snap}
    unused: true
  - play: restore
    variables: {holdfast_snapshot_file: ~/payments.snap, holdfast_confirm: payments}
    unused: true
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_begin}
    unused: true
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_switch}
    unused: true
  - play: rotate_certificates
    variables: {holdfast_rotate: ca_finish}
    unused: true
  - play: status
    unused: true
  - variables: {holdfast_node_listener_settings: {}}
  - play: build
    outage: .inf
  - export: {}
  - play: clean
    variables: {holdfast_clean: payments}
