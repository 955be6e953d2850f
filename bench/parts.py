# SPDX-License-Identifier: Apache-2.0
"""The parts of the server's benchmark. Each one measures something and adds its samples to a `Part`."""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench import clients, haproxy, snapshots
from bench.bench import KEYS, Server, accepted, certificate, load, memory, processor_time, secret, wait_for
from bench.outages import outage
from bench.programs import ProgramCluster
from bench.results import AUDITED, HAPROXY, KEPT_CONNECTIONS, LEASED, LOAD, OURS, VAULT_BENCHMARK, Part, Workload

_KV1, _KV2 = "kv1/", "secret/data/"


class Run:
    """One run: its options, and a cluster of three servers for each side, built when a part first needs it."""

    def __init__(
        self, folder: Path, programs: dict[str, Path], seconds: int, rounds: int, secrets: int, sizes: Sequence[int]
    ) -> None:
        self.folder = folder
        self.programs = programs
        self.seconds = seconds
        self.rounds = rounds
        self.secrets = secrets
        self.sizes = sizes
        self.workloads: Sequence[str] = VAULT_BENCHMARK
        self._tls = certificate(folder)
        self.authority = self._tls[0]  # The certificate is self-signed.
        self._clusters: dict[str, ProgramCluster] = {}
        self._stack = contextlib.ExitStack()

    def turns(self, rounds: int | None = None) -> Iterator[str]:
        """Yield every side once per round, in alternating order, so that both see the same machine conditions."""
        for number in range(rounds or self.rounds):
            yield from list(self.programs)[:: -1 if number % 2 else 1]

    @contextlib.contextmanager
    def empty(self, side: str) -> Iterator[ProgramCluster]:
        """Yield a cluster without servers. Stop its servers and delete their data afterwards."""
        cluster = ProgramCluster(self.programs[side], Path(tempfile.mkdtemp(dir=self.folder)), self._tls)
        try:
            yield cluster
        finally:
            cluster.close()
            shutil.rmtree(cluster.folder)

    def clusters(self) -> dict[str, ProgramCluster]:
        """Return the cluster of each side, with a mount for each version of KV."""
        for side in self.programs.keys() - self._clusters.keys():
            cluster = self._clusters[side] = self._stack.enter_context(self.empty(side))
            if side == OURS:
                cluster.listener = haproxy.LISTENER
            cluster.build().mount()
            accepted(cluster.leader(), "sys/mounts/kv1", {"type": "kv"})
        return self._clusters

    def close(self) -> None:
        """Stop the clusters. The next part that needs them builds new ones."""
        self._clusters = {}
        self._stack.close()


def _fill(cluster: ProgramCluster) -> None:
    """Write the secrets that the workloads read, unless an earlier part did."""
    leader = cluster.leader()
    if leader.get(f"{_KV2}{KEYS - 1}").status == 200:
        return
    # OpenBao refuses requests for a moment after a KV v2 mount is created.
    wait_for(lambda: leader.post(f"{_KV2}0", secret(_KV2)).status == 200, "the mount accepts writes")
    paths = [f"{path}{number}" for path in (_KV1, _KV2) for number in range(KEYS)]
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda path: accepted(leader, path, secret(path)), paths))
    for server in cluster.running():
        wait_for(lambda: server.get(paths[-1]).status == 200, "every server has the secrets")  # noqa: B023


def _settle(clusters: Sequence[ProgramCluster]) -> None:
    """Wait until the servers are nearly idle, so that one measurement's compaction does not slow the next one."""

    def idle() -> bool:
        servers = [server for cluster in clusters for server in cluster.running()]
        before = sum(map(processor_time, servers))
        time.sleep(0.3)
        return sum(map(processor_time, servers)) - before < 0.05

    os.sync()
    wait_for(idle, "the servers are idle", 60)


def _workloads(run: Run, part: Part, workloads: Sequence[Workload], clusters: dict[str, ProgramCluster]) -> None:
    for work in workloads:
        for side in run.turns():
            cluster = clusters[side]
            leader = cluster.leader()
            server = next(other for other in cluster.running() if other is not leader) if work.standby else leader
            try:
                rate, used = load(cluster, server, work.path, work.write, work.connections, run.seconds)
            except RuntimeError as error:
                part.errors.append(f"one round of {work.name} is left out for {side}: {error}")
                continue
            part.add(work.name, side, rate)
            part.add(f"{work.name}, µs", side, used)
            if work.write:
                _settle([cluster])


def _listens(server: Server) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", server.api_port)) == 0


def start(run: Run, part: Part) -> None:
    """Measure the seconds from the start of a new server until its API port accepts a connection."""
    for side in run.turns(3 * run.rounds):
        with run.empty(side) as cluster:
            server = cluster.configured("n1")
            started = time.monotonic()
            server.launch()
            while not _listens(server):
                if server.ended() or time.monotonic() - started > 60:
                    raise RuntimeError(f"the server does not listen: {server.log.read_text()[-500:]}")
                time.sleep(0.002)
            part.add("start", side, time.monotonic() - started)


def idle(run: Run, part: Part) -> None:
    """Measure the resident memory of each server in a cluster without secrets."""
    for side, cluster in run.clusters().items():
        for server in cluster.running():
            part.add("idle memory", side, memory(server))


def throughput(run: Run, part: Part) -> None:
    """Measure reads and writes."""
    for cluster in run.clusters().values():
        _fill(cluster)
    _workloads(run, part, LOAD, run.clusters())
    with run.empty(OURS) as leased:
        leased.raft_settings["lease_reads"] = "true"
        leased.build().mount()
        accepted(leased.leader(), "sys/mounts/kv1", {"type": "kv"})
        _fill(leased)
        _workloads(run, part, [LEASED], {**run.clusters(), OURS: leased})


def connections(run: Run, part: Part) -> None:
    """Measure clients that open a connection for one secret."""
    clusters = run.clusters()
    for cluster in clusters.values():
        _fill(cluster)
    visits = {side: clients.visits(cluster) for side, cluster in clusters.items()}
    for name in visits[OURS]:
        for side in run.turns():
            _settle(list(clusters.values()))
            rate, used = clients.reconnecting(clusters[side], run.authority, visits[side][name], run.seconds)
            part.add(name, side, rate)
            part.add(f"{name}, µs", side, used)


@contextlib.contextmanager
def _clusters_for(run: Run, workload: str) -> Iterator[dict[str, ProgramCluster]]:
    """Yield each side's cluster. Certificate logins get their own, because their listener changes all handshakes."""
    if workload != "cert_auth":
        yield run.clusters()
        return
    run.close()
    with contextlib.ExitStack() as stack:
        clusters = {side: stack.enter_context(run.empty(side)) for side in run.programs}
        clusters[OURS].listener = {"tls_cert_logins": True, "tls_client_ca_file": str(run.authority)}
        for cluster in clusters.values():
            cluster.build()
        yield clusters


def vault_benchmark(run: Run, part: Part) -> None:
    """Measure the workloads of HashiCorp's vault-benchmark, if VAULT_BENCHMARK names that program."""
    program = shutil.which(os.environ.get("VAULT_BENCHMARK", ""))
    if not program:
        print("vault-benchmark is skipped, because VAULT_BENCHMARK is not set", flush=True)
        return
    if not haproxy.PROGRAM:
        print("HAProxy is left out, because it is not installed", flush=True)
    for workload in run.workloads:
        with _clusters_for(run, workload) as clusters, contextlib.ExitStack() as stack:
            # Each variant has a side, a name for its samples, and a URL.
            variants = [(side, workload, cluster.leader().address) for side, cluster in clusters.items()]
            variants.append((OURS, f"{workload}, {KEPT_CONNECTIONS}", clusters[OURS].leader().address))
            if haproxy.PROGRAM and workload != "cert_auth":
                url = stack.enter_context(haproxy.in_front_of(clusters[OURS]))
                variants.append((OURS, f"{workload}, {HAPROXY}", url))
            for number in range(run.rounds):
                for side, name, url in variants[:: -1 if number % 2 else 1]:
                    _settle(list(clusters.values()))
                    keeps_connections = name.endswith(KEPT_CONNECTIONS)
                    try:
                        rate = clients.vault_benchmark(
                            program, clusters[side], url, workload, run.seconds, keeps_connections
                        )
                    except RuntimeError as error:
                        part.errors.append(f"one round of {name} is left out for {side}: {error}")
                        continue
                    part.add(name, side, rate)
    run.close()  # Its mounts and tokens would slow the later parts.


def audit(run: Run, part: Part) -> None:
    """Measure reads and writes with a file audit device."""
    clusters = run.clusters().values()
    for cluster in clusters:
        _fill(cluster)
        options = {"file_path": str(cluster.folder / "audit.log")}
        accepted(cluster.leader(), "sys/audit/file", {"type": "file", "options": options})
    _workloads(run, part, AUDITED, run.clusters())
    for cluster in clusters:
        accepted(cluster.leader(), "sys/audit/file", method="DELETE")
        with (cluster.folder / "audit.log").open("rb") as log:
            if not any(_KV2.encode() in line for line in log):
                raise RuntimeError(f"the audit device of {cluster.program} has logged no reads")
        os.truncate(cluster.folder / "audit.log", 0)


def failover(run: Run, part: Part) -> None:
    """Measure the seconds from SIGKILL of the leader until a write succeeds."""
    clusters = run.clusters()
    for side in run.turns():
        for _ in range(3 if side == OURS else 1):  # Election timeouts are random, and OpenBao's take many seconds.
            _settle([clusters[side]])
            part.add("failover", side, outage(clusters[side], "leader killed"))


def snapshot(run: Run, part: Part) -> None:
    """Measure saves and restores of KV v1 secrets, and `cp` plus `sha256sum` of each saved file."""
    clusters, file, last = run.clusters(), run.folder / "snapshot", f"{_KV1}{run.secrets - 1}"
    for cluster in clusters.values():
        snapshots.generate(cluster, _KV1, run.secrets, file)
        snapshots.restore(cluster, file, last)
    for side in run.turns():
        cluster = clusters[side]
        _settle(list(clusters.values()))
        part.add("snapshot save", side, snapshots.save(cluster, file))
        part.add("snapshot MB", side, file.stat().st_size / 1e6)
        part.add("cp and sha256sum", side, snapshots.copy_and_hash(file))
        _settle([cluster])
        before = sum(map(processor_time, cluster.running()))
        part.add("snapshot restore", side, snapshots.restore(cluster, file, last))
        part.add("snapshot restore, processor seconds", side, sum(map(processor_time, cluster.running())) - before)


def scale(run: Run, part: Part) -> None:
    """Measure one holdfast server with each number of KV v2 secrets. The load is spread over all of them."""
    run.close()
    file = run.folder / "snapshot"
    for count in run.sizes:
        with run.empty(OURS) as cluster:
            cluster.build(1).mount()
            server, side, last = cluster.leader(), str(count), f"{_KV2}{count - 1}"
            snapshots.generate(cluster, _KV2, count, file)
            part.add("restore", side, snapshots.restore(cluster, file, last))
            _settle([cluster])
            part.add("save", side, snapshots.save(cluster, file))
            file.unlink()
            server.stop()
            started = time.monotonic()
            server.start()
            cluster.unseal(server)
            wait_for(lambda: server.get(last).status == 200, "a read succeeds")  # noqa: B023
            part.add("restart", side, time.monotonic() - started)
            part.add("memory", side, memory(server))
            for measure in ("read", "write"):
                part.add(measure, side, load(cluster, server, _KV2, measure == "write", 64, run.seconds, count)[1])


# In the order in which they run. `snapshot` leaves a large state, and `scale` stops the clusters.
PARTS: dict[str, Callable[[Run, Part], None]] = {
    "start": start,
    "idle": idle,
    "load": throughput,
    "audit": audit,
    "connections": connections,
    "vault-benchmark": vault_benchmark,
    "failover": failover,
    "snapshot": snapshot,
    "scale": scale,
}
