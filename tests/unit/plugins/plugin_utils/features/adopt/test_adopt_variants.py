# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what real servers add to a package's defaults: drop-ins, hardening, join settings and version suffixes."""

from __future__ import annotations

import os

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import durable
from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt import hardening, unit
from ansible_collections.holdfast.raft.plugins.module_utils._host import changes
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import text_of
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.adopt.export import setting_errors
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing
from ansible_collections.holdfast.raft.tests.unit.plugins.old_hosts import OldHost

LOCAL = "etc/systemd/system/vault.service.d"
VENDOR = "usr/lib/systemd/system/vault.service.d"
DROP_INS = {
    f"{VENDOR}/10-package.conf": "Environment=A=package B=package",
    f"{VENDOR}/20-hidden.conf": "Environment=HIDDEN=1",
    f"{LOCAL}/20-hidden.conf": "Environment=B=local\nLogLevelMax=info",
    "etc/systemd/system.control/vault.service.d/50-MemoryMax.conf": "MemoryMax=1G",
    "usr/lib/systemd/system/service.d/10-all.conf": "TimeoutStopFailureMode=abort",
}


@pytest.fixture
def host(tmp_path, monkeypatch):
    return OldHost("vault_package", tmp_path, monkeypatch)


def add_drop_ins(host):
    for path, lines in DROP_INS.items():
        host.write(host.root / path, f"[Service]\n{lines}\n", 0o640)


def applied_drop_ins(host):
    """Return the directives that systemd would take from the drop-ins."""
    return unit.parse(map(text_of, host.drop_ins()))[0]


def add_join(host, lines):
    host.edit(f"{host.root}/etc/vault.d/vault.hcl", "node_id ", f"retry_join {{\n{lines}\n}}\nnode_id ")


@pytest.mark.parametrize(
    ("texts", "directives", "ignored"),
    [
        (["[Service]\nExecStart=a", "[Service]\nExecStart=\nExecStart=b"], {"ExecStart": ["b"]}, []),
        (["[Service]\nUser=a", "User=b"], {"User": ["a"]}, ["User"]),
        (["[Unit]\nUser=a\n[Service]\nLimitNOFILES=1\nX-Note=a\n[X-Tool]\nUser=b"], {}, ["User", "LimitNOFILES"]),
        (["[Unit]\nAfter=a", "[Unit]\nAfter=\nAfter=b"], {"After": ["a", "b"]}, []),
        (["[Unit]\nConditionHost=a", "[Unit]\nConditionUser="], {}, []),
        (["[Service]\nUser=a\\", "[Service]\nExecStart=b"], {"User": ["a"], "ExecStart": ["b"]}, []),
    ],
)
def test_a_unit_and_its_drop_ins_are_read_as_systemd_does(texts, directives, ignored):
    supported = [("Service", "ExecStart"), ("Service", "User")]
    supported += [("Unit", name) for name in ("After", "ConditionHost", "ConditionUser")]
    assert unit.parse(texts, supported) == (directives, ignored)


def test_a_directive_that_systemd_lacks_is_named_and_left_out(host):
    listing = text_of(host.layout.unit_file)  # systemd lists its directives in the form of a unit.
    host.write(host.root / "directives", listing)
    host.write(host.root / "systemd", f"#!/bin/sh\ncat {host.root}/directives\n", 0o755)
    host.edit(host.layout.unit_file, r"\[Install\]", "Colour=red\nc2VjcmV0IGtleQ==\n[Install]")
    exported = host.export()
    assert (exported["obstacles"], exported["differences"]) == ([], [])
    assert "ignores the lines Colour of" in exported["notes"][0]
    assert "damaged lines" in exported["notes"][1]
    assert "c2VjcmV0" not in str(exported)
    os.unlink(host.root / "systemd")
    assert "its unit has Colour" in host.export()["obstacles"][0]


@pytest.mark.slow
def test_drop_ins_move_into_the_inventory_and_come_back(host):
    add_drop_ins(host)
    files = host.files()
    variables = host.export()["variables"]
    assert variables["holdfast_environment"] == {"A": "package", "B": "local"}
    assert variables["holdfast_node_unit_settings"] == {"LogLevelMax": "info", "MemoryMax": "1G"}
    options = host.options()
    host.run(options, "adopt", "restarted")
    assert applied_drop_ins(host) == {"TimeoutStopFailureMode": ["abort"]}
    assert host.run(options, "undo", "planned")["adoption"]["differences"] == []

    host.failing_unit = "The company's secret store"
    with failing("it does not start"):
        host.run(options, "undo", "restarted")
    assert applied_drop_ins(host) == {"TimeoutStopFailureMode": ["abort"]}
    host.failing_unit = "no unit has this text"
    host.run(options, "undo", "restarted")
    host.run(options, "undo", "present")
    assert host.files() == files


@pytest.mark.slow
@pytest.mark.parametrize("next_state", ["restarted", "previous"])
def test_a_switch_that_ends_between_two_drop_ins_can_go_either_way(host, monkeypatch, next_state):
    add_drop_ins(host)
    old_directives = applied_drop_ins(host)
    options = host.options()
    write = durable.write

    def write_until_killed(path, *arguments):
        if path.endswith("20-hidden.conf"):
            raise KeyboardInterrupt
        write(path, *arguments)

    with monkeypatch.context() as patch:
        patch.setattr(durable, "write", write_until_killed)
        with pytest.raises(KeyboardInterrupt):
            host.run(options, "adopt", "restarted")
    report = host.run(options, "adopt", "planned")["adoption"]
    assert (report["stage"], report["differences"], report["obstacles"]) == ("switching", [], [])
    host.run(options, "adopt", next_state)
    expected = old_directives if next_state == "previous" else {"TimeoutStopFailureMode": ["abort"]}
    assert applied_drop_ins(host) == expected


@pytest.mark.slow
@pytest.mark.parametrize("variable", ["NAME=%H", "VAULT_API_ADDR=https://vault.example.com"])
def test_a_drop_in_from_after_the_adoption_applies_to_both_units_and_is_no_obstacle(host, variable):
    add_drop_ins(host)
    options = host.options()
    host.run(options, "adopt", "restarted")
    host.write(host.root / LOCAL / "later.conf", f"[Service]\nEnvironment={variable}\n")
    report = host.run(options, "undo", "planned")["adoption"]
    assert (report["obstacles"], report["differences"]) == ([], [])


def test_an_edited_placeholder_is_not_overwritten(host):
    add_drop_ins(host)
    options = host.options()
    host.run(options, "adopt", "restarted")
    host.edit(host.root / LOCAL / "20-hidden.conf", r"\Z", "[Service]\nNice=1\n")
    with failing("20-hidden.conf was changed after"):
        host.run(options, "undo", "restarted")


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        ("ProtectProc=default\nSecureBits=keep-caps\nRestrictAddressFamilies=~AF_PACKET", {}),
        ("SystemCallFilter=@system-service\nSystemCallErrorNumber=EPERM", {}),
        ("SystemCallFilter=@system-service", {"SystemCallErrorNumber": [""]}),
        ("SystemCallFilter=~@resources", {"SystemCallFilter": ["~@resources"]}),
        ("SystemCallFilter=@basic-io\nSystemCallErrorNumber=EPERM", {"SystemCallFilter": ["", "@basic-io"]}),
        ("RestrictAddressFamilies=AF_UNIX AF_INET", {"RestrictAddressFamilies": ["", "AF_UNIX AF_INET"]}),
        ("RestrictAddressFamilies=~AF_INET6", {"RestrictAddressFamilies": ["~AF_INET6"]}),
        ("ProtectProc=ptraceable\nSecureBits=noroot", {"ProtectProc": ["ptraceable"], "SecureBits": ["noroot"]}),
    ],
)
def test_only_stricter_hardening_is_kept(lines, expected):
    assert hardening.kept(unit.parse([f"[Service]\n{lines}"])[0]) == expected


def test_hardening_that_is_not_kept_is_a_difference(host):
    options = host.options()
    host.write(host.root / LOCAL / "a.conf", "[Service]\nSystemCallFilter=~@resources\nRestrictAddressFamilies=AF_INET")
    assert host.differences(options) == ["unit.RestrictAddressFamilies", "unit.SystemCallFilter"]
    exported = host.export()  # Our unit needs AF_UNIX.
    (error,) = setting_errors(exported, exported["variables"])
    assert error.startswith("unit.RestrictAddressFamilies would change")


def test_ignored_keys_are_left_out_of_retry_join_and_a_secret_moves_to_its_variable(host):
    add_join(host, 'auto_join = "provider=azure tenant_id=a secret_access_key=\\"b=c\\""\nleader_cluster_addr = "d"')
    exported = host.export()
    assert exported["variables"]["holdfast_retry_join"][0] == {"auto_join": "provider=azure tenant_id=a"}
    assert exported["variables"]["holdfast_environment"] == {"ARM_CLIENT_SECRET": "b=c"}
    assert (len(exported["notes"]), exported["obstacles"]) == (2, [])
    assert setting_errors(exported, exported["variables"]) == []


@pytest.mark.parametrize(
    ("lines", "error"),
    [
        ('auto_join = "provider=aws secret_access_key=planted"', "as AWS_SECRET_ACCESS_KEY"),
        ('auto_join = "provider=digitalocean api_token=planted"', "leave the stanza out"),
        ('auto_join_plugin { plugin = "planted" }', "has no key auto_join_plugin"),
        ('leader_api_addr = "https://a"\nauto_join_port = "many"', "auto_join_port"),
    ],
)
def test_the_first_command_reports_what_the_second_would_reject(host, lines, error):
    add_join(host, lines)
    exported = host.export()
    errors = "".join(exported["obstacles"] + setting_errors(exported, exported["variables"]))
    assert error in errors
    assert "planted" not in errors


def test_the_first_command_inspects_the_host_as_the_second_does(host):
    options = host.options()
    os.unlink(options["listener_settings"]["tls_cert_file"])
    (obstacle,) = host.export()["obstacles"]
    assert host.run(options, "adopt", "planned")["adoption"]["obstacles"] == [obstacle]


def test_a_package_with_its_own_suffix_is_adopted_as_the_published_version(host):
    host.install_program("2.1.0-1.el9")
    assert host.export()["variables"]["holdfast_release"] == "vault 2.1.0"
    assert host.differences(host.options()) == []


@pytest.mark.parametrize(("value", "mode"), [("true", 0o600), ("false", 0o640)])
def test_a_server_that_checks_file_permissions_owns_its_configuration(host, monkeypatch, value, mode):
    host.write(f"{host.root}/etc/vault.d/vault.env", f"VAULT_ENABLE_FILE_PERMISSIONS_CHECK={value}")
    users = {}
    monkeypatch.setattr(changes, "_own", lambda path, owner: users.update({path: (owner.user, owner.mode)}))
    options = host.options()
    configuration = host.run(options, "adopt", "restarted")["configuration"]
    assert users[configuration] == (options["user"] if value == "true" else "root", mode)
