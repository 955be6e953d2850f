# SPDX-License-Identifier: GPL-3.0-or-later
---
about: with firewalld and ufw, a closed port is named, and the rules follow the cluster from build to clean, next to an
  administrator's own
outage: .inf
steps:
  - release: live
  - hosts: {vault1: bullseye+firewalls, vault2: bullseye+firewalls}
  - shell: &names |
      ip address add 2001:db8::$(hostname | tr -d a-z)/64 dev host0 nodad
      for n in 1 2 3; do printf '192.0.2.1%s vault%s.test\n2001:db8::%s vault%s.test\n' $n $n $n $n; done >> /etc/hosts
    host: all
  - shell: |
      set -e
      firewall-offline-cmd --zone=internal --add-interface=host0
      firewall-offline-cmd --zone=internal --add-port=8200/tcp
      firewall-offline-cmd --zone=work --add-source=192.0.2.13
      firewall-offline-cmd --zone=work \
        --add-rich-rule='rule family=ipv4 source address=192.0.2.13 port port=8201 protocol=tcp accept'
      systemctl enable --now firewalld
      echo 'firewall-cmd --list-all-zones; firewall-cmd --permanent --list-all-zones' > /root/rules
      sh /root/rules > /root/before
    host: vault1
  - shell: |
      set -e
      ufw allow 22/tcp && ufw allow 8200/tcp comment mine && ufw logging off && ufw --force enable
      echo 'ufw status' > /root/rules
      sh /root/rules > /root/before
    host: vault2
  - play: build
    variables: {holdfast_firewall: false}
    fails: >-
      vault1 cannot reach vault2 on port 8201 .* ufw allow from 192.0.2.11 to any port 8201 proto tcp.*vault2
      cannot reach vault1 on port 8201 .* firewall-cmd --zone=internal --add-rich-rule
    changed: 0
    unused: true
  - variables: {holdfast_node_cluster_addr: "https://{{ inventory_hostname }}.test:8201"}
  - check: build
    prints: '\+ufw: 8201/tcp from 2001:db8::1'
  - shell: &unchanged sh /root/rules | diff /root/before - && test ! -e /var/lib/holdfast-firewall
    host: all
  - play: build
  - hosts: {vault3: trixie+firewalls}
  - shell: *names
    host: vault3
  - shell: |
      set -e
      systemctl enable --now firewalld
      echo 'firewall-cmd --list-all-zones; firewall-cmd --permanent --list-all-zones' > /root/rules
      sh /root/rules > /root/before
    host: vault3
  - play: grow
    variables: {holdfast_firewall: false}
    fails: "controller cannot reach .* on vault3: firewall-cmd --add-port=8200/tcp"
    without: [vault3]
  - play: grow
  - shell: firewall-cmd --reload && firewall-cmd --zone=internal --list-rich-rules
    host: vault1
    prints: address="2001:db8::3" port port="8201"
  - shell: "! timeout 3 bash -c ': < /dev/tcp/192.0.2.13/8201'"  # The controller is no member.
  - play: build
    changed: 0
  - members: [vault1, vault2]
  - play: shrink
  - shell: sh /root/rules | grep 8201 && ! sh /root/rules | grep 2001:db8::3
    host: all
  - shell: *unchanged
    host: vault3
  - shell: systemctl stop firewalld
    host: vault1
  - play: clean
    variables: {holdfast_clean: production}
  - shell: systemctl start firewalld
    host: vault1
  - shell: *unchanged
    host: all
