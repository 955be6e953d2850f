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

# The beginning of each line with which a first build reports its changes.
REPORT_OF_CHANGES = (
    "- Check the result",
    "created the CA in ",
    "issued certificates for ",
    "installed ",
    "initialized the cluster",
    "joined ",
)


def described(place: pathlib.Path, archive: str) -> LocalCluster:
    cluster = LocalCluster(place)
    (place / "cluster").mkdir(parents=True)
    (place / "cluster" / "notes.txt").write_text("not the cluster's")
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "holdfast_local_dir": str(place / "cluster"),
        "holdfast_node_archive": archive,
        "holdfast_color": "blue",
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
            assert " ".join(output.split()).count("holdfast_color is not a variable") == 1
            lines = [line for line in output.splitlines() if not line.startswith("  running: ")]
            report = [line for line in lines if line.startswith(REPORT_OF_CHANGES)]
            assert ("joined n2, n3" in report, len(report) <= len(REPORT_OF_CHANGES)) == (True, True), output
            assert len(lines) - len(report) <= 20, output

        denied = one.play("snapshot", "-e", f"holdfast_token_file={other.shares_file}", fails=True).output
        assert denied.count("permission denied") == 1
        assert f"the token in {other.shares_file}; this cluster does not know that token" in denied
        assert "with the policy" not in denied

        predicted = one.play("build", "--check", "--diff", "-e", "holdfast_node_log_level=debug").output
        assert '+log_level = "debug"' in " ".join(predicted.split())
    finally:
        for cluster in clusters:
            cluster.play("clean", "-e", "holdfast_clean=holdfast")
    assert [path.name for path in (other.state / "cluster").iterdir()] == ["notes.txt"]
