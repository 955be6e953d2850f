# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the dictionaries that pass settings to the server, which ignores those that it does not know.

OpenBao and Vault have more settings, so a key that is missing here is no error in itself.
"""

from __future__ import annotations

import typing as t

TELEMETRY = """
    disable_hostname disallow_metrics enable_hostname_label metrics_prefix prometheus_retention_time
    unauthenticated_metrics_access usage_gauge_period
"""
LOCKOUT = "disable_lockout lockout_counter_reset lockout_duration lockout_threshold"
SERVER = """
    allow_audit_log_prefixing api_addr cluster_addr cluster_name default_lease_ttl default_max_request_duration
    disable_clustering disable_mlock disable_standby_reads enable_response_header_hostname
    enable_response_header_raft_node_id log_format log_level max_lease_ttl pid_file plugin_directory telemetry ui
    unsafe_allow_api_audit_creation user_lockout
"""
LISTENER = """
    address cluster_address custom_response_headers disable_unauthed_generate_root_endpoints
    disable_unauthed_rekey_endpoints http_idle_timeout http_read_header_timeout http_read_timeout http_write_timeout
    max_request_duration max_request_json_memory max_request_json_strings max_request_size telemetry tls_cert_file
    tls_cert_logins tls_cipher_suites tls_client_ca_file tls_disable tls_disable_client_certs tls_key_file
    tls_max_version tls_min_version tls_require_and_verify_client_cert x_forwarded_for_authorized_addrs
    x_forwarded_for_hop_skips x_forwarded_for_reject_not_authorized x_forwarded_for_reject_not_present
"""
STORAGE = """
    autopilot_update_interval connection_url ha_enabled ha_table lease_reads max_connect_retries max_entry_size
    max_idle_connections max_parallel max_transaction_size node_id path performance_multiplier retry_join_as_non_voter
    skip_create_table table
"""
SEAL = """
    access_key address current_key current_key_id disable_renewal disabled endpoint key_id_prefix key_name kms_key_id
    mount_path namespace previous_key previous_key_id region secret_key session_token tls_ca_cert tls_ca_path
    tls_client_cert tls_client_key tls_server_name token
"""
SEAL_TYPES = "awskms static transit"
AUDIT = "elide_list_responses file_path format hmac_accessor log_raw mode path prefix skip_test"

# For each variable, the known keys of its dictionaries, by their paths in its value. `*` stands for any key or entry.
Tables = t.Mapping[tuple[str, ...], str]
_SEAL: Tables = {(): SEAL_TYPES, ("*",): SEAL}
_AUDIT: Tables = {("*", "options"): AUDIT}
KEYS: t.Mapping[str, Tables] = {
    "holdfast_seal": _SEAL,
    "holdfast_node_seal": _SEAL,
    "holdfast_audit": _AUDIT,
    "holdfast_node_audit": _AUDIT,
    "holdfast_node_settings": {(): SERVER, ("telemetry",): TELEMETRY, ("user_lockout", "*"): LOCKOUT},
    "holdfast_node_listener_settings": {(): LISTENER, ("telemetry",): TELEMETRY},
    "holdfast_node_storage_settings": {(): STORAGE},
    "holdfast_node_ha_storage_settings": {(): STORAGE},
}


def keys_at(value: t.Any, path: t.Sequence[str]) -> list[str]:
    """Return the keys of the dictionaries at a path in a value."""
    if not isinstance(value, (dict, list)):
        return []
    if not path:
        return [str(key) for key in value] if isinstance(value, dict) else []
    parts = value.items() if isinstance(value, dict) else enumerate(value)
    return [key for label, part in parts if path[0] in ("*", label) for key in keys_at(part, path[1:])]
