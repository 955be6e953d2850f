# SPDX-License-Identifier: GPL-3.0-or-later
---
all:
  vars:
    ansible_user: admin

holdfast:
  hosts:
    vault1: {ansible_host: 192.0.2.11}
    vault2: {ansible_host: 192.0.2.12}
    vault3: {ansible_host: 192.0.2.13}

# The playbook shrink removes and wipes these hosts.
holdfast_retired:
  hosts: {}

# Both groups need the variables in group_vars/cluster.yml.
cluster:
  children:
    holdfast:
    holdfast_retired:

web:
  hosts:
    web1: {ansible_host: 192.0.2.14}
