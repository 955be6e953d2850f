# SPDX-License-Identifier: GPL-3.0-or-later
---
holdfast_cluster_name: production
holdfast_home: "{{ inventory_dir }}/../private"
holdfast_node_api_addr: "https://{{ ansible_host }}:8200"

# Without this line, the hosts get the holdfast server.
# The version is an example: see the collection's docs/start/releases.md for the newest patch release.
# holdfast_release: openbao 2.7.4
