# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a user's playbook that consists of the roles and the modules. The tests depend on each other."""

from __future__ import annotations

import json
import pathlib

import pytest

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

PLAYBOOK = str(pathlib.Path(__file__).with_name("users_playbook"))


def play(cluster: LocalCluster, *arguments: str, nodes: int = 1, fails: bool = False) -> str:
    """Run the playbook, and return its output on one line."""
    variables = json.dumps({"home": str(cluster.ca_cert.parents[1])})
    cluster.use_hosts(*["n1", "n2", "n3"][:nodes])
    output = cluster.play(PLAYBOOK, "-e", variables, *arguments, fails=fails).output
    return " ".join(output.split())


def test_check_mode_passes_on_bare_hosts(cluster: LocalCluster) -> None:
    output = play(cluster, "--check", "--diff", nodes=3)
    assert "check mode could not check that the server can join" in output
    assert "holdfast_color is not a variable" in output
    assert not cluster.ca_cert.exists()


def test_check_mode_passes_when_growing_but_not_with_a_wrong_token(cluster: LocalCluster) -> None:
    assert "could not check" not in play(cluster)
    assert "could not check the health of new members" in play(cluster, "--check", "--diff", nodes=3)
    wrong_token = cluster.state / "wrong-token"
    wrong_token.write_text("s.wrong")
    assert "answered 403" in play(cluster, "--check", "-e", f"token_file={wrong_token}", nodes=3, fails=True)


def test_the_role_shows_and_publishes_a_pending_change(cluster: LocalCluster) -> None:
    change = ("--tags", "install", "--diff", "-e", "holdfast_node_tls_min_version=tls12")
    for mode in (["--check"], []):
        output = play(cluster, *change, *mode)
        assert "n1 keeps its old configuration" in output
        assert "+ tls_min_version" in output
        assert "pending: true" in output
    output = play(cluster, *change, "-e", "holdfast_node_restart=true")
    assert "keeps its old configuration" not in output
    assert "pending: false" in output


def test_a_controller_without_the_ca_locks_no_client_out(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    other_home = json.dumps({"home": str(tmp_path)})
    assert "lacks the CA file" in play(cluster, "--tags", "install", "--check", "-e", other_home)
    play(cluster, "--tags", "install", "-e", other_home, fails=True)
    assert cluster.get("sys/seal-status")["initialized"]


def test_a_missing_variable_leaves_the_audit_device(cluster: LocalCluster) -> None:
    devices = json.dumps({"holdfast_audit": [{"type": "file", "options": {"file_path": "stdout"}}]})
    play(cluster, "-e", devices, "-e", "holdfast_node_restart=true")
    play(cluster, "-e", "holdfast_node_restart=true", fails=True)
    assert list(cluster.get("sys/audit")["data"]) == ["file/"]
    play(cluster, "-e", '{"holdfast_audit": []}', "-e", "holdfast_node_restart=true")
    assert not cluster.get("sys/audit")["data"]
