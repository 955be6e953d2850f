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
    """An OpenBao or Vault configuration setting that holdfast does not implement.

    With `refused`, enabling it prevents the start; otherwise it causes a warning. `why` is the explanation in that
    message. `off` lists the values that leave the feature disabled, which are accepted silently.
    """

    refused: bool
    why: str = ""
    off: tuple[Any, ...] = _OFF


def _warned(why: str = "", *off: Any) -> UnsupportedSetting:
    return UnsupportedSetting(False, why, (*_OFF, *off))


def _refused(why: str, *off: Any) -> UnsupportedSetting:
    return UnsupportedSetting(True, why, (*_OFF, *off))


_WARNED = _warned()
_IGNORED = UnsupportedSetting(
    False, off=()
)  # The server behaves this way anyway, or the setting is meaningless here. No warning is needed.

TOP: Mapping[str, UnsupportedSetting] = {
    "initialize": _refused("a server cannot initialise itself; use sys/init"),
    "hsm": _refused("write a seal block"),
    "kms": _refused("write a seal block"),
    "entropy": _refused("the entropy is always the operating system's"),
    "service_registration": _WARNED,
    "cluster_cipher_suites": _warned("the cluster port speaks TLS 1.3 only"),
    "raw_storage_endpoint": _WARNED,
    "introspection_endpoint": _WARNED,
    "log_requests_level": _WARNED,
    "log_file": _warned("the log goes to standard error"),
    "log_rotate_bytes": _WARNED,
    "log_rotate_duration": _WARNED,
    "log_rotate_max_files": _WARNED,
    "detect_deadlocks": _WARNED,
    "plugin": _WARNED,
    "plugin_directory": _WARNED,
    "plugin_file_uid": _WARNED,
    "plugin_file_permissions": _WARNED,
    "plugin_download_behavior": _WARNED,
    "plugin_download_max_size": _WARNED,
    "plugin_auto_download": _WARNED,
    "plugin_auto_register": _WARNED,
    "allow_unauthenticated_workflows": _WARNED,
    "unsafe_cross_namespace_identity": _WARNED,
    "unsafe_relative_paths": _WARNED,
    "disable_printable_check": _WARNED,
    "disable_mlock": _IGNORED,
    "disable_cache": _IGNORED,
    "cache_size": _IGNORED,
    "disable_standby_reads": _IGNORED,  # standbys forward reads
    "disable_performance_standby": _IGNORED,
    "disable_sealwrap": _IGNORED,
    "disable_indexing": _IGNORED,
    "disable_sentinel_trace": _IGNORED,
    "imprecise_lease_role_tracking": _IGNORED,
}
LISTENER: Mapping[str, UnsupportedSetting] = {
    "proxy_protocol_behavior": _refused("the PROXY protocol is not supported; use x_forwarded_for_authorized_addrs"),
    "proxy_protocol_authorized_addrs": _refused("the PROXY protocol is not supported"),
    "tls_key_exchange_preferences": _refused("key exchanges are OpenSSL's choice"),
    "require_request_header": _refused("only OpenBao's agent and proxy look for that header"),
    "role": _refused("every listener serves the whole API", "default"),
    "purpose": _WARNED,
    "profiling": _WARNED,
    "inflight_requests_logging": _WARNED,
    "agent_api": _WARNED,
    "proxy_api": _WARNED,
    "cors_enabled": _WARNED,
    "cors_allowed_origins": _WARNED,
    "cors_allowed_headers": _WARNED,
    "cors_allow_credentials": _WARNED,
    "tls_auto_reload": _warned("SIGHUP makes the server read its certificate again"),
    "tls_auto_reload_interval": _WARNED,
    "tls_acme_cache_path": _WARNED,
    "tls_acme_ca_directory": _WARNED,
    "tls_acme_test_ca_directory": _WARNED,
    "tls_acme_ca_root": _WARNED,
    "tls_acme_eab_key_id": _WARNED,
    "tls_acme_eab_mac_key": _WARNED,
    "tls_acme_key_type": _WARNED,
    "tls_acme_email": _WARNED,
    "tls_acme_domains": _WARNED,
    "tls_acme_disable_http_challenge": _IGNORED,
    "tls_acme_disable_alpn_challenge": _IGNORED,
    "x_forwarded_for_client_cert_header": _warned("a certificate login needs a TLS handshake with this server"),
    "x_forwarded_for_client_cert_decoders": _WARNED,
    "x_forwarded_for_client_cert_keep_not_forwarded": _WARNED,
    "x_forwarded_for_client_cert_keep_unauthorized": _WARNED,
    "socket_mode": _WARNED,
    "socket_user": _WARNED,
    "socket_group": _WARNED,
}
LISTENER_TELEMETRY: Mapping[str, UnsupportedSetting] = {
    "metrics_only": _refused("the listener would serve the whole API"),
    "metrics_path": _WARNED,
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
