# SPDX-License-Identifier: Apache-2.0
"""Tests of auth methods and token removal on database storage, where each read is a query and a version is a hash."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest

from holdfast.cli.dev import start_dev
from holdfast.core.mounts.entry import MountEntry
from holdfast.storage.database import Database
from tests.stores import SlowTable


class CountingTable(SlowTable):
    queries = 0

    async def _pass(self, *, fail: bool = True) -> None:
        self.queries += fail

    async def occupied(self, prefixes: Any) -> set[str]:
        self.queries += 1
        return {prefix for prefix in prefixes if any(key.startswith(prefix) for key in self._rows)}


@pytest.fixture
async def node(new_node: Any) -> AsyncIterator[Any]:
    table = CountingTable()
    found = new_node(raft=False, backend=lambda: Database("postgresql", table, cache=0))
    found.token, found.table = (await start_dev(found.core))["root_token"], table
    await found.done("POST", "sys/auth/approle", {"type": "approle"})
    yield found
    await found.core.shutdown()


async def test_a_method_works_as_soon_as_it_is_enabled_or_tuned(node: Any) -> None:
    await node.done("POST", "auth/approle/role/web")
    assert (await node.call("POST", "sys/auth/approle", {"type": "approle"}))[0] == 400
    await node.done("POST", "sys/auth/approle/tune", {"max_lease_ttl": 60})
    assert (await node.done("GET", "sys/auth/approle/tune"))["data"]["max_lease_ttl"] == 60


async def test_a_method_that_was_stored_twice_stays_disabled(node: Any) -> None:
    twin = MountEntry("approle/", "approle", table="auth")
    await node.core.unsealed().barrier.transaction({}, {twin.key: twin.to_bytes()})
    await node.done("DELETE", "sys/auth/approle")
    await node.core.loaded(again=True)
    assert list((await node.done("GET", "sys/auth"))["data"]) == ["token/"]


@pytest.mark.slow
async def test_many_tokens_take_few_queries(node: Any) -> None:
    await node.done("POST", "auth/approle/role/web", {"role_id": "web"})
    await node.done("POST", "auth/approle/role/web/custom-secret-id", {"secret_id": "s"})
    parent = (await node.done("POST", "auth/token/create"))["auth"]["client_token"]
    for _ in range(300):
        await node.done("POST", "auth/approle/login", {"role_id": "web", "secret_id": "s"}, "")
        await node.done("POST", "auth/token/create", None, parent)
    node.table.queries = 0
    await node.done("DELETE", "sys/auth/approle")
    await node.done("POST", "auth/token/revoke", {"token": parent})
    assert node.table.queries < 200
    assert len(await node.stored("sys/token/")) == 3
