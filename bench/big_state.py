# SPDX-License-Identifier: Apache-2.0
"""A benchmark of the operations that transfer a large state in a cluster of three real servers.

Run it with `python -m bench.big_state [--mib N] [--value BYTES] [--steps NAME,…] [--folder DIR]`. For each step, it
reports:

- the duration
- each server's resident MiB before, at the peak (VmHWM) and after, and the overhead beyond the state itself
- the longest time without any response, and without a successful one, to reads and writes on the leader
- each server's slowest response to sys/health, which shows how long its event loop was blocked
- the number of leader changes
- the peak disk usage of any server

The step `background`, which runs only if it is named, needs a state of at least 256 MiB.

It needs free disk space of about twelve times the state's size, and removes its files at the end.
"""

from __future__ import annotations

import argparse
import hashlib
import os
import random
import re
import shutil
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[1]
sys.path.insert(0, str(ROOT / "node"))
sys.path.insert(0, str(ROOT / "node" / "src"))

import urllib3
from holdfast.snapshot.archive import ArchiveReader, ArchiveWriter, Meta
from holdfast.state.records import EntryDecoder, encode_entry, encoded_size
from tests.integration.harness import Server, ServerGroup, wait_for

from bench.bench import lua, processor_time, secret, wrk

MIB = 1024 * 1024
# The bytes to write while a follower is stopped, or a fifth of the state if that is more. This exceeds the log that a
# leader retains.
AWAY = 120 * MIB
VERIFY = "sys/storage/raft/verify"
_IDLE_S = 10  # seconds without load in each phase of the step `background`
_ROUNDS = 10  # rounds of load in each such phase


def status_of(server: Server, name: str) -> int:
    """Return a field of /proc/PID/status in KiB."""
    assert server.process is not None
    text = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.search(rf"{name}:\s+(\d+)", text)[1])  # type: ignore[index]


def used(folder: Path) -> int:
    """Return the disk usage of a directory in bytes."""
    total = 0
    for path in folder.rglob("*"):
        try:
            total += path.stat().st_blocks * 512
        except FileNotFoundError:
            continue
    return total


class Probe:
    """A client that alternates reads and writes on the leader and records the longest gaps between responses."""

    def __init__(self, cluster: ServerGroup, server: Server) -> None:
        self.server = server
        self._cluster = cluster
        self._stop = threading.Event()
        self.silence = {"answer": 0.0, "read": 0.0, "write": 0.0}
        self.others: dict[int, int] = {}
        self.texts: set[bytes] = set()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> Probe:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def _run(self) -> None:
        last = dict.fromkeys(self.silence, time.monotonic())
        number = 0
        while not self._stop.is_set():
            number += 1
            for name in ("read", "write"):
                server = self.server
                if name == "read":
                    answer = server.get("kv1/probe", timeout=30.0)
                else:
                    answer = server.post("kv1/probe", {"v": number}, timeout=30.0)
                now = time.monotonic()
                good = answer.status in (200, 204)
                if not good:
                    self.others[answer.status] = self.others.get(answer.status, 0) + 1
                    self.texts.add(answer.body[:200])
                for kind, there in (("answer", answer.status > 0), (name, good)):
                    self.silence[kind] = max(self.silence[kind], now - last[kind])
                    if there:
                        last[kind] = now
            time.sleep(0.005)


class BigState:
    """A benchmark run: a cluster, its state and the results."""

    def __init__(self, folder: Path, mib: int, value: int) -> None:
        self.folder = folder
        self.size = mib * MIB
        self.value = value
        self.cluster = ServerGroup(folder / "cluster")
        self.archive = folder / "archive.snap"
        self.rows: list[str] = []

    @property
    def servers(self) -> list[Server]:
        """Return the servers, sorted by name."""
        return [self.cluster.servers[name] for name in sorted(self.cluster.servers)]

    def _led(self) -> int:
        return sum(server.log.read_text(errors="replace").count("leads=true") for server in self.servers)

    def measure(self, name: str, work: Callable[[Probe], float | None]) -> None:
        """Run and measure a step. If `work` returns a number of seconds, report that as the duration."""
        leader = self.cluster.leader()
        before = {s: status_of(s, "VmRSS") for s in self.servers if not s.ended()}
        pids = {s: s.process.pid for s in before if s.process}
        for server in before:
            Path(f"/proc/{pids[server]}/clear_refs").write_text("5")
        led, disk = self._led(), 0
        stop = threading.Event()

        def watch() -> None:
            nonlocal disk
            while not stop.wait(0.5):
                disk = max(disk, max(used(s.data) for s in self.servers))

        slowest = dict.fromkeys(self.servers, 0.0)

        def ask(server: Server) -> None:
            while not stop.wait(0.05):
                asked = time.monotonic()
                if server.get("sys/health", timeout=30.0).status:
                    slowest[server] = max(slowest[server], time.monotonic() - asked)

        watchers = [threading.Thread(target=watch), *(threading.Thread(target=ask, args=(s,)) for s in self.servers)]
        for watcher in watchers:
            watcher.start()
        with Probe(self.cluster, leader) as probe:
            started = time.monotonic()
            counted = work(probe)
            took = counted if counted is not None else time.monotonic() - started
        stop.set()
        for watcher in watchers:
            watcher.join()
        cells = []
        for server in self.servers:
            after, most = status_of(server, "VmRSS"), status_of(server, "VmHWM")
            same = server in before and server.process is not None and server.process.pid == pids[server]
            first = before[server] if same else 0
            # If memory doubled, the step loaded the state, so the baseline is the final size.
            beside = (most - (first if first > after // 2 else after)) / 1024
            cells.append(f"{first // 1024}/{most // 1024}/{after // 1024} (+{beside:.0f})")
        quiet = probe.silence
        health = " · ".join(f"{slowest[s]:.2f}" for s in self.servers)
        others = ", ".join(f"{count}× {code or 'none'}" for code, count in sorted(probe.others.items())) or "none"
        row = (
            f"| {name} | {took:.1f} s | {' · '.join(cells)} | {quiet['answer']:.2f} | {quiet['read']:.2f} / "
            f"{quiet['write']:.2f} | {health} | {others} | {self._led() - led} | {disk / MIB:.0f} |"
        )
        print(row, flush=True)
        self.rows.append(row)
        for text in probe.texts - {b""}:
            print("  ", text.decode(errors="replace"), flush=True)

    # --- the state ---

    def build(self) -> None:
        """Start three servers with a mount, and generate an archive of the requested size from their snapshot."""
        self.cluster.build(3)
        leader = self.cluster.leader()
        assert leader.post("sys/mounts/kv1", {"type": "kv"}).status == 204
        assert leader.post("kv1/probe", {"v": 0}).status == 204
        self._generate(leader.get("sys/storage/raft/snapshot").body)

    def _generate(self, small: bytes) -> None:
        decoder, known = EntryDecoder(), []
        reader = ArchiveReader(lambda piece: known.extend(decoder.feed(piece)))
        reader.feed(small)
        verified = reader.finish()
        prefix = next(key for key, _ in known if key.endswith("/probe")).removesuffix(
            "probe"
        )  # The mount's storage prefix.
        count = self.size // self.value

        def entries() -> Iterator[tuple[str, bytes]]:
            rng = random.Random(1)
            block = rng.randbytes(MIB + self.value)
            before = [e for e in known if e[0] < prefix + "a"]
            yield from before
            for number in range(count):
                start = rng.randrange(MIB)
                yield f"{prefix}a/{number // 1000:06d}/{number:09d}", block[start : start + self.value]
            yield from known[len(before) :]

        size = sum(encoded_size(key, value) for key, value in entries())
        writer = ArchiveWriter(Meta(verified.meta.index, verified.meta.term, size), 0)
        with self.archive.open("wb") as file:
            file.write(writer.start())
            for key, value in entries():
                file.write(writer.state(encode_entry(key, value)))
            file.write(writer.finish(verified.sealed))

    def _applied(self, server: Server, timeout: float = 600.0) -> None:
        """Wait until the server has applied everything that the leader has committed so far."""
        wanted = self.cluster.leader().get("sys/leader").json["raft_committed_index"]

        def there() -> bool:
            answer = server.get("sys/leader")
            return answer.status == 200 and answer.json["raft_applied_index"] >= wanted

        wait_for(there, f"{server.node_id} has applied {wanted}", timeout)

    def _compacted(self) -> None:
        """Wait until no server is writing a snapshot."""

        def quiet() -> bool:
            return not any(list(s.data.glob("raft/tmp-*")) for s in self.servers)

        time.sleep(1)
        wait_for(quiet, "no snapshot is being written", 600)

    # --- steps ---

    def _upload(self) -> None:
        leader = self.cluster.leader()
        headers = {"X-Vault-Token": leader.token, "Content-Length": str(self.archive.stat().st_size)}
        with self.archive.open("rb") as file:
            answer = urllib3.PoolManager(retries=False).request(
                "POST",
                f"{leader.address}/v1/sys/storage/raft/snapshot-force",
                body=file,
                headers=headers,
                timeout=1200,
            )
        assert answer.status == 204, answer.data

    def restore(self, name: str) -> None:
        """Measure a restore until every server has applied it, and then the compaction that follows."""

        def work(_probe: Probe) -> None:
            self._upload()
            for server in self.servers:
                self._applied(server)

        self.measure(f"{name}, until all three have it", work)
        self.measure("the snapshots that follow it", lambda _probe: self._compacted())

    def save(self) -> None:
        """Measure a snapshot download."""

        def work(_probe: Probe) -> None:
            leader, digest = self.cluster.leader(), hashlib.sha256()
            answer = urllib3.PoolManager(retries=False).request(
                "GET",
                f"{leader.address}/v1/sys/storage/raft/snapshot",
                headers={"X-Vault-Token": leader.token},
                preload_content=False,
                timeout=1200,
            )
            size = 0
            for piece in answer.stream(MIB):
                digest.update(piece)
                size += len(piece)
            assert size > self.size

        self.measure("snapshot save", work)

    def _away(self) -> Server:
        """Stop a follower until the leader has compacted the entries that it needs. Restart and return it."""
        leader = self.cluster.leader()
        follower = next(s for s in reversed(self.servers) if s is not leader)
        assert follower.stop() == 0
        value = "x" * 500_000
        for number in range(max(AWAY, self.size // 5) // len(value)):
            assert leader.post(f"kv1/away{number % 8}", {"v": value}).status == 204
        self._compacted()
        follower.start()
        return follower

    def _return(self, follower: Server) -> None:
        self.cluster.unseal(follower)
        self._applied(follower)

    @staticmethod
    def _part(follower: Server) -> int:
        return max((p.stat().st_size for p in follower.data.glob("raft/part-*")), default=0)

    def install(self) -> None:
        """Measure a snapshot installation on a follower that still holds the old state."""
        follower = self._away()
        self.measure(f"install on {follower.node_id}, which was away", lambda _probe: self._return(follower))
        self._compacted()

    def _half(self, follower: Server) -> int:
        found: int = wait_for(
            lambda: size if (size := self._part(follower)) > self.size // 3 else 0, "a third has arrived", 300
        )
        return found

    def killed_follower(self) -> None:
        """Measure a snapshot installation during which the follower is killed with SIGKILL."""
        follower = self._away()

        def work(_probe: Probe) -> None:
            had = self._half(follower)
            follower.kill()
            follower.start()
            kept = self._part(follower)
            self._return(follower)
            print(f"  part file at the kill {had / MIB:.0f} MiB, after the restart {kept / MIB:.0f} MiB")

        self.measure(f"install on {follower.node_id}, killed at a third", work)
        self._compacted()

    def killed_leader(self) -> None:
        """Measure a snapshot installation during which the leader is killed with SIGKILL."""
        follower = self._away()
        old = self.cluster.leader()

        def work(probe: Probe) -> None:
            self._half(follower)
            old.kill()
            probe.server = self.cluster.leader()
            self._return(follower)
            old.start()
            self.cluster.unseal(old)

        self.measure(f"install on {follower.node_id}, leader {old.node_id} killed at a third", work)
        self._compacted()

    def start(self) -> None:
        """Measure the time from a server's start until it is unsealed."""
        leader = self.cluster.leader()
        server = next(s for s in self.servers if s is not leader)
        assert server.stop() == 0
        began = time.monotonic()
        server.start()
        self.cluster.unseal(server)
        took = time.monotonic() - began
        self._applied(server)
        rss = status_of(server, "VmRSS") * 1024
        print(f"  start until unsealed {took:.1f} s, {rss / MIB:.0f} MiB resident: {rss / self.size:.2f} x the data")

    def verify(self) -> None:
        """Measure a check of all servers' files at full speed, and then the repair of the leader's."""

        def check(expected_state: str, servers: list[Server]) -> None:
            def ask(server: Server) -> None:
                data = server.post(VERIFY, {"wait": 60}, timeout=90.0).data
                assert (data["state"], data["current"]) == (expected_state, True), data

            with ThreadPoolExecutor() as threads:
                list(threads.map(ask, servers))

        self.measure("verification on all three", lambda _probe: check("intact", self.servers))
        leader = self.cluster.leader()
        for file in (*leader.data.glob("raft/snap-*"), *leader.data.glob("raft/wal-*")):
            with file.open("r+b") as stream:
                stream.write(b"damage")
        self.measure(f"repair of {leader.node_id}'s log and snapshot", lambda _probe: check("repaired", [leader]))

    def background(self) -> None:
        """Compare the leader's reads before, during and after a background check of its files. This needs wrk."""
        leader = self.cluster.leader()
        assert leader.post("kv1/read0", secret("kv1/read0")).status == 204
        with ThreadPoolExecutor() as threads:  # all three then begin their next check a minute later
            list(threads.map(lambda server: server.post(VERIFY, {"wait": 60}, timeout=90.0), self.servers))

        def is_checking() -> bool:
            return bool(leader.get(VERIFY).data["running"])

        for phase, checks in (("before", False), ("during", True), ("after", False)):
            wait_for(lambda checks=checks: is_checking() == checks, f"the phase {phase} begins", 900)
            began = processor_time(leader)
            time.sleep(_IDLE_S)
            idle_share = (processor_time(leader) - began) / _IDLE_S
            rounds = []
            while len(rounds) < _ROUNDS:
                began = processor_time(leader)
                result = wrk(leader, 16, 3, lua(leader.token, "kv1/read", write=False, keys=1), self.folder)
                assert not result["errors"]
                if is_checking() != checks:
                    break
                rounds.append((result["rps"], (processor_time(leader) - began) / result["requests"] * 1e6))
            rate, cost = (statistics.median(column) for column in zip(*rounds, strict=True))
            print(f"  {phase}: {rate:.0f} reads/s, {cost:.1f} µs each, {idle_share:.1%} of a core without load")

    def close(self) -> None:
        """Stop the servers."""
        self.cluster.close()


def main() -> int:
    """Run the steps and print the table."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--mib", type=int, default=256)
    parser.add_argument("--value", type=int, default=1024)
    parser.add_argument("--steps", default="save,restore,install,killed_follower,killed_leader,start,verify")
    parser.add_argument("--folder", default=None, help="where the servers live (default: the temporary directory)")
    options: Any = parser.parse_args()
    if shutil.disk_usage(options.folder or tempfile.gettempdir()).free < 12 * options.mib * MIB + 4096 * MIB:
        print(f"not enough free disk for {options.mib} MiB of state in three servers", file=sys.stderr)
        return 1
    print(
        f"{options.mib} MiB in values of {options.value} bytes; memory in MiB of n1 · n2 · n3: before/most/after "
        "(beside)"
    )
    print(
        "| step | time | memory | no answer, s | no good read / write, s | slowest health, s | others | elections | "
        "disk MiB |"
    )
    print("|---|---|---|---|---|---|---|---|---|", flush=True)
    with tempfile.TemporaryDirectory(dir=options.folder) as name:
        bench = BigState(Path(name), options.mib, options.value)
        try:
            bench.build()
            bench.restore("restore into an empty state")
            for step in options.steps.split(","):
                if step == "restore":
                    bench.restore("restore over a state of the same size")
                elif step:
                    getattr(bench, step)()
        finally:
            if os.environ.get("KEEP_LOGS"):
                for server in bench.servers:
                    shutil.copy(server.log, Path(os.environ["KEEP_LOGS"]) / f"{server.node_id}.log")
            bench.close()
    return 0


if __name__ == "__main__":
    sys.exit(main())
