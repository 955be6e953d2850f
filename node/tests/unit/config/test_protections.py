# SPDX-License-Identifier: Apache-2.0
"""Tests that a security setting is either honoured or prevents startup.

OpenBao's other keys must be recognised.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from holdfast.config import Config, ConfigError, load_config

BASE = 'storage "inmem" {}\n'


def load(tmp_path: Path, listener: str = "", top: str = "") -> Config:
    path = tmp_path / "server.hcl"
    path.write_text(f'{BASE}{top}\nlistener "tcp" {{\n  tls_disable = true\n  {listener}\n}}\n')
    return load_config(path, {})


@pytest.mark.parametrize(
    ("top", "why"),
    [
        ('initialize "x" {\n  request "y" {}\n}', "use sys/init"),
        ('kms "awskms" {}', "write a seal block"),
        ('entropy "seal" {}', "operating system"),
        ('audit "socket" "x" {}', "there is no audit device"),
    ],
)
def test_unsupported_top_level_protections_are_refused(tmp_path: Path, top: str, why: str) -> None:
    with pytest.raises(ConfigError, match=rf"server\.hcl:2: .*{why}"):
        load(tmp_path, top=top)


@pytest.mark.parametrize(
    ("listener", "why"),
    [
        ('proxy_protocol_behavior = "use_always"', "the PROXY protocol is not supported"),
        ('proxy_protocol_authorized_addrs = "10.0.0.1"', "the PROXY protocol is not supported"),
        ('tls_key_exchange_preferences = ["X25519MLKEM768"]', "OpenSSL's choice"),
        ("require_request_header = true", "agent and proxy"),
        ('role = "metrics_only"', "the whole API"),
        ("telemetry {\n metrics_only = true\n }", "the whole API"),
        ("x_forwarded_for_reject_not_present = true", "needs x_forwarded_for_authorized_addrs"),
        ('x_forwarded_for_authorized_addrs = "example"', "addresses or networks"),
        ('tls_cipher_suites = "TLS_RSA_WITH_RC4_128_SHA"', "has no cipher suite TLS_RSA_WITH_RC4_128_SHA"),
        ('tls_cipher_suites = "ALL"', "has no cipher suite ALL"),
        ('tls_disable = false\n tls_max_version = "tls11"', "tls_max_version must be"),
        (
            'tls_disable = false\n tls_min_version = "tls13"\n tls_max_version = "tls12"',
            "tls_min_version tls13 is above tls_max_version tls12",
        ),
        ('custom_response_headers {\n "99" = {}\n }', "is not a status"),
        ('custom_response_headers {\n "200" = {\n X = "a"\n }\n }', "X needs a list of strings"),
        ('custom_response_headers {\n "200" = {\n X = ["a\\nb"]\n }\n }', "X is not a header that can be sent"),
    ],
)
def test_unsupported_listener_protections_are_refused(tmp_path: Path, listener: str, why: str) -> None:
    with pytest.raises(ConfigError, match=why):
        load(tmp_path, listener)


def test_a_cluster_needs_its_cluster_port(tmp_path: Path) -> None:
    path, setting = tmp_path / "server.hcl", "disable_clustering = true\n"
    for top, inside in ((setting, ""), ("", setting)):
        path.write_text(
            f'{top}storage "raft" {{\npath = "/d"\n{inside}}}\nlistener "tcp" {{\n tls_disable = true\n}}\n'
        )
        with pytest.raises(ConfigError, match=r"server\.hcl:[13]: disable_clustering cannot be honoured"):
            load_config(path, {})
    assert load(tmp_path, top="disable_clustering = true").warnings == ()  # this storage has no cluster port


def test_disabled_settings_cause_no_error_or_warning(tmp_path: Path) -> None:
    config = load(
        tmp_path,
        'proxy_protocol_behavior = ""\n require_request_header = false\n role = "default"\n telemetry {\n'
        " metrics_only = false\n }"
        "\n disable_unauthed_rekey_endpoints = true",
        "disable_clustering = false\nui = false\ndisable_cache = true",
    )
    assert config.warnings == ()


def test_harmless_unsupported_settings_cause_a_warning(tmp_path: Path) -> None:
    config = load(tmp_path, "tls_auto_reload = true", 'log_file = "/var/log/x"\nlicense_path = "x"')
    assert [warning.partition(": ")[2] for warning in config.warnings] == [
        "log_file has no effect in holdfast: the log goes to standard error",
        "unknown or unsupported key license_path",
        "tls_auto_reload has no effect in holdfast: SIGHUP makes the server read its certificate again",
    ]


def test_supported_protections_are_honoured(tmp_path: Path) -> None:
    config = load(
        tmp_path,
        'tls_max_version = "tls12"\n'
        ' tls_cipher_suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_RSA_WITH_AES_256_CBC_SHA,'
        'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_AES_128_GCM_SHA256"\n http_write_timeout = "5s"',
        'max_lease_ttl = "24h"\ndefault_max_request_duration = "20s"',
    )
    (listener,) = config.listeners
    assert (listener.tls_min_version, listener.tls_max_version) == ("tls12", "tls12")
    assert listener.tls_cipher_suites == "ECDHE-RSA-AES128-GCM-SHA256:AES256-SHA:ECDHE-ECDSA-CHACHA20-POLY1305"
    assert (listener.http_write_timeout, listener.max_request_duration) == (5.0, 20.0)
    assert (config.default_lease_ttl, config.max_lease_ttl) == (86400, 86400)
    only_13 = load(tmp_path, 'tls_min_version = "tls12"\n tls_cipher_suites = "TLS_AES_256_GCM_SHA384"').listeners[0]
    assert only_13.tls_min_version == "tls13"


def test_every_warning_names_its_file_and_line(tmp_path: Path) -> None:
    config = load(tmp_path, 'custom_response_headers {\n "default" = {\n X-Vault-A = ["b"]\n Y = [""]\n }\n }')
    assert [re.sub(r".*server", "server", warning) for warning in config.warnings] == [
        "server.hcl:7: custom_response_headers: X-Vault-A is reserved and is left out",
        "server.hcl:8: custom_response_headers: Y is empty and is left out",
    ]
