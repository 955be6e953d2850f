# SPDX-License-Identifier: GPL-3.0-or-later
---
# The options of the module holdfast_node; meta/argument_specs.yml says what they mean.
holdfast_node_id: "{{ inventory_hostname }}"
holdfast_node_api_addr: "{{ ansible_host | default(inventory_hostname) }}"
holdfast_node_extras: "{{ holdfast_extras | default([], true) }}"
holdfast_node_plugins: "{{ holdfast_plugins | default([], true) }}"
holdfast_node_storage: "{{ holdfast_storage | default('raft', true) }}"
holdfast_node_postgresql_url: "{{ holdfast_postgresql_url | default('', true) }}"
holdfast_node_postgresql_table: "{{ holdfast_postgresql_table | default('openbao_kv_store', true) }}"
holdfast_node_retry_join: "{{ holdfast_retry_join | default([], true) }}"
holdfast_node_service_environment: "{{ holdfast_environment | default({}, true) }}"
holdfast_node_seal: "{{ holdfast_seal | default({}, true) }}"
holdfast_node_audit: "{{ holdfast_audit | default([], true) }}"
holdfast_node_become: true
# These are templates, so that the role can tell them from an empty value of yours, which removes a setting.
holdfast_node_settings: "{{ {} }}"
holdfast_node_listener_settings: "{{ {} }}"
holdfast_node_storage_settings: "{{ {} }}"
holdfast_node_ha_storage_settings: "{{ {} }}"
holdfast_node_unit_settings: "{{ {} }}"
holdfast_node_hcl: "{{ '' }}"
holdfast_node_listen_address: "{{ '' }}"
holdfast_node_cluster_listen_address: "{{ '' }}"
holdfast_node_non_voter: "{{ false }}"
# make generate writes the lines below, for each option of the module that has no line above.
holdfast_node_state: present
holdfast_node_restart: false
holdfast_node_way_back: true
holdfast_node_instance: default
holdfast_node_cluster_addr: ""
holdfast_node_cluster_name: holdfast
holdfast_node_remove_only: any
holdfast_node_archive: auto
holdfast_node_archive_cache: ~/.cache/holdfast
holdfast_node_python: python3
holdfast_node_prefix: /opt/holdfast
holdfast_node_config_dir: /etc/holdfast
holdfast_node_data_dir: /var/lib/holdfast
holdfast_node_storage_path: ""
holdfast_node_unit: ""
holdfast_node_run_dir: /run/holdfast
holdfast_node_log_dir: /var/log/holdfast
holdfast_node_user: holdfast
holdfast_node_group: ""
holdfast_node_create_user: true
holdfast_node_tls_cert_src: ""
holdfast_node_tls_key_src: ""
holdfast_node_tls_ca_src: ""
holdfast_node_tls_min_version: tls13
holdfast_node_log_level: info
holdfast_node_log_format: json
holdfast_node_seal_key_src: ""
holdfast_node_previous_seal_key_src: ""
holdfast_node_audit_log_days: -1
holdfast_node_service_manager: auto
