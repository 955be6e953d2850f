# SPDX-License-Identifier: Apache-2.0
"""Tests with network partitions under load. They use network namespaces, so they need root and iproute2."""

from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any

import pytest

from tests.chaos.client import Load
from tests.chaos.cluster import certificate, configure, kill, mount_both, restart, sleep_and_answer
from tests.chaos.judge import TOTALS, settle
from tests.chaos.namespaces import FarCluster, FarServer, Network, inside, ip
from tests.integration.harness import Server
from tests.polling import wait_for

pytestmark = pytest.mark.root(reason="only root can create network namespaces")

Make = Callable[..., FarCluster]
Rounds = Callable[[int, int], int]


class Far(FarCluster):
    """Servers in namespaces, with options of storage "raft"."""

    def __init__(self, folder: Path, network: Network, tls: tuple[Path, Path], raft: dict[str, Any]) -> None:
        super().__init__(folder, network, tls)
        self._raft = raft

    def add(self, node_id: str, data: Path | None = None) -> Server:
        server = self.servers[node_id] = FarServer(self.folder / node_id, node_id, self.network, self.tls)
        configure(server, self._raft)
        server.token = self.token
        server.start()
        return server


@pytest.fixture
def make_far(tmp_path: Path) -> Iterator[Make]:
    """Yield a factory for a cluster in its own namespaces. The test runs in the clients' namespace."""
    with contextlib.ExitStack() as stack:

        def build(count: int, **raft: Any) -> FarCluster:
            try:
                network = Network(count)
                stack.callback(network.close)
                stack.enter_context(inside(network.hub))
                ip("link", "set", "lo", "up", namespace=network.hub)
            except (OSError, FileNotFoundError) as error:
                pytest.skip(f"network namespaces cannot be made here (root and iproute2 needed): {error}")
            tls = certificate(tmp_path, list(network.addresses.values()))
            cluster = Far(tmp_path / "far", network, tls, raft)
            stack.callback(cluster.close)
            cluster.build(count)
            mount_both(cluster)
            return cluster

        yield build


def load_on(cluster: FarCluster, seed: int, clients: int = 6) -> Load:
    return Load(cluster, seed, clients, enter=lambda: inside(cluster.network.hub))


def split(
    cluster: FarCluster, one: list[str], other: list[str], *, outgoing: bool = True, incoming: bool = True
) -> None:
    """Block traffic from `one` to `other` (outgoing) and in the reverse direction (incoming)."""
    for left, right in itertools.product(one, other):
        if outgoing:
            cluster.network.cut(left, right)
        if incoming:
            cluster.network.cut(right, left)
    TOTALS.faults += 1


def alone(cluster: FarCluster, server: Server, **how: bool) -> None:
    split(cluster, [server.node_id], [n for n in cluster.servers if n != server.node_id], **how)


def steps_down(server: Server) -> None:
    wait_for(lambda: server.get("sys/health", timeout=2.0).status != 200, "the old leader steps down", 30)


def test_an_isolated_leader_serves_no_stale_reads(make_far: Make, tmp_path: Path, seed: int, rounds: Rounds) -> None:
    """Isolate the leader in both directions, then in one. Clients can still reach it and must get no stale data."""
    cluster = make_far(3)
    ways = [{}, {"incoming": False}, {"outgoing": False}]
    with load_on(cluster, seed, 8) as load:
        for number in range(rounds(3, 4)):
            load.progress()
            old = cluster.leader()
            alone(cluster, old, **ways[number % 3])
            steps_down(old)
            load.progress(40)
            cluster.network.heal()
    settle(load, tmp_path)


@pytest.mark.gate
@pytest.mark.parametrize("lease", [False, pytest.param(True, marks=pytest.mark.long)], ids=["read-index", "lease"])
def test_a_leader_isolated_while_paused_serves_no_stale_reads(
    make_far: Make, tmp_path: Path, seed: int, rounds: Rounds, lease: bool
) -> None:
    """The leader is isolated while paused, so it resumes with clients waiting and no news of its successor."""
    cluster = make_far(3, lease_reads=lease)
    with load_on(cluster, seed) as load:
        for _ in range(rounds(1, 3)):
            load.progress()
            old = cluster.leader()
            sleep_and_answer(load, old, lambda old=old: alone(cluster, old))
            steps_down(old)
            cluster.network.heal()
    settle(load, tmp_path)


@pytest.mark.long
def test_minority_partition_of_two_in_five(make_far: Make, tmp_path: Path, seed: int) -> None:
    """Split off a minority of two, with and without the leader. Then split into three parts, none with a quorum."""
    cluster = make_far(5)
    names = list(cluster.servers)
    random = Random(seed)
    with load_on(cluster, seed) as load:
        for number in range(2):
            load.progress()
            leader = cluster.leader().node_id
            others = random.sample([n for n in names if n != leader], 4)
            few = [leader, others[0]] if number % 2 else others[:2]
            split(cluster, few, [n for n in names if n not in few])
            load.progress(40)
            cluster.network.heal()
        load.progress()
        pieces = [names[:2], names[2:4], names[4:]]
        for one, other in itertools.combinations(pieces, 2):
            split(cluster, one, other)
        for server in cluster.servers.values():
            steps_down(server)
        cluster.network.heal()
        load.progress()
    settle(load, tmp_path)


@pytest.mark.gate
def test_a_server_that_cannot_reach_the_leader_starts_no_election(make_far: Make, tmp_path: Path, seed: int) -> None:
    cluster = make_far(3)

    def term() -> int:
        servers = cluster.leader().get("sys/storage/raft/autopilot/state").data["servers"]
        return int(max(server["last_term"] for server in servers.values()))

    with load_on(cluster, seed, 2) as load:
        leader = cluster.leader().node_id
        split(cluster, [leader], [next(name for name in cluster.servers if name != leader)])
        load.progress(15)
        before = term()
        load.progress(25)
        assert term() == before
        cluster.network.heal()
    settle(load, tmp_path)


@pytest.mark.gate
def test_partition_bridged_by_one_server(make_far: Make, tmp_path: Path, seed: int, rounds: Rounds) -> None:
    """Two pairs of servers reach each other only through a fifth, so every quorum includes that server."""
    cluster = make_far(5)
    names = list(cluster.servers)
    random = Random(seed)
    with load_on(cluster, seed) as load:
        for number in range(rounds(2, 3)):
            load.progress()
            leader = cluster.leader().node_id
            others = random.sample([n for n in names if n != leader], 4)
            bridge = leader if number % 2 else others[0]
            rest = [n for n in [leader, *others] if n != bridge]
            split(cluster, rest[:2], rest[2:])
            load.progress(40)
            cluster.network.heal()
    settle(load, tmp_path)


@pytest.mark.long
def test_one_way_ring_partition(make_far: Make, tmp_path: Path, seed: int) -> None:
    """Each of three servers can send only to the next, so there is no quorum until the network heals."""
    cluster = make_far(3)
    names = list(cluster.servers)
    with load_on(cluster, seed) as load:
        for _ in range(2):
            load.progress()
            for one, following in zip(names, [*names[1:], names[0]], strict=True):
                split(cluster, [following], [one], incoming=False)
            for server in cluster.servers.values():
                steps_down(server)
            cluster.network.heal()
            load.progress()
    settle(load, tmp_path)


@pytest.mark.long
def test_cuts_and_kills_at_random(make_far: Make, tmp_path: Path, seed: int) -> None:
    """Cut random links briefly, in either direction, and occasionally kill a server."""
    cluster = make_far(3)
    random = Random(seed)
    pairs = list(itertools.permutations(cluster.servers, 2))
    with load_on(cluster, seed, 8) as load:
        for number in range(12):
            for source, target in random.sample(pairs, random.randint(1, 4)):
                cluster.network.cut(source, target)
            TOTALS.faults += 1
            time.sleep(random.uniform(0.3, 2.5))  # how long a fault lasts; nothing is waited for
            victim = random.choice(list(cluster.servers.values())) if number % 3 == 2 else None
            if victim is not None:
                kill(victim)
            cluster.network.heal()
            if victim is not None:
                restart(cluster, victim)
            load.progress()
    settle(load, tmp_path)
