# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: "{{ _holdfast_node_work[holdfast_node_state] | default('Install, configure and start the server') }}"
  holdfast.raft.holdfast_node:
    way_back: "{{ holdfast_node_rollback | default(holdfast_node_way_back) }}"
    instance: >-
      {{ _holdfast_node_local.holdfast_node_instance | default(holdfast_node_instance) | default(omit, true) }}
    node_id: "{{ holdfast_node_id | default(inventory_hostname, true) }}"
    api_addr: >-
      {{ _holdfast_node_local.holdfast_node_api_addr | default(holdfast_node_api_addr)
         | default(ansible_host, true) | default(inventory_hostname, true) }}
    listen_address: >-
      {{ _holdfast_node_local.holdfast_node_listen_address | default(holdfast_node_listen_address)
      | default(omit, true) }}
    cluster_listen_address: >-
      {{ _holdfast_node_local.holdfast_node_cluster_listen_address | default(holdfast_node_cluster_listen_address)
      | default(omit, true) }}
    non_voter: "{{ _hf_non_voter | default(false) or holdfast_node_non_voter }}"
    archive: >-
      {{ [holdfast_node_archive, holdfast_release | default('', true)] | reject('in', ['', 'auto']) | first
      | default(omit, true) }}
    extras: "{{ holdfast_node_extras | holdfast.raft.names }}"
    python: "{{ _holdfast_node_local.holdfast_node_python | default(holdfast_node_python) | default(omit, true) }}"
    prefix: "{{ _holdfast_node_local.holdfast_node_prefix | default(holdfast_node_prefix) | default(omit, true) }}"
    config_dir: >-
      {{ _holdfast_node_local.holdfast_node_config_dir | default(holdfast_node_config_dir) | default(omit, true) }}
    data_dir: >-
      {{ _holdfast_node_local.holdfast_node_data_dir | default(holdfast_node_data_dir) | default(omit, true) }}
    run_dir: "{{ _holdfast_node_local.holdfast_node_run_dir | default(holdfast_node_run_dir) | default(omit, true) }}"
    log_dir: "{{ _holdfast_node_local.holdfast_node_log_dir | default(holdfast_node_log_dir) | default(omit, true) }}"
    create_user: "{{ _holdfast_node_local.holdfast_node_create_user | default(holdfast_node_create_user) }}"
    service_manager: >-
      {{ _holdfast_node_local.holdfast_node_service_manager | default(holdfast_node_service_manager)
      | default(omit, true) }}
    backup_id: "{{ _holdfast_node_backup_id | default(omit, true) }}"
    seen: "{{ _holdfast_node_seen | default(omit) if _holdfast_node_reuses_result | bool else omit }}"
    # make generate writes the lines below, for each option of the module that has no line above.
    state: "{{ holdfast_node_state | default(omit, true) }}"
    restart: "{{ holdfast_node_restart }}"
    cluster_addr: "{{ holdfast_node_cluster_addr | default(omit, true) }}"
    cluster_name: "{{ holdfast_node_cluster_name | default(omit, true) }}"
    remove_only: "{{ holdfast_node_remove_only | default(omit, true) }}"
    plugins: "{{ holdfast_node_plugins }}"
    archive_cache: "{{ holdfast_node_archive_cache | default(omit, true) }}"
    storage_path: "{{ holdfast_node_storage_path | default(omit, true) }}"
    unit: "{{ holdfast_node_unit | default(omit, true) }}"
    unit_settings: "{{ holdfast_node_unit_settings }}"
    user: "{{ holdfast_node_user | default(omit, true) }}"
    group: "{{ holdfast_node_group | default(omit, true) }}"
    tls_cert_src: "{{ holdfast_node_tls_cert_src | default(omit, true) }}"
    tls_key_src: "{{ holdfast_node_tls_key_src | default(omit, true) }}"
    tls_ca_src: "{{ holdfast_node_tls_ca_src | default(omit, true) }}"
    tls_min_version: "{{ holdfast_node_tls_min_version | default(omit, true) }}"
    log_level: "{{ holdfast_node_log_level | default(omit, true) }}"
    log_format: "{{ holdfast_node_log_format | default(omit, true) }}"
    settings: "{{ holdfast_node_settings }}"
    hcl: "{{ holdfast_node_hcl | default(omit, true) }}"
    storage: "{{ holdfast_node_storage | default(omit, true) }}"
    storage_settings: "{{ holdfast_node_storage_settings }}"
    postgresql_url: "{{ holdfast_node_postgresql_url | default(omit, true) }}"
    postgresql_table: "{{ holdfast_node_postgresql_table | default(omit, true) }}"
    ha_storage_settings: "{{ holdfast_node_ha_storage_settings }}"
    listener_settings: "{{ holdfast_node_listener_settings }}"
    retry_join: "{{ holdfast_node_retry_join }}"
    service_environment: "{{ holdfast_node_service_environment }}"
    seal: "{{ holdfast_node_seal }}"
    seal_key_src: "{{ holdfast_node_seal_key_src | default(omit, true) }}"
    previous_seal_key_src: "{{ holdfast_node_previous_seal_key_src | default(omit, true) }}"
    audit: "{{ holdfast_node_audit }}"
    audit_log_days: "{{ omit if holdfast_node_audit_log_days in ['', none] else holdfast_node_audit_log_days }}"
  register: _holdfast_node_seen
  become: "{{ _holdfast_node_local.holdfast_node_become | default(holdfast_node_become) | holdfast.raft.flag(false) }}"
  vars:
    _holdfast_node_local: "{{ lookup('holdfast.raft.local_defaults') }}"
    # Only the collection's playbooks know that nothing has touched the host since the last result. Their plays define
    # _hf_member, also for the user's tasks in holdfast_before_host and holdfast_after_host.
    _holdfast_node_reuses_result: "{{ _holdfast_node_is_users_call is undefined and _hf_member is defined }}"
