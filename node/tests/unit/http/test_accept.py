# SPDX-License-Identifier: Apache-2.0
"""Tests of accepting connections: the connection limit, eviction, and running out of file descriptors."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import resource
import socket
import ssl
import subprocess
import sys
from typing import Any

import pytest

from holdfast.http import accept, protocol
from holdfast.http.accept import ConnectionSlots, connection_limit
from holdfast.http.app import Application
from holdfast.http.context import Context
from holdfast.http.listener import Listener
from holdfast.http.server import HttpServer
from holdfast.logical.response import Response
from tests.polling import eventually


@pytest.mark.parametrize(
    ("soft", "memory", "limit"),
    [
        (resource.RLIM_INFINITY, 64, 16_384),
        (1_048_576, 64, 16_384),
        (1_048_576, 2, 1638),
        (1024, 64, 640),
        (400, 64, 172),
        (100, 64, 8),
    ],
)
def test_the_connection_limit_reserves_descriptors_and_memory(
    soft: int, memory: int, limit: int, monkeypatch: Any
) -> None:
    """`soft` is the file descriptor limit, and `memory` is in GiB."""
    monkeypatch.setattr(resource, "getrlimit", lambda kind: (soft, soft))
    monkeypatch.setattr(os, "sysconf", {"SC_PHYS_PAGES": memory << 18, "SC_PAGE_SIZE": 4096}.__getitem__)
    assert connection_limit() == limit


def test_the_soft_limit_is_raised_to_the_hard_one() -> None:
    code = (
        "import resource as r; from holdfast.http.accept import raise_descriptor_limit as f; "
        "r.setrlimit(r.RLIMIT_NOFILE, (64, 200)); f(); print(r.getrlimit(r.RLIMIT_NOFILE))"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "(200, 200)"


async def serve(pipeline: Any, total: int, context: ssl.SSLContext | None = None) -> HttpServer:
    listener = Listener(address=("127.0.0.1", 0), tls_disable=True)
    server = HttpServer(Application(Context(pipeline)), listener, places=ConnectionSlots(total))
    await server.start()
    if context is not None:
        assert server._acceptor is not None
        server._acceptor._ssl = context
    return server


async def given_back(server: HttpServer) -> None:
    """Wait until all connection slots are free."""
    await eventually(lambda: not server._slots.taken)


async def ended(reader: asyncio.StreamReader) -> bool:
    try:
        return await asyncio.wait_for(reader.read(1), 5) == b""
    except ConnectionError:
        return True


_GET = b"GET /v1/secret/a HTTP/1.1\r\nHost: t\r\n\r\n"


async def test_idle_connections_are_evicted_for_new_ones(running: Any) -> None:
    server = await serve(running.context.pipeline, 3)
    release = asyncio.Event()

    async def answer(request: Any) -> Response:
        if request.token == "slow":
            await release.wait()
        return Response(data={"ok": 1})

    running.core.answer = answer
    try:
        opened = [await asyncio.open_connection("127.0.0.1", server.port) for _ in range(3)]
        (busy, busy_writer), (used, used_writer), (silent, _) = opened
        busy_writer.write(_GET.replace(b"Host: t", b"Host: t\r\nX-Vault-Token: slow"))
        used_writer.write(_GET)
        await asyncio.wait_for(used.readuntil(b'"auth":null}\n'), 5)
        fourth, fourth_writer = await asyncio.open_connection("127.0.0.1", server.port)
        assert await ended(silent)  # it never sent a request
        fourth_writer.write(_GET)
        await asyncio.wait_for(fourth.readuntil(b'"auth":null}\n'), 5)
        await asyncio.open_connection("127.0.0.1", server.port)
        assert await ended(used)  # idle for longer than the fourth
        release.set()
        assert b"200 OK" in await asyncio.wait_for(busy.readuntil(b'"auth":null}\n'), 5)
        for _, writer in opened:
            writer.close()
    finally:
        release.set()
        await server.stop(1)
    await given_back(server)


async def test_a_new_connection_is_closed_if_none_can_be_evicted(running: Any, caplog: Any) -> None:
    server = await serve(running.context.pipeline, 1)
    release = asyncio.Event()

    async def answer(request: Any) -> Response:
        await release.wait()
        return Response(data={"ok": 1})

    running.core.answer = answer
    try:
        first, writer = await asyncio.open_connection("127.0.0.1", server.port)
        writer.write(_GET)
        await eventually(lambda: running.core.requests)
        for _ in range(3):
            assert await ended((await asyncio.open_connection("127.0.0.1", server.port))[0])
        release.set()
        assert b"200 OK" in await asyncio.wait_for(first.readuntil(b"\n"), 5)
    finally:
        release.set()
        await server.stop(1)
    assert len([record for record in caplog.records if "which is the limit" in record.getMessage()]) == 1


async def test_a_client_that_does_not_read_is_evicted(running: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(protocol, "_STALLED_AFTER_S", 0.1)
    running.core.answer = lambda request: Response(data={"a": "x" * 100_000})
    server = await serve(running.context.pipeline, 1)
    try:
        stuck = socket.create_connection(("127.0.0.1", server.port))
        stuck.setblocking(False)
        async with asyncio.timeout(10):
            connections: set[Any] = set()
            while not any(connection.flow.write_paused for connection in connections):
                connections = set(server._state.connections)
                with contextlib.suppress(BlockingIOError):
                    stuck.send(_GET * 10)
                await asyncio.sleep(0.01)
        await asyncio.sleep(0.2)
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        writer.write(_GET)
        assert b"200 OK" in await asyncio.wait_for(reader.readline(), 5)
        stuck.close()
    finally:
        await server.stop(1)
    await given_back(server)


async def test_a_client_that_does_not_finish_its_request_is_evicted(
    running: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(protocol, "_STALLED_AFTER_S", 0.2)
    running.core.answer = lambda request: Response(data={"ok": 1})
    server = await serve(running.context.pipeline, 1)
    try:
        half = await asyncio.open_connection("127.0.0.1", server.port)
        half[1].write(b"POST /v1/sys/unseal HTTP/1.1\r\nHost: t\r\nContent-Length: 9\r\n\r\n{")
        await asyncio.sleep(0.4)
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        writer.write(_GET)
        assert b"200 OK" in await asyncio.wait_for(reader.readline(), 5)
        half[1].close()
    finally:
        await server.stop(1)
    await given_back(server)


async def test_a_client_that_does_not_read_its_last_response_is_evicted(
    running: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Closing the connection after that response would wait for the client forever."""
    monkeypatch.setattr(protocol, "_STALLED_AFTER_S", 0.2)
    running.core.answer = lambda request: Response(data={"a": "x" * 250_000})
    server = await serve(running.context.pipeline, 1)
    stuck = socket.socket()
    try:
        assert server._acceptor is not None
        server._acceptor.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        stuck.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        stuck.connect(("127.0.0.1", server.port))
        stuck.sendall(_GET.replace(b"Host: t", b"Host: t\r\nConnection: close"))
        await eventually(lambda: any(connection.transport.is_closing() for connection in server._state.connections))
        await asyncio.sleep(0.4)
        assert server._slots.taken == 1
        running.core.answer = lambda request: Response(data={"ok": 1})
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        writer.write(_GET)
        assert b"200 OK" in await asyncio.wait_for(reader.readline(), 5)
    finally:
        stuck.close()
        await server.stop(1)
    await given_back(server)


async def test_a_flood_at_one_listener_does_not_starve_another(running: Any) -> None:
    """All listeners share the slots, so the listener that holds the most gives some up."""
    running.core.answer = lambda request: Response(data={"ok": 1})
    flooded = await serve(running.context.pipeline, 4)
    listener = Listener(address=("127.0.0.1", 0), tls_disable=True)
    quiet = HttpServer(Application(Context(running.context.pipeline)), listener, places=flooded._slots)
    await quiet.start()
    opened = []

    async def ask(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(_GET)
        await asyncio.wait_for(reader.readuntil(b'"auth":null}\n'), 5)

    try:
        for server in (*[flooded] * 4, quiet, *[flooded] * 6):
            opened.append(await asyncio.open_connection("127.0.0.1", server.port))
            await ask(*opened[-1])
        await ask(*opened[4])
        assert flooded._slots.taken <= 4
    finally:
        for _, writer in opened:
            writer.close()
        await flooded.stop(1)
        await quiet.stop(1)
    await given_back(quiet)


async def test_a_connection_that_has_just_been_opened_keeps_its_slot(running: Any, monkeypatch: Any) -> None:
    """Eviction can run after the opening task has finished but before its callback. The connection must still count."""
    release = asyncio.Event()

    async def answer(request: Any) -> Response:
        await release.wait()
        return Response(data={"ok": 1})

    running.core.answer = answer
    server = await serve(running.context.pipeline, 1)
    acceptor: Any = server._acceptor
    connect = acceptor._connect

    async def connected(*arguments: Any) -> None:
        await connect(*arguments)
        while not running.core.requests:
            await asyncio.sleep(0)
        asyncio.get_running_loop().call_soon(acceptor.make_room)

    monkeypatch.setattr(acceptor, "_connect", connected)
    try:
        _, writer = await asyncio.open_connection("127.0.0.1", server.port)
        writer.write(_GET)
        async with asyncio.timeout(5):
            while acceptor._opening or not running.core.requests:
                await asyncio.sleep(0)
        await asyncio.sleep(0.05)
        assert server._slots.taken == len(server._state.connections) == 1
        writer.close()
    finally:
        release.set()
        await server.stop(1)
    await given_back(server)


async def test_stalled_handshakes_are_evicted(running: Any) -> None:
    server = await serve(running.context.pipeline, 2, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
    try:
        opened = [await asyncio.open_connection("127.0.0.1", server.port) for _ in range(5)]
        for reader, _ in opened[:3]:
            assert await ended(reader)
        await asyncio.sleep(0.05)
        assert server._slots.taken <= 2
    finally:
        await server.stop(1)
    await given_back(server)


async def test_silent_connections_are_evicted_before_handshakes(running: Any) -> None:
    server = await serve(running.context.pipeline, 3, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
    try:
        spoke, writer = await asyncio.open_connection("127.0.0.1", server.port)
        writer.write(b"\x16\x03")
        acceptor = server._acceptor
        await eventually(lambda: acceptor is not None and acceptor._opening)
        silent = [await asyncio.open_connection("127.0.0.1", server.port) for _ in range(6)]
        for reader, _ in silent[:4]:
            assert await ended(reader)
        assert not spoke.at_eof()
    finally:
        await server.stop(1)
    await given_back(server)


async def test_one_scan_evicts_several_connections(running: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise, at the limit, every new connection would cost a scan of all connections."""
    monkeypatch.setattr(accept, "_EVICTION_DIVISOR", 2)
    server = await serve(running.context.pipeline, 8)
    try:
        opened = []
        for _ in range(8):
            opened.append(await asyncio.open_connection("127.0.0.1", server.port))
            await eventually(lambda: len(server._state.connections) >= len(opened))
        opened.append(await asyncio.open_connection("127.0.0.1", server.port))
        for reader, _ in opened[:4]:
            assert await ended(reader)
        assert server._slots.taken == 5
    finally:
        await server.stop(1)
    await given_back(server)


async def test_a_silent_connection_gets_no_tls_buffers(running: Any, monkeypatch: Any) -> None:
    """The buffers take 300 KiB per connection, and thousands of connections may be waiting."""
    made: list[object] = []
    real = ssl.SSLContext.wrap_bio

    def counted(self: Any, *arguments: Any, **more: Any) -> Any:
        made.append(self)
        return real(self, *arguments, **more)

    monkeypatch.setattr(ssl.SSLContext, "wrap_bio", counted)
    server = await serve(running.context.pipeline, 10, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
    try:
        opened = [await asyncio.open_connection("127.0.0.1", server.port) for _ in range(3)]
        opened[0][1].write(b"\x16\x03")
        await eventually(lambda: made and server._slots.taken >= 3)
        assert len(made) == 1
    finally:
        await server.stop(1)


async def test_the_server_survives_running_out_of_descriptors(running: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(accept, "_ACCEPT_PAUSE_S", 0.05)
    server = await serve(running.context.pipeline, 10)
    acceptor = server._acceptor
    assert acceptor is not None
    real, failures = acceptor.sock, [errno.EMFILE, 0, errno.ENFILE, errno.ENOBUFS]

    class Failing:
        """A listening socket that intermittently runs out of file descriptors."""

        def accept(self) -> Any:
            if failures and (number := failures.pop(0)):
                raise OSError(number, "Too many open files")
            return real.accept()

        def __getattr__(self, name: str) -> Any:
            return getattr(real, name)

    acceptor.sock = Failing()
    try:
        for _ in range(6):
            reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
            writer.write(_GET)
            with_answer = b"200 OK" in await asyncio.wait_for(reader.readline(), 5)
            writer.close()
        assert with_answer
        assert not failures
    finally:
        acceptor.sock = real
        await server.stop(1)
