# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of two clusters on one machine, whose inventories differ only in holdfast_local_dir."""

from __future__ import annotations

import concurrent.futures
import json
import pathlib
import sys

import pytest

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


def described(place: pathlib.Path, archive: str) -> LocalCluster:
    cluster = LocalCluster(place)
    (place / "cluster").mkdir(parents=True)
    (place / "cluster" / "notes.txt").write_text("not the cluster's")
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "holdfast_local_dir": str(place / "cluster"),
        "holdfast_node_archive": archive,
        "holdfast_log_level": "debug",
    }
    cluster.inventory = place / "hosts.json"
    cluster.inventory.write_text(
        json.dumps({"holdfast": {"vars": variables, "hosts": dict.fromkeys(("n1", "n2", "n3"))}})
    )
    return cluster


def test_two_clusters_run_at_once(tmp_path: pathlib.Path, archive: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ANSIBLE_STDOUT_CALLBACK", "holdfast.raft.brief")
    one, other = clusters = [described(tmp_path / name, archive) for name in ("one", "other")]
    try:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            outputs = [recap.output for recap in pool.map(lambda cluster: cluster.play("build"), clusters)]
        for output in outputs:
            assert "is healthy, failure tolerance: 1" in output
            assert " ".join(output.split()).count("did you mean holdfast_node_log_level?") == 1
            assert len([line for line in output.splitlines() if not line.startswith("  running: ")]) <= 20, output

        denied = one.play("snapshot", "-e", f"holdfast_token_file={other.shares_file}", fails=True).output
        assert denied.count("permission denied") == 1
        assert (
            f"the token in {other.shares_file}. The playbook snapshot needs a valid token with the policy "
            "holdfast-snapshot" in denied
        )

        predicted = one.play("build", "--check", "--diff", "-e", "holdfast_node_log_level=debug").output
        assert '+log_level = "debug"' in " ".join(predicted.split())
    finally:
        for cluster in clusters:
            cluster.play("clean", "-e", "holdfast_clean=holdfast")
    assert [path.name for path in (other.state / "cluster").iterdir()] == ["notes.txt"]
