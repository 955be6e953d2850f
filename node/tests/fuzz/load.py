# SPDX-License-Identifier: Apache-2.0
"""Legitimate clients that run during a flood.

They verify writes and measure each server's health latency and memory.
"""

from __future__ import annotations

import contextlib
import http.client
import ssl
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from tests.integration.harness import Server

VALUE = "v" * 1000


class Writer:
    """Overwrites one key through all servers in turn, and reads it back through the next."""

    def __init__(self, key: str, servers: list[Server]) -> None:
        self.key, self.servers = key, servers
        self.tried = self.acknowledged = self.count = 0
        self.wrong: list[str] = []

    def step(self) -> None:
        """Write once and read the value back."""
        one, other = (self.servers[(self.tried + turn) % len(self.servers)] for turn in (0, 1))
        self.tried += 1
        if one.post(f"load/{self.key}", {"n": self.tried, "v": VALUE}, timeout=10.0).status == 204:
            self.acknowledged = self.tried
            self.count += 1
        self.check(other)

    def check(self, server: Server) -> bool:
        """Return whether the server responded.

        Assert that its value is not older than the last acknowledged one.
        """
        answer = server.get(f"load/{self.key}", timeout=10.0)
        found = answer.data.get("n") if answer.status == 200 else 0 if answer.status == 404 else None
        if found is not None and not self.acknowledged <= found <= self.tried:
            self.wrong.append(f"{server.node_id}: {self.key} is {found}, acknowledged was {self.acknowledged}")
        return found is not None


@dataclass
class Seen:
    """Measurements of one server: sys/health latency with and without CPU wait time, unanswered calls, and peak MiB."""

    answers: list[float] = field(default_factory=list)
    own: list[float] = field(default_factory=list)
    failures: int = 0
    memory: float = 0.0

    @property
    def slowest(self) -> float:
        return max(self.answers, default=float("inf"))


def _health(server: Server) -> float:
    """Return the seconds that a new client waits for sys/health. Raise OSError on failure."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    start = time.monotonic()
    connection = http.client.HTTPSConnection("127.0.0.1", server.api_port, timeout=10.0, context=context)
    try:
        connection.request("GET", "/v1/sys/health?standbyok=true")
        connection.getresponse().read()
    except http.client.HTTPException as error:
        raise OSError(str(error)) from None
    finally:
        connection.close()
    return time.monotonic() - start


def _memory(server: Server) -> float:
    assert server.process is not None
    text = Path(f"/proc/{server.process.pid}/status").read_text(encoding="ascii")
    return int(text.partition("VmRSS:")[2].split()[0]) / 1024


def _waited(server: Server) -> float:
    """Return the seconds that the server's event loop has spent waiting for a CPU."""
    assert server.process is not None
    pid = server.process.pid
    return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text(encoding="ascii").split()[1]) / 1e9


def _watch(server: Server, seen: Seen, ended: threading.Event) -> None:
    while not ended.wait(0.05):
        waited = _waited(server)
        try:
            seen.answers.append(_health(server))
            seen.own.append(seen.answers[-1] - (_waited(server) - waited))
        except OSError:
            seen.failures += 1
        seen.memory = max(seen.memory, _memory(server))


def _write(writer: Writer, ended: threading.Event) -> None:
    while not ended.wait(0.01):
        writer.step()


@contextlib.contextmanager
def clients(writers: list[Writer], servers: list[Server]) -> Iterator[dict[str, Seen]]:
    """Run the writers and poll the health of `servers` during the block. Yield the measurements by node_id."""
    ended, seen = threading.Event(), {server.node_id: Seen() for server in servers}
    threads = [threading.Thread(target=_write, args=(writer, ended)) for writer in writers]
    threads += [threading.Thread(target=_watch, args=(server, seen[server.node_id], ended)) for server in servers]
    for thread in threads:
        thread.start()
    try:
        yield seen
    finally:
        ended.set()
        for thread in threads:
            thread.join()
