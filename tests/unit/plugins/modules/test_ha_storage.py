# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the modules against servers that store their data in a shared database."""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap, raft_join, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_shared import SharedNode, formed, shared


def join(lab: Lab, node: SharedNode, check: bool = False, **given: t.Any) -> dict[str, t.Any]:
    cluster = node.cluster
    assert cluster is not None
    leader = lab.nodes["n1"].url
    wish = {
        "url": node.url,
        "node_id": node.node_id,
        "leader_api_addr": leader,
        "shares": cluster.shares,
        "wait_timeout": 15,
        **given,
    }
    return run_module(raft_join.main, lab.params(cluster, **wish), check)


@pytest.mark.parametrize(("stale", "tells_index"), [(True, True), (False, True), (False, False)])
def test_a_server_is_unsealed_and_joins_without_an_address(lab: Lab, stale: bool, tells_index: bool) -> None:
    first, second = formed(lab, "n1", "n2")
    second.stale, first.tells_index, second.tells_index = stale, tells_index, tells_index
    predicted = join(lab, second, check=True)
    result = join(lab, second, leader_ca_cert="-----BEGIN CERTIFICATE-----\nTUlJ\n-----END CERTIFICATE-----\n")
    assert result["state"] == predicted["state"] == {"initialized": True, "sealed": False, "role": "voter"}
    assert set(second.joins[-1]) == {"leader_ca_cert"}
    assert first.cluster is not None
    assert first.cluster.members["n2"].voter
    assert not join(lab, second)["changed"]


def test_without_shares_it_has_to_be_unsealed_first(lab: Lab) -> None:
    _first, second = formed(lab, "n1", "n2")
    with pytest.raises(ModuleFailed, match="must be unsealed before it joins"):
        join(lab, second, shares=None)
    second.sealed = False
    assert join(lab, second, shares=None)["state"]["role"] == "voter"


def test_losing_every_raft_directory_is_reported_with_instructions(lab: Lab) -> None:
    """The database refers to a cluster without members. Only its administrator can confirm that the cluster is gone."""
    shared(lab, "n1")
    node = lab.nodes["n1"]
    assert isinstance(node, SharedNode)
    with pytest.raises(
        ModuleFailed, match=r"If the Raft directories of all of them are lost, stop every server, run UPDATE"
    ):
        join(lab, node, wait_timeout=1)


def test_a_server_on_another_database_is_refused(lab: Lab) -> None:
    formed(lab, "n1")
    (other,) = shared(lab, "n2")
    other.sealed = False
    cluster = lab.nodes["n1"].cluster
    assert cluster is not None
    with pytest.raises(ModuleFailed, match="is a server of another cluster"):
        join(lab, other, token=cluster.token, cluster_url=[lab.nodes["n1"].url])
    assert other.joins == []


@pytest.fixture
def kept(tmp_path: pathlib.Path) -> t.Callable[[FakeCluster], str]:
    """Provide a function that writes the unseal keys and the token to the build's key file."""

    def keep(cluster: FakeCluster) -> str:
        path = tmp_path / "init.json"
        path.write_text(json.dumps({"keys_base64": cluster.shares, "root_token": cluster.token}))
        return str(path)

    return keep


def bootstrap(lab: Lab, node: SharedNode, shares_file: str) -> dict[str, t.Any]:
    wish = {"url": node.url, "shares_file": shares_file, "unseal": True, "ha_storage": True, "wait_timeout": 15}
    return run_module(raft_bootstrap.main, lab.params(**wish))


def test_a_cluster_is_formed_on_an_already_initialised_database(lab: Lab, kept: t.Callable[[FakeCluster], str]) -> None:
    """The module must not wait for a leader before there can be one."""
    (node,) = shared(lab, "n1")
    assert node.cluster is not None
    result = bootstrap(lab, node, kept(node.cluster))
    assert result["diff"]["before"] == {"initialized": True, "sealed": True}
    assert result["diff"]["after"] == {"initialized": True, "sealed": False, "members": True}
    assert not bootstrap(lab, node, kept(node.cluster))["changed"]


def test_bootstrap_leaves_a_server_to_join_an_existing_cluster(lab: Lab, kept: t.Callable[[FakeCluster], str]) -> None:
    _first, second = formed(lab, "n1", "n2")
    assert second.cluster is not None
    result = bootstrap(lab, second, kept(second.cluster))
    assert result["diff"]["after"] == {"initialized": True, "sealed": False, "members": False}


@pytest.mark.parametrize("check", [True, False])
@pytest.mark.parametrize("state", ["saved", "restored"])
def test_raft_snapshots_are_refused(lab: Lab, tmp_path: pathlib.Path, state: str, check: bool) -> None:
    (node,) = formed(lab, "n1")
    path = tmp_path / "a.snap"
    if state == "restored":
        path.write_bytes(b"a snapshot")
    there = list(tmp_path.iterdir())
    with pytest.raises(
        ModuleFailed, match=r"in postgresql storage, not in Raft.*playbooks snapshot and restore.*pg_dump"
    ):
        run_module(raft_snapshot.main, lab.params(node.cluster, path=str(path), state=state), check)
    assert list(tmp_path.iterdir()) == there
    assert not [path for _method, path in node.requests if "snapshot" in path]
