# SPDX-License-Identifier: GPL-3.0-or-later
"""Fake servers with `ha_storage`, which share one database for data and use Raft only for membership."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import RAFT, FakeNode, Lab, Member, Reply

FORMED = "could not bootstrap clustered storage: error bootstrapping cluster: cluster already has state"


class SharedNode(FakeNode):
    """A server that is initialised as soon as the database is, but is a Raft member only if the cluster lists it."""

    seals = 0  # The number of times that it was sealed.
    tells_index = True  # holdfast reports its index in this mode, but OpenBao does not.
    stale = False  # If set, it has not yet noticed that another server initialised the database.

    @property
    def initialized(self) -> bool:
        return super().initialized and not self.stale

    @property
    def inside(self) -> bool:
        return self.cluster is not None and self.node_id in self.cluster.members

    def seal_status(self) -> dict[str, t.Any]:
        return {**super().seal_status(), "storage_type": "postgresql"}

    def leader(self) -> dict[str, t.Any]:
        status = (
            super().leader()
            if self.inside
            else {"ha_enabled": True, "raft_committed_index": 0, "raft_applied_index": 0}
        )
        return {name: value for name, value in status.items() if self.tells_index or not name.startswith("raft_")}

    def answer(self, method: str, path: str, token: str, raw: bytes) -> Reply:
        if path == f"{RAFT}/bootstrap":
            self.requests.append((method, path))
            return self.bootstrap()
        if path == "sys/seal" and self.cluster is not None and token == self.cluster.token:
            self.sealed, self.seals = True, self.seals + 1
            if self.cluster.leader == self.node_id:
                self.cluster.leader = ""
            return 204, None
        if path.startswith(f"{RAFT}/") and path != f"{RAFT}/join" and not self.inside:
            return 500, ["local node not active but active cluster node not found"]
        return super().answer(method, path, token, raw)

    def join(self, body: dict[str, t.Any]) -> Reply:
        self.joins.append(body)
        self.stale = False
        if self.sealed:
            return 500, ["node must be unsealed before joining"]
        if body.get("leader_api_addr") or body.get("auto_join"):
            return 500, ["leader API address and auto-join metadata must be unset when raft is used exclusively for HA"]
        assert self.cluster is not None
        if not self.inside:
            if not self.cluster.leader:
                return 500, ["unable to fetch leadership entry"]
            self.cluster.members[self.node_id] = Member(self.address)
        return 200, {"joined": True}

    def bootstrap(self) -> Reply:
        if self.sealed or self.cluster is None:
            return 400, ["node must be unsealed to bootstrap"]
        if self.cluster.members:
            return 500, [
                f"{FORMED}: servers that serve from this storage form a cluster; join it" if not self.inside else FORMED
            ]
        self.cluster.members[self.node_id] = Member(self.address, voter=True)
        self.cluster.leader = self.node_id
        return 200, None

    def _open(self) -> None:
        self.sealed = False
        if self.inside and self.cluster is not None and not self.cluster.leader:
            self.cluster.leader = self.node_id


def shared(lab: Lab, *node_ids: str) -> list[SharedNode]:
    """Start sealed servers that share an initialised database and belong to no Raft cluster."""
    cluster = lab.cluster("gone")
    lab.nodes.pop("gone").stop()
    cluster.members.clear()
    cluster.leader = ""
    nodes = [SharedNode(lab, node_id) for node_id in node_ids]
    for node in nodes:
        lab.nodes[node.node_id], node.cluster = node, cluster
    return nodes


def formed(lab: Lab, *node_ids: str) -> list[SharedNode]:
    """Start servers as `shared` does, with the first one unsealed and the only Raft member."""
    nodes = shared(lab, *node_ids)
    nodes[0].sealed = False
    assert nodes[0].bootstrap()[0] == 200
    return nodes
