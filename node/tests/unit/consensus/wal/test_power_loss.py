# SPDX-License-Identifier: Apache-2.0
"""Tests that complete Raft servers on real files keep their durability guarantees after a power cut at any file call.

The simulator replaces the disk, event loop and log thread. Here the real `FileDisk`, `Driver`, `StateMachine` and
`Replica` run, and a simulated disk mirrors their file calls (tests/sim/recorder.py). The simulator's checks apply:
nothing is sent or acknowledged before it is durable, and the write-ahead log recovers it after any power cut.
"""

from __future__ import annotations

import asyncio
import contextlib
import copy
import random
from pathlib import Path
from typing import Any

import pytest
import uvloop

from holdfast.consensus import types
from holdfast.consensus.raft.log import RaftLog
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.replica import bootstrap, replica
from holdfast.consensus.replica.driver import Driver
from holdfast.consensus.replica.fsm import StateMachine
from holdfast.consensus.replica.replica import Addresses, Replica
from holdfast.consensus.transport.accept import listening
from holdfast.consensus.types import ConsensusError, Timing, WalError
from holdfast.consensus.wal import atomic_file, writer
from holdfast.consensus.wal.disk import FileDisk
from holdfast.state import files
from tests.raft.cluster import Cluster
from tests.sim import promises
from tests.sim.checks import Violation
from tests.sim.disk import SimDisk
from tests.sim.facts import Facts
from tests.sim.mutants.edit import edit
from tests.sim.promises import Promises
from tests.sim.recorder import Recorder, write_out

pytestmark = pytest.mark.slow

TIMING = Timing(compact_bytes=60_000, keep_bytes=4000, chunk=8000, sync_bytes=16_000)


class Server:
    """One server as the checks see it (tests/sim/node.py has the simulated one)."""

    def __init__(self, world: World, path: Path, node_id: str) -> None:
        self.world, self.path, self.id = world, path, node_id
        self.disk = SimDisk(random.Random(node_id))
        self.promises = Promises(self)
        self.rotten: set[str] = set()
        self.life = 1
        self.address = ""
        self.raft: Any = None
        self.replica: Replica
        self.stopped = ""

    def fatal(self, reason: str) -> None:
        self.stopped = self.stopped or reason

    async def start(self) -> None:
        host, _, port = self.address.rpartition(":")
        self.stopped = ""
        self.replica = Replica(self.path, self.id, Addresses(self.address, "", "test"), TIMING, self.fatal)
        await self.replica.start(listening(host, int(port)))
        self.raft.eligible = True

    async def power_loss(self) -> None:
        """Freeze the disk with its unsynced writes torn. The server's later writes are discarded."""
        with self.world.recorder.lock:
            left, promises = self.disk.copy(random.Random(self.id)), copy.copy(self.promises)
            promises.journal = promises.journal and promises.journal.copy()
            self.promises.over = True
            self.disk.before_call = lambda: None
        await self.replica.stop()
        left.power_loss()
        write_out(left, self.path / "raft")
        self.disk, self.promises = left, promises
        self.world.recorder.watch(self.path / "raft", left)


class Port:
    """One server's network port, which checks every message sent."""

    def __init__(self, promises: Promises, network: Any) -> None:
        self._promises, self._network = promises, network

    def send(self, peer: str, message: types.Message) -> None:
        if not self._promises.over:
            self._promises.sent(peer, message)
            self._network.send(peer, message)


class World:
    """A set of servers and the writes acknowledged to clients. `broken` lists the violated guarantees."""

    def __init__(self, patch: pytest.MonkeyPatch, folder: Path, count: int) -> None:
        self.facts = Facts()
        self.backers: dict[tuple[str, int], set[str]] = {}
        self.heirs: set[tuple[str, int]] = set()
        self.acknowledged: dict[str, bytes] = {}
        self.broken: list[str] = []
        self.recorder = Recorder(patch)
        self.nodes = {f"n{i}": Server(self, folder / f"n{i}", f"n{i}") for i in range(count)}
        for server in self.nodes.values():
            self.recorder.watch(server.path / "raft", server.disk)
        for module in (bootstrap, replica):
            patch.setattr(module, "SEGMENT", 32 * 1024)
        patch.setattr(replica, "Raft", self._raft)
        patch.setattr(promises, "Violation", self._violation)
        for name, made in Cluster(folder, count).servers.items():
            self.nodes[name].address = made.address
            disk = self.nodes[name].disk  # its identity says by now that it has data
            assert disk.list()
            assert not any(disk.volatile(file) for file in disk.list())

    def _violation(self, text: str) -> Violation:
        self.broken.append(text)  # the server stops, and its log line would be all that is seen of it
        return Violation(text)

    def _raft(self, node_id: str, log: RaftLog, recovered: types.Recovered, **ports: Any) -> Raft:
        server = self.nodes[node_id]
        server.promises.started(recovered)
        ports["network"] = Port(server.promises, ports["network"])
        server.raft = raft = Raft(node_id, log, recovered, **ports)
        server.promises.watch(raft)
        return raft

    async def write(self, count: int, size: int = 600) -> None:
        """Write new keys, four at a time, until `count` more are acknowledged."""
        wanted, rng = len(self.acknowledged) + count, random.Random(len(self.acknowledged))

        async def client() -> None:
            while (
                len(self.acknowledged) < wanted and not self.broken and not all(s.stopped for s in self.nodes.values())
            ):
                leader = next((s.replica for s in self.nodes.values() if s.raft.is_leader and not s.stopped), None)
                key, value = f"k{rng.getrandbits(40)}", rng.randbytes(rng.randint(1, 2 * size))
                if leader is None or not leader.leads:
                    await asyncio.sleep(0.01)
                    continue
                with contextlib.suppress(ConsensusError):
                    await leader.proposals.write(((), ((0, key, value),)), len(value))
                    self.acknowledged[key] = value

        clients = {asyncio.create_task(client()) for _ in range(4)}
        try:
            async with asyncio.timeout(60):
                while clients and not self.broken and not all(s.stopped for s in self.nodes.values()):
                    _, clients = await asyncio.wait(clients, timeout=0.05)
        finally:
            for task in clients:
                task.cancel()

    async def snapshot(self, server: Server) -> None:
        """Let an idle server save a snapshot. Under load, the log's own syncs could make up for the snapshot's."""
        await self.agreed()
        applied = server.raft.applied
        server.raft.request_snapshot()
        async with asyncio.timeout(60):
            while not server.stopped and (server.raft.snapshot is None or server.raft.snapshot.index < applied):
                await asyncio.sleep(0.02)
        await self.write(1)

    async def agreed(self) -> None:
        """Wait until every server has applied everything, and check that all acknowledged writes are present."""
        async with asyncio.timeout(60):
            while not self.broken:
                places = {(s.raft.applied, s.raft.log.last, s.replica.replacing) for s in self.nodes.values()}
                if len(places) == 1 and any(s.replica.leads for s in self.nodes.values()) and not places.pop()[2]:
                    break
                await asyncio.sleep(0.02)
        assert self.broken == []
        for server in self.nodes.values():
            found = {key: server.replica.machine.state.get(key) for key in self.acknowledged}
            assert {key: item and item[0] for key, item in found.items()} == self.acknowledged


def test_durability_holds_wherever_the_power_is_cut(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def run() -> None:
        world = World(monkeypatch, tmp_path, 3)
        servers = list(world.nodes.values())
        for server in servers:
            await server.start()
        await world.write(150)
        late = next(s for s in servers if not s.raft.is_leader)
        await late.power_loss()
        await world.write(250)  # more than the log keeps: it gets a snapshot
        await late.start()
        await world.write(50)
        await world.agreed()
        assert all(s.raft.snapshot is not None for s in servers)
        writing = asyncio.create_task(world.write(10_000))
        await asyncio.sleep(0.2)
        writing.cancel()
        await asyncio.gather(*(s.power_loss() for s in servers))
        for server in servers:
            await server.start()
        await world.write(1)
        await world.agreed()
        for server in servers:
            await server.replica.stop()

    uvloop.run(run())


def fail_once(patch: pytest.MonkeyPatch, disk: SimDisk, calls: int | None) -> None:
    """Let the disk fail after that many calls. If that only prevents a spare segment, the next call fails too."""
    create = disk.create

    def create_or_fail_again(name: str, size: int) -> None:
        try:
            create(name, size)
        except OSError:
            if name == writer.NEXT:
                disk.error_after = 0
            raise

    patch.setattr(disk, "create", create_or_fail_again)
    disk.error_after = calls


async def two_lives(patch: pytest.MonkeyPatch, folder: Path, count: int = 1, fails_after: int | None = None) -> None:
    """Run servers until a power cut, or until the first one's disk fails after `fails_after` calls.

    Then restart them.
    """
    world = World(patch, folder, count)
    servers = list(world.nodes.values())
    for server in servers:
        await server.start()
    try:
        await world.write(5)
        await world.snapshot(servers[0])
        fail_once(patch, servers[0].disk, fails_after)
        await world.write(150 if fails_after is None else 1000)
        assert [s.stopped != "" for s in servers] == [fails_after is not None] * count
    finally:
        for server in servers:
            await server.power_loss()
    try:
        for server in servers:
            await server.start()
        await world.write(1)
        await world.agreed()
    finally:
        for server in servers:
            await server.replica.stop()


@pytest.mark.parametrize("calls", [3, 4, 5, 20])
def test_a_server_whose_disk_fails_stops_without_false_acknowledgements(
    calls: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    uvloop.run(two_lives(monkeypatch, tmp_path, fails_after=calls))


# Essential pieces of code and their replacements. Each replacement breaks a guarantee that the checks must detect.
BROKEN: dict[str, tuple[Any, str, str, str]] = {
    "data are not synced": (FileDisk, "sync", "os.fdatasync(self._descriptor(name))", "pass"),
    "names are not synced": (FileDisk, "sync_dir", "os.fsync(descriptor)", "pass"),
    "snapshots are not synced": (files, "write", "file.flush()\n        os.fsync(file.fileno())", "pass"),
    "names of snapshots are not synced": (StateMachine, "begin_snapshot", "self._disk.sync_dir()", "pass"),
    "a new journal has no durable name": (atomic_file, "publish", "disk.sync_dir()", "pass"),
    "what is on its way counts": (
        Driver,
        "_written",
        "self.raft.durable(lsn)",
        "self.raft.durable(self.raft.log.wal.lsn)",
    ),
    "a flush is told before it is made": (
        Driver,
        "_write",
        "error = _failure(self._persist, batch)",
        "self._tell(batch.lsn, ''); error = _failure(self._persist, batch)",
    ),
    "the snapshot goes at a start": (Replica, "_start", "name not in kept", "name in kept"),
}


@pytest.mark.parametrize("name", BROKEN)
def test_the_checks_detect_an_omitted_durability_step(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Thread scheduling varies and other code may mask the omitted step, so several runs are made."""
    edit(monkeypatch, *BROKEN[name])

    def lives() -> None:
        for life in range(8):
            folder = tmp_path / str(life)
            folder.mkdir()
            uvloop.run(two_lives(monkeypatch, folder, 3 if BROKEN[name][0] is Driver else 1))

    with pytest.raises((AssertionError, WalError)):
        lives()


@pytest.mark.parametrize("count", [1, 3])
def test_the_checks_pass_with_every_step(count: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    uvloop.run(two_lives(monkeypatch, tmp_path, count))


def test_the_checks_see_a_driver_that_goes_on_after_a_failed_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    edit(monkeypatch, Driver, "_write", "error = _failure(self._persist, batch)", "_failure(journal.write, batch)")
    with pytest.raises(AssertionError):
        uvloop.run(two_lives(monkeypatch, tmp_path, fails_after=4))
