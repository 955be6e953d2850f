# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The settings of OpenBao and Vault that are known to hold no secret. Any other setting may hold one. No I/O."""

from __future__ import annotations

import re
import typing as t

from ..._base import hcl
from . import rendering

# Each name leads to the settings of its block, or to None if it takes a plain value. The name * stands for any.
Names = dict[str, t.Any]


def _names(words: str, **blocks: Names) -> Names:
    return {**dict.fromkeys(words.split()), **blocks}


_LISTENER = _names(
    """address chroot_namespace cluster_address cors_allow_credentials cors_allowed_headers cors_allowed_origins
    cors_enabled disable_replication_status_endpoints disable_request_limiter disable_unauthed_generate_root_endpoints
    disable_unauthed_rekey_endpoints http_idle_timeout http_read_header_timeout http_read_timeout http_write_timeout
    max_json_array_element_count max_json_depth max_json_object_entry_count max_json_string_value_length
    max_request_duration max_request_json_memory max_request_json_strings max_request_size
    proxy_protocol_authorized_addrs proxy_protocol_behavior purpose redact_addresses redact_cluster_name redact_version
    require_request_header role socket_group socket_mode socket_user tls_cert_file tls_cipher_suites tls_client_ca_file
    tls_disable tls_disable_client_certs tls_key_file tls_max_version tls_min_version tls_prefer_server_cipher_suites
    tls_require_and_verify_client_cert type x_forwarded_for_authorized_addrs x_forwarded_for_client_cert_decoders
    x_forwarded_for_client_cert_header x_forwarded_for_client_cert_header_decoders
    x_forwarded_for_client_cert_keep_not_forwarded x_forwarded_for_client_cert_keep_unauthorized
    x_forwarded_for_hop_skips x_forwarded_for_reject_not_authorized x_forwarded_for_reject_not_present""",
    custom_response_headers={"*": _names("*")},  # Every client gets these.
    inflight_requests_logging=_names("unauthenticated_in_flight_requests_access"),
    profiling=_names("unauthenticated_pprof_access"),
    telemetry=_names("disallow_metrics metrics_only metrics_path unauthenticated_metrics_access"),
)
_STORAGE = _names(
    """apply_delay autopilot_reconcile_interval autopilot_redundancy_zone autopilot_update_interval
    autopilot_upgrade_version ha_enabled max_entry_size max_parallel max_transaction_size node_id path
    performance_multiplier retry_join_as_non_voter snapshot_delay snapshot_interval snapshot_threshold table
    trailing_logs""",
    retry_join=_names(
        """auto_join auto_join_port auto_join_scheme leader_api_addr leader_ca_cert leader_ca_cert_file
        leader_client_cert leader_client_cert_file leader_client_key_file leader_tls_servername"""
    ),
)
PUBLIC = _names(
    """administrative_namespace_path allow_audit_log_prefixing allow_unauthenticated_workflows api_addr cache_size
    cluster_addr cluster_cipher_suites cluster_name default_lease_ttl default_max_request_duration detect_deadlocks
    disable_cache disable_clustering disable_indexing disable_mlock disable_performance_standby disable_printable_check
    disable_sealwrap disable_sentinel_trace disable_standby_reads enable_multiseal enable_post_unseal_trace
    enable_response_header_hostname enable_response_header_raft_node_id enable_unauthenticated_access experiments
    imprecise_lease_role_tracking introspection_endpoint license_path log_file log_format log_level log_requests_level
    log_rotate_bytes log_rotate_duration log_rotate_max_files max_lease_ttl pid_file plugin_auto_download
    plugin_auto_register plugin_directory plugin_download_behavior plugin_download_max_size plugin_file_permissions
    plugin_file_uid plugin_tmpdir post_unseal_trace_directory raw_storage_endpoint remove_irrevocable_lease_after ui
    unsafe_allow_api_audit_creation unsafe_cross_namespace_identity unsafe_relative_paths""",
    ha_storage=_STORAGE,
    listener=_LISTENER,
    storage=_STORAGE,
    telemetry=_names(
        """add_lease_metrics_namespace_labels add_mount_point_rollback_metrics disable_hostname dogstatsd_addr
        dogstatsd_tags enable_hostname_label filter_default lease_metrics_epsilon maximum_gauge_cardinality
        metrics_prefix num_lease_metrics_buckets prefix_filter prometheus_retention_time stackdriver_debug_logs
        stackdriver_location stackdriver_namespace stackdriver_project_id statsd_address statsite_address
        unauthenticated_metrics_access usage_gauge_period"""
    ),
    user_lockout=_names("disable_lockout lockout_counter_reset lockout_duration lockout_threshold"),
)
# The top-level names that the servers read, including those of the blocks that may hold secrets.
TOP_LEVEL = frozenset(
    [*PUBLIC, *rendering.ALL_LABELS, *rendering.OLD_NAMES, "entropy", "hsm", "kms", "kms_library", "reporting"]
)
_AUTO_JOIN = _names(
    """addr_type domain host label_selector namespace port project_name provider region resource_group service tag_key
    tag_name tag_value v4 v6 vm_scale_set zone_pattern"""
)


def is_known(path: t.Sequence[str], value: t.Any) -> bool:
    """Return whether a setting and everything in it is known to be public. `path` has no labels of blocks."""
    names: Names | None = PUBLIC
    for name in path:
        if names is None or not {name.lower(), "*"} & set(names):
            return False
        names = names.get(name.lower(), names.get("*"))
    if isinstance(value, list):
        return all(is_known(path, element) for element in value)
    if isinstance(value, dict):
        return all(is_known([*path, name], inner) for name, inner in value.items())
    if path[-1].lower() == "auto_join":
        return all(key in _AUTO_JOIN for key in re.findall(r"([^\s=]+)\s*=", str(value)))
    return names is None or value is None


def is_known_at_top_level(name: str, value: t.Any) -> bool:
    """Return whether a top-level setting is known to be public. Its value may include the labels of blocks."""
    blocks = rendering.labelled(value, rendering.LABELS[name]) if name in rendering.LABELS else None
    if blocks is None:
        return is_known([name], value)
    return all(is_known([name], hcl.unwrapped(body)) for _labels, body in blocks)
