# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a Vault or OpenBao from its release file gets routine work, grows, is restored and rebooted, gets new addresses,
  shrinks, recovers its quorum and is removed
outage: 20
steps:
  - release: live
  - hosts: {vault1: bookworm}
  - play: build
  - play: policies
  - play: configure
    variables:
      holdfast_config: [{path: sys/auth/people, data: {type: userpass}}]
  - play: export_config
    variables: {holdfast_export_file: config.yml}
  - shell: grep sys/auth/people config.yml
  - play: snapshot
    variables: {holdfast_snapshot_file: kept.snap}
  - play: recover_secrets
    variables:
      holdfast_snapshot_file: kept.snap
      holdfast_items: sys/policies/acl/holdfast-status
      holdfast_items_to: sys/policies/acl/copy
    prints: 1 missing, 1 recovered
  - play: renew_certificates
    variables: {holdfast_pki_valid_days: 800, holdfast_pki_renew_before_days: 400}
  - shell: openssl s_client -connect 192.0.2.11:8200 </dev/null | openssl x509 -noout -checkend 60000000
  - play: rotate_certificates
    variables: {holdfast_override: young_certificates}
  - shell: openssl s_client -connect 192.0.2.11:8200 </dev/null | openssl x509 -noout -checkend 60000000 || true
    prints: will expire
  - play: seal
  - play: unseal
    outage: .inf

  - hosts: {vault2: trixie, vault3: bookworm}
  - play: grow
  - play: build
    changed: 0
  - shell: |
      set -e
      name=$(ls /etc | grep -x -e openbao -e vault)
      test "$(systemctl is-enabled $name)" = enabled
      test "$(stat -c '%U %a' /var/lib/$name/default)" = "$name 700"
      test "$(stat -c '%U %G %a' /etc/$name/default/tls.key)" = "root $name 640"
      grep -q "(^$name)" /etc/needrestart/conf.d/$name.conf
      $(ls /opt/$name/current/bin) version
      systemd-analyze security --no-pager --threshold=15 $name
    host: all
    prints: v\d
  - play: restore
    variables: {holdfast_snapshot_file: kept.snap}
  - variables: {holdfast_node_settings: {default_lease_ttl: 24h}}
  - play: build
    away: 1
  - play: rolling_restart
    variables: {holdfast_reboot: true}
    away: 1

  # One host gets a new address, and then the API of all. Each refusal has the commands.
  - move: [vault3]
  - reboot: [vault3]
  - play: build
    fails: cannot change a member's cluster address
    unused: true
  - follow: shrink.* && .*build
  - move: [vault1, vault2, vault3]
    api_only: true
  - play: unseal
    fails: new API address for vault1, vault2, vault3.*holdfast_pki_subject_alt_names
    unused: true
  - variables: {holdfast_pki_subject_alt_names: ["IP:192.0.2.11", "IP:192.0.2.12", "IP:192.0.2.113"]}
  - follow: build -e holdfast_tls_server_name=localhost

  - play: shrink
    variables: {holdfast_remove: vault3}
    without: [vault3]
  - shell: >-
      ! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep -e openbao -e vault && ! id openbao && ! id vault
    host: vault3

  # One of the two voters is destroyed under load. The other recovers the cluster, and the bare host joins it.
  - lose: vault1
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: vault1, holdfast_override: fencing}
    outage: .inf
  - shell: |
      set -e
      name=$(ls /etc | grep -x -e holdfast -e openbao -e vault)
      test "$(systemctl is-enabled $name)" = enabled
      test -z "$(find /var/lib/$name/default ! -user $name)"
      ls /var/lib/$name/default
    host: vault2
    prints: before-recovery-
  - members: [vault2, vault3]
  - members: [vault2, vault3]  # The lost host also leaves the group of retired hosts.
  - move: [vault2]  # The other voter has no quorum alone.
  - reboot: [vault2]
  - play: build
    fails: cannot change a member's cluster address
    unused: true
  - follow: recover_quorum
  - play: clean
    variables: {holdfast_clean: production, holdfast_release: ""}
  - shell: >-
      ! ls -d /etc/* /opt/* /var/lib/* /etc/systemd/system/* | grep -e openbao -e vault && ! id openbao && ! id vault
    host: all
