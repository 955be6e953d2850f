# SPDX-License-Identifier: Apache-2.0
"""Tests of the listener settings address, custom_response_headers, x_forwarded_for_* and http_write_timeout."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.config.listener import parse
from holdfast.hcl.parser import parse_hcl
from holdfast.http.listener import Listener
from holdfast.logical.response import Response
from tests.polling import eventually

LISTENER = 'address = "127.0.0.1:0"\ntls_disable = true\n'


def listener(text: str) -> Listener:
    return parse("tcp", parse_hcl(LISTENER + text, "server.hcl"), [])


async def test_headers_by_status(serve: Any) -> None:
    configured = listener("""
    custom_response_headers {
      "default" = {
        "Strict-Transport-Security" = ["max-age=1"]
        "X-Zone" = ["a", "b"]
      }
      "4xx" = { "X-Zone" = ["client"], "Cache-Control" = ["private"] }
      "404" = { "X-Zone" = ["nothing"] }
    }""")
    async with serve(configured) as running:
        connection = await running.connect()
        found = [await connection.ask("GET", path) for path in ("/v1/a", "/v1/sys/init?list=x", "/elsewhere")]
    assert [answer.status for answer in found] == [200, 400, 404]
    assert [answer.headers["x-zone"] for answer in found] == ["a; b", "client", "nothing"]
    assert [answer.headers["cache-control"] for answer in found] == ["no-store", "private", "private"]
    assert {answer.headers["strict-transport-security"] for answer in found} == {"max-age=1"}


async def test_an_address_without_host_is_every_address(serve: Any) -> None:
    async with serve(Listener(address=("", 0), tls_disable=True)) as running:
        answer = await (await running.connect()).ask("GET", "/v1/sys/init")  # connects to 127.0.0.1
        assert answer.status == 200


@pytest.mark.parametrize(
    ("settings", "headers", "seen"),
    [
        ('authorized_addrs = "127.0.0.0/8"', ["10.1.1.1"], "10.1.1.1"),
        ('authorized_addrs = "127.0.0.1:8200"', ["10.1.1.1, 10.2.2.2", "10.3.3.3"], "10.3.3.3"),
        (
            'authorized_addrs = ["::1", "127.0.0.1"]\nx_forwarded_for_hop_skips = 1',
            ["10.1.1.1, 10.2.2.2", "10.3.3.3"],
            "10.2.2.2",
        ),
        (
            'authorized_addrs = "127.0.0.1"\nx_forwarded_for_hop_skips = 3',
            ["10.1.1.1, 10.2.2.2", "10.3.3.3"],
            "malformed",
        ),
        ('authorized_addrs = "127.0.0.1"', [], "127.0.0.1"),
        ('authorized_addrs = "127.0.0.1"\nx_forwarded_for_reject_not_present = true', [], "missing x-forwarded-for"),
        ('authorized_addrs = "10.0.0.0/8"', ["10.1.1.1"], "127.0.0.1"),
        (
            'authorized_addrs = "10.0.0.0/8"\nx_forwarded_for_reject_not_authorized = true',
            ["10.1.1.1"],
            "not authorized",
        ),
    ],
)
async def test_forwarded_for(serve: Any, settings: str, headers: list[str], seen: str) -> None:
    configured = listener("x_forwarded_for_" + settings)
    async with serve(configured, proxies=configured.proxies) as running:
        running.core.answer = lambda request: Response({"from": request.remote_addr})
        for path in (b"/v1/a", b"/v1/sys/storage/raft/snapshot"):  # the second streams
            connection = await running.connect()
            lines = b"".join(b"X-Forwarded-For: " + value.encode() + b"\r\n" for value in headers)
            await connection.send(b"GET " + path + b" HTTP/1.1\r\nHost: t\r\n" + lines + b"\r\n")
            answer = await connection.answer()
            assert seen in answer.body.decode()
            assert answer.status == (200 if seen[0].isdigit() else 400)


async def test_a_client_that_does_not_read_hits_the_write_timeout(serve: Any) -> None:
    async with serve(listener('http_write_timeout = "50ms"')) as running:
        running.core.answer = lambda request: Response({"much": "x" * 30_000_000})
        connection = await running.connect()
        await connection.send(b"GET /v1/a HTTP/1.1\r\nHost: t\r\n\r\n")
        await eventually(lambda: running.core.requests and (not running.server._state.connections))
