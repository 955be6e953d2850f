# SPDX-License-Identifier: Apache-2.0
"""A fake in-memory Raft group that provides storage, membership and leadership to the core."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from typing import Any

from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import (
    AutopilotConfig,
    AutopilotState,
    Body,
    CertificateFingerprints,
    Event,
    ForwardHandler,
    Identity,
    Item,
    Leader,
    MembershipRefused,
    NotLeader,
    Server,
    ServerHealth,
    Storage,
    StorageError,
    Verification,
    Version,
)


class World:
    """The shared state of a fake Raft group: committed data, members and leader."""

    def __init__(self, storage: Storage | None = None) -> None:
        self.storage: Any = storage or InmemStorage()
        self.servers: dict[str, Server] = {}
        self.clusters: dict[str, FakeCluster] = {}
        self.leader: FakeCluster | None = None
        self.term = 0
        self.cluster_id = ""
        self.ca = ""
        self.dead: set[str] = set()

    def elect(self, cluster: FakeCluster | None) -> None:
        """Make `cluster` the leader (None: nobody)."""
        old, self.leader = self.leader, cluster
        if old is not None and old is not cluster:
            old.emit(Event.LEADER_LOST)
        self.term += 1
        if cluster is not None:
            cluster.emit(Event.LEADER_GAINED)

    def candidates(self) -> list[FakeCluster]:
        """Return the voters that may become leader."""
        return [
            cluster
            for name, cluster in self.clusters.items()
            if cluster.eligible and name in self.servers and self.servers[name].voter
        ]


class RaftStorage:
    """The group's storage as one member sees it. It is empty until the member joins."""

    storage_type = "raft"
    steady = True
    value_limit = 0
    shared = False
    snapshots = None  # snapshots belong to the HTTP layer

    def __init__(self) -> None:
        self.world: World | None = None
        self.cluster: FakeCluster | None = None
        self.reserved = ""  # the ID of the cluster that reserved it

    @property
    def high_availability(self) -> FakeCluster | None:
        return self.cluster

    @property
    def membership(self) -> FakeCluster | None:
        return self.cluster

    async def start(self) -> None:
        """Do nothing: there is nothing to open."""

    async def stop(self) -> None:
        """Do nothing: there is nothing to close."""

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Ignore the listener: replacement is signalled by an event."""

    async def reserve(self, cluster_id: str) -> None:
        if self.reserved:
            raise StorageError("cluster already has state")
        self.reserved = cluster_id

    async def give_back(self, cluster_id: str) -> None:
        if self.reserved == cluster_id:
            self.reserved = ""

    @property
    def _inner(self) -> Storage:
        storage: Storage = self.world.storage if self.world else InmemStorage()
        return storage

    async def get(self, key: str) -> Item | None:
        return await self._inner.get(key)

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        return self._inner.scan(prefix, after)

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        return await self._inner.list(prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        await self.read_barrier()
        return await self._inner.transaction(preconditions, puts, deletes)

    async def read_barrier(self) -> None:
        if self.cluster is None or not self.cluster.is_leader():
            raise NotLeader("not the leader")


WORLDS: dict[str, World] = {}  # by cluster_id, for the servers that join


class FakeCluster:
    """A fake `HighAvailability` and `RaftMembership` without a network. Every operation completes at once."""

    def __init__(self, node_id: str, storage: RaftStorage) -> None:
        self.node_id = node_id
        self.cluster_addr = f"{node_id}.test:8201"
        self.api_addr = f"http://{node_id}.test:8200"
        self.storage = storage
        self.world: World | None = None
        self.eligible = False
        self.identity: Identity | None = None
        self.listeners: list[Callable[[Event], None]] = []
        self.autopilot = AutopilotConfig()
        self.flushed = 0
        self.fail_bootstrap = False
        self.answers = False  # whether it serves reads as a standby
        self.seals: tuple[str, ...] = ("shamir",)
        self.new_storage: Callable[[], Storage] = InmemStorage  # storage for a cluster that it bootstraps
        storage.cluster = self

    def emit(self, event: Event) -> None:
        for listener in self.listeners:
            listener(event)

    def has_state(self) -> bool:
        return self.world is not None

    def cluster_id(self) -> str:
        return self.world.cluster_id if self.world else ""

    def removed(self) -> bool:
        return self.world is not None and self.node_id not in self.world.servers

    def is_leader(self) -> bool:
        return self.world is not None and self.world.leader is self

    def leader(self) -> Leader | None:
        found = self.world.leader if self.world else None
        return Leader(found.node_id, found.cluster_addr, found.api_addr) if found else None

    def servers(self) -> tuple[Server, ...]:
        world = self.world
        if world is None:
            return ()
        leader = world.leader.node_id if world.leader else ""
        return tuple(
            Server(s.node_id, s.address, s.voter, s.node_id == leader, s.permanent_non_voter, self.reads)
            for s in world.servers.values()
        )

    def ca_pem(self) -> str:
        return self.world.ca if self.world else ""

    @property
    def certificates(self) -> FakeCluster:
        return self

    def trusted(self) -> tuple[str, ...]:
        return (self.world.ca,) if self.world else ()

    def holdings(self) -> Mapping[str, CertificateFingerprints]:
        return {}

    def sign_with(self, sign: Callable[[str, str], str] | None) -> None:
        """Do nothing: no certificates are requested here."""

    async def trust(self, ca: Sequence[str]) -> None:
        assert self.world is not None
        self.world.ca = "\n".join(ca)

    @property
    def term(self) -> int:
        return self.world.term if self.world else 0

    commit_index = applied_index = 31

    def _enter(self, world: World, identity: Identity) -> None:
        self.world = self.storage.world = world
        self.identity = identity
        world.clusters[self.node_id] = self

    async def bootstrap(self, identity: Identity) -> None:
        if self.world is not None:
            raise StorageError("cluster already has state")
        world = World(self.new_storage())
        world.cluster_id, world.ca = identity.cluster_id, identity.ca_pem
        world.servers[self.node_id] = Server(self.node_id, self.cluster_addr, True)
        self._enter(world, identity)
        if self.fail_bootstrap:
            raise StorageError("the disk is full")
        world.elect(self)

    async def join(self, identity: Identity, servers: Sequence[Server]) -> None:
        world = WORLDS[identity.cluster_id]
        assert {server.node_id for server in servers} == set(world.servers)
        self._enter(world, identity)

    async def flush(self) -> None:
        self.flushed += 1

    def set_eligible(self, eligible: bool) -> None:
        self.eligible = eligible
        world = self.world
        if world is None:
            return
        if not eligible and world.leader is self:
            world.elect(next(iter(world.candidates()), None))
        elif eligible and world.leader is None and self in world.candidates():
            world.elect(self)

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        assert self.world is not None
        others = [cluster for cluster in self.world.candidates() if cluster is not self]
        if not others:
            raise StorageError("nobody can take over")
        self.world.elect(others[0])

    async def step_down(self) -> None:
        assert self.world is not None
        others = [cluster for cluster in self.world.candidates() if cluster is not self]
        self.world.elect(others[0] if others else None)

    reads = format = 7

    async def finish_upgrade(self, limit: int | None = None) -> None:
        assert self.is_leader()
        self.format = max(self.format, min(self.reads, limit or self.reads))

    async def add_server(
        self, node_id: str, address: str, permanent_non_voter: bool, reads: int = 0, public_key: bytes = b""
    ) -> None:
        assert self.world is not None
        WORLDS[self.world.cluster_id] = self.world
        self.world.servers[node_id] = Server(node_id, address, False, False, permanent_non_voter)

    async def remove_server(self, node_id: str) -> bool:
        assert self.world is not None
        if self.world.servers.pop(node_id, None) is None:
            return False
        gone = self.world.clusters.pop(node_id, None)
        if gone is not None:
            if self.world.leader is gone:
                self.world.elect(next(iter(self.world.candidates()), None))
            gone.emit(Event.REMOVED)
        return True

    def _suffrage(self, node_id: str, *, voter: bool) -> None:
        assert self.world is not None
        server = self.world.servers[node_id]
        if server.leader and not voter:
            raise MembershipRefused("the leader cannot be demoted")
        self.world.servers[node_id] = Server(node_id, server.address, voter, False, not voter)

    async def promote(self, node_id: str) -> None:
        self._suffrage(node_id, voter=True)

    async def demote(self, node_id: str) -> None:
        self._suffrage(node_id, voter=False)

    def autopilot_state(self) -> AutopilotState | None:
        world = self.world
        if world is None or world.leader is not self:
            return None
        healths = tuple(
            ServerHealth(
                server.node_id,
                server.address,
                server.node_id not in world.dead,
                server.node_id not in world.dead,
                0.0 if server.leader else 1.5,
                world.term,
                31,
                1_795_537_505.0,
                "leader" if server.leader else "voter" if server.voter else "non-voter",
                "non-voter" if server.permanent_non_voter else "voter",
                "0.1.0",
                False,
                connected=server.node_id in world.clusters and server.node_id not in world.dead,
                seals=world.clusters[server.node_id].seals if server.node_id in world.clusters else (),
            )
            for server in self.servers()
        )
        return AutopilotState(not world.dead, 0, self.node_id, healths)

    def set_autopilot(self, config: AutopilotConfig) -> None:
        self.autopilot = config

    def verification(self) -> Verification:
        return Verification()

    async def verify(self, max_age: float, wait: float) -> Verification:
        return Verification("intact", current=True, age=0.0)

    def can_elect(self) -> bool:
        return True

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        self.listeners.append(listener)

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        raise NotLeader("forwarding is HTTP's")

    def on_forward(self, handler: ForwardHandler) -> None:
        raise AssertionError("forwarding is HTTP's")

    @property
    def revision(self) -> int | None:
        if not self.answers or self.world is None:
            return None
        state = self.world.storage._state
        return hash(tuple((key, state.revision(key)) for key in state.keys("core/")))

    behind = 0.0

    async def standby_read_barrier(self) -> float:
        if self.world is None or self.world.leader is None:
            raise NotLeader("no leader is known")
        return self.behind
