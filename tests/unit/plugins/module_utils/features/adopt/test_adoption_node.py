# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of switching a host's unit and back, with a simulated systemd. tests/hosts has scenarios with a real one."""

from __future__ import annotations

import os

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import text_of
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import uninstall
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_edits import as_json

pytestmark = pytest.mark.slow


def adopt(host):
    options = host.options()
    assert host.run(options, "adopt", "present")["restart"]
    assert not host.digest
    host.run(options, "adopt", "restarted")
    assert host.digest
    return options


def stage(host, options):
    return host.run(options, "adopt", "planned")["adoption"]["stage"]


def test_an_adopted_server_needs_no_build_and_can_be_given_back(any_host):
    any_host.write(f"{any_host.root}/etc/needrestart/{any_host.layout.unit}.conf", "# The administrator's own.")
    files = any_host.files()
    old_unit = any_host.running
    options = adopt(any_host)
    assert not any_host.run(options, "", "present")["changed"]
    assert not any_host.run(options, "adopt", "restarted")["changed"]

    assert any_host.run(options, "undo", "planned")["adoption"]["differences"] == []
    any_host.run(options, "undo", "restarted")
    assert any_host.running == old_unit
    any_host.run(options, "undo", "present")
    assert any_host.files() == files
    assert not any_host.run(options, "undo", "present")["changed"]


def test_the_diff_shows_only_the_settings_that_differ(any_host):
    options = any_host.options()
    assert any_host.run(options, "adopt", "restarted", check=True)["diff"] == []
    any_host.edit(any_host.layout.unit_file, r"\[Install\]", "Environment=PASSWORD=s3cr3t\n[Install]")
    result = any_host.run({**options, "log_level": "warn"}, "adopt", "restarted")
    (diff,) = result["diff"]
    assert diff["before"] == 'environment.PASSWORD: a value that is not shown\nlog_level: "info"\n'
    assert diff["after"] == 'environment.PASSWORD: not set\nlog_level: "warn"\n'
    assert "s3cr3t" not in str(result)


def test_a_server_whose_configuration_became_json_can_be_given_back(host):
    options = adopt(host)
    file = host.run(options, "undo", "planned")["configuration"]
    host.write(file, as_json(text_of(file)))
    assert host.run(options, "undo", "planned")["adoption"]["differences"] == []


def test_a_build_does_not_adopt(host):
    with pytest.raises(ModuleFailed, match="run the playbook adopt"):
        host.run(host.options(), "", "present")


def test_a_failed_start_restores_the_old_unit(any_host):
    old_unit = any_host.running
    any_host.failing_unit = "HOLDFAST_CONFIG_HASH"
    with pytest.raises(ModuleFailed, match="runs with the old ones"):
        adopt(any_host)
    assert any_host.running == old_unit == text_of(any_host.layout.unit_file)


@pytest.mark.parametrize("next_step", [("adopt", "restarted"), ("adopt", "previous"), ("undo", "restarted")])
def test_a_switch_that_ends_before_the_restart_can_go_either_way(any_host, next_step):
    old_unit = any_host.running
    options = adopt(any_host)
    any_host.running = old_unit
    assert stage(any_host, options) == "switching"
    any_host.run(options, *next_step)
    if next_step == ("adopt", "restarted"):
        assert stage(any_host, options) == "adopted"
        any_host.run(options, "adopt", "previous")
    assert (stage(any_host, options), any_host.running) == ("old", old_unit)


def test_an_old_unit_that_fails_is_replaced_by_ours_again(any_host):
    options = adopt(any_host)
    any_host.failing_unit = "The company's secret store"
    with pytest.raises(ModuleFailed, match="it does not start"):
        any_host.run(options, "undo", "restarted")
    assert (stage(any_host, options), bool(any_host.digest)) == ("adopted", True)


def test_the_old_unit_outlasts_later_restarts(any_host):
    old_unit = any_host.running
    options = {**adopt(any_host), "log_format": "json"}
    any_host.run(options, "", "restarted")
    differences = any_host.run(options, "undo", "restarted")["adoption"]["differences"]
    assert ([difference["name"] for difference in differences], any_host.running) == (["log_format"], old_unit)


def test_no_server_returns_to_a_program_of_another_version(host):
    options = adopt(host)
    host.install_program("2.0.0")
    with pytest.raises(ModuleFailed, match=r"is Vault 2\.0\.0, and must be Vault 2\.1\.0"):
        host.run(options, "undo", "restarted")
    os.unlink(host.layout.program)
    with pytest.raises(ModuleFailed, match="is missing, or does not run"):
        host.run(options, "undo", "restarted")
    assert host.digest


@pytest.mark.parametrize("path", [None, "/elsewhere"])
def test_the_storage_path_cannot_change(host, path):
    with pytest.raises(ModuleFailed, match=f"has its data in {host.layout.data_dir}"):
        host.run({**adopt(host), "storage_path": path}, "", "present")


def test_a_removal_leaves_everything_but_the_data(any_host):
    data_dir = any_host.layout.data_dir
    any_host.write(f"{data_dir}/notes.txt", "not the server's")
    files = any_host.files()
    options = adopt(any_host)
    assert any_host.run({**options, "remove_only": "cluster"}, "", "absent")["kept"] == ""
    for name in ("raft/raft.db", "vault.db", "node-id"):
        del files[f"{data_dir}/{name}"]
    remaining = any_host.files()
    for (
        placeholder
    ) in any_host.drop_ins():  # It stays, so that a server which is added again does not get the original.
        assert remaining.pop(placeholder)[0].startswith(b"# The playbook adopt")
    assert {path.partition(".bao.before-adoption")[0]: file for path, file in remaining.items()} == files
    assert (any_host.running, any_host.enabled) == ("", False)
    files = any_host.files()

    again = any_host.run(options, "", "absent")
    assert (again["kept"], any_host.files()) == ("", files)
    assert "start" in any_host.run(options, "", "planned")["planned"]


def test_a_removal_that_has_failed_can_be_repeated(any_host, monkeypatch):
    options = adopt(any_host)
    with monkeypatch.context() as patch:
        patch.setattr(uninstall, "remove", lambda *_arguments: ["vault.db (busy)"])
        with pytest.raises(ModuleFailed, match="run again"):
            any_host.run(options, "", "absent")
    any_host.loaded = any_host.layout.unit_file
    assert any_host.run(options, "", "absent")["kept"] == ""
    assert os.listdir(any_host.layout.data_dir) == []


def test_a_host_without_its_own_certificate_needs_the_controllers(host):
    options = adopt(host)
    os.unlink(options["listener_settings"]["tls_cert_file"])
    with pytest.raises(ModuleFailed, match=r"this host has no \S+tls\.crt.*holdfast_tls_cert"):
        host.run(options, "", "present")
