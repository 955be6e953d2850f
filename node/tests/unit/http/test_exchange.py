# SPDX-License-Identifier: Apache-2.0
"""Tests of connections: response order, errors before a body is complete, 100-continue, keep-alive and limits."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Any

import pytest

from holdfast.core.request import Request
from holdfast.http.budget import BODIES_LIMIT, Budget
from holdfast.http.listener import Listener
from holdfast.logical.response import Response
from tests.polling import eventually

_GET = b"GET /v1/secret/a HTTP/1.1\r\nHost: t\r\n\r\n"


def post(size: int, *headers: bytes) -> bytes:
    lines = [b"POST /v1/a HTTP/1.1", b"Host: t", b"Content-Length: %d" % size, *headers]
    return b"\r\n".join(lines) + b"\r\n\r\n"


async def closed(connection: Any) -> bool:
    try:
        return bool(await asyncio.wait_for(connection.reader.read(), 5) == b"")
    except ConnectionResetError:  # the server closed it while data was still in flight
        return True


async def test_responses_keep_the_order_of_requests(serve: Any) -> None:
    async with serve(max_request_size=20) as running:
        release = asyncio.Event()

        async def answer(request: Request) -> Response:
            if request.path == "secret/a":
                await release.wait()
            return Response(data={"path": request.path})

        running.core.answer = answer
        connection = await running.connect()
        # A refusal needs nothing from the core, but must wait for the answers before it.
        await connection.send(_GET + post(60) + b"x" * 60 + _GET.replace(b"secret/a", b"secret/b"))
        release.set()
        answers = [await connection.answer() for _ in range(3)]
        assert [found.status for found in answers] == [200, 413, 200]
        assert [found.json()["data"]["path"] for found in answers[::2]] == ["secret/a", "secret/b"]


async def test_an_oversized_chunked_body_is_refused_in_request_order(serve: Any) -> None:
    async with serve(max_request_size=20) as running:
        connection = await running.connect()
        head = b"POST /v1/a HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n"
        await connection.send(_GET + head + b"40\r\n" + b"x" * 64 + b"\r\n0\r\n\r\n" + _GET)
        assert [(await connection.answer()).status for _ in range(3)] == [200, 413, 200]
        assert len(running.core.requests) == 2


async def test_a_refused_chunked_body_that_has_arrived_ends_the_connection(serve: Any) -> None:
    async with serve(max_request_size=20) as running:
        connection = await running.connect()
        head = b"POST /v1/a HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n"
        await connection.send(head)
        assert (await connection.answer()).status == 100
        await connection.send(b"40\r\n" + b"x" * 64 + b"\r\n0\r\n\r\n")
        answer = await connection.answer()
        assert (answer.status, answer.headers["connection"]) == (413, "close")
        assert await closed(connection)


async def test_continue_is_sent_before_the_body(running: Any, connection: Any) -> None:
    await connection.send(post(7, b"Expect: 100-continue"))
    assert (await connection.answer()).status == 100
    await connection.send(b'{"a":1}')
    assert (await connection.answer()).status == 200
    assert running.core.requests[0].data == {"a": 1}


async def test_no_continue_for_an_oversized_body(serve: Any) -> None:
    async with serve(max_request_size=20) as running:
        connection = await running.connect()
        await connection.send(post(21, b"Expect: 100-continue"))
        answer = await connection.answer()
        assert (answer.status, answer.headers["connection"]) == (413, "close")
        assert await closed(connection)


async def test_a_late_body_ends_the_connection(serve: Any) -> None:
    async with serve(read_timeout=0.05) as running:
        connection = await running.connect()
        await connection.send(post(100) + b"{")
        answer = await connection.answer()
        assert (answer.status, answer.headers["connection"]) == (408, "close")
        assert await closed(connection)


async def test_the_time_limit_of_a_body_ends_with_the_body(serve: Any) -> None:
    async with serve(read_timeout=0.05) as running:
        connection = await running.connect()
        await connection.send(post(7) + b'{"a"', b":1}")
        assert (await connection.answer()).status == 200
        running.core.answer = lambda request: asyncio.sleep(0.1, Response(data={}))
        assert (await connection.ask("POST", "/v1/a", {"a": 1})).status == 200


@pytest.mark.parametrize(("version", "header"), [(b"1.0", b"Host: t"), (b"1.1", b"Connection: close")])
async def test_connections_without_keep_alive_are_closed(connection: Any, version: bytes, header: bytes) -> None:
    await connection.send(b"GET /v1/a HTTP/" + version + b"\r\n" + header + b"\r\n\r\n")
    answer = await connection.answer()
    assert (answer.status, answer.headers["connection"]) == (200, "close")
    assert await closed(connection)


async def test_idle_connections_are_closed_and_busy_ones_are_not(serve: Any) -> None:
    listener = replace(Listener(address=("127.0.0.1", 0), tls_disable=True), http_idle_timeout=1.0)
    async with serve(listener) as running:
        connection = await running.connect()
        assert (await connection.ask("GET", "/v1/a")).status == 200
        # A request that is under way when the timer fires keeps the connection; its answer comes.
        running.core.answer = lambda request: asyncio.sleep(1.2, Response(data={}))
        assert (await connection.ask("GET", "/v1/a")).status == 200
        running.core.answer = lambda request: Response(data={})
        assert (await connection.ask("GET", "/v1/a")).status == 200
        assert await closed(connection)


async def test_a_client_that_leaves_does_no_harm(running: Any) -> None:
    started, release = asyncio.Event(), asyncio.Event()

    async def answer(request: Request) -> Response:
        started.set()
        await release.wait()
        return Response(data={})

    running.core.answer = answer
    leaving = await running.connect()
    await leaving.send(_GET)
    await started.wait()
    leaving.writer.transport.abort()
    release.set()
    staying = await running.connect()
    assert (await staying.ask("GET", "/v1/a")).status == 200


async def test_stopping_waits_for_a_request_that_is_still_arriving(running: Any, connection: Any) -> None:
    await connection.send(post(7) + b'{"a"')
    await eventually(lambda: any(found.arriving for found in running.server._state.connections))
    stopping = asyncio.ensure_future(running.server.stop(5))
    await asyncio.sleep(0)
    await connection.send(b":1}")
    answer = await connection.answer()
    assert (answer.status, answer.headers["connection"]) == (200, "close")
    await stopping
    assert await closed(connection)


# -- resource limits

_CHUNKED = b"POST /v1/a HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n"


async def send_until_closed(connection: Any, piece: bytes) -> int:
    """Send `piece` repeatedly and return how many bytes the server accepted before it closed the connection."""
    sent = 0
    async with asyncio.timeout(10):
        while not connection.reader.at_eof() and sent < 50_000_000:
            try:
                connection.writer.write(piece)
                await connection.writer.drain()
                await asyncio.wait_for(connection.reader.read(65_536), 0.001)
            except TimeoutError:
                pass
            except OSError:
                break
            sent += len(piece)
    return sent


@pytest.mark.parametrize("piece", [b"x: " + b"y" * 1000 + b"\r\n", b"y" * 1000], ids=["many", "one"])
async def test_trailer_size_is_limited(running: Any, connection: Any, piece: bytes) -> None:
    await connection.send(_CHUNKED + b"\r\n2\r\n{}\r\n0\r\n", b"x: ")
    assert await send_until_closed(connection, piece) < 2_000_000
    assert not running.core.requests


async def test_trailers_are_ignored(running: Any, connection: Any) -> None:
    await connection.send(_CHUNKED + b"\r\n2\r\n{}\r\n0\r\nX-Vault-Token: t\r\nX-Vault-Wrap-TTL: 60\r\n\r\n")
    assert (await connection.answer()).status == 200
    assert running.core.requests[0].token == ""


@pytest.mark.parametrize(("token", "status"), [(b"", 403), (b"no", 403), (b"t", 200)])
@pytest.mark.parametrize("chunked", [False, True])
async def test_a_large_body_needs_a_valid_token(
    running: Any, connection: Any, token: bytes, status: int, chunked: bool
) -> None:
    running.core.tokens = {"t"}
    body = b'{"a":"' + b"x" * 1_048_576 + b'"}'
    auth = b"X-Vault-Token: " + token
    if chunked:
        await connection.send(_CHUNKED + auth + b"\r\n\r\n%x\r\n" % len(body) + body + b"\r\n0\r\n\r\n")
    else:
        await connection.send(post(len(body), auth) + body)
    answer = await connection.answer()
    assert answer.status == status
    if status == 403:
        assert not running.core.requests
        assert await closed(connection)


async def test_a_body_above_the_limit_is_refused_with_a_token_too(serve: Any) -> None:
    async with serve(max_request_size=2_000_000) as running:
        connection = await running.connect()
        await connection.send(post(2_000_001, b"X-Vault-Token: t"))
        answer = await connection.answer()
        assert (answer.status, answer.json()) == (413, {"errors": ["http: request body too large"]})


async def test_the_shared_body_budget_is_enforced_and_released(serve: Any) -> None:
    async with serve(bodies=Budget(100_000)) as running:
        first, second, third = [await running.connect() for _ in range(3)]
        await first.send(post(90_000) + b" " * 60_000)
        await asyncio.sleep(0.05)
        await second.send(post(90_000) + b" " * 60_000)
        answer = await second.answer()
        assert (answer.status, answer.headers["retry-after"]) == (503, "1")
        assert await closed(second)
        first.writer.close()
        await asyncio.sleep(0.05)
        await third.send(post(90_000) + b" " * 60_000)
        await asyncio.sleep(0.05)
        await third.send(b" " * 30_000)
        assert (await third.answer()).status == 200
        assert running.context.bodies.take(100_000)


async def test_unauthenticated_bodies_have_a_separate_budget(serve: Any) -> None:
    join = b"POST /v1/sys/storage/raft/join HTTP/1.1\r\nhost: a\r\ncontent-length: 90000\r\n\r\n"
    async with serve(anonymous_bodies=Budget(100_000)) as running:
        first, second, user = [await running.connect() for _ in range(3)]
        await first.send(join + b" " * 60_000)
        await asyncio.sleep(0.05)
        await second.send(join + b" " * 60_000)
        assert (await second.answer()).status == 503
        await user.send(post(90_000, b"X-Vault-Token: t") + b" " * 60_000)
        await asyncio.sleep(0.05)
        await user.send(b" " * 30_000)
        assert (await user.answer()).status == 200
        first.writer.close()
        await asyncio.sleep(0.05)
        assert running.context.anonymous_bodies.take(100_000)
        assert running.context.bodies.take(BODIES_LIMIT)


@pytest.mark.parametrize("patience", [0.0, 30.0])
async def test_draining_a_refused_body_is_time_limited(
    serve: Any, patience: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("holdfast.http.exchange.ADMITTED_DRAIN", (100, 0.1))
    async with serve(max_request_size=20, read_timeout=patience) as running:
        connection = await running.connect()
        await connection.send(post(60) + b"x")
        assert (await connection.answer()).status == 413
        assert await closed(connection)


@pytest.mark.parametrize("late", [b"x" * 60, b"\r\n"], ids=["after a refusal", "an empty line"])
async def test_an_idle_connection_has_a_timer_whatever_came_before(serve: Any, late: bytes) -> None:
    listener = Listener(address=("127.0.0.1", 0), tls_disable=True, http_idle_timeout=1.0)
    async with serve(listener, max_request_size=20) as running:
        connection = await running.connect()
        await connection.send(post(60) if late[:1] == b"x" else _GET)
        assert (await connection.answer()).status in (200, 413)
        await connection.send(late)
        assert await closed(connection)


async def test_a_trickling_body_hits_the_read_timeout(serve: Any) -> None:
    async with serve(read_timeout=0.3) as running:
        connection = await running.connect()
        await connection.send(_CHUNKED + b"\r\n")

        async def drip() -> None:
            while True:
                await connection.send(b"1\r\n \r\n")
                await asyncio.sleep(0.02)

        task = asyncio.create_task(drip())
        assert (await connection.answer()).status == 408
        assert await closed(connection)
        task.cancel()


async def test_a_finished_request_releases_its_body(running: Any, connection: Any) -> None:
    await connection.ask("POST", "/v1/a", {"a": "x" * 10_000})
    (kept,) = running.server._state.connections
    assert (kept.cycle.request.body, kept.cycle.request.data) == (b"", {})
    await connection.ask("GET", "/v1/a")


@pytest.mark.parametrize(("size", "kept"), [(60_000, True), (70_000, False)])
async def test_a_large_unauthenticated_body_closes_the_connection(connection: Any, size: int, kept: bool) -> None:
    answer = await connection.ask("POST", "/v1/sys/unseal", {"key": "x" * size})
    assert answer.status == 200
    assert ("connection" not in answer.headers) is kept
