# SPDX-License-Identifier: Apache-2.0
"""The OpenBao and Vault settings that this server does not support, and how each is handled.

An unsupported security setting prevents the start. Any other causes a warning, unless the server already behaves that
way.
"""

from __future__ import annotations

from collections.abc import Container, Mapping
from dataclasses import dataclass
from typing import Any

from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError

_OFF: tuple[Any, ...] = (None, False, "false", 0, "0", "", [])


@dataclass(frozen=True, slots=True)
class UnsupportedSetting:
    """A setting that has no effect here.

    `why` completes the message, and `off` lists the values that leave the feature disabled.
    """

    refused: bool
    why: str = ""
    off: tuple[Any, ...] = _OFF


def _warned(why: str = "", *off: Any) -> UnsupportedSetting:
    return UnsupportedSetting(False, why, (*_OFF, *off))


def _refused(why: str, *off: Any) -> UnsupportedSetting:
    return UnsupportedSetting(True, why, (*_OFF, *off))


_PLAIN = _warned()
_ANYWAY = UnsupportedSetting(
    False, off=()
)  # The server behaves this way anyway, or the setting is meaningless here. No warning is needed.

TOP: Mapping[str, UnsupportedSetting] = {
    "initialize": _refused("a server cannot initialise itself; use sys/init"),
    "hsm": _refused("write a seal block"),
    "kms": _refused("write a seal block"),
    "entropy": _refused("the entropy is always the operating system's"),
    "ui": _PLAIN,
    "service_registration": _PLAIN,
    "cluster_cipher_suites": _warned("the cluster port speaks TLS 1.3 only"),
    "raw_storage_endpoint": _PLAIN,
    "introspection_endpoint": _PLAIN,
    "log_requests_level": _PLAIN,
    "log_file": _warned("the log goes to standard error"),
    "log_rotate_bytes": _PLAIN,
    "log_rotate_duration": _PLAIN,
    "log_rotate_max_files": _PLAIN,
    "detect_deadlocks": _PLAIN,
    "plugin": _PLAIN,
    "plugin_directory": _PLAIN,
    "plugin_file_uid": _PLAIN,
    "plugin_file_permissions": _PLAIN,
    "plugin_download_behavior": _PLAIN,
    "plugin_download_max_size": _PLAIN,
    "plugin_auto_download": _PLAIN,
    "plugin_auto_register": _PLAIN,
    "allow_unauthenticated_workflows": _PLAIN,
    "unsafe_cross_namespace_identity": _PLAIN,
    "unsafe_relative_paths": _PLAIN,
    "disable_printable_check": _PLAIN,
    "disable_mlock": _ANYWAY,
    "disable_cache": _ANYWAY,
    "cache_size": _ANYWAY,
    "disable_standby_reads": _ANYWAY,  # standbys forward reads
    "disable_performance_standby": _ANYWAY,
    "disable_sealwrap": _ANYWAY,
    "disable_indexing": _ANYWAY,
    "disable_sentinel_trace": _ANYWAY,
    "imprecise_lease_role_tracking": _ANYWAY,
}
LISTENER: Mapping[str, UnsupportedSetting] = {
    "proxy_protocol_behavior": _refused("the PROXY protocol is not supported; x_forwarded_for_authorized_addrs is"),
    "proxy_protocol_authorized_addrs": _refused("the PROXY protocol is not supported"),
    "tls_key_exchange_preferences": _refused("key exchanges are OpenSSL's choice"),
    "require_request_header": _refused("only OpenBao's agent and proxy look for that header"),
    "role": _refused("every listener serves the whole API", "default"),
    "purpose": _PLAIN,
    "profiling": _PLAIN,
    "inflight_requests_logging": _PLAIN,
    "agent_api": _PLAIN,
    "proxy_api": _PLAIN,
    "cors_enabled": _PLAIN,
    "cors_allowed_origins": _PLAIN,
    "cors_allowed_headers": _PLAIN,
    "cors_allow_credentials": _PLAIN,
    "tls_auto_reload": _warned("SIGHUP makes the server read its certificate again"),
    "tls_auto_reload_interval": _PLAIN,
    "tls_acme_cache_path": _PLAIN,
    "tls_acme_ca_directory": _PLAIN,
    "tls_acme_test_ca_directory": _PLAIN,
    "tls_acme_ca_root": _PLAIN,
    "tls_acme_eab_key_id": _PLAIN,
    "tls_acme_eab_mac_key": _PLAIN,
    "tls_acme_key_type": _PLAIN,
    "tls_acme_email": _PLAIN,
    "tls_acme_domains": _PLAIN,
    "tls_acme_disable_http_challenge": _ANYWAY,
    "tls_acme_disable_alpn_challenge": _ANYWAY,
    "x_forwarded_for_client_cert_header": _warned("no auth method uses certificates"),
    "x_forwarded_for_client_cert_decoders": _PLAIN,
    "x_forwarded_for_client_cert_keep_not_forwarded": _PLAIN,
    "x_forwarded_for_client_cert_keep_unauthorized": _PLAIN,
    "socket_mode": _PLAIN,
    "socket_user": _PLAIN,
    "socket_group": _PLAIN,
}
LISTENER_TELEMETRY: Mapping[str, UnsupportedSetting] = {
    "metrics_only": _refused("the listener would serve the whole API"),
    "metrics_path": _PLAIN,
}


def check(
    block: Block, known: Container[str], missing: Mapping[str, UnsupportedSetting], name: str, warnings: list[str]
) -> None:
    """Warn about each key of `block` that is not in `known`. Raise ConfigError for an unsupported security setting."""
    where = f" in {name}" if name else ""
    for key, value in block.items():
        if key in known:
            continue
        setting = missing.get(key)
        if setting is None:
            warnings.append(f"{block.where(key)}: unknown or unsupported key {key}{where}")
        elif setting.refused and value not in setting.off:
            raise ConfigError(f"{block.where(key)}: {key} cannot be honoured: {setting.why}; remove it")
        elif setting.off and value not in setting.off:
            why = f": {setting.why}" if setting.why else ""
            warnings.append(f"{block.where(key)}: {key} has no effect in holdfast{why}")
