# SPDX-License-Identifier: GPL-3.0-or-later
---
all:
  vars:
    ansible_user: admin

# To add a server, list it here and run cluster.yml.
holdfast:
  hosts:
    vault1: {ansible_host: 192.0.2.11}
    vault2: {ansible_host: 192.0.2.12}
    vault3: {ansible_host: 192.0.2.13}

# To remove a server and its data, move it here and run shrink.yml.
holdfast_retired:
  hosts: {}
