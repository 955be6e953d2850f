# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how the role validates and converts holdfast_retry_join, holdfast_environment and holdfast_extras."""

from __future__ import annotations

import re
import typing as t

import pytest
import tomllib
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.release import Release
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role import validation as configuration

PEM = "-----BEGIN CERTIFICATE-----\nTUlJ\n-----END CERTIFICATE-----\n"
ADDRESS = {"leader_api_addr": "https://10.0.0.1:8200"}
FINE: list[dict[str, t.Any]] = [
    ADDRESS,
    {"auto_join": "provider=gce tag_value=vault credentials_file=/etc/vault.d/account.json"},
    {"auto_join": "provider=dns host=a.example"},
    {**ADDRESS, "auto_join": "provider=aws region=eu tag_key=a tag_value=b"},
    {
        "auto_join": "provider=dns host=a",
        "auto_join_scheme": "http",
        "auto_join_port": 8300,
        "leader_tls_servername": "a",
    },
    {"auto_join": "provider=dns host=a", "auto_join_port": "8300"},
    {**ADDRESS, "leader_ca_cert": PEM, "leader_client_cert": PEM, "leader_client_key_file": "/k"},
    {
        **ADDRESS,
        "leader_ca_cert_file": "/a",
        "leader_client_cert_file": "/c",
        "leader_client_key_file": "/k",
        "auto_join": "",
    },
]
WRONG: list[tuple[t.Any, str]] = [
    ("provider=dns", "it must be a list of dictionaries"),
    (["provider=dns"], "it must be a list of dictionaries"),
    ([{}], "stanza 1: leader_api_addr or auto_join is missing"),
    ([{"leader_api_addr": "", "auto_join": ""}], "leader_api_addr or auto_join is missing"),
    ([ADDRESS, {"leader_api_addr": "10.0.0.1"}], "stanza 2: leader_api_addr: '10.0.0.1' is not an API address"),
    ([{**ADDRESS, "leader_api_address": "x"}], "there is no key leader_api_address"),
    ([{**ADDRESS, "retry": True}], "there is no key retry"),
    ([{**ADDRESS, "leader_ca_cert": 5}], "leader_ca_cert must be text"),
    ([{"auto_join": ["provider=dns"]}], "auto_join must be text"),
    ([{"auto_join": "host=a"}], "auto_join names no provider"),
    ([{"auto_join": "provider=dns host"}], "auto_join has a word without an equals sign after it"),
    (
        [{"auto_join": "provider=aws secret_access_key=planted"}],
        "the value of secret_access_key in auto_join is a secret and would be written to the configuration: put it "
        "into holdfast_environment, which is kept in a file that only the node's account may read, as "
        "AWS_SECRET_ACCESS_KEY",
    ),
    ([{"auto_join": "provider=aws access_key_id=planted"}], "put it into holdfast_environment"),
    ([{"auto_join": "provider=azure secret_access_key=planted"}], "may read, as ARM_CLIENT_SECRET"),
    ([{"auto_join": "provider=aliyun access_key_id=planted"}], "reads it from nowhere else"),
    ([{"auto_join": "provider=os password=planted"}], "the value of password in auto_join is a secret"),
    ([{**ADDRESS, "auto_join_scheme": "ftp"}], "auto_join_scheme must be http or https"),
    ([{**ADDRESS, "auto_join_port": 0}], "auto_join_port must be a number between 1 and 65535"),
    ([{**ADDRESS, "auto_join_port": -1}], "auto_join_port must be"),
    ([{**ADDRESS, "auto_join_port": 65536}], "auto_join_port must be"),
    ([{**ADDRESS, "auto_join_port": "many"}], "auto_join_port must be"),
    (
        [{**ADDRESS, "leader_ca_cert": PEM, "leader_ca_cert_file": "/x"}],
        "leader_ca_cert and leader_ca_cert_file exclude each other",
    ),
    ([{**ADDRESS, "leader_ca_cert": "/etc/ca.pem"}], "leader_ca_cert is not PEM"),
    ([{**ADDRESS, "leader_client_cert": PEM}], "leader_client_cert and leader_client_key must be given together"),
    ([{**ADDRESS, "leader_client_key_file": "/k"}], "must be given together"),
]


@pytest.mark.parametrize("stanza", FINE)
def test_valid_stanzas_are_accepted(stanza: dict[str, t.Any]) -> None:
    assert configuration.retry_join_errors([stanza]) == []


@pytest.mark.parametrize(("value", "text"), WRONG)
def test_invalid_stanzas_are_refused(value: t.Any, text: str) -> None:
    (fault,) = configuration.retry_join_errors(value)
    assert text in fault
    assert "planted" not in fault


def test_missing_extras_are_reported() -> None:
    needed = configuration.needed_extras
    assert needed(["", "provider=dns host=a", "provider=os region=x"]) == []
    expressions = ["provider=aws region=x", "provider=srv service=a", "provider=aws"]
    assert needed(expressions, "raft", ["srv"]) == ["provider aws needs the extra aws"]
    assert needed([], "postgresql", ["aws"]) == ["storage postgresql needs the extra postgresql"]
    assert needed([], seals={"static": {}, "awskms": {}}) == ["seal awskms needs the extra aws"]
    assert needed([], packed=["aws"], seals=["awskms"]) == []
    with pytest.raises(RaftError, match="names no provider"):
        needed(["region=x"])


def test_the_extras_match_the_server_package() -> None:
    """Every extra of the server has a lock file, and every lock file has an extra."""
    project = tomllib.loads((ROOT / "node" / "pyproject.toml").read_text())["project"]
    extras = set(project["optional-dependencies"]) - {"dev"}
    locks = {
        path.stem: path.read_text() for path in (ROOT / "roles" / "holdfast_node" / "files" / "extras").glob("*.lock")
    }
    assert set(locks) == extras
    registry = (ROOT / "node" / "src" / "holdfast" / "discovery" / "registry.py").read_text()
    assert dict(re.findall(r'"(\w+)": _file\("\w+", "(\w+)"\)', registry)) == configuration.PROVIDERS
    for extra, lock in locks.items():
        pinned = {name.lower(): version for name, version in re.findall(r"(?m)^([A-Za-z0-9_.-]+)==([^ ]+) \\$", lock)}
        for requirement in project["optional-dependencies"][extra]:
            name, version = re.fullmatch(r"([A-Za-z0-9_.-]+)(?:\[.*\])?==(.+)", requirement).groups()  # type: ignore[union-attr]
            assert pinned[name.lower()] == version, f"{extra}: run make lock"


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ("A=b", "it must be a dictionary"),
        ({"A-B": "planted"}, "A-B is not a valid variable name"),
        ({"1A": "planted"}, "1A is not a valid variable name"),
        ({"HOLDFAST_CONFIG_HASH": "planted"}, "HOLDFAST_CONFIG_HASH is set by the role itself"),
        ({"A": "planted\nB"}, "the value of A must be one line of text"),
        ({"A": None}, "the value of A must be one line of text"),
        ({"A": ["planted"]}, "the value of A must be one line of text"),
    ],
)
def test_an_invalid_environment_is_refused(value: t.Any, text: str) -> None:
    (fault,) = configuration.environment_errors(value)
    assert text in fault
    assert "planted" not in fault


URL = "postgres://u:planted@db.example/name"


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (("postgresql", "", {}), "holdfast_postgresql_url is missing"),
        (("postgresql", "planted", {}), "holdfast_postgresql_url: it cannot be read"),
        (("postgresql", URL + "\n", {}), "holdfast_postgresql_url: the connection URL must be one line of text"),
        (("postgresql", URL, {}, [[], "provider=dns host=a"]), "a server finds its cluster through the database"),
    ],
)
def test_invalid_storage_settings_are_refused(arguments: t.Any, text: str) -> None:
    (fault,) = configuration.storage_errors(*arguments)
    assert text in fault
    assert "planted" not in fault


def test_valid_storage_settings_are_accepted() -> None:
    faults = configuration.storage_errors
    assert faults("raft", "", {}, [[{"auto_join": "x"}], ""]) == []
    assert faults("postgresql", URL, {}, [[], ""]) == []
    for name in ("BAO_PG_CONNECTION_URL", "PGHOST"):
        assert faults("postgresql", "", {name: "x"}) == []


@pytest.mark.parametrize(
    ("release", "storage", "non_voter", "says"),
    [
        (("OpenBao", "2.6.2"), "raft", True, ""),
        (("Vault", "2.0.1"), "raft", False, ""),
        (("Vault", "2.0.1"), "raft", True, "holdfast_node_non_voter: Vault has non-voters only"),
        (("Vault", "2.0.1+ent"), "raft", True, ""),
        (("OpenBao", "2.6.2"), "postgresql", False, "holdfast_storage: OpenBao keeps its data in raft"),
    ],
)
def test_features_that_openbao_or_vault_lack_are_refused(
    release: tuple[str, str], storage: str, non_voter: bool, says: str
) -> None:
    found = configuration.release_error(Release(*release, "x86_64", "0"), storage, non_voter)
    assert found.startswith(says) if says else not found


@pytest.mark.parametrize("node_id", ["a b", "a|b", "a\\b", "a:b", "2001:db8::a", "a @b", "a%b", "a[b", "a\n"])
def test_a_node_id_with_which_vault_does_not_start_is_refused(node_id):
    def error(server, version):
        return configuration.node_id_error(Release(server, version, "x86_64", "0"), node_id)

    assert f"may not start with the node ID {node_id!r}" in error("Vault", "1.19.0")
    assert not error("Vault", "1.14.0")
    assert not error("OpenBao", "2.6.2")


@pytest.mark.parametrize("node_id", ["vault_1.example", "aéb", "a:8201", "2001:db8::11", "dc1/a", ""])
def test_a_node_id_with_which_vault_starts_is_accepted(node_id):
    assert not configuration.node_id_error(Release("Vault", "2.0.1", "x86_64", "0"), node_id)


@pytest.mark.parametrize(
    ("seal", "audit", "server", "text"),
    [
        ({"static": None}, [], "holdfast", ""),
        ({"static": {}}, [{"type": "file"}], "OpenBao", ""),
        ('{"static": {}}', [], "holdfast", "must be a dictionary"),
        ({"static": [{"current_key": "secret"}]}, [], "OpenBao", "must be a dictionary"),
        ({"static": {}}, [], "Vault", "Vault has no seal static; use transit"),
        ({}, [{"type": "file", "options": {"file_path": "stdout"}}], "holdfast", ""),
        ({}, [{"type": "file"}], "holdfast", "the audit device file needs the option file_path"),
        (
            {},
            [{"type": "socket", "options": {"address": "secret"}}],
            "holdfast",
            "have no audit device socket; use the type file",
        ),
        ({}, [{"file_path": "secret"}], "Vault", "holdfast_audit: an audit device is a dictionary with a type"),
    ],
)
def test_seals_and_audit_devices_are_validated(seal: t.Any, audit: t.Any, server: str, text: str) -> None:
    found = configuration.seal_or_audit_error(seal, audit, server)
    assert text in found if text else not found
    assert "secret" not in found


@pytest.mark.parametrize(
    ("server", "version", "seal", "settings", "refused"),
    [
        ("OpenBao", "2.7.0", ["awskms"], [], True),
        ("OpenBao", "2.10.1", ["static", "pkcs11"], ["ui"], True),
        ("OpenBao", "2.7.0", ["awskms"], ["plugin"], False),
        ("OpenBao", "2.7.0", ["transit"], [], False),
        ("OpenBao", "2.6.2", ["awskms"], [], False),
        ("Vault", "2.7.0", ["awskms"], [], False),
    ],
)
def test_seals_that_need_a_plugin(
    server: str, version: str, seal: list[str], settings: list[str], refused: bool
) -> None:
    assert (
        "only as a plugin" in configuration.seal_plugin_error(Release(server, version, "x86_64", ""), seal, settings)
    ) == refused
