# SPDX-License-Identifier: Apache-2.0
"""Servers in network namespaces, for partition tests. Needs root and iproute2.

Each server has its own namespace. A bridge in a further namespace connects them and hosts the clients. The addresses
exist only in these namespaces. A link is cut with a blackhole route.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from tests.integration.harness import Server, ServerGroup

CLONE_NEWNET = 0x40000000
HUB = "10.77.0.254"


def ip(*arguments: str, namespace: str = "") -> None:
    prefix = ["ip", "-n", namespace] if namespace else ["ip"]
    done = subprocess.run([*prefix, *arguments], capture_output=True, text=True)
    if done.returncode:
        raise OSError(f"{' '.join([*prefix, *arguments])}: {done.stderr.strip()}")


@contextlib.contextmanager
def inside(namespace: str) -> Iterator[None]:
    """Move this thread into the namespace, so that its new sockets and child processes belong to it."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as home, open(f"/var/run/netns/{namespace}", "rb") as target:
        if libc.setns(target.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "setns")
        try:
            yield
        finally:
            if libc.setns(home.fileno(), CLONE_NEWNET):
                os.abort()  # a test run must not go on in the wrong network


class Network:
    """A bridge and one namespace per server. `close` removes them all, even after a failure."""

    def __init__(self, count: int) -> None:
        self.hub = f"hf{os.getpid()}hub"
        self.names = {f"n{i}": f"hf{os.getpid()}n{i}" for i in range(1, count + 1)}
        self.addresses = {f"n{i}": f"10.77.0.{i}" for i in range(1, count + 1)}
        try:
            for name in (self.hub, *self.names.values()):
                ip("netns", "add", name)
                ip("link", "set", "lo", "up", namespace=name)
            ip("link", "add", "br0", "type", "bridge", namespace=self.hub)
            ip("addr", "add", f"{HUB}/24", "dev", "br0", namespace=self.hub)
            ip("link", "set", "br0", "up", namespace=self.hub)
            for node_id, name in self.names.items():
                port = f"p-{node_id}"
                ip("link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", name, namespace=self.hub)
                ip("link", "set", port, "master", "br0", "up", namespace=self.hub)
                ip("addr", "add", f"{self.addresses[node_id]}/24", "dev", "eth0", namespace=name)
                ip("link", "set", "eth0", "up", namespace=name)
        except OSError:
            self.close()
            raise

    def close(self) -> None:
        for name in (*self.names.values(), self.hub):
            subprocess.run(["ip", "netns", "del", name], capture_output=True)

    def cut(self, source: str, target: str) -> None:
        """Drop all traffic from `source` to `target`."""
        ip("route", "add", "blackhole", f"{self.addresses[target]}/32", namespace=self.names[source])

    def heal(self) -> None:
        for name in self.names.values():
            for address in self.addresses.values():
                with contextlib.suppress(OSError):
                    ip("route", "del", "blackhole", f"{address}/32", namespace=name)


class FarServer(Server):
    """A server in a namespace of its own."""

    forks = False  # It inherits the namespace from the thread that starts it.

    def __init__(self, folder: Path, node_id: str, network: Network, tls: tuple[Path, Path] | None = None) -> None:
        super().__init__(folder, node_id, None, tls)
        self._namespace = network.names[node_id]
        address = network.addresses[node_id]
        self.address = self.address.replace("127.0.0.1", address)
        self.config.write_text(self.config.read_text().replace("127.0.0.1", address))

    def start(self) -> None:
        with inside(self._namespace):
            super().start()
        self._pool.clear()  # its connection came from inside


class FarCluster(ServerGroup):
    def __init__(self, folder: Path, network: Network, tls: tuple[Path, Path] | None = None) -> None:
        super().__init__(folder, tls)
        self.network = network

    def add(self, node_id: str, data: Path | None = None) -> Server:
        server = self.servers[node_id] = FarServer(self.folder / node_id, node_id, self.network, self.tls)
        server.token = self.token
        server.start()
        return server
