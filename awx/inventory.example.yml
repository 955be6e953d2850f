# SPDX-License-Identifier: GPL-3.0-or-later
# Source this from the AWX project. Jobs run in containers that are thrown away, so holdfast_home is a path that is mounted into the
# execution environment. The unseal keys may be there too, or behind a program.
---
all:
  children:
    holdfast:
      vars:
        holdfast_cluster_name: production
        holdfast_home: /var/lib/holdfast-controller/production
        holdfast_shares_command: [/usr/local/bin/holdfast-custody, production]
        holdfast_node_api_addr: "https://{{ ansible_host }}:8200"
        ansible_become: true
      hosts:
        vault1: {ansible_host: 192.0.2.11}
        vault2: {ansible_host: 192.0.2.12}
        vault3: {ansible_host: 192.0.2.13}
