# SPDX-License-Identifier: GPL-3.0-or-later
---
members: "{{ hostvars | holdfast.raft.members(groups.holdfast) }}"
member_urls: "{{ members | items2dict(key_name='node_id', value_name='url') }}"
snapshot_file: "{{ holdfast_home }}/cluster.snap"

# With this variable, the modules run on the controller and share these options.
holdfast_api:
  url: "{{ members | map(attribute='url') | list }}"
  ca_cert: "{{ holdfast_pki_dir }}/ca.pem"
  shares_file: "{{ holdfast_home }}/secrets/init.json"
  token_file: "{{ holdfast_home }}/secrets/init.json"

# The role holdfast_pki writes the certificates, and the role holdfast_node installs them.
holdfast_pki_dir: "{{ holdfast_home }}/pki"
holdfast_node_tls_ca_src: "{{ holdfast_pki_dir }}/ca.pem"
holdfast_node_tls_cert_src: "{{ holdfast_pki_dir }}/{{ inventory_hostname }}.pem"
holdfast_node_tls_key_src: "{{ holdfast_pki_dir }}/{{ inventory_hostname }}.key"
holdfast_node_cluster_name: "{{ holdfast_cluster_name }}"
