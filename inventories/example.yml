# SPDX-License-Identifier: GPL-3.0-or-later
# Real hosts: the group holdfast is the wanted membership. Copy this and change names and addresses.
# SSH's keepalive belongs in ansible.cfg: see "A host that cannot be reached" in docs/operate/playbooks.md.
---
all:
  children:
    holdfast:
      vars: &cluster
        ansible_user: admin
        ansible_become: true
        holdfast_cluster_name: production
        # On the controller (all of it is ~/.holdfast/production by default): keep it backed up and private.
        holdfast_home: "{{ lookup('ansible.builtin.env', 'HOME') }}/.holdfast/production"
        holdfast_node_api_addr: "https://{{ ansible_host }}:8200"
        holdfast_node_cluster_addr: "https://{{ ansible_host }}:8201"
        # OpenBao or Vault instead of the holdfast server. The version is an example: see docs/start/releases.md for
        # the newest patch release.
        # holdfast_release: openbao 2.7.4
        # New servers may also search for the cluster (see docs/reference/auto-join.md):
        # holdfast_auto_join: provider=dns host=vault.example
        # The data may be in a database instead of on the servers (see docs/reference/storage.md):
        # holdfast_storage: postgresql
        # holdfast_postgresql_url: "{{ vaulted_postgresql_url }}"
        # An air-gapped controller takes a ready archive, made with `make dist` elsewhere:
        # holdfast_node_archive: /srv/holdfast-node-0.1.0-1234abcd.tar
      hosts:
        vault1: {ansible_host: 192.0.2.11}
        vault2: {ansible_host: 192.0.2.12}
        vault3: {ansible_host: 192.0.2.13}
    # shrink removes, stops and wipes these hosts. It needs the cluster's variables for that.
    holdfast_retired:
      vars: *cluster
      hosts: {}
