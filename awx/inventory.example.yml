# SPDX-License-Identifier: GPL-3.0-or-later
# Copy this to inventory.yml. holdfast_home is on the volume that is mounted into the jobs' containers.
# Keep all variables in the cluster's group: AWX keeps those of the group `all` after you delete them here.
---
all:
  children:
    holdfast:
      vars: &cluster
        holdfast_cluster_name: production
        holdfast_home: /var/lib/holdfast-controller/production
        holdfast_node_api_addr: "https://{{ ansible_host }}:8200"
        ansible_become: true
        # End a task whose host has been silent for 20 seconds. If you have ssh_extra_args elsewhere, move this there.
        ansible_ssh_extra_args: -o ServerAliveInterval=5
      hosts:
        vault1: {ansible_host: 192.0.2.11}
        vault2: {ansible_host: 192.0.2.12}
        vault3: {ansible_host: 192.0.2.13}
    holdfast_retired:  # for hosts that leave the cluster
      vars: *cluster
