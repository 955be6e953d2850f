# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a host's own version needs no download and no build, with the real listing of a prefix."""

from __future__ import annotations

import platform
import subprocess
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release import installations, package
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill import inputs as drill_inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role import node_package
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.features.servers.role.test_node_action import (
    KEY,
    OLD_KEY,
    calls,
    new_task,
    run,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.releases import packed, program

SITE = "file:///missing"
OLD_HOLDFAST = "0.4.0-1234abcd"
OLD_HOME = f"{OLD_HOLDFAST}-cpython-311-x86_64-linux-gnu"


@pytest.fixture
def prefix(tmp_path):
    """Provide a prefix with each product, as version 0.4 installed them."""
    directory = tmp_path / "it's [a] prefix"
    for name, executable in (("openbao-2.6.2", "bao"), ("vault-2.0.1+ent", "vault"), (OLD_HOME, "holdfast")):
        (directory / name / "bin").mkdir(parents=True)
        (directory / name / "bin" / executable).touch(0o755)
        (directory / name / ".complete").write_text("" if name == OLD_HOME else "digest")
    for name in ("ifaddr-0.1", "zeroconf-0.1", "six-1.0"):
        (directory / OLD_HOME / f"lib/python3.11/site-packages/{name}.dist-info").mkdir(parents=True)
    (directory / "current").symlink_to(OLD_HOME)
    return directory


@pytest.fixture
def offline(prefix, tmp_path, monkeypatch):
    """Provide a function that runs and returns a task, without a cache, a release site and a package index."""
    monkeypatch.setattr(node_package.constants, "DEFAULT_LOCAL_TMP", str(tmp_path))
    builder = package._builder()
    monkeypatch.setattr(builder, "collect", mock.Mock(side_effect=builder.Failed("no index")))

    def run_task(archive, checksum="", response=(), state="present", **variables):
        task = new_task(response, holdfast_release_mirror=SITE, holdfast_release_checksum=checksum, **variables)
        task.host.list_installations.side_effect = lambda path: subprocess.getoutput(installations.command(path))
        run(task, archive=archive, state=state, prefix=str(prefix), archive_cache=f"{tmp_path}/cache")
        return task

    return run_task


def inputs(task):
    return task.host.execute.call_args.args[0]["_given"]


@pytest.mark.parametrize("checksum", ["", f"sha256:{KEY}", f"sha256:{SITE}/sums"])
@pytest.mark.parametrize(
    ("archive", "server"),
    [
        ("openbao 2.6.2", "OpenBao 2.6.2"),
        (f"{SITE}/bao-hsm_2.6.2_Linux_x86_64.tar.gz?token=1", "OpenBao 2.6.2"),
        (f"{SITE}/renamed_2.6.2_.deb", "OpenBao 2.6.2"),
        (f"{SITE}/vault_2.0.1%2Bent_linux_amd64.zip", "Vault 2.0.1+ent"),
        ("/missing/openbao_2.6.2_linux_amd64.deb", "OpenBao 2.6.2"),
    ],
)
def test_an_installed_release_is_not_fetched(offline, archive, server, checksum):
    task = offline(archive, checksum)
    assert inputs(task)["release"] == [*server.split(), platform.machine(), "digest"]
    assert calls(task) == "list_installations execute"
    assert task.warn.called == archive.startswith("/")


def test_an_installed_archive_keeps_its_extras(offline):
    task = offline(f"{SITE}/holdfast-node-{OLD_HOLDFAST}-5678abcd.tar", f"sha256:{KEY}")
    assert (inputs(task)["version"], inputs(task)["extras"]) == (OLD_HOLDFAST, ["mdns"])


@pytest.mark.parametrize("archive", ["openbao 2.6.3", "vault 2.6.2", "vault 2.0.1", f"{SITE}/vault_2.6.2_linux.zip"])
def test_another_version_is_fetched_by_the_inspection(offline, archive):
    with pytest.raises(RaftError, match="cannot be downloaded"):
        offline(archive, state="planned")


@pytest.mark.parametrize("file", [".complete", "bin/bao"])
def test_a_damaged_installation_does_not_count(offline, prefix, file):
    (prefix / "openbao-2.6.2" / file).unlink()
    with pytest.raises(RaftError, match="cannot be downloaded"):
        offline("openbao 2.6.2", state="planned")


def test_a_list_of_checksums_is_needed_only_to_copy_a_file(offline, tmp_path):
    path = str(packed(tmp_path / "bao_2.6.2_Linux.tar.gz", {"bao": program()}))
    assert inputs(offline(path, f"sha256:{SITE}/sums"))["release"] == list(package.read(path))
    with pytest.raises(RaftError, match="cannot be downloaded"):
        offline(path, f"sha256:{SITE}/sums", {"archive_for": ""})


def test_a_wrong_checksum_is_refused_without_a_download(offline, prefix):
    (prefix / "openbao-2.6.2/.checksum").write_text(KEY)
    assert not offline("openbao 2.6.2", f"sha256:{KEY}").warn.called
    with pytest.raises(RaftError, match=f"{KEY}, which is not holdfast_release_checksum"):
        offline("openbao 2.6.2", f"sha256:{OLD_KEY}")
    with pytest.raises(RaftError, match="64 hexadecimal digits"):
        offline("openbao 2.6.2", "sha256:12")


def test_only_a_repair_keeps_a_server_whose_successor_cannot_be_built(offline):
    outdated = {"archive_for": "cp311-x86_64-musl", "previous_version": OLD_HOME, "running": True}
    repair = {"_hf_member": {}, "holdfast_plan": {"playbook": "recover_quorum"}}
    for state, response in (("planned", outdated), ("planned", outdated), ("configured", {})):
        task = offline("auto", "", response, state, **repair)
        assert inputs(task)["version"] == OLD_HOLDFAST
        assert "no index" in task.warn.call_args.args[0]
    assert package._builder().collect.call_count == 1
    with pytest.raises(RaftError, match="no index"):
        offline("auto", "", outdated, _hf_member={}, _hf_playbook="upgrade")


@pytest.mark.usefixtures("offline")
def test_the_drill_continues_without_an_index(tmp_path):
    options = {"package": "auto", "package_checksum": "", "extras": [], "archive_cache": str(tmp_path)}
    server = {"product": "holdfast", "version": "0.4.0", "installation": OLD_HOME, "target": "cp311-x86_64-musl"}
    path, (warning,) = drill_inputs.new_version(options, server, RunVariables({}))
    assert (path, warning.startswith("no upgrade was rehearsed")) == ("", True)
