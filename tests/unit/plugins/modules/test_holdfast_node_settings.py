# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what holdfast_node does on a host for plain HCL, added listeners, plugins and the rotation of audit logs."""

from __future__ import annotations

import json
import pathlib
import socket
import subprocess
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config
from ansible_collections.holdfast.raft.plugins.module_utils._host.service import logrotate
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import options
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_release import release

AS_ROOT = {"create_user": True, "user": "root"}


@pytest.fixture
def host(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    monkeypatch.setattr(logrotate, "DIRECTORY", str(tmp_path / "logrotate.d"))
    return Host(tmp_path)


def audit(*paths: object) -> list[dict[str, t.Any]]:
    return [
        {"type": "file", "path": f"p{number}", "options": {"file_path": str(path)}} for number, path in enumerate(paths)
    ]


def test_changed_hcl_needs_a_restart_and_is_never_shown(host: Host) -> None:
    results = [host.run(hcl='a { token = "s3cr3t-one" }'), host.run(hcl='a { token = "s3cr3t-two" }')]
    assert results[1]["restart"]
    results.append(host.run("restarted", hcl='b { token = "s3cr3t-two" }'))
    assert "s3cr3t-two" in (host.root / "config" / "a" / "holdfast.hcl").read_text()
    assert "s3cr3t" not in json.dumps(results)
    with pytest.raises(ModuleFailed, match=r"check failed: …$"):
        host.run("restarted", hcl='# broken at check\ntoken = "it is broken"')


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('listener "tcp" { address = "127.0.0.1:3" }', "the tls_cert_file of an added listener is not set"),
        ('listener "tcp" { address = "127.0.0.1:2", tls_disable = 1 }', "a port that the server uses already"),
        ('listener "tcp" { address = "192.0.2.1:3", tls_disable = 1 }', "does not belong to this host"),
        ('service_registration "counsel" {}', "must be consul or kubernetes"),
    ],
)
def test_a_block_that_would_fail_at_startup_is_refused(host: Host, text: str, says: str) -> None:
    given = release(host)
    host.run(_given=given)
    host.calls()
    for state in ("planned", "restarted"):
        with pytest.raises(ModuleFailed, match=f"{says}.*Nothing was changed"):
            host.run(state, _given=given, hcl=text)
    assert host.calls() == []


def test_an_added_listener_needs_a_free_port(host: Host) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        listener = {"tcp": {"address": f"127.0.0.1:{other.getsockname()[1]}", "tls_disable": True}}
        with pytest.raises(ModuleFailed, match="the port of an added listener is held by"):
            host.run(settings={"listener": listener})
    assert host.run(settings={"listener": listener})["changed"]


@pytest.mark.parametrize("option", ["settings", "hcl"])
def test_the_plugin_directory_is_created_and_kept(host: Host, option: str) -> None:
    directory = host.root / "new" / "plugins"
    wish = {option: f'plugin_directory = "{directory}"' if option == "hcl" else {"plugin_directory": str(directory)}}
    given = release(host)
    assert not host.run("planned", _given=given)["has_plugin_directory"]
    assert host.run(_given=given, check=True, **wish)["has_plugin_directory"]
    assert not directory.exists()
    host.run(_given=given, **wish)
    assert not host.run(_given=given, **wish)["changed"]
    assert host.run("planned", _given=given)["has_plugin_directory"]
    host.run("absent", _given=None, **wish)
    assert directory.is_dir()


@pytest.mark.root(reason="only root installs a logrotate file")
def test_the_logrotate_file_follows_the_audit_devices(host: Host) -> None:
    file, log = host.root / "logrotate.d" / "holdfast-a-audit", host.root / "audit" / "requests.log"
    wish = {**AS_ROOT, "audit": audit(log, "stdout")}
    host.run(**wish, check=True)
    assert not file.parent.exists()
    emptied = {"audit": []}
    for state, change in (("present", {"audit_log_days": 0}), ("restarted", emptied), ("absent", {})):
        host.run(**wish, restart=True)
        assert f'\n"{log}" {{\n  su root root\n' in file.read_text()
        assert "\n  rotate -1\n" in file.read_text(), "no log is deleted unless the operator asks for it"
        host.run(state, **{**wish, **change})
        assert not file.exists()
    file.write_text("# the administrator's own")
    for state in ("present", "absent"):
        host.run(state, **wish)
        assert file.read_text() == "# the administrator's own"


def test_a_server_of_one_user_gets_no_logrotate_file(host: Host) -> None:
    host.run(audit=audit(host.root / "audit" / "requests.log"))
    assert not (host.root / "logrotate.d").exists()


@pytest.mark.parametrize(
    ("name", "text", "rotated"),
    [
        ("own", "/var/log/a/requests.log {\n  daily\n}\n", False),
        ("own", '/var/log/x.log\n"/var/log/a/*.log"\n{\n  daily\n}\n', False),
        ("own", "/var/log/x.log { daily }\n/var/log/a/* {\n}\n", False),
        (
            "own",
            "# /var/log/a/requests.log\n/var/log/*.log {\n  postrotate\n    /bin/ls /var/log/a/*\n  endscript\n}\n",
            True,
        ),
        ("holdfast-a-audit", f'{config.MANAGED}\n"/var/log/a/requests.log" {{\n}}\n', False),
        ("holdfast-c-audit", f'{config.MANAGED}\n"/var/log/a/requests.log" {{\n}}\n', True),
    ],
)
def test_a_log_is_named_in_only_one_logrotate_file(host: Host, name: str, text: str, rotated: bool) -> None:
    (host.root / "logrotate.d").mkdir()
    (host.root / "logrotate.d" / name).write_text(text)
    wish = options(instance="b", audit=audit("/var/log/a/requests.log"))
    assert bool(logrotate.files_to_rotate(wish, config.InstancePaths.of(wish))) == rotated


def test_only_running_units_of_this_collection_are_reloaded(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(config, "SYSTEMD", str(tmp_path))
    for unit, text in {
        "holdfast": config.MANAGED,
        "holdfast-stopped": config.MANAGED,
        "holdfast-agent": "[Unit]",
    }.items():
        (tmp_path / f"{unit}.service").write_text(f"{text}\n")
    wish = options()
    script = (
        logrotate.render(["/a"], wish, config.InstancePaths.of(wish), ("a", "a"), True)
        .split("postrotate")[1]
        .split("endscript")[0]
    )
    fake = 'systemctl() { case "$*" in reload*) echo "$2";; *stopped*) return 3;; esac; }'
    assert (
        subprocess.run(["sh", "-c", fake + script], capture_output=True, text=True, check=True).stdout
        == "holdfast.service\n"
    )


@pytest.mark.parametrize(
    ("option", "value"),
    [
        ("seal", {"transit": {"address": "https://127.0.0.1:1", "key_name": "k", "token": "it is broken"}}),
        ("service_environment", {"ANY_NAME": "it is broken"}),
        ("audit", [{"type": "http", "options": {"headers": '{"X-Key": ["it is broken"]}'}}]),
    ],
)
@pytest.mark.parametrize("verb", ["check", "start"])
def test_a_secret_that_a_failing_server_quotes_is_hidden(host: Host, verb: str, option: str, value: t.Any) -> None:
    host.run()
    with pytest.raises(ModuleFailed, match=f"The reason: {verb} failed: …"):
        host.run("restarted", cluster_name=f"broken at {verb}", **{option: json.dumps(value)})


def test_the_values_of_a_dictionary_are_not_masked_in_the_result(host: Host) -> None:
    result = host.run(service_environment={"GOMAXPROCS": 1, "MODE": "config"}, audit=audit("stdout"))
    assert result["configuration"] == str(host.root / "config" / "a" / "holdfast.hcl")
