# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a token is never sent to an http address that a server reports.

Operations that need no token still work.
"""

from __future__ import annotations

import dataclasses
import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import raft_gate, raft_info, raft_peer, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeNode, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub


@dataclasses.dataclass
class Plain:
    """A plain HTTP listener that accepts every request. `heard` records the tokens and bodies that it received."""

    url: str
    heard: list[str]


@pytest.fixture
def plain() -> t.Iterator[Plain]:
    heard: list[str] = []

    def respond(request):
        texts = (request.headers.get("X-Vault-Token"), request.body.decode("utf-8", "replace"))
        heard.extend(filter(None, texts))
        status = {"initialized": True, "sealed": False, "ha_enabled": True, "is_self": True, "leader_address": stub.url}
        status["raft_applied_index"] = 11  # The same index as the servers behind it.
        return 200, status, {}

    with HttpStub(respond) as stub:
        yield Plain(stub.url, heard)


@pytest.fixture
def behind_tls(lab: Lab, plain: Plain, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """Provide three servers with an http `api_addr`, as if a proxy terminated TLS. The first is the leader."""
    lab.cluster("n1", "n2", "n3")
    leader, nodes = FakeNode.leader, FakeNode._ha_nodes
    monkeypatch.setattr(FakeNode, "leader", lambda self: {**leader(self), "leader_address": plain.url})
    monkeypatch.setattr(
        FakeNode,
        "_ha_nodes",
        lambda self: [{**node, "api_address": f"{plain.url}/{number}"} for number, node in enumerate(nodes(self))],
    )
    return lab


def params(lab: Lab, *names: str, **extra: t.Any) -> dict[str, t.Any]:
    return {
        **lab.params(lab.nodes["n1"].cluster),
        "url": [lab.nodes[name].url for name in names],
        "wait_timeout": 10,
        **extra,
    }


@pytest.mark.parametrize("names", [("n2",), ("n2", "n1"), ("n1",)])
def test_a_leader_at_http_gets_no_token(behind_tls: Lab, plain: Plain, names: tuple[str, ...]) -> None:
    assert run_module(raft_peer.main, params(behind_tls, *names, node_ids=["n3"], state="absent"))["changed"]
    cluster = behind_tls.nodes["n1"].cluster
    assert cluster is not None
    assert set(cluster.members) == {"n1", "n2"}
    assert plain.heard == []


def test_the_leader_is_contacted_at_the_address_that_the_user_gave(
    behind_tls: Lab, plain: Plain, tmp_path: pathlib.Path
) -> None:
    """A standby would redirect the snapshot download to http."""
    assert run_module(raft_snapshot.main, params(behind_tls, "n2", "n1", path=str(tmp_path / "a.snap")))["changed"]
    assert plain.heard == []


def test_members_at_http_are_asked_without_a_token(behind_tls: Lab, plain: Plain) -> None:
    """A member outside the inventory still counts as serving, because its seal status needs no token."""
    members = {name: behind_tls.nodes[name].url for name in ("n1", "n2")}
    result = run_module(raft_gate.main, params(behind_tls, "n1", "n2", members=members, node_id="n2", state="serving"))
    assert result["serving"] == {"n1": True, "n2": True, "n3": True}
    info = {name: value for name, value in params(behind_tls, "n1", "n2").items() if name != "wait_timeout"}
    assert run_module(raft_info.main, info)["not_answering"] == []
    assert plain.heard == []


def test_an_http_address_from_the_user_is_used(lab: Lab, plain: Plain) -> None:
    """The user chose http explicitly, for all addresses or for this one."""
    for given in ((plain.url,), ("https://127.0.0.1:1", f"{plain.url}/")):
        assert Cluster([plain.url], Settings(token="s.x", user_urls=given, timeout=5)).leader().url == plain.url
        Client(plain.url, Settings(token="s.x", user_urls=given, timeout=5)).put("sys/x", {})
    assert "s.x" in plain.heard


@pytest.mark.parametrize(
    "given", [(), ("https://127.0.0.1:1",), ("https://127.0.0.1:1", "http://127.0.0.1"), ("http://h", "https://h")]
)
def test_a_discovered_http_address_is_refused(plain: Plain, given: tuple[str, ...]) -> None:
    client = Client(plain.url, Settings(token="s.x", user_urls=given, timeout=5))
    with pytest.raises(
        Unreachable,
        match=r"the servers report the address http://.*a token is never sent over plain http .*; check api_addr",
    ):
        client.put("sys/unseal", {"key": "secret"})
    assert plain.heard == []


def test_a_redirect_to_http_is_refused(lab: Lab, plain: Plain) -> None:
    cluster = lab.cluster("n1")
    lab.nodes["n1"].redirect_to = plain.url
    with pytest.raises(ModuleFailed, match=r"redirects to http://.*a token is never sent over plain http"):
        run_module(raft_peer.main, {**lab.params(cluster), "node_ids": ["n1"], "state": "absent", "wait_timeout": 0})
    assert plain.heard == []
