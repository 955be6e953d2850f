# SPDX-License-Identifier: Apache-2.0
"""Fixtures for an HTTP server on a free loopback port, backed by a fake core that records its requests."""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.core.audit.devices import Devices
from holdfast.core.errors import translate
from holdfast.core.pipeline.pipeline import Decode, Pipeline
from holdfast.core.request import BodyFormat, Request, ServedBy
from holdfast.http.app import Application
from holdfast.http.context import Context
from holdfast.http.listener import Listener
from holdfast.http.server import HttpServer
from holdfast.logical.response import ApiError, Response, denied


@contextlib.contextmanager
def fake_status() -> Iterator[None]:
    """Replace the bodies of the status paths, which need a real core."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("holdfast.api.seal.seal_status", lambda core: {"sealed": False})
        patch.setattr("holdfast.api.health.health_status", lambda core: core.health_body)
        patch.setattr("holdfast.api.system.leader_status", lambda core: {"ha_enabled": False})
        yield


@pytest.fixture(autouse=True)
def fixed_status_bodies() -> Iterator[None]:
    with fake_status():
        yield


@dataclass
class FakeCore:
    """A core that records every request and responds by calling `answer`.

    `tokens` is the set of valid tokens, or None to accept all.
    """

    answer: Callable[[Request], Any] = lambda request: Response(data={"echo": request.data})
    requests: list[Request] = field(default_factory=list)
    calls: list[tuple[str, Any]] = field(default_factory=list)
    is_initialized: bool = True
    warnings: list[str] = field(default_factory=list)
    tokens: set[str] | None = None
    health_body: dict[str, Any] = field(
        default_factory=lambda: {"initialized": True, "sealed": False, "standby": False}
    )
    is_removed: bool = False

    restorer: Any = None
    ha_only: bool = False
    cluster: Any = None
    unsealed_state: Any = None
    audit: Devices = field(default_factory=Devices)

    def __post_init__(self) -> None:
        self.seal_config_cache = self.metrics = self
        self.saved: list[float] = []

    async def snapshot_saved(self, taken: float) -> None:
        self.saved.append(taken)

    async def refresh(self) -> None:
        """Do nothing, because the fake's stored state never changes."""

    async def handle(self, request: Request) -> Any:
        self.requests.append(request)
        answer = self.answer(request)
        if asyncio.iscoroutine(answer):
            answer = await answer
        if isinstance(answer, Exception):
            raise answer
        return answer

    async def bootstrap(self) -> None:
        raise ApiError(500, "raft backend not in use")

    async def ready(self) -> Any:
        return self

    def translate(self, error: Exception) -> Exception:
        return translate(error)

    def sealed(self) -> bool:
        return False

    async def state_warnings(self) -> list[str]:
        return self.warnings

    def initialized(self) -> bool:
        return self.is_initialized

    async def initialize(self, params: dict[str, Any]) -> dict[str, Any]:
        self.calls.append(("initialize", params))
        return {"keys": [], "keys_base64": [], "root_token": "t"}

    async def unseal(self, params: dict[str, Any]) -> None:
        self.calls.append(("unseal", params))

    async def seal(self) -> None:
        self.calls.append(("seal", None))

    def removed(self) -> bool:
        return self.is_removed

    async def join(self, params: dict[str, Any]) -> dict[str, Any]:
        self.calls.append(("join", params))
        return {"joined": True}


class FakePipeline(Pipeline):
    """A pipeline with the real routes and pre-body checks over a `FakeCore`.

    Only local routes and streaming routes run their real handlers.
    """

    def __init__(self, core: Any) -> None:
        super().__init__(core, router())

    async def _look_up_token(self, state: Any, request: Request) -> Any:
        tokens = self.core.tokens
        if tokens is not None and request.token not in tokens:
            raise denied()

    async def _run(self, request: Request, decode: Decode) -> Response | None:
        route = request.route or await self.head(request)
        if route.form is BodyFormat.ENVELOPE or route.struct:
            request.data = await decode(request)
        if route.served_by is ServedBy.LEADER:
            answer: Response | None = await self.core.handle(request)
            if self.core.restorer is None or "raft/snapshot" not in route.path:
                return answer
        return await self._handle(request, route)


@dataclass
class Received:
    """One parsed HTTP response."""

    status: int
    headers: dict[str, str]
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


class Connection:
    """A client connection that sends raw bytes and parses the responses."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer

    async def send(self, *pieces: bytes) -> None:
        """Write each piece in a packet of its own."""
        for piece in pieces:
            self.writer.write(piece)
            await self.writer.drain()
            await asyncio.sleep(0.002)

    async def answer(self, head_only: bool = False, seconds: float = 5) -> Received:
        """Read the next response, which must begin within `seconds`."""
        head = await asyncio.wait_for(self.reader.readuntil(b"\r\n\r\n"), seconds)
        line, *rest = head.decode("latin-1").split("\r\n")
        headers = {name.lower(): value for name, _, value in (item.partition(": ") for item in rest if item)}
        body, status = b"", int(line.split()[1])
        if head_only or status in (204, 304):  # no client reads a body after these
            pass
        elif "content-length" in headers:
            body = await asyncio.wait_for(self.reader.readexactly(int(headers["content-length"])), 5)
        elif headers.get("transfer-encoding") == "chunked":
            while size := int((await asyncio.wait_for(self.reader.readline(), 5)).strip(), 16):
                body += (await self.reader.readexactly(size + 2))[:-2]
            await self.reader.readline()
        return Received(status, headers, body)

    async def ask(self, method: str, path: str, body: Any = None, **headers: str) -> Received:
        """Send a request and return its response. `body` is bytes or a value to encode as JSON."""
        data = b"" if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        lines = [f"{method} {path} HTTP/1.1", "Host: test"]
        lines += [f"{name.replace('_', '-')}: {value}" for name, value in headers.items()]
        if body is not None:
            lines.append(f"Content-Length: {len(data)}")
        await self.send("\r\n".join(lines).encode() + b"\r\n\r\n" + data)
        return await self.answer(head_only=method == "HEAD")


@dataclass
class Running:
    """A server with its fake core."""

    core: FakeCore
    context: Context
    server: HttpServer
    app: Application

    async def connect(self) -> Connection:
        return Connection(*await asyncio.open_connection("127.0.0.1", self.server.port))


@asynccontextmanager
async def run_server(listener: Listener | None = None, **settings: Any) -> AsyncIterator[Running]:
    core = settings.pop("core", None) or FakeCore()
    core.restorer = settings.pop("snapshots", None)
    context = Context(FakePipeline(core), **settings)
    app = Application(context)
    server = HttpServer(app, listener or Listener(address=("127.0.0.1", 0), tls_disable=True))
    await server.start()
    try:
        yield Running(core, context, server, app)
    finally:
        await server.stop(1)


@pytest.fixture
def serve() -> Callable[..., Any]:
    """Return the context manager for `async with serve(**settings) as running`."""
    return run_server


@pytest.fixture
async def running() -> AsyncIterator[Running]:
    """Yield a server with default settings."""
    async with run_server() as found:
        yield found


@pytest.fixture
async def connection(running: Running) -> AsyncIterator[Connection]:
    """Yield a connection to the `running` server."""
    found = await running.connect()
    yield found
    found.writer.close()
