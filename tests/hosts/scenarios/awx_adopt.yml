# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the package of a single Vault is installed during a rolling restart, and does not restart the server itself; AWX
  jobs then write its inventory, and adopt it
layout: vault_package
outage: 120
steps:
  - hosts: {vault1: bookworm}
  - install: [vault1]
  # The package's script and needrestart would each restart the server.
  - shell: |
      set -e
      mkdir -p /var/tmp/deb/DEBIAN /var/tmp/deb/usr/bin && cd /var/tmp/deb
      cp /usr/bin/vault usr/bin/
      printf '%s\n' 'Package: vault' 'Version: 1.21.4-2' 'Architecture: all' 'Maintainer: test' 'Description: test' \
        > DEBIAN/control
      printf '#!/bin/sh\ndeb-systemd-invoke restart vault.service\n' > DEBIAN/postinst
      chmod 755 DEBIAN DEBIAN/postinst
      cd /srv/packages && dpkg-deb -Znone --build /var/tmp/deb vault.deb && rm -r /var/tmp/deb
      printf '\n%s\nFilename: ./vault.deb\nSize: %s\nSHA256: %s\n' "$(dpkg-deb --field vault.deb)" \
        "$(stat -c %s vault.deb)" "$(sha256sum < vault.deb | cut -c -64)" >> Packages
      echo '$nrconf{restart} = "a";' > /etc/needrestart/conf.d/automatic.conf
      systemctl show -p MainPID vault > /root/pid
    host: all
  - shell: |
      cat > package.yml <<'END'
      - ansible.builtin.apt: {name: vault=1.21.4-2, update_cache: true, policy_rc_d: 101}
        environment: {NEEDRESTART_SUSPEND: "1"}
        become: true
      - ansible.builtin.shell: systemctl show -p MainPID vault | cmp - /root/pid
        become: true
      END
  - play: rolling_restart
    variables: {holdfast_before_host: package.yml}
    away: 1
  - shell: |
      set -e
      dpkg-query --show vault
      test /usr/bin/vault -ef "/proc/$(systemctl show -P MainPID vault)/exe"
    host: all

  - volume: [init.json, ca.pem]
  - variables:
      holdfast_token_file: /var/lib/holdfast-controller/init.json
      holdfast_shares_file: /var/lib/holdfast-controller/init.json
      holdfast_ca_cert: /var/lib/holdfast-controller/ca.pem
      ansible_become_password: not needed  # The new inventory then has a file of secrets.
  - job: adopt
    answers: {holdfast_export_file: /var/lib/holdfast-controller/production.yml}
  - inventory: .holdfast/production.yml
  - job: adoption plan
    prints: no setting changes
  - job: adopt
    answers: {holdfast_confirm: production}
    prints: fewer than three voters
  - adopted: 1
