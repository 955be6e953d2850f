# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of finding a server's service and files on its host."""

from __future__ import annotations

import pathlib
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host import config, location

CONFIGURATIONS = {
    "hcl": 'listener "tcp" {\n tls_cert_file = "/tls.pem"\n}\nstorage "raft" {\n  path = "DATA"\n}\n',
    "crlf and a slash": 'listener "tcp" {\r\n tls_cert_file="/tls.pem"\r\n}\r\nstorage raft {\r\n  path="DATA/"\r\n}\r\n',
    "json": '{"listener": [{"tcp": {"tls_cert_file": "/tls.pem"}}], "storage": [{"raft": {"path": "DATA"}}]}',
    "retry_join first": 'storage "raft" {\n retry_join { leader_api_addr = "https://a" }\n path = "DATA"\n}\ntls_cert_file = "/tls.pem"',
    "comments": '#storage "raft" { path = "/" }\n/* tls_cert_file = "/old"\n*/ storage "raft" { // path = "/"\n path = "DATA" }\n'
    'seal "transit" { mount_path = "/" }\ntls_cert_file = "/tls.pem"',
}


def located(command: str = "", **given: str) -> location.Installation:
    module = types.SimpleNamespace(params={"location": {**dict.fromkeys(location.NAMES), **given}}, run_command=lambda _: (0, command, ""))
    return location.locate(module)


@pytest.mark.parametrize("flag", ["-config={}/server.hcl", "-config {}", "--config={}/"])
@pytest.mark.parametrize("name", CONFIGURATIONS)
def test_an_unmanaged_servers_files_are_read_from_its_configuration(tmp_path: pathlib.Path, name: str, flag: str) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "server.hcl").write_text(CONFIGURATIONS[name].replace("DATA", str(tmp_path / "data")))
    found = located(f"ExecStart={{ argv[]=/usr/bin/vault server {flag.format(tmp_path)} ; pid=0 }}", service="vault")
    assert (found.data_dir, found.certificate_file) == (str(tmp_path / "data"), "/tls.pem")
    assert found.commands["stop"] == "systemctl stop vault"


@pytest.mark.parametrize("text", ['storage "file" { path = "/" }', 'storage "raft" { path = "." }', 'storage "raft" { path = "/nowhere" }'])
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
    assert supervised.commands["stop"].endswith("/opt/holdfast/current/libexec/supervise.py stop --run /run/holdfast/default")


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
    assert located(f"vault server -config={tmp_path}/server.hcl", service="vault").has_auto_unseal == expected
