# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that playbooks other than upgrade save a snapshot before they change the version."""

from __future__ import annotations

import json
import re

import pytest
from framework.archives import faulty_archive
from holdfast import __version__

pytestmark = pytest.mark.gate

CHANGE = f"{__version__} -> 9.0.0"


@pytest.fixture(scope="module")
def new_version(tmp_path_factory):
    archive = faulty_archive(tmp_path_factory.mktemp("new"), f'"{__version__}"', '"9.0.0"')
    return f"-eholdfast_node_archive={archive}"


def play(cluster, *arguments):
    """Run a playbook, and return its output in one line, and the snapshots that exist afterwards."""
    directory = cluster.state / "cluster" / "before-change"
    output = cluster.play(*arguments, f"-eholdfast_snapshot_dir='{directory}'").output
    return " ".join(output.split()), list(directory.glob("*.snap"))


def test_build_saves_a_snapshot_first(built_cluster, new_version):
    output, (snapshot,) = play(built_cluster, "build", new_version, "--limit=n3")
    assert re.search(rf"{CHANGE}\), and this snapshot was saved first: .*{snapshot.name}.*Restart the node", output)
    assert f"version: {__version__} -> {__version__}, 9.0.0" in output
    assert "Ask which policies a finished upgrade would widen" in output


def test_a_postponed_change_is_saved_by_the_restart(built_cluster, new_version):
    output, snapshots = play(built_cluster, "build", new_version, "--check")
    assert ("a snapshot would be saved first" in output, snapshots) == (True, [])
    assert play(built_cluster, "build", new_version, "-eholdfast_restart=false")[1] == []
    output, snapshots = play(built_cluster, "rolling_restart", new_version)
    assert len(snapshots) == 1
    assert f"version: {CHANGE}" in output
    assert "holdfast_finish_upgrade=true" not in output, "the new version has the same data format"
    assert play(built_cluster, "build", new_version)[1] == snapshots


def test_a_sealed_cluster_is_saved_once_it_is_unsealed(built_cluster, new_version):
    built_cluster.play("seal")
    output, snapshots = play(built_cluster, "build", new_version)
    assert (f"version: {CHANGE}" in output, len(snapshots)) == (True, 1)


def test_a_setting_that_the_new_version_rejects_stops_the_run_before_any_restart(built_cluster, tmp_path):
    stricter = faulty_archive(tmp_path, '"lockout_duration": v.duration', '"lockout_duration": v.boolean')
    upgrade = ("build", f"-eholdfast_node_archive={stricter}")
    lockout = "{{ {'user_lockout': {'all': {'lockout_duration': '1h'} } } if inventory_hostname == 'n3' else {} }}"
    settings = "-e" + json.dumps({"holdfast_node_settings": lockout})
    built_cluster.play("build", settings)
    for flags in (["--check"], []):
        output = " ".join(built_cluster.play(*upgrade, settings, *flags, fails=True).output.split())
        assert re.search(r"n3.*the new version rejects .*lockout_duration", output), output
        assert "Restart the node" not in output
    built_cluster.play(*upgrade, "--check")


def test_a_stopped_cluster_keeps_its_version_until_it_can_be_saved(built_cluster, new_version):
    built_cluster.stop_all()
    assert play(built_cluster, "build", new_version)[1] == []
    assert built_cluster.get("sys/seal-status")["version"].endswith(__version__)
    output, snapshots = play(built_cluster, "build", new_version)
    assert (f"version: {CHANGE}" in output, len(snapshots)) == (True, 1)


def test_a_stopped_cluster_is_repaired_with_a_warning(built_cluster, new_version):
    built_cluster.stop_all()
    output, snapshots = play(built_cluster, "build", new_version, "-eholdfast_override=rollback_snapshot")
    assert f"No snapshot was saved before the version changes ({CHANGE})" in output
    assert (f"version: {CHANGE}" in output, snapshots) == (True, [])
    assert built_cluster.get("kv/a")["data"] == {"v": "kept"}
