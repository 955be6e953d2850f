# SPDX-License-Identifier: Apache-2.0
"""Tests of tokens: response formats, limits, child tokens, use counts and expiry."""

from __future__ import annotations

import asyncio
import itertools
import time
from typing import Any

import pytest

from holdfast.auth.token import records as tokens
from holdfast.core.request import Request
from holdfast.logical.response import ApiError, Operation
from holdfast.storage.types import NoSpace, NotLeader, Version
from tests.polling import eventually
from tests.stores import BACKENDS, keys_of, values_of


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    """Run each test also on a storage backend that suspends at every call."""
    return request.param


DENIED = (403, {"errors": ["permission denied"]})


async def create(node: Any, body: dict[str, Any] | None = None, token: str | None = None) -> dict[str, Any]:
    status, answer = await node.call(
        "POST", "auth/token/create", {"policies": ["default"]} if body is None else body, token
    )
    assert status == 200, answer
    return {**answer["auth"], "warnings": answer["warnings"]}


async def alive(node: Any, token: str) -> bool:
    return bool((await node.call("GET", "auth/token/lookup-self", token=token))[0] == 200)


async def test_root_as_recorded(dev: Any) -> None:
    _, body = await dev.call("GET", "auth/token/lookup-self")
    assert set(body["data"]) == {
        "accessor", "creation_time", "creation_ttl", "display_name", "entity_id", "expire_time", "explicit_max_ttl",
        "id", "meta", "num_uses", "orphan", "path", "policies", "ttl", "type",
    }  # fmt: skip
    assert body["data"]["id"] == dev.token
    assert body["data"]["policies"] == ["root"]
    assert body["data"]["expire_time"] is None
    assert await dev.call("POST", "auth/token/renew-self") == (400, {"errors": ["invalid lease ID"]})


async def test_a_created_token_without_expiry_has_a_lease(dev: Any) -> None:
    token = (await create(dev, {}))["client_token"]
    _, body = await dev.call("GET", "auth/token/lookup-self", token=token)
    assert (body["data"]["expire_time"], body["data"]["renewable"]) == (None, False)
    assert body["data"]["issue_time"].endswith("Z")
    assert await dev.call("POST", "auth/token/renew-self", token=token) == (400, {"errors": ["lease is not renewable"]})


async def test_create_as_recorded(dev: Any) -> None:
    await dev.call("PUT", "sys/policies/acl/ops", {"policy": "# nothing"})
    auth = await create(dev, {"policies": ["ops"], "ttl": "1h", "meta": {"a": "b"}, "display_name": "ci job"})
    token, accessor = auth.pop("client_token"), auth.pop("accessor")
    assert auth == {
        "policies": ["default", "ops"],
        "token_policies": ["default", "ops"],
        "metadata": {"a": "b"},
        "lease_duration": 3600,
        "renewable": True,
        "entity_id": "",
        "token_type": "service",
        "orphan": False,
        "mfa_requirement": None,
        "num_uses": 0,
        "warnings": None,
    }
    _, body = await dev.call("POST", "auth/token/lookup", {"token": token})
    data = body["data"]
    assert (data["display_name"], data["path"], data["creation_ttl"]) == ("token-ci-job", "auth/token/create", 3600)
    assert data["expire_time"].endswith("Z")
    assert 3590 <= data["ttl"] <= 3600
    assert data["renewable"] is True
    _, body = await dev.call("POST", "auth/token/lookup-accessor", {"accessor": accessor})
    assert (body["data"]["id"], body["data"]["accessor"]) == ("", accessor)
    assert accessor in (await dev.call("LIST", "auth/token/accessors"))[1]["data"]["keys"]


async def test_unknown_tokens_and_accessors(dev: Any) -> None:
    assert await dev.call("POST", "auth/token/lookup", {"token": "s.no"}) == (403, {"errors": ["bad token"]})
    invalid = (400, {"errors": ["1 error occurred:\n\t* invalid accessor\n\n"]})
    assert await dev.call("POST", "auth/token/lookup-accessor", {"accessor": "no"}) == invalid
    assert await dev.call("POST", "auth/token/renew-accessor", {"accessor": "no"}) == invalid
    status, answer = await dev.call("POST", "auth/token/revoke-accessor", {"accessor": "no"})
    assert (status, answer["warnings"]) == (200, ["No token found with this accessor"])
    assert await dev.call("POST", "auth/token/renew", {"token": "s.no"}) == (400, {"errors": ["token not found"]})
    assert (await dev.call("POST", "auth/token/revoke", {"token": "s.no"}))[0] == 204
    assert await dev.call("GET", "auth/token/lookup-self", token="s.no") == DENIED
    assert await dev.call("GET", "auth/token/lookup-self", token="") == DENIED
    assert (await dev.call("POST", "auth/token/lookup"))[1]["data"]["policies"] == ["root"]


async def test_children_die_with_the_parent_but_orphans_do_not(dev: Any) -> None:
    policy = 'path "auth/token/*" { capabilities = ["create", "update", "sudo"] }'
    await dev.call("PUT", "sys/policies/acl/maker", {"policy": policy})
    parent = (await create(dev, {"policies": ["maker"]}))["client_token"]
    child = (await create(dev, {}, parent))["client_token"]
    grandchild = (await create(dev, {}, child))["client_token"]
    orphan = (await create(dev, {"no_parent": True}, parent))["client_token"]
    _, body = await dev.call("POST", "auth/token/create-orphan", {"policies": ["default"]}, parent)
    second = body["auth"]
    assert second["orphan"] is True
    assert (await dev.call("PUT", "cubbyhole/x", {"a": "b"}, grandchild))[0] == 204
    assert (await dev.call("POST", "auth/token/revoke", {"token": parent}))[0] == 204
    for token in (parent, child, grandchild):
        assert not await alive(dev, token)
    for token in (orphan, second["client_token"]):
        assert await alive(dev, token)
    barrier = dev.core._unsealed_state.barrier
    assert len(await keys_of(barrier, tokens.ID_PREFIX)) == 3
    assert len(await keys_of(barrier, tokens.ACCESSOR_PREFIX)) == 3
    assert await keys_of(barrier, tokens.PARENT_PREFIX) == []
    assert await barrier.list("logical/") == []


async def test_revoke_orphan_spares_the_children(dev: Any) -> None:
    policy = 'path "auth/token/*" { capabilities = ["create", "update"] }'
    await dev.call("PUT", "sys/policies/acl/maker", {"policy": policy})
    parent = (await create(dev, {"policies": ["maker"]}))["client_token"]
    child = (await create(dev, {}, parent))["client_token"]
    assert (await dev.call("POST", "auth/token/revoke-orphan", {"token": child}, parent))[0] == 403
    assert (await dev.call("POST", "auth/token/revoke-orphan", {"token": parent}))[0] == 204
    assert not await alive(dev, parent)
    _, body = await dev.call("GET", "auth/token/lookup-self", token=child)
    assert body["data"]["orphan"] is True


async def test_revoking_a_token_tree_larger_than_one_batch(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("holdfast.storage.batches._MAX_BATCH", 400)
    policy = 'path "auth/token/*" { capabilities = ["create", "update"] }'
    await dev.call("PUT", "sys/policies/acl/maker", {"policy": policy})
    parent = (await create(dev, {"policies": ["maker"]}))["client_token"]
    for _ in range(5):
        await create(dev, {}, parent)
    assert (await dev.call("POST", "auth/token/revoke", {"token": parent}))[0] == 204
    barrier = dev.core._unsealed_state.barrier
    assert len(await keys_of(barrier, tokens.ID_PREFIX)) == 1
    assert len(await keys_of(barrier, tokens.ACCESSOR_PREFIX)) == 1
    assert await keys_of(barrier, tokens.PARENT_PREFIX) == []


MAKER = {"policy": 'path "auth/token/*" { capabilities = ["create", "update", "sudo"] }'}


def in_turns(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make commits yield to the event loop, as in a cluster, so that requests interleave."""
    real = node.storage.transaction
    delays = itertools.cycle((3, 1, 0, 2, 5, 1, 4))

    async def transaction(preconditions: Any, puts: Any, deletes: Any = ()) -> Version:
        for _ in range(next(delays)):
            await asyncio.sleep(0)
        version: Version = await real(preconditions, puts, deletes)
        for _ in range(next(delays)):
            await asyncio.sleep(0)
        return version

    monkeypatch.setattr(node.storage, "transaction", transaction)


@pytest.mark.parametrize("way", ["revoke", "revoke-accessor", "revoke-self", "child", "expiry"])
async def test_no_child_that_is_made_during_a_revocation_survives_it(
    dev: Any, monkeypatch: pytest.MonkeyPatch, way: str
) -> None:
    await dev.call("PUT", "sys/policies/acl/maker", MAKER)
    parent = await create(dev, {"policies": ["maker"]})
    token = parent["client_token"]
    makers = [token]
    if way == "child":
        makers = [(await create(dev, {}, token))["client_token"] for _ in range(3)]
    in_turns(dev, monkeypatch)

    first, begun, over = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def make(number: int) -> str:
        if number == 39:  # the last one comes too late in any case
            await over.wait()
        elif number >= 20:  # half of them begin when the revocation does
            await begun.wait()
        for _ in range(number % 12):
            await asyncio.sleep(0)
        _, answer = await dev.call("POST", "auth/token/create", {}, makers[number % len(makers)])
        first.set()
        return str(answer["auth"]["client_token"]) if answer.get("auth") else ""

    async def revoke() -> None:
        await first.wait()
        begun.set()
        if way == "revoke-accessor":
            answer = await dev.call("POST", "auth/token/revoke-accessor", {"accessor": parent["accessor"]})
        elif way == "revoke-self":
            answer = await dev.call("POST", "auth/token/revoke-self", token=token)
        elif way == "expiry":
            store = dev.core._unsealed_state.tokens
            await store.revoke(store.salted(token))
            over.set()
            return
        else:
            answer = await dev.call("POST", "auth/token/revoke", {"token": token})
        assert answer[0] == 204
        over.set()

    made, _ = await asyncio.gather(asyncio.gather(*(make(number) for number in range(40))), revoke())
    assert any(made)
    assert not all(made)
    barrier = dev.core._unsealed_state.barrier
    assert [len(await keys_of(barrier, prefix)) for prefix in (tokens.ID_PREFIX, tokens.ACCESSOR_PREFIX)] == [1, 1]
    assert await keys_of(barrier, tokens.PARENT_PREFIX) == []
    for child in made:
        assert not await alive(dev, child)


async def test_children_made_while_a_parent_is_orphaned_become_orphans(dev: Any, monkeypatch: Any) -> None:
    await dev.call("PUT", "sys/policies/acl/maker", MAKER)
    token = (await create(dev, {"policies": ["maker"]}))["client_token"]
    counted = (await create(dev, {"num_uses": 100}, token))["client_token"]
    in_turns(dev, monkeypatch)

    async def make(number: int) -> str:
        for _ in range(number % 12):
            await asyncio.sleep(0)
        _, answer = await dev.call("POST", "auth/token/create", {}, token)
        return str(answer["auth"]["client_token"]) if answer.get("auth") else ""

    revocation = dev.call("POST", "auth/token/revoke-orphan", {"token": token})
    uses = [dev.call("GET", "auth/token/lookup-self", token=counted) for _ in range(5)]
    made, (status, _), *used = await asyncio.gather(
        asyncio.gather(*(make(number) for number in range(20))), revocation, *uses
    )
    assert status == 204
    assert await keys_of(dev.core._unsealed_state.barrier, tokens.PARENT_PREFIX) == []
    for child in filter(None, made):
        assert (await dev.call("GET", "auth/token/lookup-self", token=child))[1]["data"]["orphan"] is True
    _, body = await dev.call("GET", "auth/token/lookup-self", token=counted)
    assert body["data"]["num_uses"] == 99 - sum(answer[0] == 200 for answer in used)


@pytest.mark.parametrize("orphaning", [False, True])
async def test_an_interrupted_revocation_is_finished_by_the_next_leader(
    leader: Any, monkeypatch: pytest.MonkeyPatch, orphaning: bool
) -> None:
    await leader.call("PUT", "sys/policies/acl/maker", MAKER)
    token = (await create(leader, {"policies": ["maker"]}))["client_token"]
    child = (await create(leader, {}, token))["client_token"]
    grandchild = (await create(leader, {}, child))["client_token"]
    storage = leader.cluster.world.storage
    real = storage.transaction
    commits: list[Any] = []

    async def transaction(preconditions: Any, puts: Any, deletes: Any = ()) -> Version:
        if commits:
            raise NotLeader("deposed")
        commits.append(puts)
        version: Version = await real(preconditions, puts, deletes)
        return version

    monkeypatch.setattr(storage, "transaction", transaction)
    path = "auth/token/revoke-orphan" if orphaning else "auth/token/revoke"
    assert (await leader.call("POST", path, {"token": token}))[0] == 307
    monkeypatch.setattr(storage, "transaction", real)
    assert not await alive(leader, token)  # invalid from the first commit on
    assert (await leader.call("POST", "auth/token/create", {}, token))[0] == 403
    leader.core._unsealed_state.start()
    store = leader.core._unsealed_state.tokens

    async def is_deleted() -> bool:
        return await leader.core._unsealed_state.barrier.get(tokens.ID_PREFIX + store.salted(token)) is None

    await eventually(is_deleted)
    assert await alive(leader, child) is await alive(leader, grandchild) is orphaning


async def test_a_revocation_continues_after_its_request_is_cancelled(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await dev.call("PUT", "sys/policies/acl/maker", MAKER)
    token = (await create(dev, {"policies": ["maker"]}))["client_token"]
    child = (await create(dev, {}, token))["client_token"]
    in_turns(dev, monkeypatch)
    task = asyncio.create_task(dev.call("POST", "auth/token/revoke", {"token": token}))
    store = dev.core._unsealed_state.tokens
    while await store.find(store.salted(token)) is not None:
        await asyncio.sleep(0)
    task.cancel()

    async def only_root_is_left() -> bool:
        return len(await keys_of(dev.core._unsealed_state.barrier, tokens.ID_PREFIX)) <= 1

    await eventually(only_root_is_left)
    assert not await alive(dev, child)


async def test_revocation_and_sweep_resume_when_disk_space_is_free_again(
    dev: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both retry without waiting for a new leader, so the children of a revoked token do not live on."""
    monkeypatch.setattr("holdfast.core.lifecycle.unsealed._RETRY_DELAY_S", 0.01)
    await dev.call("PUT", "sys/policies/acl/maker", MAKER)
    token = (await create(dev, {"policies": ["maker"]}))["client_token"]
    child = (await create(dev, {}, token))["client_token"]
    real, tried = dev.storage.transaction, []

    async def transaction(preconditions: Any, puts: Any, deletes: Any = ()) -> Version:
        tried.append(deletes)
        if len(tried) > 1:
            raise NoSpace("the disk is nearly full")
        version: Version = await real(preconditions, puts, deletes)
        return version

    monkeypatch.setattr(dev.storage, "transaction", transaction)
    assert (await dev.call("POST", "auth/token/revoke", {"token": token}))[0] >= 500
    async with asyncio.timeout(5):
        await eventually(lambda: len(tried) >= 5)  # the sweep tries too
        monkeypatch.setattr(dev.storage, "transaction", real)

        async def child_is_revoked() -> bool:
            return not await alive(dev, child)

        await eventually(child_is_revoked)

        async def only_root_is_left() -> bool:
            return len(await keys_of(dev.core._unsealed_state.barrier, tokens.ID_PREFIX)) <= 1

        await eventually(only_root_is_left)


async def test_a_token_with_a_use_count_has_no_children(dev: Any) -> None:
    token = (await create(dev, {"policies": ["root"], "num_uses": 2}))["client_token"]
    for _ in range(2):
        status, answer = await dev.call("POST", "auth/token/create", {}, token)
        assert (status, answer["errors"]) == (400, ["restricted use token cannot generate child tokens"])


async def test_policies_of_a_new_token(dev: Any) -> None:
    """A string is a single policy name. "default" is added only if the parent has that policy or sudo."""
    policy = 'path "auth/token/create" { capabilities = ["update"] }'
    await dev.call("PUT", "sys/policies/acl/maker", {"policy": policy})
    one = await create(dev, {"policies": "a,b"})
    assert (one["policies"], one["warnings"]) == (["a,b", "default"], ['Policy "a,b" does not exist'])
    bare = (await create(dev, {"policies": ["maker"], "no_default_policy": True}))["client_token"]
    assert (await create(dev, {}, bare))["policies"] == ["maker"]
    assert (await create(dev, {"policies": ["maker"]}, bare))["policies"] == ["maker"]
    status, answer = await dev.call("POST", "auth/token/create", {"policies": ["default"]}, bare)
    assert (status, answer["errors"]) == (400, ["child policies must be subset of parent"])
    usual = (await create(dev, {"policies": ["maker"]}))["client_token"]
    assert (await create(dev, {"policies": ["maker"]}, usual))["policies"] == ["default", "maker"]
    reserved = await dev.call("POST", "auth/token/create", {"policies": ["response-wrapping"]})
    assert reserved == (400, {"errors": ['cannot assign policy "response-wrapping"']})


@pytest.mark.parametrize(
    ("token", "text"),
    [
        ("s.x", "'s.' prefix"),
        ("hvs.x", "'hvs.' prefix"),
        ("a.b", "a '.' in the value"),
        (" a", "without spaces at the ends"),
    ],
)
async def test_token_ids_that_cannot_be_chosen(dev: Any, token: str, text: str) -> None:
    status, answer = await dev.call("POST", "auth/token/create", {"id": token})
    assert status == 400
    assert text in answer["errors"][0]


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ({"policies": ["root"]}, "child policies must be subset of parent"),
        ({"policies": ["other"]}, "child policies must be subset of parent"),
        ({"no_parent": True}, "root or sudo privileges required to create orphan token"),
        ({"id": "mine"}, "root or sudo privileges required to specify token id"),
        ({"period": "1h"}, "root or sudo privileges required to create periodic token"),
        ({"ttl": "rubbish"}, 'time: invalid duration "rubbish"'),
        ({"ttl": "-1h"}, "ttl must be positive"),
        ({"num_uses": -1}, "number of uses cannot be negative"),
        ({"type": "batch", "num_uses": 1}, 'batch tokens cannot have "num_uses" set'),
    ],
)
async def test_limits_on_token_creation_without_sudo(dev: Any, body: dict[str, Any], text: str) -> None:
    policy = 'path "auth/token/create" { capabilities = ["update"] }'
    await dev.call("PUT", "sys/policies/acl/maker", {"policy": policy})
    parent = (await create(dev, {"policies": ["maker"]}))["client_token"]
    status, answer = await dev.call("POST", "auth/token/create", body, parent)
    assert status == 400
    assert text in answer["errors"][0]


async def test_a_slow_write_does_not_shorten_the_lease_duration(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await dev.call("POST", "sys/auth/userpass", {"type": "userpass"})
    await dev.call("POST", "auth/userpass/users/ann", {"password": "secret", "token_ttl": "1h"})
    # Each reading of the clock is a second later than the last.
    seconds = itertools.count(time.time())
    monkeypatch.setattr(time, "time", lambda: next(seconds))
    _, login = await dev.call("POST", "auth/userpass/login/ann", {"password": "secret"}, token="")
    created = await create(dev, {"policies": ["default"], "ttl": "1h"})
    _, renewal = await dev.call("POST", "auth/token/renew-self", {"increment": "1h"}, created["client_token"])
    assert [auth["lease_duration"] for auth in (login["auth"], created, renewal["auth"])] == [3600, 3600, 3600]


async def test_token_ttls_and_their_caps(dev: Any) -> None:
    capped = await create(dev, {"policies": ["default"], "ttl": "1000h"})
    assert capped["lease_duration"] == 2764800
    assert "capped" in capped["warnings"][0]
    limited = await create(dev, {"policies": ["default"], "ttl": "2h", "explicit_max_ttl": "1h"})
    assert limited["lease_duration"] == 3600
    _, body = await dev.call("POST", "auth/token/renew", {"token": limited["client_token"], "increment": "5h"})
    assert 3595 <= body["auth"]["lease_duration"] <= 3600
    assert body["warnings"]
    periodic = await create(dev, {"policies": ["default"], "period": "30m"})
    assert periodic["lease_duration"] == 1800
    _, body = await dev.call("POST", "auth/token/renew-self", {"increment": "5h"}, periodic["client_token"])
    assert 1795 <= body["auth"]["lease_duration"] <= 1800
    short = (await create(dev, {"policies": ["default"], "ttl": "24h"}))["client_token"]
    assert (await dev.call("POST", "auth/token/renew-self", {"increment": "10m"}, short))[0] == 200
    _, body = await dev.call("POST", "auth/token/renew-self", token=short)
    assert body["auth"]["lease_duration"] == 600, "as long as the last time, not as long as at first"
    assert not (await create(dev, {"policies": ["default"], "renewable": None}))["renewable"]
    fixed = await create(dev, {"policies": ["default"], "renewable": False})
    status, body = await dev.call("POST", "auth/token/renew-self", token=fixed["client_token"])
    assert (status, body["errors"]) == (400, ["lease is not renewable"])
    named = await create(dev, {"id": "my-own", "policies": ["default"]})
    assert named["client_token"] == "my-own"
    assert (await dev.call("POST", "auth/token/create", {"id": "my-own"}))[0] == 400


async def test_many_requests_at_once_with_one_token(dev: Any) -> None:
    """Concurrent updates of one token entry must not fail with 409."""
    counted = (await create(dev, {"policies": ["default"], "num_uses": 60}))["client_token"]
    calls = [dev.call("GET", "auth/token/lookup-self", token=counted) for _ in range(70)]
    assert sorted(status for status, _ in await asyncio.gather(*calls)) == [200] * 60 + [403] * 10
    parent = (await create(dev, {"policies": ["root"], "ttl": "1h"}))["client_token"]
    renewals = [dev.call("POST", "auth/token/renew-self", token=parent) for _ in range(40)]
    children = [dev.call("POST", "auth/token/create", {"ttl": "1h"}, parent) for _ in range(40)]
    answers = await asyncio.gather(*(call for pair in zip(renewals, children, strict=True) for call in pair))
    assert {status for status, _ in answers} == {200}


async def test_checking_the_request_head_consumes_no_use(dev: Any) -> None:
    token = (await create(dev, {"policies": ["default"], "num_uses": 1}))["client_token"]

    async def admitted(token: str) -> int:
        try:
            await dev.pipeline.head(Request(Operation.UPDATE, "secret/data/a", {}, token))
        except ApiError as error:
            return error.status
        return 0

    assert [await admitted(token) for _ in range(3)] == [0, 0, 0]
    assert await admitted("") == 403
    assert await admitted("s.no") == 403
    await dev.call("POST", "auth/token/revoke", {"token": token})
    assert await admitted(token) == 403
    await dev.core.shutdown()
    assert await admitted(dev.token) == 503


async def test_use_counts(dev: Any) -> None:
    token = (await create(dev, {"policies": ["default"], "num_uses": 2}))["client_token"]
    _, body = await dev.call("GET", "auth/token/lookup-self", token=token)
    assert body["data"]["num_uses"] == 1
    assert await alive(dev, token)
    assert not await alive(dev, token)
    assert len(await keys_of(dev.core._unsealed_state.barrier, tokens.ID_PREFIX)) == 1


async def test_concurrent_requests_do_not_exceed_the_use_count(dev: Any) -> None:
    token = (await create(dev, {"policies": ["default"], "num_uses": 3}))["client_token"]
    answers = await asyncio.gather(*(alive(dev, token) for _ in range(8)))
    assert sum(answers) == 3


@pytest.mark.parametrize(
    ("chosen", "text"),
    [
        ("s.abc", "custom token ID cannot have the 's.' prefix"),
        ("hvs.abc", "custom token ID cannot have the 'hvs.' prefix"),
        ("a.b", "custom token ID cannot have a '.' in the value"),
        ("a ", "custom token ID cannot be sent in a header: use printable ASCII, without spaces at the ends"),
        ("a\nb", "custom token ID cannot be sent in a header: use printable ASCII, without spaces at the ends"),
        ("\u00e9", "custom token ID cannot be sent in a header: use printable ASCII, without spaces at the ends"),
    ],
)
async def test_invalid_custom_token_ids_are_refused(dev: Any, chosen: str, text: str) -> None:
    assert await dev.call("POST", "auth/token/create", {"id": chosen}) == (400, {"errors": [text]})


async def test_expiry_on_use_and_by_the_sweep(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    auth = await create(dev, {"policies": ["default"], "ttl": "1h"})
    token, store = auth["client_token"], dev.core._unsealed_state.tokens
    later = time.time() + 3601
    monkeypatch.setattr(time, "time", lambda: later)
    monkeypatch.setattr("holdfast.auth.token.expiry.MAX_CLOCK_JUMP_S", 4000.0)
    assert not await alive(dev, token)
    assert await store.by_accessor(auth["accessor"]) is None
    store.revocations._due.set()  # wake the sweep, as a new expiry would; the test has skipped the hour

    async def only_root_is_left() -> bool:
        return len(await keys_of(dev.core._unsealed_state.barrier, tokens.ID_PREFIX)) <= 1

    await eventually(only_root_is_left)
    assert await alive(dev, dev.token)


async def test_tokens_are_stored_salted_only(dev: Any) -> None:
    token = (await create(dev))["client_token"]
    barrier = dev.core._unsealed_state.barrier
    values = list((await values_of(barrier, "sys/token/")).values())
    assert not any(token.encode() in value for value in values)
    assert not any(token in key for key in await keys_of(barrier))


async def test_foreign_entries_are_not_honoured(dev: Any) -> None:
    opened = dev.core._unsealed_state
    salted = opened.tokens.salted("s.foreign")
    await opened.barrier.transaction({}, {tokens.ID_PREFIX + salted: b'{"id":"s.foreign","policies":["root"]}'})
    assert not await alive(dev, "s.foreign")


async def test_a_negative_increment_does_not_expire_a_token(dev: Any) -> None:
    """Otherwise the permission to renew would be enough to make any token expire."""
    made = await create(dev, {"policies": ["default"], "ttl": "1h", "meta": "user=jane"})
    assert made["metadata"] == {"user": "jane"}
    for path, body in (
        ("renew-accessor", {"accessor": made["accessor"], "increment": "-1h"}),
        ("renew", {"token": made["client_token"], "increment": -5}),
    ):
        status, answer = await dev.call("POST", f"auth/token/{path}", body)
        assert status == 400
        assert "negative value" in answer["errors"][0]
    assert (await dev.call("POST", "auth/token/renew-self", {"increment": "-1s"}, made["client_token"]))[0] == 400
    assert await alive(dev, made["client_token"])


@pytest.mark.parametrize("revoked", ["ann", "ANN"])
async def test_revoking_a_user_covers_every_spelling_of_the_name(dev: Any, revoked: str) -> None:
    tokens = {}
    for mount, names in (("people", ("ann", "Ann", "anna")), ("People", ("ann",))):
        await dev.done("POST", f"sys/auth/{mount}", {"type": "userpass"})
        for name in names:
            await dev.done("POST", f"auth/{mount}/users/{name}", {"password": "secret"})
            login = await dev.done("POST", f"auth/{mount}/login/{name}", {"password": "secret"}, "")
            tokens[f"{mount}/{name}"] = login["auth"]["client_token"]
    await dev.done("POST", f"sys/leases/revoke-prefix/auth/people/login/{revoked}")
    left = [name for name in tokens if (await dev.call("GET", "auth/token/lookup-self", token=tokens[name]))[0] == 200]
    assert left == ["people/anna", "People/ann"]
