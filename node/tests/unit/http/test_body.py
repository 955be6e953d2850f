# SPDX-License-Identifier: Apache-2.0
"""JSON bodies: limits on their structure, strictness, and decoding in steps."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Generator
from typing import Any

import msgpack
import pytest

from holdfast.core.request import Request
from holdfast.http import complexity
from holdfast.http.body import decode_object
from holdfast.http.budget import LARGE_BODY_BYTES
from holdfast.http.complexity import JsonLimits
from holdfast.logical import numbers, stepwise
from holdfast.logical.response import ApiError, Response
from holdfast.storage.types import BufferedBody

COMPLEX = "refused JSON input due to high complexity: exceeded maximum"
STRINGS = f"{COMPLEX} number of strings; send fewer, or raise the listener's max_request_json_strings"
MEMORY = f"{COMPLEX} estimated memory limits; send less, or raise the listener's max_request_json_memory"
DEEP = "failed to decode JSON input: the document is nested too deeply"
DEFAULT = JsonLimits()


async def refusal(body: bytes, limits: JsonLimits = DEFAULT) -> str:
    """Return the error for `body`, or "" if it is accepted."""
    try:
        await decode_object(body, limits)
    except ApiError as error:
        return error.errors[0]
    return ""


def strings(count: int) -> bytes:
    """Return a JSON object with `count` strings, including its only key."""
    return json.dumps({"k": ["x"] * (count - 1)}).encode()


def nested(depth: int) -> bytes:
    return b'{"k":' + b"[" * (depth - 1) + b"]" * (depth - 1) + b"}"


async def test_the_number_of_strings_is_limited() -> None:
    assert await refusal(strings(1000)) == ""
    assert await refusal(strings(1001)) == STRINGS
    assert await refusal(b'{"k":"' + b'\\"' * 5000 + b'"}') == ""
    assert await refusal(strings(5000), JsonLimits(strings=-1)) == ""
    assert await refusal(strings(4), JsonLimits(strings=3)) == STRINGS


@pytest.mark.parametrize(
    ("body", "memory"),
    [  # OpenBao's estimate: object 88, array 40, number 24, true, false and null 17, string 32 and its bytes
        (b"{}", 88),
        (b'{"a": 1}', 88 + 33 + 24),
        (b'{"a":[true , false,null,[],-1.5e3]}', 88 + 33 + 40 + 3 * 17 + 40 + 24),
        ('{"é": "[{,:}]"}'.encode(), 88 + 34 + 38),
    ],
)
async def test_estimated_memory_is_limited(body: bytes, memory: int) -> None:
    assert await refusal(body, JsonLimits(memory=memory)) == ""
    assert await refusal(body, JsonLimits(memory=memory - 1)) == MEMORY


@pytest.mark.slow
async def test_the_memory_limit_matches_openbao() -> None:
    fits = (34_078_720 - 88 - 33 - 40) // 40
    for count, text in ((fits, ""), (fits + 1, MEMORY)):
        assert await refusal(b'{"k":[' + b",".join([b"[]"] * count) + b"]}") == text
    assert await refusal(b"[" + b"{}," * 1_000_000 + b"{}]") == MEMORY


async def test_nesting_depth_is_limited() -> None:
    assert await refusal(nested(100)) == ""
    assert await refusal(nested(101)) == DEEP
    assert await refusal(b'{"a":[' + b",".join([b"[" * 98 + b"]" * 98] * 2000) + b"]}") == ""
    assert await refusal(b"[" * 10_000_000) == DEEP
    assert await refusal(b'{"a":' * 3_000_000) in (DEEP, STRINGS)


@pytest.mark.parametrize("path", ["secret/a", "sys/init", "sys/unseal", "sys/storage/raft/join"])
async def test_limits_hold_on_every_path(running: Any, connection: Any, path: str) -> None:
    for body, text in ((strings(1001), STRINGS), (nested(200), DEEP)):
        answer = await connection.ask("PUT", f"/v1/{path}", body)
        assert (answer.status, answer.json()) == (400, {"errors": [text]})
    assert not running.core.requests
    assert not running.core.calls


async def test_limits_come_from_the_listener(serve: Any) -> None:
    async with serve(json_limits=JsonLimits(strings=2)) as running:
        connection = await running.connect()
        assert (await connection.ask("PUT", "/v1/secret/a", strings(2))).status == 200
        assert (await connection.ask("PUT", "/v1/secret/a", strings(3))).status == 400


async def test_limits_apply_to_forwarded_requests(running: Any) -> None:
    call = msgpack.packb(["PUT", "/v1/secret/a", [[b"x-holdfast-limits", b"1000000 1000000 1000"]], ""])
    head, body = await running.app.forwarded(call, BufferedBody(strings(1001)))
    answer = b"".join([piece async for piece in body])
    assert (msgpack.unpackb(head)[0], json.loads(answer)) == (400, {"errors": [STRINGS]})
    assert not running.core.requests


async def test_decoding_a_large_body_yields_to_other_tasks() -> None:
    turns = 0

    async def others() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    task = asyncio.create_task(others())
    body = b'{"a":[' + b",".join([b"[[]]"] * 100_000) + b'],"b":"' + b"x" * 2_000_000 + b'"}'
    data = await decode_object(body, DEFAULT)
    assert (len(data["a"]), len(data["b"])) == (100_000, 2_000_000)
    assert turns > 3
    task.cancel()


@pytest.mark.parametrize(("size", "at_once"), [(LARGE_BODY_BYTES, 5), (LARGE_BODY_BYTES + 1, 1)])
async def test_large_unauthenticated_bodies_are_decoded_one_at_a_time(
    running: Any, monkeypatch: pytest.MonkeyPatch, size: int, at_once: int
) -> None:
    under_way: list[int] = []
    seen: list[int] = []

    async def decode(*_: Any) -> dict[str, Any]:
        under_way.append(1)
        seen.append(len(under_way))
        await asyncio.sleep(0.01)
        under_way.pop()
        return {}

    monkeypatch.setattr("holdfast.http.app.decode", decode)
    requests = [Request(None, "/v1/secret/a", method="PUT", body=b" " * size) for _ in range(5)]
    await asyncio.gather(*map(running.app.answer, requests))
    assert (len(seen), max(seen)) == (5, at_once)


# -- strictness


@pytest.mark.parametrize(
    "body",
    [
        b'{"a":1e400}',
        b'{"a":-1e999}',
        b'{"a":[1,{"b":1E309}]}',
        b'{"a":NaN}',
        b'{"a":Infinity}',
        b'{"a":-Infinity}',
        '{"a":1}'.encode("utf-8-sig"),
        '{"a":1}'.encode("utf-16"),
        '{"a":1}'.encode("utf-16-le"),
        '{"a":1}'.encode("utf-16-be"),
        '{"a":1}'.encode("utf-32"),
        b'{"a":"\xff"}',
        b'{"a":"\xed\xa0\x80"}',
        b'{"a":' + b"9" * 5000 + b"}",
        b'{"a":01}',
        b"{'a':1}",
        b'{"a":1,}',
        b'{"a":1} x',
    ],
)
@pytest.mark.parametrize("padding", [0, 100_000])
async def test_invalid_json_is_refused(running: Any, connection: Any, body: bytes, padding: int) -> None:
    answer = await connection.ask("PUT", "/v1/secret/a", body + b" " * padding)
    assert answer.status == 400
    assert answer.json()["errors"][0].startswith("failed to decode JSON input: ")
    assert not running.core.requests


@pytest.mark.parametrize("padding", [0, 100_000])
async def test_half_a_surrogate_pair_is_replaced(running: Any, connection: Any, padding: int) -> None:
    """A lone surrogate would make any later encoding of the string fail."""
    body = b'{"a\\uDFFF": ["x\\ud83d", "\\ud83d\\ude00"], "b": "\\\\ud83d", "c": 1}'
    answer = await connection.ask("PUT", "/v1/secret/a", body + b" " * padding)
    assert answer.status == 200
    assert running.core.requests[0].data == {"a\ufffd": ["x\ufffd", "\U0001f600"], "b": "\\ud83d", "c": 1}


async def test_a_response_is_always_valid_json(running: Any, connection: Any) -> None:
    running.core.answer = lambda request: Response(data={"a": float("inf"), "b": "half of \ud83d, é"})
    answer = await connection.ask("GET", "/v1/secret/a")
    assert answer.status == 200
    assert answer.json()["data"] == {"a": None, "b": "half of \ufffd, é"}


TEXTS = [
    "1e2",
    "1E+2",
    "1.10",
    "-0",
    "-0.0",
    "0.1000000000000000055511151231257827",
    "12345678901234567890123",
    "1e-400",
]


@pytest.mark.parametrize("padding", [0, 100_000])
async def test_numbers_come_back_as_they_were_written(running: Any, connection: Any, padding: int) -> None:
    body = b'{"a":[' + ",".join(TEXTS).encode() + b'],"b":{"c":1e2}}'
    answer = await connection.ask("PUT", "/v1/secret/a", body + b" " * padding)
    assert b'"data":{"echo":' + body + b"}" in answer.body


# -- in steps


def finish(steps: Generator[None, None, Any]) -> Any:
    while True:
        try:
            next(steps)
        except StopIteration as end:
            return end.value


DOCUMENTS = [
    "1",
    "null",
    '"x"',
    "[]",
    "{}",
    "[ ]",
    " { } ",
    "[1,2 , 3]",
    '["a",1,[2],[],{},{"b":[]}]',
    "[[],[],[[]],[1,[2]],3]",
    '{"a":{"b":[{"c":"d"}]},"a":2}',
    '"\\ud83d\\ude00\\u00e9\\n\\"\\\\"',
    '["\\ud83d","\\ude00","😀é"]',
    "[true,false,null]",
    "[1.5,-0,1e2,0.10]",
    '"' + "\\ud83d\\ude00é\\\\" * 9 + '"',
    '"' + 'x\\"' * 30 + '"',
    "[" + "1," * 60 + "[]]",
    "[1,]",
    "[,1]",
    "[1 2]",
    "[1",
    "{",
    '{"a"}',
    '{"a":}',
    '{"a":1,}',
    "{1:2}",
    "]",
    "[]]",
    "nul",
    "01",
    "1.",
    "-",
    '"',
    '"\\',
    '"\\u12"',
    '"\\x"',
    '"a\nb"',
    "[\x0b1]",
    "\x0c1",
    '["a" "b"]',
    '{"a":1 "b":2}',
    "[1]x",
    "",
    "[[],",
    "[[1,2],[3,4],,]",
    "\u00a0",
]


@pytest.mark.parametrize("piece", [1, 7, 16 * 1024])
@pytest.mark.parametrize("text", DOCUMENTS)
def test_the_stepwise_decoder_agrees_with_the_json_module(
    text: str, piece: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stepwise, "_CHUNK_BYTES", piece)
    monkeypatch.setattr(stepwise, "STRING_CHUNK_BYTES", max(piece, 6))
    monkeypatch.setattr(complexity, "_CHUNK_BYTES", piece)
    monkeypatch.setattr(complexity, "STRING_CHUNK_BYTES", max(piece, 6))
    try:
        expected: Any = numbers.decode(text.encode())
    except ValueError:
        expected = ValueError
    try:
        found = finish(stepwise.decode(text.encode()))
    except ValueError:
        found = ValueError
    assert found == expected
    for _ in complexity.check(text.encode(), JsonLimits(-1, -1)):
        pass
