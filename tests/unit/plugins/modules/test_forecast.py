# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of check mode after tasks that have only predicted their changes."""

from __future__ import annotations

import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.forecasting import is_among
from ansible_collections.holdfast.raft.plugins.modules import (
    acl_policy,
    raft_bootstrap,
    raft_gate,
    raft_info,
    raft_join,
    raft_peer,
    raft_snapshot,
    raft_unseal,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab


@pytest.fixture
def bare_host(lab: Lab) -> dict[str, t.Any]:
    """Provide the options for a server that the role would have started."""
    node = lab.node("new")
    node.stop()
    return {"url": node.url, "forecast": {"started": [node.url], "empty": [node.url]}}


@pytest.mark.parametrize(
    ("module", "options"),
    [
        (acl_policy, {"name": "a", "policy": "# empty"}),
        (raft_bootstrap, {"shares_file": "init.json"}),
        (raft_gate, {"node_id": "new", "state": "dispensable", "members": {}}),
        (raft_info, {}),
        (raft_join, {"node_id": "new", "shares_file": "init.json", "leader_ca_cert_file": "ca.pem"}),
        (raft_peer, {"node_ids": ["new"]}),
        (raft_snapshot, {"path": "a.snap"}),
        (raft_unseal, {"shares_file": "init.json"}),
    ],
)
def test_a_bare_host_passes_only_in_check_mode_with_a_forecast(
    module: t.Any,
    options: dict[str, t.Any],
    bare_host: dict[str, t.Any],
    tmp_path: pathlib.Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(tmp_path)
    params = {**bare_host, **options, "ca_cert": "ca.pem", "token_file": "init.json"}
    assert bare_host["url"] in run_module(module.main, params, check=True)["unchecked"]
    assert not list(tmp_path.iterdir())
    with pytest.raises(ModuleFailed):
        run_module(module.main, {**params, "forecast": {}}, check=True)
    with pytest.raises(ModuleFailed):
        run_module(module.main, params)


@pytest.mark.parametrize(
    ("mistake", "error"),
    [
        ({"token": "s.wrong"}, "permission denied"),
        ({"ca_cert": None}, "certificate verify failed.*with ca_cert"),
        ({"ca_cert": "/nonexistent/ca.pem"}, "does not exist"),
        ({"shares_file": "/nonexistent/init.json"}, "no unseal keys"),
        ({"node_id": "n2"}, "is a voter of this cluster already"),
    ],
)
def test_growing_finds_real_errors(
    lab: Lab, bare_host: dict[str, t.Any], mistake: dict[str, t.Any], error: str
) -> None:
    params = lab.params(lab.cluster("n1", "n2"), **bare_host, node_id="new", leader_api_addr=lab.nodes["n1"].url)
    assert run_module(raft_join.main, params, check=True)["forecast"]["voters"] == ["new"]
    with pytest.raises(ModuleFailed, match=error):
        run_module(raft_join.main, {**params, **mistake}, check=True)


def test_a_removal_is_checked_against_the_predicted_members(lab: Lab) -> None:
    params = lab.params(lab.cluster("n1"), node_ids=["n1"], state="absent")
    result = run_module(raft_peer.main, {**params, "forecast": {"voters": ["new"]}}, check=True)
    assert result["members"] == {"new": "voter"}
    with pytest.raises(ModuleFailed, match="voter"):
        run_module(raft_peer.main, {**params, "forecast": {"non_voters": ["new"]}}, check=True)


@pytest.mark.parametrize(
    ("address", "expected"),
    [("10.0.0.1:8200", True), ("n1:8200", True), ("[::1]:8200", True), ("10.0.0.2:8200", False), ("n1:8300", False)],
)
def test_addresses_that_may_be_the_same_server(address: str, expected: bool) -> None:
    assert is_among(f"https://{address}", ["https://10.0.0.1:8200"]) == expected
