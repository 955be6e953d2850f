# SPDX-License-Identifier: Apache-2.0
"""Tests with full disks, damaged files and badly timed kills.

No acknowledged write is lost, and errors are readable.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import random
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from holdfast.consensus.replica.bootstrap import SEGMENT
from holdfast.consensus.types import REGULAR
from holdfast.consensus.wal import replay
from holdfast.consensus.wal import writer as wal_writer
from holdfast.consensus.wal.disk import FileDisk
from holdfast.state import files
from holdfast.state.machine import State
from tests.integration.harness import Answer, Server, ServerGroup
from tests.integration.test_cluster import Writer, put, value_of
from tests.polling import wait_for

pytestmark = pytest.mark.slow

Make = Callable[[int], ServerGroup]
BIG = "v" * 500_000


def state_on_disk(server: Server) -> tuple[int, Callable[[int], dict[str, tuple[bytes, int]]]]:
    """Read a stopped server's data directory. Return its commit index and a function giving the state at an index."""
    disk = FileDisk(server.data / "raft")
    recovered = replay.recover(disk, SEGMENT)[1]
    disk.close()

    def at(index: int) -> dict[str, tuple[bytes, int]]:
        state, base = State(), 1
        if recovered.snapshot is not None:
            state = State.load(files.read(server.data / "raft" / recovered.snapshot.file))
            base = recovered.snapshot.index
        assert base <= index
        for entry in recovered.entries[1:]:
            if base < entry.index <= index and entry.command[0] == REGULAR:
                state.apply(entry.index, entry.command[1:])
        return dict(state.freeze())

    return recovered.commit, at


def assert_same_states(cluster: ServerGroup) -> None:
    """Stop all servers; their disks must hold the same state."""
    for server in cluster.servers.values():
        assert server.stop() == 0
    found = [state_on_disk(server) for server in cluster.servers.values()]
    index = min(commit for commit, _ in found)
    states = [at(index) for _, at in found]
    assert all(state == states[0] for state in states)
    assert states[0]


def read_all(server: Server, names: list[str]) -> None:
    with ThreadPoolExecutor(8) as pool:
        for name, value in zip(names, pool.map(lambda name: value_of(server, name), names), strict=True):
            assert value == name, f"acknowledged write {name} is lost at {server.node_id}"


# --- full disk ---


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """Yield a 128 MiB file system."""
    mount = tmp_path / "disk"
    mount.mkdir()
    tried = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=128m,mode=0700", "tmpfs", str(mount)], capture_output=True, text=True
    )
    if tried.returncode:
        pytest.skip(f"cannot mount a small file system here (root needed): {tried.stderr.strip()}")
    yield mount
    subprocess.run(["umount", "-l", str(mount)], check=True)


class DiskCluster(ServerGroup):
    """A cluster in which some servers use a different data directory."""

    def __init__(self, folder: Path, data: dict[str, Path]) -> None:
        super().__init__(folder)
        self._data = data

    def add(self, node_id: str, data: Path | None = None) -> Server:
        return super().add(node_id, data or self._data.get(node_id))


@pytest.fixture
def make_disk_cluster(tmp_path: Path) -> Iterator[Callable[[dict[str, Path], int], DiskCluster]]:
    made: list[DiskCluster] = []

    def build(data: dict[str, Path], count: int) -> DiskCluster:
        cluster = DiskCluster(tmp_path / "cluster", data)
        made.append(cluster)
        cluster.build(count)
        cluster.mount()
        return cluster

    yield build
    for cluster in made:
        cluster.close()


def ballast(mount: Path) -> Path:
    """Fill the file system completely and return the filler file. A server may write to it at the same time."""
    path = mount / "ballast"
    block = bytes(1024 * 1024)
    with path.open("wb", buffering=0) as file:
        try:
            while True:
                file.write(block)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
    return path


def refused(answer: Answer) -> bool:
    if answer.status == 200:
        return False
    assert answer.status == 507, answer.body
    assert "the disk is nearly full: writes are refused until there is room" in answer.json["errors"][0]
    return True


def makes_room(server: Server, token: str) -> None:
    """Check the operations that must work on a full disk: deletions, revocations and the last uses of a token."""
    assert server.request("GET", "auth/token/lookup-self", token=token).json["data"]["num_uses"] == 2
    assert server.request("DELETE", "secret/data/old").status == 204
    assert server.post("secret/destroy/old", {"versions": [1]}).status == 204
    assert server.request("DELETE", "secret/metadata/old").status == 204
    assert server.get("secret/metadata/old").status == 404
    assert server.post("auth/token/revoke", {"token": token}).status in (200, 204)
    assert server.request("GET", "auth/token/lookup-self", token=token).status == 403
    assert refused(server.post("secret/data/no", {"data": {"v": "no"}}))


@pytest.mark.root(reason="only root can mount file systems")
def test_full_disk_refuses_writes_and_recovers(
    make_disk_cluster: Callable[[dict[str, Path], int], DiskCluster], small_disk: Path
) -> None:
    cluster = make_disk_cluster({"n1": small_disk / "data"}, 1)
    server = cluster.leader()
    assert put(server, "before", "before") == 200
    assert put(server, "old", "old") == 200
    token = server.post("auth/token/create", {"num_uses": 3}).json["auth"]["client_token"]
    filler = ballast(small_disk)
    wait_for(lambda: refused(server.post("secret/data/no", {"data": {"v": "no"}})), "writes are refused")
    assert value_of(server, "before") == "before"
    assert server.get("sys/health").status == 200
    makes_room(server, token)
    filler.unlink()
    wait_for(lambda: put(server, "after", "after") == 200, "writes go on when there is room")

    # Fast writers fill the disk. The server must refuse writes before the write-ahead log runs out of space.
    acknowledged: list[str] = []
    full = threading.Event()

    def fill(worker: int) -> None:
        for number in range(200):
            name = f"w{worker}-{number}"
            answer = server.post(f"secret/data/{name}", {"data": {"v": name, "fill": BIG}})
            if answer.status == 200:
                acknowledged.append(name)
            elif answer.status == 0 or refused(answer):
                full.set()
            if full.is_set():
                return

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(fill, range(8)))
    assert full.is_set()
    assert not server.ended(), server.log.read_text()[-2000:]
    assert len(acknowledged) > 20
    read_all(server, [*acknowledged, "before", "after"])

    filler = ballast(small_disk)
    server.kill()
    server.start()  # a full disk does not keep a server from starting
    cluster.unseal(server)
    wait_for(lambda: server.get("sys/health").status == 200, "the server leads")
    read_all(server, [*acknowledged, "before", "after"])
    filler.unlink()


@pytest.fixture
def copying_disk(tmp_path: Path) -> Iterator[Path]:
    """Yield a copy-on-write file system (btrfs)."""
    image, mount = tmp_path / "image", tmp_path / "disk"
    mount.mkdir()
    with image.open("wb") as file:
        file.truncate(400 * 1024 * 1024)
    for command in (["mkfs.btrfs", "-q", str(image)], ["mount", "-o", "loop", str(image), str(mount)]):
        tried = subprocess.run(["sh", "-c", 'exec "$@"', "sh", *command], capture_output=True, text=True)
        if tried.returncode:
            pytest.skip(f"cannot mount a btrfs file system here (root and btrfs-progs needed): {tried.stderr.strip()}")
    yield mount
    subprocess.run(["umount", "-l", str(mount)], check=True)


@pytest.mark.gate
@pytest.mark.parametrize("storage", ["raft", "file"])
@pytest.mark.root(reason="only root can mount file systems")
def test_deletions_go_on_where_a_full_disk_copies_on_write(tmp_path: Path, copying_disk: Path, storage: str) -> None:
    """On such a disk, allocated blocks cannot be overwritten, and writing to a mapped page kills the process."""
    server = Server(tmp_path / "n1", "n1", copying_disk / "data")
    if storage == "file":
        settings = json.loads(server.config.read_text())
        server.config.write_text(json.dumps({**settings, "storage": {"file": {"path": str(server.data)}}}))
    server.start()
    keys = server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}).json
    server.token = keys["root_token"]

    def unseal() -> None:
        assert server.post("sys/unseal", {"key": keys["keys"][0]}).status == 200
        wait_for(lambda: server.get("sys/health").status == 200, "the server is active")

    unseal()
    assert server.post("sys/mounts/kv1", {"type": "kv"}).status == 204
    for number in range(100):
        assert server.post(f"kv1/{number}", {"v": "x" * 2000}).status == 204
    for size in (1024 * 1024, 4096, 4096):
        with contextlib.suppress(OSError), (copying_disk / f"{size}-{random.randbytes(2).hex()}").open("wb", 0) as file:
            while True:
                file.write(random.randbytes(size))
    os.sync()
    for start in (0, 40):
        # The space reserved before the disk filled up still accepts some writes.
        wait_for(lambda: server.post("kv1/new", {"v": "x" * 2000}).status == 507, "writes are refused")
        for number in range(start, start + 40):
            assert server.request("DELETE", f"kv1/{number}").status == 204
        server.kill()
        server.start()
        unseal()
    assert [server.get(f"kv1/{number}").status for number in range(100)] == [404] * 80 + [200] * 20
    for path in copying_disk.iterdir():
        if path != server.data:
            path.unlink()
    os.sync()
    wait_for(lambda: server.post("kv1/new", {"v": "1"}).status == 204, "there is room again")
    assert server.stop() == 0


def test_a_server_whose_log_is_on_a_full_disk_starts(tmp_path: Path) -> None:
    server = Server(tmp_path / "n1", "n1")
    server.wrapper = ["sh", "-c", 'exec "$@" > /dev/full 2>&1', "sh"]
    server.environment = {"PYTHONUNBUFFERED": ""}  # Buffered output is written again when the process exits.
    server.start()
    assert server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}).status == 200
    assert server.stop() == 0


@pytest.mark.parametrize("storage", ["raft", "file"])
@pytest.mark.root(reason="only root can mount file systems")
def test_a_cluster_cannot_be_initialised_on_a_full_disk(tmp_path: Path, small_disk: Path, storage: str) -> None:
    server = Server(tmp_path / "n1", "n1", small_disk / "data")
    if storage == "file":
        config = json.loads(server.config.read_text())
        server.config.write_text(json.dumps({**config, "storage": {"file": {"path": str(server.data)}}}))
    server.start()
    try:
        filling = ballast(small_disk)
        assert refused(server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}))
        filling.unlink()
        wait_for(
            lambda: server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}).status == 200, "there is room"
        )
    finally:
        server.kill()


@pytest.mark.root(reason="only root can mount file systems")
def test_deletions_free_space_on_a_full_disk(
    make_disk_cluster: Callable[[dict[str, Path], int], DiskCluster], small_disk: Path
) -> None:
    cluster = make_disk_cluster({"n1": small_disk / "data"}, 1)
    server = cluster.leader()
    names: list[str] = []
    while not refused(server.post(f"secret/data/d{len(names)}", {"data": {"fill": BIG}})):
        names.append(f"d{len(names)}")
    assert len(names) > 20
    for name in names[1:]:
        assert server.request("DELETE", f"secret/metadata/{name}").status == 204
    wait_for(lambda: put(server, "after", "after") == 200, "what was deleted has left the disk")
    assert server.get("secret/data/d0").json["data"]["data"] == {"fill": BIG}


@pytest.mark.root(reason="only root can mount file systems")
def test_a_leader_with_a_full_disk_hands_over(
    make_disk_cluster: Callable[[dict[str, Path], int], DiskCluster], small_disk: Path
) -> None:
    cluster = make_disk_cluster({"n1": small_disk / "data"}, 3)
    full = cluster.servers["n1"]
    assert cluster.leader() is full
    filler = ballast(small_disk)
    wait_for(lambda: cluster.leader() is not full, "another server leads")
    wait_for(lambda: put(full, "after", "after") == 200, "writes go on, through the full server too")
    filler.unlink()


@pytest.mark.gate
@pytest.mark.root(reason="only root can mount file systems")
def test_a_follower_with_a_full_disk_blocks_no_writes_and_catches_up(
    make_disk_cluster: Callable[[dict[str, Path], int], DiskCluster], small_disk: Path
) -> None:
    cluster = make_disk_cluster({"n3": small_disk / "data"}, 3)
    leader, follower = cluster.leader(), cluster.servers["n3"]
    assert leader is not follower
    filler = ballast(small_disk)
    names = [f"f{n}" for n in range(40)]
    for name in names:
        wait_for(lambda name=name: put(leader, name, name) == 200, "the two others take writes")
    assert not follower.ended()

    def counted_out() -> bool:
        return bool(leader.get("sys/storage/raft/autopilot/state").data["failure_tolerance"] == 0)

    wait_for(counted_out, "a follower that takes no entries counts as failed")
    filler.unlink()

    def caught_up() -> bool:
        servers = leader.get("sys/storage/raft/autopilot/state").data["servers"]
        return bool(servers["n3"]["last_index"] >= servers[leader.node_id]["last_index"])

    wait_for(caught_up, "the follower has everything")
    assert_same_states(cluster)


@pytest.mark.gate
@pytest.mark.root(reason="only root can mount file systems")
def test_a_removal_that_would_need_a_full_disk_is_refused(
    make_disk_cluster: Callable[[dict[str, Path], int], DiskCluster], small_disk: Path
) -> None:
    cluster = make_disk_cluster({"n3": small_disk / "data"}, 3)
    leader, healthy = cluster.leader(), "n2"
    assert leader.node_id == "n1"
    filler = ballast(small_disk)
    log_start = len(leader.log.read_text())

    def refusal() -> str | None:
        answer = leader.post("sys/storage/raft/remove-peer", {"server_id": healthy}, timeout=30.0)
        has_lost_leadership = "leads=false" in leader.log.read_text()[log_start:]
        if has_lost_leadership and answer.status in (500, 503):
            return None
        assert answer.status == 400, "the server that the writes need was removed"
        message = str(answer.json["errors"][0])
        if message == "only 1 of 2 voters would be reachable: bring n3 back, or remove it first":
            return None  # On a busy machine, n3 can miss a few heartbeats.
        return message

    def counts_as_failed() -> bool:
        state = leader.get("sys/storage/raft/autopilot/state").data
        return state["failure_tolerance"] == 0 and not state["servers"]["n3"]["healthy"]

    wait_for(counts_as_failed, "n3 counts as failed")
    reason = wait_for(refusal, "the removal is refused")
    assert reason == "only 1 of 2 voters would have free disk space: free some space on n3, or remove it first"
    assert healthy in cluster.configuration()
    assert put(leader, "a", "still served") == 200
    filler.unlink()
    body = {"server_id": healthy}
    wait_for(lambda: leader.post("sys/storage/raft/remove-peer", body).status == 204, "with room again it may go")
    assert put(leader, "b", "by the two others") == 200


# --- damage ---


def test_a_damaged_journal_keeps_the_server_from_starting(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    cluster.mount()
    server = cluster.leader()
    assert put(server, "a", "1") == 200
    assert server.stop() == 0
    segment = server.data / "raft" / wal_writer.segment_name(1)
    content = bytearray(segment.read_bytes())
    content[400] ^= 0x10
    segment.write_bytes(content)
    server.log.write_bytes(b"")
    with pytest.raises(AssertionError):
        server.start()
    assert server.process is not None
    assert server.process.wait(10) == 1
    said = [line for line in server.log.read_text().splitlines() if line.startswith("Error:")]
    assert len(said) == 1
    assert segment.name in said[0]
    assert "offset" in said[0]
    assert said[0].startswith("Error: error_code=damaged_data: ")
    assert "if not, keep its directory" in said[0], "of a cluster of one it is the only copy"
    assert "Traceback" not in server.log.read_text()
    content[400] ^= 0x10
    segment.write_bytes(content)
    server.start()
    cluster.unseal(server)
    assert value_of(cluster.leader(), "a") == "1"


# --- kills ---


@pytest.mark.gate
def test_kills_during_a_restore_leave_the_old_state_or_the_new_one(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    for number in range(50):
        assert leader.post(f"secret/data/r{number}", {"data": {"v": str(number), "fill": BIG}}).status == 200
    archive = leader.get("sys/storage/raft/snapshot").body
    assert put(leader, "marker", "later") == 200
    for victim_leads in (False, True):
        leader = cluster.leader()
        victim = leader if victim_leads else next(s for s in cluster.servers.values() if s is not leader)
        others = [s for s in cluster.servers.values() if s is not leader]
        seen = {s.node_id: set(os.listdir(s.data / "raft")) for s in others}
        restore = threading.Thread(target=leader.post, args=("sys/storage/raft/snapshot", archive), daemon=True)
        restore.start()

        def begun(others: list[Server] = others, seen: dict[str, set[str]] = seen) -> bool:
            new = {n for s in others for n in set(os.listdir(s.data / "raft")) - seen[s.node_id]}
            return any("restore-" in name for name in new)

        wait_for(begun, "the file is on its way to the members", 60)
        victim.kill()
        restore.join(60)
        assert not restore.is_alive()
        victim.start()
        cluster.unseal(victim)
        now = cluster.leader()
        wait_for(lambda now=now: now.get("secret/data/r49").status == 200, "the cluster serves")
        assert value_of(now, "marker") in ("later", None)
        assert [value_of(now, f"r{n}") for n in range(50)] == [str(n) for n in range(50)]
        if not victim_leads:
            assert put(now, "marker", "later") == 200
    leader = cluster.leader()
    answer = leader.post("sys/storage/raft/snapshot", archive, timeout=60)
    assert answer.status == 204, answer.body
    for server in cluster.servers.values():
        wait_for(lambda server=server: server.get("secret/data/r0").status == 200, "the server answers")
        assert value_of(server, "marker") is None
        assert value_of(server, "r49") == "49"


@pytest.mark.gate
def test_without_a_majority_writes_are_refused_in_bounded_time(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    assert put(leader, "a", "1") == 200
    followers = [s for s in cluster.servers.values() if s is not leader]
    for server in followers:
        server.kill()
    answer = leader.post("secret/data/a", {"data": {"v": "2"}}, timeout=20)
    assert answer.status >= 500, answer.body
    assert answer.json["errors"]
    assert wait_for(lambda: leader.get("sys/health", timeout=5).status in (429, 503, 473, 472), "it no longer leads")
    read = leader.get("secret/data/a", timeout=20)
    assert read.status >= 500, "a read without a majority may be stale"
    for server in followers:
        server.start()
    wait_for(lambda: leader.get("sys/health").status == 200, "the unsealed server leads again")
    assert value_of(leader, "a") in ("1", "2")
    assert put(leader, "b", "3") == 200
    for server in followers:
        cluster.unseal(server)
        assert value_of(server, "b") == "3"


def test_a_server_that_missed_a_compaction_catches_up_by_snapshot(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader, late = cluster.leader(), cluster.servers["n3"]
    assert leader is not late
    assert put(leader, "early", "early") == 200
    late.kill()

    def write(number: int) -> None:
        # Leadership may move on a busy machine, so only acknowledged writes count.
        body = {"data": {"v": f"c{number}", "fill": BIG}}
        wait_for(lambda: leader.post(f"secret/data/c{number}", body).status == 200, "the write is acknowledged", 60)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(150)))
    wait_for(lambda: list((leader.data / "raft").glob("snap-*.state")), "the leader has compacted its log")
    wait_for(lambda: not (leader.data / "raft" / wal_writer.segment_name(1)).exists(), "the log before it is gone")
    late.start()
    cluster.unseal(late)
    wait_for(lambda: list((late.data / "raft").glob("snap-*.state")), "the snapshot has arrived")

    def caught_up() -> bool:
        state = leader.get("sys/storage/raft/autopilot/state").data
        servers = state["servers"]
        return bool(servers["n3"]["last_index"] >= servers[state["leader"]]["last_index"])

    def late_leads() -> bool:
        if late.get("sys/health").status == 200:
            return True
        leader.request("PUT", "sys/step-down")
        return False

    wait_for(caught_up, "the late server has everything")
    wait_for(late_leads, "the late server leads", 60)
    read_all(late, ["early", *(f"c{n}" for n in range(150))])
    assert_same_states(cluster)


@pytest.mark.gate
def test_a_stopping_leader_does_not_wait_for_servers_that_are_gone(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    leader = cluster.leader()
    others = [server for server in cluster.servers.values() if server is not leader]
    assert leader.process is not None
    assert len(others) == 2
    for server in others:
        server.signal(signal.SIGSTOP)  # They still count as successors, but cannot take over.
    leader.process.terminate()
    time.sleep(0.1)
    for server in others:
        server.signal(signal.SIGKILL)
    assert leader.process.wait(60) == 0
    assert "TimeoutError" not in leader.log.read_text()


def test_sigterm_of_the_leader_hands_over(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    writers = [Writer(cluster, f"term-{i}-") for i in range(2)]
    for writer in writers:
        writer.start()
    wait_for(lambda: all(len(w.acknowledged) > 20 for w in writers), "there is load")
    old = cluster.leader()
    others = [s for s in cluster.servers.values() if s is not old]
    assert old.stop() == 0
    assert "leadership was not handed over" not in old.log.read_text()
    # Leadership was transferred before the exit, so there is no election timeout to wait for.
    assert wait_for(lambda: any(put(s, "next", "1", timeout=1.0) == 200 for s in others), "writes go on", 3.0)
    before = sum(len(w.acknowledged) for w in writers)
    wait_for(lambda: sum(len(w.acknowledged) for w in writers) > before + 20, "the writers go on")
    for writer in writers:
        writer.halt.set()
    for writer in writers:
        writer.join(30)
        read_all(cluster.leader(), writer.acknowledged)


# --- joining through TLS that cannot be trusted ---
