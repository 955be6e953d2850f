# SPDX-License-Identifier: Apache-2.0
"""The settings of a listener. Names and defaults are OpenBao's (generated/server.md: Configuration) unless noted."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from holdfast.http.headers import Custom
from holdfast.http.proxies import Proxies

JSON_MEMORY = 34_078_720
JSON_STRINGS = 1_000
# Settings that disable paths on a listener. They can be reloaded, because an operator who has lost every token cannot
# order a rolling restart.
_DISABLING_SETTINGS = ("disable_unauthed_generate_root_endpoints", "disable_unauthed_rekey_endpoints")
RELOADABLE = ("custom_response_headers", *_DISABLING_SETTINGS)  # applied on SIGHUP
_METRICS = ("disallow_metrics", "unauthenticated_metrics_access")


@dataclass(frozen=True, slots=True)
class Listener:
    """A `listener "tcp"` block.

    Addresses are (host, port), times are in seconds (0: no limit), and sizes are in bytes.
    """

    address: tuple[str, int] = ("127.0.0.1", 8200)
    cluster_address: tuple[str, int] = ("127.0.0.1", 8201)
    tls_disable: bool = False
    tls_cert_file: str = ""
    tls_key_file: str = ""
    tls_min_version: str = "tls13"  # OpenBao: tls12 (develop/architecture.md: TLS)
    tls_max_version: str = "tls13"
    tls_cipher_suites: str = ""  # For TLS 1.2: OpenSSL names separated by colons, or "" for its default.
    tls_client_ca_file: str = ""
    tls_require_and_verify_client_cert: bool = False
    tls_disable_client_certs: bool = False
    tls_cert_logins: bool = False  # Only holdfast has this (docs/decisions/0062).
    max_request_size: int = 33_554_432
    max_request_json_memory: int = JSON_MEMORY  # negative: no limit
    max_request_json_strings: int = JSON_STRINGS
    max_request_duration: float = 90.0
    http_read_timeout: float = 30.0
    http_read_header_timeout: float = 10.0
    http_write_timeout: float = 0.0  # for a client that does not read its response
    http_idle_timeout: float = 300.0
    custom_response_headers: Custom = field(default_factory=dict)
    proxies: Proxies | None = None  # x_forwarded_for_*
    disable_unauthed_generate_root_endpoints: bool = True
    disable_unauthed_rekey_endpoints: bool | None = None  # None acts as True.
    unauthenticated_metrics_access: bool = False  # This and the next are in the listener's `telemetry` block.
    disallow_metrics: bool = False

    @property
    def scheme(self) -> str:
        """Return the URL scheme of this listener."""
        return "http" if self.tls_disable else "https"

    def taking_up(self, other: Listener) -> Listener:
        """Return a copy of this listener's settings, with those that need no restart taken from `other`."""
        return replace(self, **{name: getattr(other, name) for name in RELOADABLE})

    @property
    def without(self) -> frozenset[str]:
        """Return the names of this listener's settings that disable an API path, or allow one without a token."""
        return frozenset(name for name in (*_DISABLING_SETTINGS, *_METRICS) if getattr(self, name) is not False)
