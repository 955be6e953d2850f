# SPDX-License-Identifier: Apache-2.0
"""Clusters for the fault tests, and functions that inject faults."""

from __future__ import annotations

import json
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from tests.certificates import issue
from tests.chaos.client import MOUNTS, Load
from tests.chaos.judge import TOTALS
from tests.chaos.shim import Shim
from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for


def certificate(folder: Path, addresses: list[str]) -> tuple[Path, Path]:
    """Write a self-signed API certificate and key for these addresses, valid for a month before and after now."""
    issued = issue(folder, "api", ca=True, hours=30 * 24, hosts=addresses)
    return issued.cert, issued.key


def mount_both(cluster: ServerGroup) -> None:
    """Mount kv version 1 and version 2."""
    for version, path in MOUNTS.items():
        answer = cluster.leader().post(f"sys/mounts/{path}", {"type": "kv", "options": {"version": version}})
        assert answer.status == 204, answer.body


def configure(server: Server, options: dict[str, Any]) -> None:
    """Set options of storage "raft" on a server that has not started yet."""
    config = json.loads(server.config.read_text())
    config["storage"]["raft"] |= options
    server.config.write_text(json.dumps(config))


class FaultCluster(ServerGroup):
    """A cluster in which each server gets a fault-injection shim, if the library is available."""

    def __init__(
        self,
        folder: Path,
        tls: tuple[Path, Path],
        library: Path | None,
        rates: dict[str, float] | None = None,
        data: dict[str, Path] | None = None,
        raft: dict[str, Any] | None = None,
    ) -> None:
        super().__init__(folder, tls)
        self._raft = raft or {}  # options of storage "raft"
        self._data = data or {}  # directories elsewhere, by server
        self._library = library
        self._rates = rates or {}  # of the clocks: percent too fast, by server
        self.shims: dict[str, Shim] = {}

    def add(self, node_id: str, data: Path | None = None) -> Server:
        data = data or self._data.get(node_id)
        server = self.servers[node_id] = Server(self.folder / node_id, node_id, data, self.tls)
        configure(server, self._raft)
        if self._library is not None:
            shim = self.shims[node_id] = Shim(self._library, server.folder / "faults", server.data / "raft")
            shim.rate(self._rates.get(node_id, 0.0))
            server.environment = shim.environment()
        server.token = self.token
        server.start()
        return server

    def mount(self) -> None:
        mount_both(self)

    def followers(self) -> list[Server]:
        leader = self.leader()
        return [s for s in self.servers.values() if s is not leader]


def kill(*servers: Server) -> None:
    """Send SIGKILL to all the servers at once."""
    for server in servers:
        server.signal(signal.SIGKILL)
        TOTALS.faults += 1
    for server in servers:
        assert server.process is not None
        server.process.wait()


def restart(cluster: ServerGroup, *servers: Server) -> None:
    """Start the servers that are down, then unseal them."""
    for server in servers:
        server.start()
    for server in servers:
        cluster.unseal(server)


def pause(server: Server) -> None:
    """Pause the server with SIGSTOP."""
    server.signal(signal.SIGSTOP)
    TOTALS.faults += 1


def resume(server: Server) -> None:
    """Resume the server with SIGCONT."""
    server.signal(signal.SIGCONT)


def another_leads(cluster: ServerGroup, old: Server) -> Server:
    """Wait for a leader other than `old` and return it."""

    def find() -> Server | None:
        others = [s for s in cluster.running() if s is not old]
        return next((s for s in others if s.get("sys/health", timeout=1.0).status == 200), None)

    found: Server = wait_for(find, "another server leads", 40)
    return found


def sleep_and_answer(load: Load, old: Server, asleep: Callable[[], None] = lambda: None) -> None:
    """Pause the leader while others write, queue reads for it, and resume it.

    It briefly believes that it still leads, and the reads become part of the history. `asleep` is called right after
    the pause.
    """
    readers = [load.client(f"patient{n}", timeout=20.0) for n in range(6)]
    with load.enter():
        for number, reader in enumerate(readers):
            reader.look(old, number)  # connect before the pause
        pause(old)
        asleep()
        another_leads(load.cluster, old)
        load.progress(30)
        with ThreadPoolExecutor(len(readers)) as pool:

            def read(number: int) -> None:
                with load.enter():
                    readers[number].look(old, number)

            waiting = [pool.submit(read, number) for number in range(len(readers))]
            time.sleep(0.1)  # let the reads reach the paused process
            resume(old)
            for future in waiting:
                future.result()
    for reader in readers:
        reader.close()


def term(cluster: ServerGroup) -> int:
    """Return the highest term among the servers' last log entries."""
    servers = wait_for(
        lambda: cluster.leader().get("sys/storage/raft/autopilot/state", timeout=5.0).data.get("servers"),
        "autopilot knows the servers",
    )
    return int(max(s["last_term"] for s in servers.values()))
