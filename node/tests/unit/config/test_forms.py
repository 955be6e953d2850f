# SPDX-License-Identifier: Apache-2.0
"""Spellings, older names and forms that mean the same."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.config import load_config
from holdfast.storage.registry.raft import RaftConfig

from .conftest import load, minimal, refusal, write


def test_older_names(tmp_path: Path) -> None:
    """Vault before 0.9 used these names and allowed the addresses in the storage block."""
    config = load(
        tmp_path,
        'backend "Raft" {\n path = "/d"\n redirect_addr = "http://a:1"\n cluster_addr = "https://b:2"\n}\n'
        'seal "shamir" {}\nlistener "TCP" {\n tls_disable = 1\n}\n',
    )
    assert isinstance(config.storage, RaftConfig)
    assert (config.api_addr, config.cluster_addr, config.warnings) == ("http://a:1", "https://b:2", ())
    config = load(
        tmp_path,
        'storage "raft" {\n path = "/d"\n redirect_addr = "http://a:1"\n}\napi_addr = "http://c:3"\n'
        'listener "tcp" {\n tls_disable = 1\n}\n',
    )
    assert config.api_addr == "http://c:3"


def test_most_settings_are_case_insensitive(tmp_path: Path) -> None:
    """A security setting must not be ignored because it is written in another case."""
    config = load(
        tmp_path,
        """
        API_Addr = "https://a:8200"
        MAX_LEASE_TTL = "1h"
        storage "raft" {
          path = "/data"
          retry_join { Leader_Api_Addr = "https://b:8200" }
        }
        listener "tcp" { Address = "127.0.0.1:1" TLS_Disable = "true" X_Forwarded_For_Authorized_Addrs = "10.0.0.1" }
        """,
    )
    assert (config.api_addr, config.max_lease_ttl, config.warnings) == ("https://a:8200", 3600, ())
    assert config.listeners[0].address == ("127.0.0.1", 1)
    assert config.listeners[0].proxies is not None
    assert "cannot be honoured" in refusal(tmp_path, minimal(listener='tls_disable = true Role = "metrics_only"'))


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("a.hcl", '{"storage": {"raft": {"path": "/d"}}, "listener": {"tcp": {"tls_disable": true}}}'),
        ("a.json", minimal()),
        ("a.json", '{"storage": {"raft": {"path": "/d",}}, "listener": [{"tcp": {"tls_disable": true,},},],}'),
        ("a.json", '{"storage": {"raft": {"path": "/d"}}, "listener": {"type": "tcp", "tls_disable": true}}'),
        ("a.hcl", 'storage "raft" { path = "/d" }\nlistener { type = "tcp" tls_disable = true }'),
    ],
)
def test_forms_that_openbao_reads(tmp_path: Path, name: str, text: str) -> None:
    assert [listener.tls_disable for listener in load(tmp_path, text, name).listeners] == [True]


def test_repeated_listener_keys_in_json_are_all_read(tmp_path: Path) -> None:
    listener = '"listener": {"tcp": {"address": "127.0.0.1:%d", "tls_disable": true}}'
    text = f'{{"storage": {{"raft": {{"path": "/d"}}}}, {listener % 1}, {listener % 2}}}'
    assert [found.address[1] for found in load(tmp_path, text, "a.json").listeners] == [1, 2]


def test_the_last_spelling_wins_and_blocks_accumulate(tmp_path: Path) -> None:
    text = minimal(
        listener="TLS_disable = false\n  tls_disable = true",
        top='Log_Level = "warn"\nlog_level = "info"\nLOG_LEVEL = "error"',
    )
    config = load(tmp_path, text + 'Listener "tcp" {\n  address = "127.0.0.1:1"\n  tls_disable = 1\n}')
    assert (config.log_level, len(config.listeners), config.listeners[0].tls_disable) == ("error", 2, True)
    for block in ('Audit "socket" {}', 'SEAL "nothing" {}'):
        assert "there is no" in refusal(tmp_path, minimal(top=block)) or "not supported" in refusal(
            tmp_path, minimal(top=block)
        )
    write(tmp_path, minimal(top='Log_Level = "warn"'), "a.hcl")
    write(tmp_path, 'log_level = "debug"', "b.hcl")
    (tmp_path / "server.hcl").unlink()
    assert load_config(tmp_path, {}).log_level == "debug"
