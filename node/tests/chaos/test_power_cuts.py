# SPDX-License-Identifier: Apache-2.0
"""All three servers lose power at once, under load and during compactions: no acknowledged write is lost."""

from __future__ import annotations

import contextlib
import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

import pytest

from tests.chaos.client import MOUNTS
from tests.chaos.cluster import FaultCluster, kill, pause, restart
from tests.integration.harness import Server
from tests.polling import wait_for
from tests.power import LoopDisk

pytestmark = pytest.mark.root(reason="only root can mount a loop device")

Make = Callable[..., FaultCluster]
KV = MOUNTS["1"]
WRITERS = 8
LARGE_WRITERS = 2
LARGE_KEYS = 10  # of each such writer
PADDING = "x" * 800_000  # Large values fill the log, so that it is compacted.


class Writes:
    """Clients that write until their server ends. Each key's value is a number that only grows."""

    def __init__(self) -> None:
        self.acknowledged: dict[str, int] = {}
        self.count = 0
        self.fills_the_log = False
        self._numbers = itertools.count(1)
        self._lock = threading.Lock()

    @contextlib.contextmanager
    def running(self, server: Server) -> Iterator[None]:
        done = threading.Event()
        with ThreadPoolExecutor(WRITERS) as pool:
            futures = [pool.submit(self._write, server, done, writer) for writer in range(WRITERS)]
            try:
                yield
            finally:
                done.set()
        for future in futures:
            future.result()

    def _write(self, server: Server, done: threading.Event, writer: int) -> None:
        large_keys = itertools.cycle(f"large-{writer}-{number}" for number in range(LARGE_KEYS))
        while not done.is_set():
            is_large = self.fills_the_log and writer < LARGE_WRITERS
            number = next(self._numbers)
            key = next(large_keys) if is_large else f"small-{number}"
            value = {"number": number, "padding": PADDING if is_large else ""}
            if server.post(f"{KV}/{key}", value, timeout=30.0).status == 204:
                with self._lock:
                    self.acknowledged[key] = number
                    self.count += 1
            else:
                done.wait(0.05)

    def wait_for_more(self, count: int) -> None:
        wanted = self.count + count
        wait_for(lambda: self.count >= wanted, f"{count} more writes are acknowledged", 300, interval=0.01)

    def lost(self, server: Server, since: int = 0) -> list[str]:
        """Return the keys that lack their acknowledged value or a later one, of those with a number from `since`."""

        def is_lost(key: str) -> bool:
            answer = wait_for(lambda: read(key), f"{key} can be read")
            return bool(answer.get("number", 0) < self.acknowledged[key])

        def read(key: str) -> dict[str, object] | None:
            answer = server.get(f"{KV}/{key}")
            return {200: answer.data, 404: {"number": 0}}.get(answer.status)

        keys = [key for key, number in self.acknowledged.items() if number >= since]
        with ThreadPoolExecutor(4) as pool:
            return list(itertools.compress(keys, pool.map(is_lost, keys)))


@pytest.fixture
def disks(tmp_path: Path) -> Iterator[dict[str, LoopDisk]]:
    with contextlib.ExitStack() as stack:
        yield {name: stack.enter_context(LoopDisk(tmp_path / name, 600)) for name in ("n1", "n2", "n3")}


def state_files(cluster: FaultCluster) -> set[Path]:
    """Return the servers' snapshot files, complete or not. A compaction begins by creating one."""
    return {path for server in cluster.servers.values() for path in server.data.glob("raft/*snap-*")}


def provoke_compaction(cluster: FaultCluster, writes: Writes) -> None:
    before = state_files(cluster)
    writes.fills_the_log = True
    wait_for(lambda: state_files(cluster) - before, "a compaction begins", 300, interval=0.005)
    writes.fills_the_log = False


def cut_power(cluster: FaultCluster, disks: dict[str, LoopDisk]) -> None:
    servers = cluster.servers.values()
    try:
        for server in servers:
            pause(server)
        for disk in disks.values():
            disk.cut()
    finally:
        kill(*servers)


@pytest.mark.timeout(1800)
def test_no_acknowledged_write_is_lost(
    disks: dict[str, LoopDisk], make_cluster: Make, seed: int, rounds: Callable[[int, int], int]
) -> None:
    """The cuts take turns: a few writes into a compaction, as one begins, and twice at any time."""
    cluster = make_cluster(3, data={name: disk.path / "data" for name, disk in disks.items()})
    random = Random(seed)
    writes = Writes()
    wanted_cuts = rounds(1, 20)
    proven_cuts = 0
    for number in range(wanted_cuts + 5):
        first_number = max(writes.acknowledged.values(), default=0)
        with writes.running(cluster.leader()):
            writes.wait_for_more(rounds(100, 1000))
            if number % 4 < 2:
                provoke_compaction(cluster, writes)
            if number % 4 != 1:
                writes.wait_for_more(random.randint(1, 100))
            cut_power(cluster, disks)
        lost_control_files = [disk.restart() for disk in disks.values()]
        restart(cluster, *cluster.servers.values())
        assert writes.lost(cluster.leader(), since=first_number) == []
        proven_cuts += all(lost_control_files)  # Another program may have synced the whole machine.
        print(f"cut {proven_cuts}: {writes.count} acknowledged writes so far")
        if proven_cuts == wanted_cuts:
            break
    assert proven_cuts == wanted_cuts, "unsynced files survive the cuts"
    if wanted_cuts > 1:
        assert writes.lost(cluster.leader()) == []
    print(f"{proven_cuts} cuts lost none of {writes.count} acknowledged writes to {len(writes.acknowledged)} keys")


def test_only_the_own_loop_device_is_cut(tmp_path: Path) -> None:
    """Here the path leads to another disk of this test."""
    with LoopDisk(tmp_path / "a", 16) as first, LoopDisk(tmp_path / "b", 16) as second:
        own_path = first.path
        first.path = second.path
        try:
            with pytest.raises(AssertionError, match="is not on a loop device with the image"):
                first.cut()
        finally:
            first.path = own_path
        (second.path / "file").write_text("it still works")
