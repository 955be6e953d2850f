# SPDX-License-Identifier: Apache-2.0
"""Tests that KV version 2 is linearizable on storage that suspends at every call and sometimes fails."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from random import Random
from typing import Any

import pytest

from holdfast.engines.kv2 import Kv2
from holdfast.logical.response import ApiError
from holdfast.logical.response import Operation as Verb
from holdfast.storage.database import Database
from holdfast.storage.types import Storage, StorageError
from tests.linearizability import Operation, Versioned, check
from tests.mounts import request_for
from tests.stores import Slow, SlowTable, view_of

CLIENTS, CALLS, KEYS = 8, 50, ("a", "b", "c")


async def _operate(engine: Kv2, kind: str, key: str, argument: Any) -> Any:
    """Run one operation and return its result in the model's form.

    Raise ApiError or StorageError if it had no effect.
    """
    if kind == "read":
        answer = await engine.handle(request_for(Kv2, Verb.READ, f"data/{key}", {}))
        if answer is None or answer.data is None:
            return 0, None
        secret = answer.data["data"]
        return answer.data["metadata"]["version"], None if secret is None else secret["v"]
    if kind == "delete":
        await engine.handle(request_for(Kv2, Verb.DELETE, f"data/{key}", {}))
        return None
    expected, value = argument if kind == "cas" else (None, argument)
    options = {"options": {"cas": expected}} if kind == "cas" else {}
    try:
        answer = await engine.handle(request_for(Kv2, Verb.UPDATE, f"data/{key}", {"data": {"v": value}, **options}))
    except ApiError as error:
        if kind == "cas" and error.status == 400:
            return None
        raise
    assert answer is not None
    assert answer.data is not None
    return answer.data["version"]


def _database(cache: int) -> Callable[[float], Storage]:
    return lambda failing: Database("file", SlowTable(7, failing), cache)


@pytest.mark.parametrize("failing", [0.0, 0.03])
@pytest.mark.parametrize(
    "make",
    [lambda failing: Slow(7, failing), _database(1_000_000), _database(2_000), _database(0)],
    ids=["slow", "large cache", "small cache", "no cache"],
)
async def test_concurrent_operations_are_linearizable(failing: float, make: Callable[[float], Storage]) -> None:
    storage = make(failing)
    engines = [Kv2(view_of(storage)) for _ in range(3)]  # like separate nodes, which do not coordinate their writes
    history: list[Operation] = []
    left_out = 0

    async def client(number: int) -> None:
        nonlocal left_out
        random, seen = Random(number), dict.fromkeys(KEYS, 0)
        clock = asyncio.get_running_loop().time
        for count in range(CALLS):
            key = random.choice(KEYS)
            kind = random.choice(("read", "read", "write", "cas", "cas", "delete"))
            value = f"{number}.{count}"
            argument = {"write": value, "cas": (seen[key], value)}.get(kind)
            invoked = clock()
            try:
                result = await _operate(engines[number % 3], kind, key, argument)
            except StorageError:
                left_out += 1
                continue
            except ApiError as error:
                if error.status not in (409, 503):
                    raise
                left_out += 1
                continue
            if kind == "read":
                seen[key] = result[0]
            elif result is not None:
                seen[key] = result
            history.append(Operation(str(number), key, kind, argument, result, invoked, clock()))

    await asyncio.gather(*(client(number) for number in range(CLIENTS)))
    bad = check(Versioned(), history)
    assert bad is None, str(bad)
    assert len(history) > CLIENTS * CALLS // 2, f"{left_out} operations came to nothing"
    assert any(o.kind == "cas" and o.result is not None for o in history)
    assert any(o.kind == "cas" and o.result is None for o in history)
