# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that discovery expressions are parsed as in go-discover 1.3.0."""

from __future__ import annotations

import ast

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.auto_join import (
    is_secret,
    secrets_in,
    settings_of,
)


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("provider=dns host=a.example", {"provider": "dns", "host": "a.example"}),
        ("  provider=dns   host=a  ", {"provider": "dns", "host": "a"}),
        ("host = a provider = dns", {"provider": "dns", "host": "a"}),
        ('"provider"="dns" "a key"="a value"', {"provider": "dns", "a key": "a value"}),
        ('provider=x k="a=b \\"c\\" \\\\ \\u00e9 \\x41 \\101"', {"provider": "x", "k": 'a=b "c" \\ \u00e9 A A'}),
        ('provider=x k=a"b', {"provider": "x", "k": 'a"b'}),
        ('provider=x k=""', {"provider": "x", "k": ""}),
    ],
)
def test_valid_expressions_are_parsed(text: str, found: dict[str, str]) -> None:
    assert settings_of(text) == found


@pytest.mark.parametrize(
    "text",
    [
        "",
        " ",
        "provider",
        "provider=",
        "=dns",
        "dns",
        'provider="dns',
        "provider=dns k",
        "provider=dns k=",
        "provider=dns k=a=b",
        "provider=dns k=a k=b",
        "host=a",
        'provider=""',
        'provider=dns k="a"b',
    ],
)
def test_invalid_expressions_are_refused(text: str) -> None:
    with pytest.raises(RaftError, match="auto_join"):
        settings_of(text)


@pytest.mark.parametrize(
    "text",
    [
        "provider=aws secret_access_key=planted/secret+1",
        "provider=aws secret_access_key = planted/secret+1",
        'provider=aws "secret_access_key"="planted/secret+1"',
        "provider=os password=planted/secret+1 region=x",
        "provider=aws session_token=planted/secret+1=",
        'provider=aws session_token="planted/secret+1',
        "provider=aws secret_access_key planted/secret+1",
        "provider=aws secret_access_key=a planted/secret+1",
        "provider=aws secret_access_key=a secret_access_key=planted/secret+1",
    ],
)
def test_a_secret_is_found_however_it_is_written(text: str) -> None:
    found = secrets_in(text)
    masked = text
    for secret in sorted(found, key=len, reverse=True):
        masked = masked.replace(secret, "*")
    assert "planted" not in masked
    try:
        settings_of(text)
    except RaftError as exc:
        assert "planted" not in str(exc)


def test_secret_keys_are_recognised() -> None:
    secret = (
        "access_key_id",
        "secret_access_key",
        "session_token",
        "api_token",
        "password",
        "api_key",
        "access_key_secret",
        "token",
        "credentials_file",
    )
    plain = ("region", "tag_key", "tag_value", "auth_url", "kubeconfig", "label_selector", "endpoint", "host", "key_id")
    assert [key for key in (*secret, *plain) if is_secret(key)] == list(secret)
    assert secrets_in("provider=dns host=a") == secrets_in(None) == secrets_in("nonsense") == set()


def test_the_servers_providers_agree_on_which_keys_are_secret() -> None:
    """The test reads the providers' source, because their dependencies may not be installed."""
    declared: dict[str, bool] = {}
    for path in (ROOT / "node" / "src" / "holdfast" / "discovery").glob("*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if (
                isinstance(node, ast.AnnAssign)
                and isinstance(node.target, ast.Name)
                and node.target.id == "keys"
                and node.value
            ):
                declared.update(ast.literal_eval(node.value))
    assert {"secret_access_key", "label_selector"} <= set(declared)
    assert {key: is_secret(key) for key in declared} == declared
