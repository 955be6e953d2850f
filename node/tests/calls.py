# SPDX-License-Identifier: Apache-2.0
"""How many functions a request calls, Python's and C's, at a server alone: the work of a request, whatever else the machine does.

`python -m tests.calls` prints the figures beside the recorded ones, and fails when one has grown by more than 5 %;
`python -m tests.calls --record` records them. A client is an
object that feeds the listener's protocol, so neither network nor TLS counts.
"""

from __future__ import annotations

import asyncio
import json
import logging
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import uvloop

from holdfast.cli.dev import start_dev
from holdfast.config import load_config
from holdfast.consensus.replica import driver
from holdfast.node import Node
from tests.ports import free_ports

RECORDED = Path(__file__).with_name("calls.json")
_CLIENTS = 64  # that ask at the same time
_ROUNDS = 10
_VALUE = "x" * 1024
_GROWTH = 1.05  # of the recorded figure, until somebody looks at it


class Client:
    """A connection of the listener without a network."""

    def __init__(self, node: Node, answered: Callable[[bytes], None]) -> None:
        self.write = answered  # of the transport
        acceptor = node.servers[0]._acceptor
        assert acceptor is not None
        self._protocol: Any = acceptor._factory()
        self.send = self._protocol.data_received
        self._protocol.connection_made(self)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Of the transport."""
        return {"peername": ("127.0.0.1", 4000), "sockname": ("127.0.0.1", 8200)}.get(name, default)

    def is_closing(self) -> bool:
        """Of the transport."""
        return False

    def ignore(self, *_: Any, **__: Any) -> None:
        """Of the transport."""

    close = abort = pause_reading = resume_reading = set_write_buffer_limits = ignore


class Clients:
    """They ask at the same time, and again when all are answered."""

    def __init__(self, node: Node) -> None:
        self._clients = [Client(node, self._answered) for _ in range(_CLIENTS)]
        self._left = 0
        self._done: asyncio.Future[None]

    def _answered(self, data: bytes) -> None:
        self._left -= 1
        if data[9:12] not in (b"200", b"204"):
            self._done.set_exception(AssertionError(data))
        elif not self._left:
            self._done.set_result(None)

    async def ask(self, requests: list[bytes]) -> None:
        """A request of each of the first clients; return when all are answered."""
        self._left, self._done = len(requests), asyncio.get_running_loop().create_future()
        for client, request in zip(self._clients, requests, strict=False):
            client.send(request)
        await self._done


def _request(method: str, path: str, token: str, body: Any = None) -> bytes:
    data = json.dumps(body).encode() if body is not None else b""
    length = f"Content-Type: application/json\r\nContent-Length: {len(data)}\r\n" if data else ""
    head = f"{method} /v1/{path} HTTP/1.1\r\nHost: 127.0.0.1:8200\r\nX-Vault-Token: {token}\r\n{length}\r\n"
    return head.encode() + data


async def _count(node: Node, patch: pytest.MonkeyPatch) -> dict[str, int]:
    token = (await start_dev(node.core))["root_token"]
    async with asyncio.timeout(30):
        while not node.core.is_active():
            await asyncio.sleep(0.01)
    clients = Clients(node)
    await clients.ask([_request("POST", "sys/mounts/kv1", token, {"type": "kv"})])
    kinds = {
        "kv1 write": ("POST", "kv1/", {"v": _VALUE}),
        "kv1 read": ("GET", "kv1/", None),
        "kv2 write": ("POST", "secret/data/", {"data": {"v": _VALUE}}),
        "kv2 read": ("GET", "secret/data/", None),
    }
    patch.setattr(driver, "TICK", 60.0)  # what a server does all the time is not the request's
    found = {}
    for name, (method, path, body) in kinds.items():
        requests = [_request(method, f"{path}{number}", token, body) for number in range(_CLIENTS)]
        calls = 0

        def seen(_frame: Any, event: str, _argument: Any) -> None:
            nonlocal calls
            calls += event in ("call", "c_call")

        rounds = []
        for number in range(-3, _ROUNDS):
            if number == 0:
                sys.setprofile(seen)
            before = calls
            await clients.ask(requests)
            rounds.append(calls - before)
        sys.setprofile(None)
        found[name] = round(min(rounds[3:]) / _CLIENTS)  # in others something else ran, too
    return found


async def _measure(folder: Path, patch: pytest.MonkeyPatch) -> dict[str, int]:
    api, cluster = free_ports(2)
    config = folder / "config.json"
    listener = {"address": f"127.0.0.1:{api}", "cluster_address": f"127.0.0.1:{cluster}", "tls_disable": True}
    settings = {
        "storage": {"raft": {"path": str(folder / "data"), "node_id": "n1"}},
        "listener": {"tcp": listener},
        "api_addr": f"http://127.0.0.1:{api}",
        "cluster_addr": f"https://127.0.0.1:{cluster}",
    }
    config.write_text(json.dumps(settings))
    node = Node(load_config(config), logging.getLogger("calls"))
    await node.start()
    try:
        return await _count(node, patch)
    finally:
        await node.stop()


def measure() -> dict[str, int]:
    """Calls of one request of each kind."""
    with (
        pytest.MonkeyPatch.context() as patch,
        tempfile.TemporaryDirectory() as folder,
        asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner,  # not the watched one, which calls more
    ):
        return runner.run(_measure(Path(folder), patch))


def main() -> int:
    """Print or record. 1 when a request calls more than recorded."""
    logging.disable()
    known, found = json.loads(RECORDED.read_text()) if RECORDED.exists() else {}, measure()
    for name, calls in found.items():
        print(f"{name}: {calls} calls, recorded {known.get(name, 'none')}")
    if "--record" in sys.argv:
        RECORDED.write_text(json.dumps(found, indent=1) + "\n")
        return 0
    return int(any(calls > known.get(name, 0) * _GROWTH for name, calls in found.items()))


if __name__ == "__main__":
    sys.exit(main())
