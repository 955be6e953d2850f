# SPDX-License-Identifier: Apache-2.0
"""Tests of parsing LIST and SCAN: any split of the stream yields the same requests, and bodies are never altered."""

from __future__ import annotations

import random
from typing import Any

import pytest

from holdfast.logical.response import Operation

_LIST = b"LIST /v1/secret/metadata HTTP/1.1\r\nHost: t\r\n\r\n"
_SCAN = b"SCAN /v1/secret/metadata HTTP/1.1\r\nHost: t\r\n\r\n"
_GET = b"GET /v1/secret/data/a HTTP/1.1\r\nHost: t\r\n\r\n"


def post(body: bytes, chunked: bool = False) -> bytes:
    head = b"POST /v1/secret/data/a HTTP/1.1\r\nHost: t\r\n"
    if not chunked:
        return head + b"Content-Length: %d\r\n\r\n" % len(body) + body
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (body[:5], body[5:]) if part)
    return head + b"Transfer-Encoding: chunked\r\n\r\n" + chunks + b"0\r\n\r\n"


@pytest.mark.parametrize(("raw", "operation"), [(_LIST, Operation.LIST), (_SCAN, Operation.SCAN)])
async def test_list_and_scan(running: Any, connection: Any, raw: bytes, operation: Operation) -> None:
    await connection.send(raw)
    assert (await connection.answer()).status == 200
    assert running.core.requests[0].operation is operation


@pytest.mark.parametrize("cut", range(1, 8))
async def test_method_split_over_packets(running: Any, connection: Any, cut: int) -> None:
    for raw, operation in ((_LIST, Operation.LIST), (_SCAN, Operation.SCAN), (_GET, Operation.READ)):
        await connection.send(raw[:cut], raw[cut:])
        assert (await connection.answer()).status == 200
        assert running.core.requests[-1].operation is operation


async def test_byte_by_byte(running: Any, connection: Any) -> None:
    for byte in _LIST + post(b'{"a":"LIST /x"}') + _SCAN:
        connection.writer.write(bytes([byte]))
        await connection.writer.drain()
    answers = [await connection.answer() for _ in range(3)]
    assert [answer.status for answer in answers] == [200, 200, 200]
    assert [request.operation for request in running.core.requests] == [
        Operation.LIST,
        Operation.UPDATE,
        Operation.SCAN,
    ]
    assert running.core.requests[1].data == {"a": "LIST /x"}


async def test_pipelined_in_one_packet(running: Any, connection: Any) -> None:
    body = b'{"a":"LIST /v1/x HTTP/1.1","b":"SCAN "}'
    await connection.send(_LIST + _GET + post(body) + _SCAN + post(body, chunked=True) + _LIST)
    answers = [await connection.answer() for _ in range(6)]
    assert [answer.status for answer in answers] == [200] * 6
    assert [request.operation.value for request in running.core.requests] == [
        "list", "read", "update", "scan", "update", "list",
    ]  # fmt: skip
    assert (
        running.core.requests[2].data
        == running.core.requests[4].data
        == {
            "a": "LIST /v1/x HTTP/1.1",
            "b": "SCAN ",
        }
    )


async def test_many_in_one_packet_then_a_body_that_is_still_to_come(running: Any, connection: Any) -> None:
    many, body = 70_000 // len(_GET), b'{"a":1}'
    last = post(body)
    await connection.send(_GET * many + last[: -len(body)], body)
    assert [(await connection.answer()).status for _ in range(many + 1)] == [200] * (many + 1)


async def test_many_in_one_packet_between_two_halves_of_heads(running: Any, connection: Any) -> None:
    many = 70_000 // len(_GET)
    await connection.send(_GET[:30], _GET[30:] + _GET * many + _GET[:30], _GET[30:])
    assert [(await connection.answer()).status for _ in range(many + 2)] == [200] * (many + 2)


@pytest.mark.parametrize("seed", range(12))
async def test_random_cuts(running: Any, connection: Any, seed: int) -> None:
    source = random.Random(seed)
    bodies = [b'{"k":"LIST "}', b'{"k":"\\r\\nSCAN /v1/a HTTP/1.1"}', b'{"k":"L"}', b'{"k":"xLIS"}']
    parts = [source.choice([_LIST, _SCAN, _GET, post(source.choice(bodies), source.random() < 0.5)]) for _ in range(8)]
    stream, pieces = b"".join(parts), []
    while stream:
        size = source.randint(1, 60)
        pieces.append(stream[:size])
        stream = stream[size:]
    await connection.send(*pieces)
    for part in parts:
        assert (await connection.answer()).status == 200
        kind = {b"LIST": "list", b"SCAN": "scan", b"GET ": "read", b"POST": "update"}[part[:4]]
        request = running.core.requests.pop(0)
        assert request.operation.value == kind
        if kind == "update":
            assert request.data["k"]


async def test_body_that_ends_in_a_prefix_of_the_verb(running: Any, connection: Any) -> None:
    raw = b"POST /v1/a HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n"
    await connection.send(raw + b'9\r\n{"a":"LIS', b'\r\n3\r\nT"}\r\n0\r\n\r\n')
    assert (await connection.answer()).status == 200
    assert running.core.requests[0].data == {"a": "LIST"}


@pytest.mark.parametrize(
    "asks", [b"Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c", b"upgrade: websocket\r\nconnection: upgrade"]
)
@pytest.mark.parametrize("chunked", [False, True])
@pytest.mark.parametrize("size", [1, 7, 60, 1000])
async def test_an_upgrade_header_is_ignored(
    running: Any, connection: Any, asks: bytes, chunked: bool, size: int
) -> None:
    """If the body were dropped, its bytes would be parsed as a new request, which allows smuggling behind a proxy."""
    body = b'\r\n\r\n{"a":\r\n"DELETE /v1/sys/mounts/secret HTTP/1.1"}'
    plain = (post(body, chunked), _GET, post(b"", chunked), _LIST)
    wishes = [raw.replace(b"Host: t", b"Host: t\r\n" + asks, 1) for raw in plain]
    stream = wishes[0] + _SCAN + wishes[1] + wishes[0] + wishes[2] + wishes[3] + _GET
    await connection.send(*(stream[start : start + size] for start in range(0, len(stream), size)))
    answers = [(await connection.answer()).status for _ in range(7)]
    assert answers == [200] * 7
    operations = [request.operation.value for request in running.core.requests]
    assert operations == ["update", "scan", "read", "update", "update", "list", "read"]
    assert (
        running.core.requests[0].data == running.core.requests[3].data == {"a": "DELETE /v1/sys/mounts/secret HTTP/1.1"}
    )


async def test_data_after_a_closing_request_is_ignored(running: Any, connection: Any) -> None:
    """The first request is answered even if it has an Upgrade header."""
    await connection.send(_GET.replace(b"Host: t", b"Connection: close, Upgrade\r\nUpgrade: h2c\r\nHost: t") + _GET)
    assert (await connection.answer()).status == 200


async def test_connect_is_a_method_like_others(running: Any, connection: Any) -> None:
    await connection.send(post(_GET).replace(b"POST", b"CONNECT") + _LIST)
    assert (await connection.answer()).status >= 400
    assert (await connection.answer()).status == 200
    assert [request.operation for request in running.core.requests] == [Operation.LIST]


async def test_an_upgrade_header_with_connection_close(running: Any, connection: Any) -> None:
    end = b"Connection: close, Upgrade\r\nUpgrade: h2c\r\nHost: t"
    await connection.send(post(b'{"a": 1}').replace(b"Host: t", end))
    assert (await connection.answer()).headers["connection"] == "close"
    assert await connection.reader.read() == b""
    assert running.core.requests[0].data == {"a": 1}


async def test_unknown_verb_is_refused(connection: Any) -> None:
    await connection.send(b"LISTEN /v1/a HTTP/1.1\r\nHost: t\r\n\r\n")
    assert (await connection.answer()).status == 400


async def test_large_head_is_refused(connection: Any) -> None:
    await connection.send(b"GET /v1/a HTTP/1.1\r\nX-A: ", *[b"a" * 50_000] * 3)
    assert (await connection.answer()).status == 400


async def test_the_head_size_limit_applies_to_each_pipelined_request(connection: Any) -> None:
    head = b"GET /v1/a HTTP/1.1\r\nHost: t\r\nX-A: %s\r\n\r\n"
    await connection.send(head % (b"a" * 40_000) * 2 + head % (b"a" * 70_000))
    assert [(await connection.answer()).status for _ in range(3)] == [200, 200, 400]


@pytest.mark.parametrize("verb", ["GET", "LIST", "DELETE"])
async def test_raw_utf_8_in_the_request_line(running: Any, connection: Any, verb: str) -> None:
    line = f"{verb} /v1/kv/schlüssel/ключ?after=ä HTTP/1.1\r\nHost: t\r\nX-Other: ü\r\n\r\n".encode()
    await connection.send(line)
    assert (await connection.answer()).status == 200
    (request,) = running.core.requests
    assert request.path.rstrip("/") == "kv/schlüssel/ключ"
    assert request.query_values() == {"after": ["ä"]}
    assert request.headers[b"x-other"] == "ü".encode()


@pytest.mark.parametrize("count", [1, 2, 40])
@pytest.mark.parametrize("invalid", [b"\x00", b"GET /v1/a HTTP/1.1\r\nno colon\r\n\r\n"])
async def test_writes_before_an_invalid_request_get_their_responses(
    connection: Any, count: int, invalid: bytes
) -> None:
    write = b"POST /v1/a HTTP/1.1\r\nHost: t\r\nContent-Length: 2\r\n\r\n{}"
    await connection.send(write * count + invalid + write)
    assert [(await connection.answer()).status for _ in range(count + 1)] == [200] * count + [400]
    assert await connection.reader.read() == b""
