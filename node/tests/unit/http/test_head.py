# SPDX-License-Identifier: Apache-2.0
"""Tests that route and token are checked before any of the body is buffered, and that errors reach the client."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Any

import pytest

from holdfast.core.request import Outcome, Request
from holdfast.http.budget import BODIES_LIMIT
from holdfast.logical.response import Response, denied

_MIB = 1_048_576


def head(size: int, *headers: bytes, path: bytes = b"/v1/secret/a") -> bytes:
    lines = [b"POST " + path + b" HTTP/1.1", b"Host: t", b"Content-Length: %d" % size, *headers]
    return b"\r\n".join(lines) + b"\r\n\r\n"


async def closed(connection: Any) -> bool:
    return bool(await asyncio.wait_for(connection.reader.read(), 5) == b"")


@pytest.mark.parametrize("size", [600_000, 30 * _MIB])
async def test_an_unknown_token_is_refused_before_its_body(running: Any, connection: Any, size: int) -> None:
    running.core.tokens = {"t"}
    await connection.send(head(size, b"X-Vault-Token: no"))
    answer = await connection.answer()
    assert (answer.status, answer.headers["connection"]) == (403, "close")
    assert running.context.bodies.take(BODIES_LIMIT)
    assert not running.core.requests


async def test_a_client_that_sends_its_body_first_reads_the_refusal(running: Any, connection: Any) -> None:
    running.core.tokens = {"t"}
    await connection.send(head(_MIB), b"x" * 900_000)
    assert (await connection.answer()).status == 403
    await connection.send(b"x" * (_MIB - 900_000))
    assert await closed(connection)


async def test_draining_a_refused_body_is_limited(running: Any, connection: Any) -> None:
    running.core.tokens = {"t"}
    await connection.send(head(30 * _MIB))
    assert (await connection.answer()).status == 403
    sent = 0
    with contextlib.suppress(OSError):
        while sent < 30 * _MIB:
            await connection.send(b"x" * 100_000)
            sent += 100_000
    assert sent < 10 * _MIB


async def test_nothing_is_read_while_the_token_is_looked_up(running: Any, connection: Any, monkeypatch: Any) -> None:
    release = asyncio.Event()
    asked = asyncio.Event()

    async def slow(*_: Any) -> None:
        asked.set()
        await release.wait()

    monkeypatch.setattr(running.context.pipeline, "_look_up_token", slow)
    connection.writer.write(head(20 * _MIB) + b'{"a":"')
    for _ in range(20):
        connection.writer.write(b"x" * (_MIB - 1))
    await asked.wait()
    await asyncio.sleep(0.1)
    assert running.context.bodies.take(BODIES_LIMIT - _MIB)  # less than that has been kept
    running.context.bodies.give(BODIES_LIMIT - _MIB)
    release.set()
    connection.writer.write(b"x" * 12 + b'"}')
    assert (await connection.answer(seconds=60)).status == 200  # The server first receives and parses 20 MiB.
    assert len(running.core.requests[0].data["a"]) == 20 * _MIB - 8


@pytest.mark.parametrize(
    ("path", "status"),
    [(b"/v1/sys/unseal", 413), (b"/v1/sys/storage/raft/bootstrap/answer", 413), (b"/v1/secret/a", 200)],
)
async def test_unauthenticated_routes_have_small_body_limits(
    running: Any, connection: Any, path: bytes, status: int
) -> None:
    running.core.answer = lambda request: Response(data={})
    body = b'{"key":"' + b"x" * (_MIB + 10) + b'"}'
    await connection.send(head(len(body), path=path) + body)
    assert (await connection.answer()).status == status


async def test_requests_refused_by_the_listener_are_audited(serve: Any) -> None:
    seen: list[tuple[str, int]] = []

    class Device:
        async def request(self, request: Request) -> None:
            raise AssertionError("none of them is permitted")

        async def response(self, request: Request, outcome: Outcome) -> None:
            seen.append((request.path, outcome.status))

    async with serve(max_request_size=20, read_timeout=0.2) as running:
        running.core.tokens = {"t"}
        running.context.pipeline.audit.devices.append(Device())
        for data in (
            head(60, b"X-Vault-Token: t"),
            head(60, b"X-Vault-Token: t") + b"x" * 60,
            head(10, b"X-Vault-Token: t") + b"{",
            head(10, b"X-Vault-Token: no") + b"{",
            b"OPTIONS /v1/secret/a HTTP/1.1\r\nHost: t\r\n\r\n",
            b"GET /other HTTP/1.1\r\nHost: t\r\n\r\n",
        ):
            connection = await running.connect()
            await connection.send(data)
            await connection.answer()
            connection.writer.close()
    assert seen == [
        ("secret/a", 413),
        ("secret/a", 413),
        ("secret/a", 408),
        ("secret/a", 403),
        ("secret/a", 400),
        ("/other", 404),
    ]


async def test_a_request_that_times_out_during_token_lookup_is_audited_once(serve: Any, monkeypatch: Any) -> None:
    seen: list[int] = []

    class Device:
        async def request(self, request: Request) -> None:
            raise AssertionError("it is not permitted")

        async def response(self, request: Request, outcome: Outcome) -> None:
            seen.append(outcome.status)

    async with serve(read_timeout=0.05) as running:
        running.context.pipeline.audit.devices.append(Device())
        release = asyncio.Event()

        async def slow(*_: Any) -> None:
            await release.wait()
            raise denied()

        monkeypatch.setattr(running.context.pipeline, "_look_up_token", slow)
        connection = await running.connect()
        await connection.send(head(10) + b"{")
        await asyncio.sleep(0.15)
        release.set()
        assert (await connection.answer()).status == 403
        connection.writer.close()
    assert seen == [403]


@pytest.mark.parametrize("more", [0, 1, 900_000])
async def test_a_refused_body_does_not_drop_earlier_responses(running: Any, connection: Any, more: int) -> None:
    running.core.tokens = {"t"}
    release = asyncio.Event()

    async def answer(_: Any) -> Response:
        await release.wait()
        return Response(data={"first": True})

    running.core.answer = lambda request: answer(request)
    first = head(2, b"X-Vault-Token: t") + b"{}"
    connection.writer.write(first + head(8 * _MIB, b"X-Vault-Token: no") + b"x" * more)
    await asyncio.sleep(1.3)  # the time limit for draining a refused body has passed
    release.set()
    answers = [await connection.answer(), await connection.answer()]
    assert [found.status for found in answers] == [200, 403]
    assert running.context.bodies.take(BODIES_LIMIT)
    connection.writer.close()
