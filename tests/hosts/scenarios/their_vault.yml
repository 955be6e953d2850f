# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a cluster of Vault that others have installed is restarted, rebooted, sealed, saved and made smaller, and keeps
  all its files
service: vault
outage: 20
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: vault.yml
  - variables:
      holdfast_service: vault
      holdfast_ca_cert: "{{ lookup('env', 'HOME') }}/ca.pem"
      holdfast_token_file: ~/init.json
      holdfast_shares_file: ~/init.json
  - shell: |
      cat > /root/theirs <<'END'
      find /etc /opt /usr/bin/vault /usr/lib/systemd /usr/local -path /opt/vault/data -prune -o \
        '(' -type f -exec sha256sum {} + ')' -o -printf '%p %l %u %m\n' | sort
      END
      sh /root/theirs > /root/before
      grep -q /etc/vault.d/vault.hcl /root/before
      systemctl show -p MainPID vault > /root/pid
    host: all
  - play: status
    changed: 0
  - play: build
    fails: nothing was changed
    changed: 0
  - play: grow
    fails: nothing was changed
    changed: 0
  - play: upgrade
    fails: nothing was changed
    changed: 0
  - play: clean
    variables: {holdfast_clean: production}
    fails: nothing was changed
    changed: 0
  - shell: systemctl show -p MainPID vault | cmp - /root/pid
    host: all
  - play: rolling_restart
    away: 1
  - shell: "! systemctl show -p MainPID vault | cmp -s - /root/pid"
    host: all
  - play: rolling_restart
    kills: true
    fails: nothing more was restarted
    outage: 60
  - play: unseal
  - play: rolling_restart
    variables: {holdfast_reboot: true}
    away: 1
  - play: snapshot
  - play: seal
  - play: unseal
    outage: 60
    unsealed: true
  - shell: sh /root/theirs | diff /root/before -
    host: all
  - play: shrink
    variables: {holdfast_remove: vault3}
    without: [vault3]
  - shell: |
      set -e
      test "$(systemctl is-enabled vault)" = disabled
      test "$(systemctl is-active vault)" = inactive
      test -s /opt/vault/data/vault.db
      test "$(sh /root/theirs | diff /root/before - | grep '^[<>].*vault')" \
        = "$(grep wants/vault.service /root/before | sed 's/^/< /')"
    host: vault3
  - members: [vault1, vault2]
  - play: status
    changed: 0
