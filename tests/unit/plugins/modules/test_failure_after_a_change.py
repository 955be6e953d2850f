# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a module which fails after a change reports that change."""

from __future__ import annotations

import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki, raft_join, raft_step_down
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host


def reported_changes(run: t.Callable[[], object]) -> str:
    """Return the changes that a failing module lists."""
    with pytest.raises(ModuleFailed) as caught:
        run()
    changes = str(caught.value).partition("; completed before the error: ")[2]
    assert caught.value.result.get("changed", False) == bool(changes)
    return changes


def test_a_failed_replacement_reports_the_removal(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    wiped = lab.nodes["n3"]
    wiped.cluster, wiped.sealed = None, True
    monkeypatch.setattr(wiped, "join", lambda body: (500, ["failed to get raft challenge"]))
    params = lab.params(cluster, url=wiped.url, node_id="n3", leader_api_addr=lab.nodes["n1"].url, replace=True)
    cluster.denied = {"sys/storage/raft/remove-peer"}
    assert reported_changes(lambda: run_module(raft_join.main, params, check=True)) == ""
    cluster.denied = set()
    assert reported_changes(lambda: run_module(raft_join.main, params)) == "remove n3"
    assert reported_changes(lambda: run_module(raft_join.main, params)) == ""


def test_a_step_down_without_a_successor_is_reported(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.transferable = False
    params = lab.params(cluster, node_ids=["n1"], wait_timeout=0)
    assert reported_changes(lambda: run_module(raft_step_down.main, params)) == "transfer n1"


def test_a_failed_start_reports_only_what_was_not_undone(tmp_path: pathlib.Path) -> None:
    host = Host(tmp_path)
    assert "holdfast.hcl" in reported_changes(lambda: host.run(settings={"a": "broken at start"}))
    host.run()
    assert reported_changes(lambda: host.run(restart=True, settings={"a": "broken at check"})) == ""
    assert "stopped the server" in reported_changes(lambda: host.run(restart=True, settings={"a": "broken at start"}))


def test_a_failed_certificate_reports_the_new_ca(tmp_path: pathlib.Path) -> None:
    (tmp_path / "n1.key").symlink_to(tmp_path / "ca.pem" / "unusable")
    params = {"path": str(tmp_path), "servers": [{"host": "n1", "names": ["DNS:n1"]}]}
    assert "ca.pem" in reported_changes(lambda: run_module(holdfast_pki.main, params))
