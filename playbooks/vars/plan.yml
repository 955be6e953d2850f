# SPDX-License-Identifier: GPL-3.0-or-later
---
# The variables that modules and the holdfast_node role take from the plan (holdfast_plan, the result of cluster_plan).
# The plan holds no secret, so the token is added here.
holdfast_api: "{{ holdfast_plan.api | combine({'token': holdfast_token | default('', true)}) }}"
holdfast_node_cluster_name: "{{ holdfast_plan.name }}"
_hf_own_certificate: "{{ inventory_hostname in holdfast_plan.own_certificates }}"
holdfast_node_tls_ca_src: >-
  {{ '' if _hf_own_certificate else holdfast_ca_cert | default(holdfast_plan.ca, true) | holdfast.raft.absolute }}
holdfast_node_tls_cert_src: >-
  {{ '' if _hf_own_certificate
     else holdfast_tls_cert | default(holdfast_plan.certificate_dir ~ '/' ~ inventory_hostname ~ '.pem', true) }}
holdfast_node_tls_key_src: >-
  {{ '' if _hf_own_certificate
     else holdfast_tls_key | default(holdfast_plan.certificate_dir ~ '/' ~ inventory_hostname ~ '.key', true) }}
holdfast_node_seal_key_src: "{{ holdfast_plan.seal_key }}"
holdfast_node_previous_seal_key_src: "{{ holdfast_plan.previous_seal_key }}"
# The playbook rebuild has imported this one, and replaces some variables for its temporary, empty cluster.
_hf_has_temporary_keys: "{{ _hf_replaced is defined }}"
# This playbook checks the result itself. Otherwise another one has imported it, and goes on afterwards.
_hf_has_closing_check: "{{ _hf_nested is undefined }}"
# The operator's name, which other runs see while this one holds the restart lock.
_hf_user: "{{ lookup('ansible.builtin.env', 'USER') }}"
# This host's server, and the settings that may differ between hosts.
_hf_member: "{{ holdfast_plan.members[inventory_hostname] }}"
_hf_non_voter: "{{ holdfast_plan.members[inventory_hostname].non_voter | default(false) }}"
_hf_local: "{{ lookup('holdfast.raft.local_defaults') }}"
_hf_service: "{{ holdfast_service | default(holdfast_plan.service, true) }}"
_hf_wait_timeout: "{{ holdfast_wait_timeout | default(120, true) | int }}"
_hf_become: >-
  {{ _hf_local.holdfast_node_become | default(holdfast_node_become) | default('') | holdfast.raft.flag(true) }}
_hf_leave_sealed: >-
  {{ holdfast_leave_sealed | default('') | holdfast.raft.flag(false)
     or holdfast_pgp_keys | default([], true) | length > 0 }}
_hf_reboot: "{{ holdfast_reboot | default('') | holdfast.raft.flag(false) }}"
_hf_allow_ephemeral: "{{ holdfast_allow_ephemeral | default('') | holdfast.raft.flag(false) }}"
_hf_partial: "{{ holdfast_partial | default('') | holdfast.raft.flag(false) }}"
_hf_take_over: "{{ holdfast_take_over | default('') | holdfast.raft.flag(false) }}"
_hf_finish_upgrade: "{{ holdfast_finish_upgrade | default('') | holdfast.raft.flag(false) }}"
_hf_accept_policies: "{{ holdfast_accept_policies | default([], true) | holdfast.raft.names }}"
_hf_restore_timeout: "{{ holdfast_restore_timeout | default(600, true) | int }}"
_hf_rotates_certificates: "{{ holdfast_rotate | default('certificates', true) == 'certificates' }}"
# The controller's connection to the database, for dumps. The default is the connection that the servers use.
_hf_database_url: >-
  {{ holdfast_postgresql_controller_url | default(holdfast_postgresql_url, true) | default('', true) }}
_hf_database_table: "{{ holdfast_postgresql_table | default('openbao_kv_store', true) }}"
# The option `location` of the modules that work on this host's server.
_hf_location:
  service: "{{ _hf_service }}"
  storage_path: "{{ holdfast_data_dir | default('', true) }}"
  cluster_name: "{{ holdfast_plan.name }}"
  instance: "{{ _hf_local.holdfast_node_instance | default(holdfast_node_instance) | default('', true) }}"
  service_manager: >-
    {{ _hf_local.holdfast_node_service_manager | default(holdfast_node_service_manager) | default('', true) }}
  prefix: "{{ _hf_local.holdfast_node_prefix | default(holdfast_node_prefix) | default('', true) }}"
  config_dir: "{{ _hf_local.holdfast_node_config_dir | default(holdfast_node_config_dir) | default('', true) }}"
  data_dir: "{{ _hf_local.holdfast_node_data_dir | default(holdfast_node_data_dir) | default('', true) }}"
  node_storage_path: "{{ holdfast_node_storage_path | default('', true) }}"
  unit: "{{ holdfast_node_unit | default('', true) }}"
  run_dir: "{{ _hf_local.holdfast_node_run_dir | default(holdfast_node_run_dir) | default('', true) }}"
  log_dir: "{{ _hf_local.holdfast_node_log_dir | default(holdfast_node_log_dir) | default('', true) }}"
