# SPDX-License-Identifier: Apache-2.0
"""Measurements of how long a cluster under load is unavailable for writes after its leader or all servers stop."""

from __future__ import annotations

import contextlib
import signal
import threading
import time
from collections.abc import Callable, Iterator

from bench.bench import Server, ServerGroup, wait_for

_CLIENTS = 4


def _write(servers: list[Server], key: str) -> bool:
    """Try each server with a one-second timeout, and return whether one of them accepted the write."""
    return any(server.post(f"secret/data/{key}", {"data": {"v": "1"}}, timeout=1.0).status == 200 for server in servers)


@contextlib.contextmanager
def _clients(servers: list[Server]) -> Iterator[None]:
    """Run background clients that write continuously to any server that accepts writes."""
    ended = threading.Event()

    def work(number: int) -> None:
        while not ended.wait(0.02):  # Real clients pause before they retry.
            _write(servers[number % len(servers) :] + servers[: number % len(servers)], f"client{number}")

    threads = [threading.Thread(target=work, args=(number,)) for number in range(_CLIENTS)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def _until_written(servers: list[Server], since: float) -> float:
    while not _write(servers, "outage"):
        time.sleep(0.01)
    return time.monotonic() - since


def killed(cluster: ServerGroup) -> float:
    """Kill the leader with SIGKILL, and return the seconds until a write succeeds."""
    leader = cluster.leader()
    others = [server for server in cluster.servers.values() if server is not leader]
    with _clients(others):
        started = time.monotonic()
        leader.kill()
        took = _until_written(others, started)
    leader.start()
    cluster.unseal(leader)
    return took


def halted(cluster: ServerGroup) -> float:
    """Pause the leader with SIGSTOP, and return the seconds until a write succeeds."""
    leader = cluster.leader()
    others = [server for server in cluster.servers.values() if server is not leader]
    with _clients(others):
        started = time.monotonic()
        leader.signal(signal.SIGSTOP)
        took = _until_written(others, started)
    leader.signal(signal.SIGCONT)
    return took


def all_killed(cluster: ServerGroup) -> float:
    """Kill all servers, start and unseal them one by one, and return the seconds until a write succeeds."""
    servers = list(cluster.servers.values())
    with _clients(servers):
        started = time.monotonic()
        for server in servers:
            server.kill()
        for server in servers:
            server.start()
        for server in servers:
            cluster.unseal(server)
        return _until_written(servers, started)


KINDS: dict[str, Callable[[ServerGroup], float]] = {
    "leader killed": killed,
    "leader stopped (SIGSTOP)": halted,
    "all three killed, started and unsealed": all_killed,
}


def outage(cluster: ServerGroup, kind: str) -> float:
    """Cause an outage and return its duration in seconds. Wait for the cluster to recover fully before returning."""
    took = KINDS[kind](cluster)
    cluster.wait_voters(len(cluster.servers))
    wait_for(lambda: _write([cluster.leader()], "outage"), "the leader takes writes")
    return took
