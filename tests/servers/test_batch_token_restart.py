# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the restart check with a batch token, on a real server. Such a token has no cubbyhole."""

from __future__ import annotations

import pathlib

import pytest
from framework import ROOT
from framework.products import PRODUCTS
from framework.single_server import SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._base.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import replication, standbys
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings


@pytest.mark.parametrize("program", PRODUCTS)
def test_a_batch_token_writes_a_log_entry(
    program: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    warnings: list[str] = []
    monkeypatch.setattr(replication, "warn", warnings.append)
    with SingleServer(program, tmp_path) as server:
        server.call("sys/policies/acl/members", policy=(ROOT / "playbooks/files/policies/members.hcl").read_text())
        created = server.call("auth/token/create-orphan", policies=["members"], type="batch", no_default_policy=True)
        cluster = Cluster([server.url], Settings(token=created["auth"]["client_token"], user_urls=(server.url,)))
        view = cluster.view()
        index = server.request("GET", "sys/leader").json()["raft_applied_index"]
        assert replication.proven(cluster, view) == view
        later_index = server.request("GET", "sys/leader").json()["raft_applied_index"]
        assert later_index > index
        standbys.wait_until_serving(cluster, server.url, Waiter(5))
        assert server.request("GET", "sys/leader").json()["raft_applied_index"] > later_index
    assert warnings == []
