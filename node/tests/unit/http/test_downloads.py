# SPDX-License-Identifier: Apache-2.0
"""Large responses to unauthenticated clients that read slowly."""

from __future__ import annotations

import asyncio
import json
import socket
import tracemalloc
from typing import Any

import pytest

from holdfast.http.downloads import Downloads
from holdfast.logical.response import Response
from tests.unit.http.conftest import Connection, FakeCore, Running

SIZE = 3_000_000


def core() -> FakeCore:
    """Return a core that repeats the last character of the path."""
    return FakeCore(lambda request: Response({"crl": request.path[-1] * SIZE}))


async def stalled(running: Running, name: str, method: str = "GET") -> Connection:
    """Send a request, and read only the head of its response."""
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)  # This keeps the server's socket buffer small.
    client.connect(("127.0.0.1", running.server.port))
    connection = Connection(*await asyncio.open_connection(sock=client, limit=4096))
    await connection.send(f"{method} /v1/pki/{name} HTTP/1.1\r\nConnection: close\r\n\r\n".encode())
    assert (await connection.answer(head_only=True)).status == 200
    return connection


async def rest_of(connection: Connection) -> Any:
    try:
        return json.loads(await asyncio.wait_for(connection.reader.read(), 20))
    finally:
        connection.writer.close()


async def test_equal_responses_share_their_memory_and_keep_their_ids(serve: Any) -> None:
    async with serve(core=core()) as running:
        tracemalloc.start()
        try:
            clients = [await stalled(running, "a") for _ in range(6)]
            assert SIZE < tracemalloc.get_traced_memory()[0] < SIZE + 6 * 640 * 1024
            for client, request in zip(clients, running.core.requests, strict=True):
                assert await rest_of(client) == Response({"crl": "a" * SIZE}).envelope(request.request_id)
            assert tracemalloc.get_traced_memory()[0] < SIZE
        finally:
            tracemalloc.stop()


async def test_the_least_recently_requested_body_is_dropped_at_the_limit(serve: Any) -> None:
    async with serve(core=core(), downloads=Downloads(2 * SIZE + 1000)) as running:
        unwrapped = await stalled(running, "u", "POST")
        first, dropped, second, newest = [await stalled(running, name) for name in "abac"]
        with pytest.raises((json.JSONDecodeError, ConnectionResetError)):
            await rest_of(dropped)
        for client, name in zip((unwrapped, first, second, newest), "uaac", strict=True):
            assert (await rest_of(client))["data"] == {"crl": name * SIZE}


async def test_a_body_over_the_limit_is_still_sent(serve: Any) -> None:
    async with serve(core=core(), downloads=Downloads(1000)) as running:
        assert (await rest_of(await stalled(running, "a")))["data"] == {"crl": "a" * SIZE}
