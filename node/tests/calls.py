# SPDX-License-Identifier: Apache-2.0
"""A count of the Python and C function calls per request on a single server.

It measures work independently of machine load.

`python -m tests.calls` prints the counts beside the recorded ones and fails if one has grown by more than 5 %. `python
-m tests.calls --record` records them. Clients feed the listener's protocol directly, so network and TLS are not
counted.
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
_CLIENTS = 64  # concurrent clients
_ROUNDS = 10
_VALUE = "x" * 1024
_AUDITED = "kv2 read with audit"
_GROWTH = 1.05  # allowed ratio to the recorded count


class Client:
    """A fake transport that connects to the listener without a network."""

    def __init__(self, node: Node, answered: Callable[[bytes], None]) -> None:
        self.write = answered  # part of the transport interface
        acceptor = node.servers[0]._acceptor
        assert acceptor is not None
        self._protocol: Any = acceptor._factory()
        self.send = self._protocol.data_received
        self._protocol.connection_made(self)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Return fixed socket addresses."""
        return {"peername": ("127.0.0.1", 4000), "sockname": ("127.0.0.1", 8200)}.get(name, default)

    def is_closing(self) -> bool:
        """Return False: the connection never closes."""
        return False

    def ignore(self, *_: Any, **__: Any) -> None:
        """Stand in for the transport methods that have no effect here."""

    close = abort = pause_reading = resume_reading = set_write_buffer_limits = ignore


class Clients:
    """Clients that send requests concurrently, in rounds."""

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
        """Send each request from a different client and wait for all responses."""
        self._left, self._done = len(requests), asyncio.get_running_loop().create_future()
        for client, request in zip(self._clients, requests, strict=False):
            client.send(request)
        await self._done


def http_request(method: str, path: str, token: str, body: Any = None) -> bytes:
    data = json.dumps(body).encode() if body is not None else b""
    length = f"Content-Type: application/json\r\nContent-Length: {len(data)}\r\n" if data else ""
    head = f"{method} /v1/{path} HTTP/1.1\r\nHost: 127.0.0.1:8200\r\nX-Vault-Token: {token}\r\n{length}\r\n"
    return head.encode() + data


async def _count(node: Node, token: str, patch: pytest.MonkeyPatch) -> dict[str, int]:
    clients = Clients(node)
    await clients.ask([http_request("POST", "sys/mounts/kv1", token, {"type": "kv"})])
    login = {"role_id": "app", "secret_id": "secret"}
    for path, settings in (
        ("sys/auth/approle", {"type": "approle"}),
        ("auth/approle/role/app", {"role_id": "app", "token_type": "batch"}),
        ("auth/approle/role/app/custom-secret-id", {"secret_id": "secret"}),
    ):
        await clients.ask([http_request("POST", path, token, settings)])
    kinds: dict[str, tuple[str, str, Any]] = {
        "kv1 write": ("POST", "kv1/{}", {"v": _VALUE}),
        "kv1 read": ("GET", "kv1/{}", None),
        "kv2 write": ("POST", "secret/data/{}", {"data": {"v": _VALUE}}),
        "kv2 read": ("GET", "secret/data/{}", None),
        "login with a batch token": ("POST", "auth/approle/login", login),
        _AUDITED: ("GET", "secret/data/{}", None),
    }
    patch.setattr(driver, "TICK", 60.0)  # keep periodic work out of the count
    found = {}
    for name, (method, path, body) in kinds.items():
        if name == _AUDITED:
            device = {"type": "file", "options": {"file_path": "discard"}}
            await clients.ask([http_request("POST", "sys/audit/file", token, device)])
        requests = [http_request(method, path.format(number), token, body) for number in range(_CLIENTS)]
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
        found[name] = round(min(rounds[3:]) / _CLIENTS)  # other rounds include unrelated work
    return found


async def _measure(folder: Path, patch: pytest.MonkeyPatch) -> dict[str, int]:
    api, cluster = free_ports(2)
    config = folder / "config.json"
    listener = {"address": f"127.0.0.1:{api}", "cluster_address": f"127.0.0.1:{cluster}", "tls_disable": True}
    settings = {
        "storage": {"raft": {"path": str(folder / "data"), "node_id": "n1"}},
        "listener": {"tcp": listener},
        "unsafe_allow_api_audit_creation": True,
        "api_addr": f"http://127.0.0.1:{api}",
        "cluster_addr": f"https://127.0.0.1:{cluster}",
    }
    config.write_text(json.dumps(settings))
    node = Node(load_config(config), logging.getLogger("calls"))
    await node.start()
    try:
        token = (await start_dev(node.core))["root_token"]
        async with asyncio.timeout(30):
            while not node.core.is_active():
                await asyncio.sleep(0.01)
        return await _count(node, token, patch)
    finally:
        await node.stop()


def measure() -> dict[str, int]:
    """Return the number of calls for each kind of request on a new server."""
    with (
        pytest.MonkeyPatch.context() as patch,
        tempfile.TemporaryDirectory() as folder,
        asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner,  # the watchdog's loop would add calls
    ):
        return runner.run(_measure(Path(folder), patch))


def main() -> int:
    """Print or record the counts. Return 1 if one has grown too much."""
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
