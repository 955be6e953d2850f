# SPDX-License-Identifier: Apache-2.0
"""The settings of a listener; names and defaults are OpenBao's (reference/api.md: Configuration) unless noted."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from holdfast.http.headers import Custom
from holdfast.http.proxies import Proxies

JSON_MEMORY = 34_078_720
JSON_STRINGS = 1_000
# Settings that take paths off a listener. They are for whoever has lost every token, and could order no restart.
_CLOSES = ("disable_unauthed_generate_root_endpoints", "disable_unauthed_rekey_endpoints")
RELOADED = ("custom_response_headers", *_CLOSES)  # what a running server takes up (SIGHUP)
_METRICS = ("disallow_metrics", "unauthenticated_metrics_access")


@dataclass(frozen=True, slots=True)
class Listener:
    """`listener "tcp"`. Addresses are (host, port); times in seconds (0: no limit); sizes in bytes."""

    address: tuple[str, int] = ("127.0.0.1", 8200)
    cluster_address: tuple[str, int] = ("127.0.0.1", 8201)
    tls_disable: bool = False
    tls_cert_file: str = ""
    tls_key_file: str = ""
    tls_min_version: str = "tls13"  # OpenBao: tls12 (architecture.md: TLS)
    tls_max_version: str = "tls13"
    tls_cipher_suites: str = ""  # of TLS 1.2, OpenSSL's names with colons; "": OpenSSL's own choice
    tls_client_ca_file: str = ""
    tls_require_and_verify_client_cert: bool = False
    tls_disable_client_certs: bool = False
    max_request_size: int = 33_554_432
    max_request_json_memory: int = JSON_MEMORY  # negative: no limit
    max_request_json_strings: int = JSON_STRINGS
    max_request_duration: float = 90.0
    http_read_timeout: float = 30.0
    http_read_header_timeout: float = 10.0
    http_write_timeout: float = 0.0  # for a client that takes nothing of its answer
    http_idle_timeout: float = 300.0
    custom_response_headers: Custom = field(default_factory=dict)
    proxies: Proxies | None = None  # x_forwarded_for_*
    disable_unauthed_generate_root_endpoints: bool = True
    disable_unauthed_rekey_endpoints: bool | None = None  # as True
    unauthenticated_metrics_access: bool = False  # these two in its block `telemetry`
    disallow_metrics: bool = False

    @property
    def scheme(self) -> str:
        """The URL scheme of this listener."""
        return "http" if self.tls_disable else "https"

    def taking_up(self, other: Listener) -> Listener:
        """This listener with what needs no restart of `other`."""
        return replace(self, **{name: getattr(other, name) for name in RELOADED})

    @property
    def without(self) -> frozenset[str]:
        """The settings that take a path off this listener, or the need of a token off a path."""
        return frozenset(name for name in (*_CLOSES, *_METRICS) if getattr(self, name) is not False)
