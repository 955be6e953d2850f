# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of holdfast_node with a changed data directory."""

from __future__ import annotations

import json
import os
import pathlib

import pytest

from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host

OWN = json.dumps({"cluster_id": "c1", "node_id": "n1"})
OTHER_SERVER = json.dumps({"cluster_id": "c1", "node_id": "n2"})
OTHER_CLUSTER = json.dumps({"cluster_id": "c2", "node_id": "n1"})
DAMAGED = "{"


def store_data(data_dir: pathlib.Path, identity: str | None) -> None:
    if identity is not None:
        (data_dir / "a" / "identity").mkdir(parents=True)
        (data_dir / "a" / "identity" / "identity.json").write_text(identity)


def installed(root: pathlib.Path, is_running: bool, old: str | None, new: str | None) -> Host:
    """Return a host whose old and new data directories have these identity files."""
    host = Host(root)
    host.run("present" if is_running else "configured")
    host.calls()
    store_data(root / "data", old)
    store_data(root / "new", new)
    return host


@pytest.mark.parametrize(
    ("is_running", "new", "cause"),
    [
        (True, None, "which has no data"),
        (True, OTHER_SERVER, "whose data is not this server's"),
        (False, OTHER_CLUSTER, "whose data is not this server's"),
        (False, DAMAGED, "whose data is not this server's"),
    ],
)
def test_a_directory_without_the_servers_data_is_refused(tmp_path, is_running, new, cause):
    host = installed(tmp_path, is_running, OWN, new)
    error = f"{cause}. Set holdfast_node_data_dir back to {tmp_path}/data, or .*docs/operate/larger-disk.md"
    with pytest.raises(ModuleFailed, match=error):
        host.run(restart=True, data_dir=str(tmp_path / "new"))
    assert (host.calls(), (tmp_path / "new").exists()) == ([], new is not None)


@pytest.mark.parametrize(
    ("is_running", "old", "new", "restart", "has_error"),
    [
        pytest.param(True, None, None, True, False, id="no data yet"),
        pytest.param(False, None, OWN, True, False, id="moved"),
        pytest.param(False, OWN, OWN, True, False, id="copied"),
        pytest.param(False, DAMAGED, OWN, True, False, id="the old data is damaged"),
        pytest.param(False, OWN, None, True, True, id="stopped, to join again"),
        pytest.param(True, OWN, None, False, True, id="not restarted"),
    ],
)
def test_other_changes_are_left_to_the_playbook(tmp_path, is_running, old, new, restart, has_error):
    host = installed(tmp_path, is_running, old, new)
    result = host.run("planned", restart=restart, data_dir=str(tmp_path / "new"))
    assert ("data_dir_error" in result) == has_error


def test_a_server_that_joins_by_itself_may_restart_empty(tmp_path):
    host = installed(tmp_path, True, OWN, None)
    result = host.run(restart=True, data_dir=str(tmp_path / "new"), retry_join=[{"auto_join": "provider=mdns"}])
    assert ("restart" in result["done"], "data_dir_error" in result, result["joins_by_itself"]) == (True, True, True)


def test_a_link_to_the_old_directory_is_no_change(tmp_path):
    host = installed(tmp_path, True, OWN, None)
    (tmp_path / "new").symlink_to("data")
    assert "data_dir_error" not in host.run("planned", restart=True, data_dir=str(tmp_path / "new"))


@pytest.mark.parametrize("state", ["planned", "present"])
@pytest.mark.parametrize("restart", [True, False])
def test_a_copy_of_a_running_servers_data_is_refused(tmp_path, state, restart):
    host = installed(tmp_path, True, OWN, OWN)
    with pytest.raises(ModuleFailed, match=r"That copy lacks the writes .* Stop the server"):
        host.run(state, restart=restart, data_dir=str(tmp_path / "new"))
    assert host.calls() == []


@pytest.mark.parametrize(
    ("copied_log", "copied_at", "is_refused"),
    [
        pytest.param("one", 100, True, id="written after the copy"),
        pytest.param(None, 100, True, id="a new file"),
        pytest.param("one two", 100, False, id="a copy with rounded times"),
        pytest.param("one two three", 300, False, id="the new directory is ahead"),
    ],
)
def test_a_copy_from_before_the_stop_is_refused(tmp_path, copied_log, copied_at, is_refused):
    host = installed(tmp_path, False, OWN, OWN)
    (tmp_path / "data/a/log").write_text("one two")
    if copied_log:
        (tmp_path / "new/a/log").write_text(copied_log)
    for directory, seconds in (("data", 200), ("new", copied_at)):
        for path in (tmp_path / directory).rglob("*"):
            os.utime(path, (seconds, seconds))
    with failing("That copy lacks the writes" if is_refused else ""):
        host.run("planned", restart=True, data_dir=str(tmp_path / "new"))
