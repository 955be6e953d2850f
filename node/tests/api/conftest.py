# SPDX-License-Identifier: Apache-2.0
"""Fixtures that run a real core on in-memory storage behind a real listener, in this process."""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.core.core import HoldfastCore
from holdfast.core.pipeline.pipeline import Pipeline
from holdfast.http.app import Application
from holdfast.http.context import Context
from holdfast.http.listener import Listener
from holdfast.http.server import HttpServer
from tests.stores import BACKENDS


@dataclass
class Received:
    """An HTTP response. Header names are lower case; `body` is the decoded JSON ("" if empty) and `raw` its bytes."""

    status: int
    headers: dict[str, str]
    body: Any
    raw: bytes = b""


@dataclass
class Api:
    """The server under test."""

    core: HoldfastCore
    port: int

    async def call(self, method: str, path: str, body: Any = None, token: str = "", **headers: str) -> Received:
        """Send one request on a new connection. `body` is bytes or a value to encode as JSON."""
        data = b"" if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        lines = [f"{method} /v1/{path} HTTP/1.1", "Host: test", "Connection: close"]
        if token:
            lines.append(f"X-Vault-Token: {token}")
        lines += [f"{name}: {value}" for name, value in headers.items()]
        if body is not None:
            lines.append(f"Content-Length: {len(data)}")
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        writer.write("\r\n".join(lines).encode() + b"\r\n\r\n" + data)
        raw = await asyncio.wait_for(reader.read(), 30)
        writer.close()
        head, _, rest = raw.partition(b"\r\n\r\n")
        first, *others = head.decode("latin-1").split("\r\n")
        found = {name.lower(): value for name, _, value in (line.partition(": ") for line in others)}
        return Received(int(first.split()[1]), found, json.loads(rest) if rest.strip() else "", rest)


@pytest.fixture(params=BACKENDS)
async def api(request: pytest.FixtureRequest) -> AsyncIterator[Api]:
    """Yield an uninitialised server, once on plain storage and once on storage that suspends at every call."""
    core = HoldfastCore(
        request.param(),
        version="0.0.0-test",
        cluster_name="",
        api_addr="http://127.0.0.1:1",
        logger=logging.getLogger("holdfast.core"),
        paths=router().paths,
        routes=router().routes,
    )
    server = HttpServer(
        Application(Context(Pipeline(core, router()))), Listener(address=("127.0.0.1", 0), tls_disable=True)
    )
    await server.start()
    try:
        yield Api(core, server.port)
    finally:
        await server.stop(1)
        await core.shutdown()
