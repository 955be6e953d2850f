# SPDX-License-Identifier: GPL-3.0-or-later
---
# This folder is beside the inventory, because an imported playbook does not see group_vars beside site.yml.
holdfast_cluster_name: production
holdfast_node_api_addr: "https://{{ ansible_host }}:8200"

# Without this line, the hosts get the holdfast server.
# The version is an example: see the collection's docs/start/releases.md for the newest patch release.
# holdfast_release: openbao 2.7.4

# In an imported playbook, playbook_dir is inside the installed collection. So paths start at inventory_dir, or at the
# repository's root, which AWX jobs find too.
holdfast_home: "{{ inventory_dir }}/../private"

holdfast_config:
  - path: sys/mounts/secret
    data:
      type: kv-v2
  - path: sys/policies/acl/web
    data:
      policy: "{{ lookup('ansible.builtin.file', inventory_dir | holdfast.raft.repository ~ '/policies/web.hcl') }}"
  - path: sys/auth/approle
    data:
      type: approle
  - path: auth/approle/role/web
    data:
      token_policies: [web]
      token_ttl: 1h
  - path: secret/data/web/database
    create_only:
      data:
        password: change-me
