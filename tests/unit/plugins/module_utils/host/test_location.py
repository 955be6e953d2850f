# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of finding a server's service and files on its host."""

from __future__ import annotations

import pathlib
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host import location
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config

CONFIGURATIONS = {
    "hcl": 'listener "tcp" {\n tls_cert_file = "/tls.pem"\n}\nstorage "raft" {\n  path = "DATA"\n}\n',
    "crlf and a slash": (
        'listener "tcp" {\r\n tls_cert_file="/tls.pem"\r\n}\r\nstorage raft {\r\n  path="DATA/"\r\n}\r\n'
    ),
    "json": '{"listener": [{"tcp": {"tls_cert_file": "/tls.pem"}}], "storage": [{"raft": {"path": "DATA"}}]}',
    "retry_join first": 'storage "raft" {\n retry_join { leader_api_addr = "https://a" }\n path = "DATA"\n}\n'
    'listener "tcp" { tls_disable = true }\nlistener "tcp" { tls_cert_file = "/tls.pem" }',
    "bom": '\ufeff{"listener": {"tcp": {"tls_cert_file": "/tls.pem"}}, "backend": {"raft": {"path": "DATA"}}}',
    "comments": (
        '#storage "raft" { path = "/" }\n/* tls_cert_file = "/old"\n*/ storage "raft" { // path = "/"\n'
        ' path = "DATA" }\n'
        'seal "transit" { mount_path = "/" }\nlistener "tcp" { tls_cert_file = "/tls.pem" }'
    ),
}


def located(command: str = "", **given: str) -> location.Installation:
    module = types.SimpleNamespace(
        params={"location": {**dict.fromkeys(location.NAMES), **given}}, run_command=lambda _: (0, command, "")
    )
    return location.locate(module)


@pytest.mark.parametrize("flag", ["-config={}/server.hcl", "-config {}", "--config={}/"])
@pytest.mark.parametrize("name", CONFIGURATIONS)
def test_an_unmanaged_servers_files_are_read_from_its_configuration(
    tmp_path: pathlib.Path, name: str, flag: str
) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "server.hcl").write_text(CONFIGURATIONS[name].replace("DATA", str(tmp_path / "data")))
    found = located(f"ExecStart={{ argv[]=/usr/bin/vault server {flag.format(tmp_path)} ; pid=0 }}", service="vault")
    assert (found.data_dir, found.settings.certificate_file) == (str(tmp_path / "data"), "/tls.pem")
    assert found.commands["stop"] == "systemctl stop vault"


@pytest.mark.parametrize(
    "text", ['storage "file" { path = "/" }', 'storage "raft" { path = "." }', 'storage "raft" { path = "/nowhere" }']
)
def test_a_doubtful_data_directory_is_not_guessed(tmp_path: pathlib.Path, text: str) -> None:
    (tmp_path / "server.hcl").write_text(text)
    command = f"vault server -config={tmp_path}/server.hcl"
    assert located(command, service="vault").data_dir == ""
    assert located(command, service="vault", storage_path="/srv/vault/").data_dir == "/srv/vault"


def test_a_managed_servers_paths_follow_its_product(tmp_path: pathlib.Path) -> None:
    (tmp_path / "two").mkdir()
    (tmp_path / "two" / "openbao.hcl").write_text(f'{config.MANAGED}\ncluster_name = "prod"\n')
    found = located(config_dir=str(tmp_path), instance="two", cluster_name="prod", service_manager="systemd")
    assert (found.unit, found.data_dir) == ("openbao-two", "/var/lib/openbao/two")
    supervised = located(service_manager="process")
    assert supervised.unit == ""
    assert supervised.commands["stop"].endswith(
        "/opt/holdfast/current/libexec/supervise.py stop --run /run/holdfast/default"
    )


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('seal "transit" {\n address = "https://a"\n}', True),
        ('{"seal": [{"awskms": {"region": "a"}}]}', True),
        ('seal "static" {\n disabled = true\n}\nseal "transit" {}', True),
        ('seal "transit" {\n disabled = "true"\n}', False),
        ('# seal "transit" {}\nseal "shamir" {}\ndisable_sealwrap = true', False),
    ],
)
def test_auto_unseal_is_read_from_the_configuration(tmp_path: pathlib.Path, text: str, expected: bool) -> None:
    (tmp_path / "server.hcl").write_text(text)
    assert located(f"vault server -config={tmp_path}/server.hcl", service="vault").settings.has_auto_unseal == expected


FILE = 'cluster_addr = "https://file:8201"\nstorage "raft" {\n path = "/file"\n node_id = "template"\n}\n'


@pytest.mark.parametrize(
    ("program", "in_unit", "in_file", "expected"),
    [
        ("bao", "", "", ("template", "/file", "https://file:8201")),
        ("bao", "BAO_RAFT_NODE_ID=a VAULT_RAFT_PATH=/b", "", ("a", "/b", "https://file:8201")),
        ("bao", '"BAO_CLUSTER_ADDR=https://a:1" X="a b"', "", ("template", "/file", "https://a:1")),
        (
            "bao",
            "BAO_RAFT_NODE_ID=unit",
            '# BAO_RAFT_PATH=/no\r\n BAO_RAFT_NODE_ID="a"\r\n',
            ("a", "/file", "https://file:8201"),
        ),
        ("bao", "BAO_RAFT_NODE_ID= VAULT_RAFT_NODE_ID=a", "", ("template", "/file", "https://file:8201")),
        ("bao", "", "BAO_RAFT_PATH=\nBAO_RAFT_NODE_ID=a\n", ("a", "/file", "https://file:8201")),
        ("vault", "BAO_RAFT_NODE_ID=a VAULT_RAFT_NODE_ID=b BAO_RAFT_PATH=/no", "", ("b", "/file", "https://file:8201")),
    ],
)
def test_the_environment_overrides_the_files(
    tmp_path: pathlib.Path, program: str, in_unit: str, in_file: str, expected: tuple
) -> None:
    (tmp_path / "server.hcl").write_text(FILE)
    (tmp_path / "env").write_text(in_file)
    shown = (
        f"ExecStart={{ path=/nowhere/{program} ; argv[]={program} server -config=${{HOME}}/server.hcl ; }}\n"
        f"Environment=HOME={tmp_path} {in_unit}\nEnvironmentFiles={tmp_path}/env (ignore_errors=no)\n"
    )
    found = located(shown, service=program)
    assert (found.node_id, found.configured_data_dir, found.settings.value("cluster_addr")) == expected


def test_a_later_file_overrides_an_earlier_one(tmp_path: pathlib.Path) -> None:
    (tmp_path / "a.hcl").write_text(FILE)
    (tmp_path / "b.json").write_text(
        '{"cluster_addr": "later", "storage": {"raft": {"path": "/b"}}, "initialize": [{"first": {}}]}'
    )
    (tmp_path / "c.hcl").write_text('ui = true\nsecret "planted')
    found = located(f"bao server -config={tmp_path}", service="bao")
    assert (found.node_id, found.configured_data_dir, found.settings.value("cluster_addr")) == ("", "/b", "later")
    assert found.settings.initializes_itself
    assert [error.partition(" is not")[0] for error in found.settings.errors] == [f"{tmp_path}/c.hcl: line 2"]


def test_a_seal_may_come_from_the_environment() -> None:
    assert located("Environment=VAULT_SEAL_TYPE=awskms", service="vault").settings.has_auto_unseal


def test_the_product_is_known_without_its_configuration(tmp_path: pathlib.Path) -> None:
    (tmp_path / "default").mkdir()
    (tmp_path / "default/last.json").write_text(f'["-config={tmp_path}/default/vault.hcl"]')
    server = located(config_dir=str(tmp_path), run_dir=str(tmp_path), service_manager="process")
    assert server.program.endswith("/bin/vault")
