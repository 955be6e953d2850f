# SPDX-License-Identifier: Apache-2.0
"""Tests that a token becomes invalid together with its ancestors or its mount, and is then removed in a batch."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from holdfast.auth.token.expiry import ExpiryQueue
from holdfast.eventloop.time_slice import free_in_slices, sorted_in_slices
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import Unavailable
from tests.polling import eventually
from tests.stores import BACKENDS, keys_of

LOGIN = "auth/approle/login"


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    return request.param


@pytest.fixture
async def node(leader: Any) -> Any:
    await leader.done("PUT", "sys/policies/acl/maker", {"policy": 'path "auth/token/*" { capabilities = ["update"] }'})
    await leader.done("POST", "sys/auth/approle", {"type": "approle"})
    role = {"role_id": "web", "bind_secret_id": False, "token_bound_cidrs": "0.0.0.0/0", "token_policies": "maker"}
    await leader.done("POST", "auth/approle/role/web", role)
    return leader


async def create(node: Any, parent: str | None = None, **fields: Any) -> str:
    answer = await node.done("POST", "auth/token/create", {"policies": ["maker"], **fields}, parent, address="10.0.0.1")
    return str(answer["auth"]["client_token"])


async def login(node: Any) -> str:
    return str((await node.done("POST", LOGIN, {"role_id": "web"}, "", address="10.0.0.1"))["auth"]["client_token"])


async def works(node: Any, *tokens: str) -> list[bool]:
    """Return whether each token is valid. A standby's 307 redirect counts as valid."""
    return [
        (await node.call("GET", "auth/token/lookup-self", None, one, address="10.0.0.1"))[0] != 403 for one in tokens
    ]


async def until_only(node: Any, count: int) -> None:
    """Wait until `count` tokens and no parent links are left."""
    node.core.unsealed().tokens.revocations._due.set()

    async def has_that_many() -> bool:
        return len(await keys_of(node.storage, "sys/token/")) == 2 * count + 1

    await eventually(has_that_many, 60)


def without_removal(node: Any, patch: pytest.MonkeyPatch) -> None:
    async def away(*_: Any) -> None:
        raise Unavailable("away")

    patch.setattr(node.core.unsealed().tokens.revocations, "_delete", away)


def count_commits(node: Any, patch: pytest.MonkeyPatch) -> list[None]:
    real, commits = node.storage.transaction, list[None]()

    async def transaction(*arguments: Any) -> Any:
        commits.append(None)
        return await real(*arguments)

    patch.setattr(node.storage, "transaction", transaction)
    return commits


@pytest.mark.parametrize("end", ["expires", "is revoked", "loses its method"])
async def test_descendants_become_invalid_at_once_on_every_server(
    node: Any, standby: Any, clocks: Any, monkeypatch: pytest.MonkeyPatch, end: str
) -> None:
    top = await login(node) if end == "loses its method" else await create(node, ttl="1h")
    child = await create(node, top, ttl="9h")
    grandchild, other = await create(node, child, ttl="9h"), await create(node, ttl="9h")
    for server in (node, standby):
        assert await works(server, top, child, grandchild, other) == [True] * 4
    without_removal(node, monkeypatch)
    if end == "expires":
        clocks.passed = 3601
    elif end == "is revoked":
        assert (await node.call("POST", "auth/token/revoke", {"token": top}))[0] == 503
    else:
        assert (await node.call("DELETE", "sys/auth/approle"))[0] == 503
    assert len(await node.stored("sys/token/id/")) == 5
    for server in (node, standby):
        assert await works(server, top, child, grandchild, other) == [False, False, False, True]
    for path in ("create-orphan", "renew-self"):
        assert (await node.call("POST", f"auth/token/{path}", None, grandchild, address="10.0.0.1"))[0] == 403
    assert (await node.call("POST", "auth/token/renew", {"token": grandchild}))[0] == 400


async def test_a_standby_knows_the_tokens_of_a_method_that_it_has_not_loaded(standby: Any, node: Any) -> None:
    assert "approle/" not in standby.core.unsealed().mounts.auth
    assert await works(standby, await login(node)) == [True]


async def test_a_new_method_at_the_same_path_revives_no_token(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    token = await login(node)
    without_removal(node, monkeypatch)
    await node.call("DELETE", "sys/auth/approle")
    await node.done("POST", "sys/auth/approle", {"type": "approle"})
    assert await works(node, token) == [False]


async def test_children_that_become_orphans_never_stop_working(node: Any) -> None:
    parent = await create(node)
    children = [await create(node, parent) for _ in range(5)]
    revoking = asyncio.create_task(node.done("POST", "auth/token/revoke-orphan", {"token": parent}))
    while not revoking.done():
        assert await works(node, *children) == [True] * 5
        await asyncio.sleep(0)
    assert await works(node, parent, *children) == [False] + [True] * 5


async def test_revoke_accessor_removes_an_expired_token(node: Any, clocks: Any) -> None:
    parent = await create(node, ttl="1h")
    await create(node, parent, ttl="9h")
    accessor = (await node.done("POST", "auth/token/lookup", {"token": parent}))["data"]["accessor"]
    node.core.unsealed().stop()
    clocks.passed = 3601
    assert (await node.call("POST", "auth/token/revoke-accessor", {"accessor": accessor}))[0] == 204
    assert len(await node.stored("sys/token/id/")) == 1


@pytest.mark.parametrize("backend", [InmemStorage])
@pytest.mark.parametrize("end", ["expire", "lose their method", "lose their parent", "become orphans"])
@pytest.mark.slow
async def test_many_tokens_take_few_commits(node: Any, clocks: Any, monkeypatch: pytest.MonkeyPatch, end: str) -> None:
    top = await create(node)
    for number in range(500):
        token = await (login(node) if end in ("expire", "lose their method") else create(node, top))
        if not number % 5 and end != "become orphans":
            await create(node, token)
    commits = count_commits(node, monkeypatch)
    if end == "expire":
        clocks.passed = 40 * 86_400
    elif end == "lose their method":
        await node.done("DELETE", "sys/auth/approle")
        await node.done("POST", "auth/token/revoke", {"token": top})
    else:
        await node.done("POST", "auth/token/revoke" + "-orphan" * (end == "become orphans"), {"token": top})
    await until_only(node, 501 if end == "become orphans" else 1)
    assert len(commits) < 30


async def test_a_token_that_is_renewed_during_its_removal_stays(
    node: Any, clocks: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The renewal was checked just before the token expired, and is committed just after."""
    await create(node, ttl="1h")
    token, tokens = await create(node, ttl="1h", no_parent=True), node.core.unsealed().tokens
    entry, version = await tokens._records.load(salted := tokens.salted(token))
    real = tokens.revocations._remove_unchanged

    async def overtaken(batch: Any) -> None:
        monkeypatch.setattr(tokens.revocations, "_remove_unchanged", real)
        entry.expires += 3600
        await tokens._records.store((salted, entry, version))
        await real(batch)

    monkeypatch.setattr(tokens.revocations, "_remove_unchanged", overtaken)
    clocks.passed = 3601
    await until_only(node, 2)
    assert await works(node, token) == [True]
    clocks.passed = 7300
    await until_only(node, 1)


def test_expiries_keep_their_order_while_they_are_cleaned_up() -> None:
    known, kept = ExpiryQueue(), []
    for number in range(6000):
        due = float(number * 7919 % 6007)
        known.put(due, str(number))
        kept += [] if number % 4 else [(due, str(number))]
    for number in range(6000):
        if number % 4:
            known.drop(str(number))
    assert len(known) < 5000
    found = []
    while (first := known.first()) is not None:
        found += [(first, salted)] if (salted := known.pop()) is not None else []
    assert found == sorted(kept)


async def pages(node: Any, path: str) -> list[str]:
    found: list[str] = []
    while (answer := await node.call("LIST", path, {"limit": "7", "after": found[-1] if found else ""}))[0] == 200:
        assert len(answer[1]["data"]["keys"]) <= 7
        found += answer[1]["data"]["keys"]
    return found


async def test_token_accessors_are_listed_in_pages(node: Any) -> None:
    for _ in range(20):
        await login(node)
    whole = (await node.done("LIST", "auth/token/accessors"))["data"]["keys"]
    assert (len(whole), sorted(await pages(node, "auth/token/accessors"))) == (21, whole)


@pytest.mark.parametrize("backend", [InmemStorage])
async def test_a_page_reads_only_its_own_records(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    path = "auth/approle/role/app/secret-id"
    await node.done("POST", "auth/approle/role/app")
    made = sorted([(await node.done("POST", path))["data"]["secret_id_accessor"] for _ in range(100)])
    await asyncio.gather(*(login(node) for _ in range(100)))
    real, read = node.storage.get, []

    async def get(key: str) -> Any:
        read.append(key)
        return await real(key)

    with monkeypatch.context() as patch:
        patch.setattr(node.storage, "get", get)
        for listed in (path, "auth/token/accessors"):
            assert len((await node.done("LIST", listed, {"limit": "10"}))["data"]["keys"]) == 10
    assert 20 <= len(read) < 40
    await node.done("POST", path + "-accessor/destroy", {"secret_id_accessor": made[6]})
    assert (await node.done("LIST", path, {"after": made[6], "limit": "1"}))["data"]["keys"] == [made[7]]
    del made[6]
    assert await pages(node, path) == made
    node.cluster.world.elect(None)  # The next leader has to read them once.
    node.cluster.world.elect(node.cluster)
    made.append((await node.done("POST", path))["data"]["secret_id_accessor"])
    assert await pages(node, path) == sorted(made)


async def test_large_containers_are_sorted_and_freed_in_pieces() -> None:
    names = [str(number * 7919 % 5003) for number in range(5003)]
    assert await sorted_in_slices(names) == sorted(names)
    containers: list[Any] = [set(names), dict.fromkeys(names), names]
    for items in containers:
        free_in_slices(items)
        assert len(items) > 4000
        await eventually(lambda items=items: len(items) <= 1000)


async def test_the_sweep_stops_although_a_token_wakes_it_at_the_same_time(dev: Any) -> None:
    """On Python 3.11, `asyncio.wait_for` drops a cancellation that arrives together with the result."""
    state = dev.core.unsealed()
    state.stop()
    revocations = state.tokens.revocations
    waiting = asyncio.create_task(revocations._wait())
    for _ in range(5):
        await asyncio.sleep(0)
    revocations._due.set()
    await asyncio.sleep(0)
    cancelled = waiting.cancel()
    await asyncio.wait([waiting])
    assert waiting.cancelled() == cancelled
