# SPDX-License-Identifier: Apache-2.0
"""Real Raft storage in this process, on loopback."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest

from holdfast.cluster.ca import ClusterCa, new_request
from holdfast.storage.raft.backend import RaftStorage
from holdfast.storage.raft.settings import RaftSettings
from holdfast.storage.types import Identity, NotLeader, Server
from tests.polling import eventually
from tests.ports import free_ports


def free_port() -> int:
    return free_ports(1)[0]


class Group:
    """Servers of one cluster, each with its own directory, and the CA that signs for them."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.ca = ClusterCa.generate("cl")
        self.ports: dict[str, int] = {}
        self.running: dict[str, RaftStorage] = {}
        self.fatal: list[str] = []

    def identity(self, node_id: str, cluster_id: str = "cl") -> Identity:
        key, csr = new_request(node_id)
        return Identity(cluster_id, node_id, self.ca.cert_pem, self.ca.sign(csr, node_id), key)

    def storage(self, node_id: str, folder: str = "", **more: Any) -> RaftStorage:
        port = self.ports.setdefault(node_id, free_port())
        settings = RaftSettings(
            self.folder / (folder or node_id),
            node_id,
            (("127.0.0.1", port),),
            f"127.0.0.1:{port}",
            f"http://{node_id}",
            "1.0",
            **{
                "kept": ("core/",),
                "first_key": "core/keyring",
                "performance_multiplier": 4,
                **more,
            },  # leadership stays where it is on a busy machine
        )
        made = RaftStorage(settings, self.fatal.append)
        self.running[node_id] = made
        return made

    async def first(self, **more: Any) -> RaftStorage:
        storage = self.storage("n1", **more)
        await storage.membership.bootstrap(self.identity("n1"))
        return storage

    async def join(self, node_id: str, leader: RaftStorage, voter: bool = True) -> RaftStorage:
        storage = self.storage(node_id)
        servers = [Server(s.node_id, s.address, s.voter) for s in leader.membership.servers()]
        await storage.membership.join(self.identity(node_id), servers)
        storage.high_availability.set_eligible(True)
        while True:  # on a busy machine leadership may be lost for a moment
            try:
                await leader.membership.add_server(
                    node_id, storage.membership.cluster_addr, not voter, storage.membership.reads
                )
                break
            except NotLeader:
                leader = await eventually(
                    lambda: next((s for s in self.running.values() if s.high_availability.is_leader()), None)
                )
        if voter:
            await eventually(lambda: any(s.node_id == node_id and s.voter for s in leader.membership.servers()))
        return storage

    async def stop(self) -> None:
        for storage in self.running.values():
            await storage.stop()


@pytest.fixture
async def group(tmp_path: Path) -> AsyncIterator[Group]:
    """Yield an empty group."""
    made = Group(tmp_path)
    yield made
    await made.stop()


@pytest.fixture(scope="module", autouse=True)
def instant_syncs() -> Iterator[None]:
    """Do not wait for the real disk, which other processes may keep busy. A closed descriptor is still an error."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "fsync", os.fstat)
        patch.setattr(os, "fdatasync", os.fstat)
        yield
