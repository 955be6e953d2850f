# SPDX-License-Identifier: Apache-2.0
"""Floods against a real cluster under load. Acknowledged data must survive, and health checks and writes must go on.

With HOLDFAST_ATTACK=long (`make attack`), each flood lasts a minute and health checks must finish within a second. That
limit excludes the latency of an idle reference server and time spent waiting for the CPU. The table shows both.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.chaos.cluster import certificate
from tests.fuzz.conftest import TABLE
from tests.fuzz.flood import KINDS
from tests.fuzz.load import Seen, Writer, clients
from tests.integration.harness import SOURCE, Server, ServerGroup
from tests.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.gate]

LONG = os.environ.get("HOLDFAST_ATTACK") == "long"
SECONDS = 60.0 if LONG else 1.5
DESCRIPTORS = 1024  # per server; low enough to be exhausted
PROMPT = 1.0  # seconds for an answer to sys/health


class Cluster(ServerGroup):
    """A cluster whose servers have a low limit on open files."""

    def add(self, node_id: str, data: Path | None = None) -> Server:
        server = self.servers[node_id] = Server(self.folder / node_id, node_id, data, self.tls)
        server.wrapper = ["sh", "-c", f'ulimit -n {DESCRIPTORS} && exec "$@"', "sh"]
        server.token = self.token
        server.start()
        return server


@dataclass
class Field:
    """A cluster, its clients, an idle reference server, and a server's peak memory (MiB) without a flood."""

    cluster: Cluster
    writers: list[Writer]
    control: Server
    memory: float = 0.0

    def watch(self, name: str, seconds: float) -> dict[str, Seen]:
        """Run the clients for `seconds` and add one row to the table."""
        servers = list(self.cluster.servers.values())
        before = sum(writer.count for writer in self.writers)
        with clients(self.writers, [*servers, self.control]) as seen:
            time.sleep(seconds)
            if not LONG:  # the machine may have been busy with something else
                wait_for(lambda: sum(writer.count for writer in self.writers) > before, "a write is acknowledged")
        writes = (sum(writer.count for writer in self.writers) - before) / seconds
        health = "  ".join(
            f"{node} {found.slowest:.2f} ({max(found.own, default=0):.2f}) s, {found.failures} failed"
            for node, found in seen.items()
        )
        memory = max(seen[server.node_id].memory for server in servers)
        TABLE.append(
            f"{name:10} {writes:6.0f} writes/s  memory {memory:5.0f} MiB (+{memory - self.memory:.0f})  {health}"
        )
        return seen


@pytest.fixture(scope="module")
def field(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Field]:
    folder = tmp_path_factory.mktemp("floods")
    cluster = Cluster(folder, certificate(folder, ["127.0.0.1"]))
    control = Server(folder / "idle", "idle", None, cluster.tls)
    try:
        control.start()
        cluster.build(3)
        servers = list(cluster.servers.values())
        for server in servers:
            server.token = cluster.token
        assert cluster.leader().post("sys/mounts/load", {"type": "kv"}).status == 204
        made = Field(cluster, [Writer(f"k{number}", servers) for number in range(4)], control)
        seen = made.watch("none", SECONDS)
        made.memory = max(seen[server.node_id].memory for server in servers)
        yield made
    finally:
        cluster.close()
        if control.process is not None:
            control.kill()


@pytest.mark.parametrize("kind", KINDS)
def test_the_cluster_keeps_serving_during_a_flood(field: Field, kind: str) -> None:
    servers = list(field.cluster.servers.values())
    before = sum(writer.count for writer in field.writers)
    ports = [f"{server.api_port}:{server.cluster_port}" for server in servers]
    command = [sys.executable, "-m", "tests.fuzz.flood", kind, field.cluster.token, *ports]
    environment = {**os.environ, "PYTHONPATH": f"{SOURCE}:{SOURCE.parent}"}
    attacker = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE)
    assert attacker.stdout is not None
    try:
        assert attacker.stdout.readline() == b"begun\n"
        seen = field.watch(kind, SECONDS)
        attacker.terminate()
        assert int(attacker.communicate(timeout=60)[0]) >= len(servers)
    finally:
        attacker.kill()
        attacker.wait()
    assert sum(writer.count for writer in field.writers) > before
    for writer in field.writers:
        for server in servers:
            wait_for(lambda: writer.check(server), f"{server.node_id} answers again")  # noqa: B023
        assert not writer.wrong
    for server in servers:
        assert not server.ended()
        assert seen[server.node_id].answers
        if LONG:
            assert max(seen[server.node_id].own) < PROMPT + max(seen["idle"].own)
