# SPDX-License-Identifier: Apache-2.0
"""KV version 1 and cubbyhole."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.engines.cubbyhole import Cubbyhole
from holdfast.engines.kv1 import Kv1
from holdfast.logical.response import ApiError, Operation
from holdfast.storage.types import Storage
from tests.mounts import request_for
from tests.stores import keys_of, view_of


async def test_as_recorded(kv1: Any) -> None:
    assert await kv1("update", "a", v="one") == (204, None)
    assert await kv1("read", "a") == (200, {"v": "one"})
    assert await kv1("read", "none") == (404, None)
    assert await kv1("list", "") == (200, {"keys": ["a"]})
    assert await kv1("list", "none/") == (404, [])
    assert await kv1("update", "a") == (400, ["missing data fields"])
    assert await kv1("delete", "a") == (204, None)
    assert await kv1("delete", "a") == (204, None)
    assert await kv1("read", "a") == (404, None)
    assert await kv1("read", "") == (404, None)
    assert await kv1("delete", "") == (204, None)
    assert await kv1("update", "", v=1) == (400, ["missing path"])
    assert await kv1("scan", "none/") == (200, {})
    assert (await kv1("patch", "a", v=1))[0] == 405


async def test_listing_and_paging(kv1: Any) -> None:
    for path in ("a", "b/c", "b/d/e", "z"):
        await kv1("update", path, v=1)
    assert await kv1("list", "") == (200, {"keys": ["a", "b/", "z"]})
    assert await kv1("list", "b/") == (200, {"keys": ["c", "d/"]})
    assert await kv1("scan", "b/") == (200, {"keys": ["c", "d/e"]})
    assert await kv1("list", "", after="a", limit="1") == (200, {"keys": ["b/"]})


@pytest.mark.parametrize(
    ("data", "lease"),
    [
        ({"v": 1}, 2764800),
        ({"ttl": "1h"}, 3600),
        ({"lease": 30}, 30),
        ({"ttl": "x"}, 2764800),
        ({"ttl": None}, 2764800),
    ],
)
async def test_lease(storage: Storage, data: dict[str, Any], lease: int) -> None:
    engine = Kv1(view_of(storage))
    await engine.handle(request_for(Kv1, Operation.UPDATE, "a", data))
    answer = await engine.handle(request_for(Kv1, Operation.READ, "a"))
    assert answer is not None
    assert answer.lease_duration == lease


async def test_cubbyholes_are_private(storage: Storage) -> None:
    engine, exists = Cubbyhole(view_of(storage)), Cubbyhole.routes.rows[0].exists
    assert exists is not None
    await engine.handle(request_for(Cubbyhole, Operation.UPDATE, "x/y", {"v": 1}, "alice"))
    answer = await engine.handle(request_for(Cubbyhole, Operation.READ, "x/y", {}, "alice"))
    assert answer is not None
    assert (answer.data, answer.lease_duration) == ({"v": 1}, 0)
    assert await engine.handle(request_for(Cubbyhole, Operation.READ, "x/y", {}, "bob")) is None
    assert await exists(engine, request_for(Cubbyhole, Operation.UPDATE, "x/y", {}, "alice"))
    assert not await exists(engine, request_for(Cubbyhole, Operation.UPDATE, "x/y", {}, "bob"))
    with pytest.raises(ApiError):
        await engine.handle(request_for(Cubbyhole, Operation.LIST, "", {}, "bob"))
    assert await keys_of(view_of(storage)) == ["alice/x/y"]
    await engine.handle(request_for(Cubbyhole, Operation.DELETE, "x/y", {}, "alice"))
    assert await keys_of(view_of(storage)) == []


async def test_listings_honour_after_and_limit(kv1: Any) -> None:
    for name in ("a", "b", "c/d", "c/e", "f"):
        await kv1("update", name, v=1)
    assert await kv1("list", "", after="a", limit="2") == (200, {"keys": ["b", "c/"]})
    assert await kv1("list", "", after="f") == (404, [])
    assert await kv1("scan", "", after="b", limit=2) == (200, {"keys": ["c/d", "c/e"]})
    assert await kv1("scan", "c/", after="d") == (200, {"keys": ["e"]})
    assert await kv1("scan", "", limit="-1") == (200, {"keys": ["a", "b", "f", "c/d", "c/e"]})
    assert (await kv1("list", "", limit="x"))[0] == 400


async def test_a_scan_takes_the_keys_of_a_folder_and_then_its_last_folder(kv1: Any) -> None:
    """This order was observed with OpenBao."""
    for name in ("z", "b/x/1", "b/y/2", "b/a", "b-c/3", "a", "b/x/0/9"):
        await kv1("update", name, v=1)
    assert await kv1("scan", "") == (200, {"keys": ["a", "z", "b/a", "b/y/2", "b/x/1", "b/x/0/9", "b-c/3"]})
    assert await kv1("scan", "b/x/") == (200, {"keys": ["1", "0/9"]})
