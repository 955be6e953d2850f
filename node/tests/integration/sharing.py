# SPDX-License-Identifier: Apache-2.0
"""Helpers for servers that share one storage backend, including a linearizability check with paused leaders."""

from __future__ import annotations

import contextlib
import json
import signal
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.integration.harness import Answer, Server, ServerGroup
from tests.linearizability import Operation, Versioned, check
from tests.polling import wait_for

_NAMES = ("k0", "k1", "k2")


class Group(ServerGroup):
    """Servers that share the `storage` block. With `ha_storage`, Raft elects the leader; otherwise the storage does."""

    def __init__(
        self,
        folder: Path,
        storage: dict[str, Any],
        environment: dict[str, str],
        tls: tuple[Path, Path] | None = None,
        *,
        ha_storage: bool = True,
    ) -> None:
        super().__init__(folder, tls)
        self.storage = storage
        self.environment = environment
        self.ha_storage = ha_storage

    def server(self, node_id: str) -> Server:
        server = self.servers[node_id] = Server(self.folder / node_id, node_id, None, self.tls)
        config = json.loads(server.config.read_text()) | (self.settings or {})
        raft, config["storage"] = config["storage"], self.storage
        if self.ha_storage:
            config["ha_storage"] = raft
        server.config.write_text(json.dumps(config))
        server.environment = self.environment
        server.token = self.token
        server.start()
        return server

    def first(self) -> Server:
        server = self.server("n1")
        answer = server.post("sys/init", {"secret_shares": 3, "secret_threshold": self.threshold})
        assert answer.status == 200, answer.body
        self.keys, self.token = answer.json["keys"], answer.json["root_token"]
        server.token = self.token
        self.unseal(server)
        wait_for(lambda: server.get("sys/health").status == 200, "the first server leads")
        return server

    def grow(self, node_id: str) -> Server:
        server = self.server(node_id)
        self.unseal(server)
        if self.ha_storage:
            enter(server)
        return server

    def ask(self, server: Server, method: str, path: str, body: Any = None, timeout: float = 15) -> Answer:
        """Send a request and follow at most one redirect, as the Go client does."""
        answer = server.request(method, path, body, timeout=timeout)
        if answer.status != 307:
            return answer
        other = next(s for s in self.servers.values() if answer.headers["location"] == f"{s.address}/v1/{path}")
        return other.request(method, path, body, timeout=timeout)


def enter(server: Server) -> None:
    """Join the cluster once the leader has published its address in the storage."""
    wait_for(lambda: server.post("sys/storage/raft/join").json == {"joined": True}, f"{server.node_id} has joined")


@contextlib.contextmanager
def without_ha_storage(server: Server) -> Iterator[None]:
    """Run the server without its ha_storage block, then stop it and restore its configuration."""
    server.stop()
    config = server.config.read_text()
    server.config.write_text(json.dumps({k: v for k, v in json.loads(config).items() if k != "ha_storage"}))
    server.start()
    try:
        yield
    finally:
        server.stop()
        server.config.write_text(config)


def filled_by_one(group: Group) -> Server:
    """Return a server whose data was written without ha_storage. It now runs with it, unsealed but in no cluster."""
    alone = group.server("n1")
    with without_ha_storage(alone):
        answer = alone.post("sys/init", {"secret_shares": 3, "secret_threshold": group.threshold})
        group.keys, group.token = answer.json["keys"], answer.json["root_token"]
        alone.token = group.token
        group.unseal(alone)
        assert alone.post("sys/mounts/one", {"type": "kv"}).status == 204
        assert alone.post("one/a", {"v": 1}).status == 204
    alone.start()
    group.unseal(alone)
    return alone


def judge_pauses(group: Group, rounds: int = 3) -> None:
    """Pause the leader for longer than an election with requests in flight.

    Assert that the history is linearizable.
    """
    history: list[Operation] = []
    ended = threading.Event()
    servers = list(group.servers.values())

    def client(number: int) -> None:
        count = 0
        while not ended.is_set():
            count += 1
            operation = _operation(group, servers[number % len(servers)], number, count)
            if operation is not None:
                history.append(operation)

    def busy() -> None:
        before = len(history)
        wait_for(lambda: len(history) > before + 60, "requests are answered", 60)

    threads = [threading.Thread(target=client, args=(number,)) for number in range(6)]
    for thread in threads:
        thread.start()
    try:
        for _ in range(rounds):
            leader = group.leader(60)
            busy()
            leader.signal(signal.SIGSTOP)
            others = [server for server in servers if server is not leader]
            wait_for(
                lambda: any(s.get("sys/health", timeout=2).status == 200 for s in others),  # noqa: B023
                "another leads",
                60,
            )
            time.sleep(0.5)  # so that it answers a few requests before the paused one comes back
            leader.signal(signal.SIGCONT)
        busy()
    finally:
        ended.set()
        for thread in threads:
            thread.join()
    assert check(Versioned(), history) is None
    assert {operation.key for operation in history} == set(_NAMES)


def _operation(group: Group, server: Server, number: int, count: int) -> Operation | None:
    """Perform one write or read and return it, or None if it had no effect."""
    key, value = _NAMES[count % 3], f"{number}.{count}"
    invoked = time.monotonic()
    if count % 2 == number % 2:
        answer = group.ask(server, "POST", f"secret/data/{key}", {"data": {"v": value}})
        if answer.status in (307, 503, 507):
            return None
        if answer.status != 200:  # the outcome is unknown
            return Operation(f"{number}.{count}", key, "write", value, None, invoked, None)
        return Operation(str(number), key, "write", value, answer.data["version"], invoked, time.monotonic())
    answer = group.ask(server, "GET", f"secret/data/{key}")
    if answer.status not in (200, 404):
        return None
    read = (answer.data["metadata"]["version"], answer.data["data"]["v"]) if answer.status == 200 else (0, None)
    return Operation(str(number), key, "read", None, read, invoked, time.monotonic())
