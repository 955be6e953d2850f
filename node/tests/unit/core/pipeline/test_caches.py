# SPDX-License-Identifier: Apache-2.0
"""Tests that the core's caches reflect every change of the stored state, whatever caused it."""

from __future__ import annotations

import asyncio
import json
import logging
import threading
from typing import Any

import pytest

from holdfast.core.policy import store
from holdfast.storage.types import OutcomeUnknown, Version
from tests.stores import BACKENDS


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    """Run each test also on a storage backend that suspends at every call."""
    return request.param


READ_A = 'path "kv1/a" { capabilities = ["read"] }'


async def token_with_policy(node: Any, text: str = READ_A) -> str:
    assert (await node.call("POST", "sys/mounts/kv1", {"type": "kv"}))[0] == 204
    assert (await node.call("POST", "kv1/a", {"v": "1"}))[0] == 204
    assert (await node.call("PUT", "sys/policies/acl/p", {"policy": text}))[0] == 204
    _, answer = await node.call("POST", "auth/token/create", {"policies": ["p"], "no_default_policy": True})
    token: str = answer["auth"]["client_token"]
    assert (await node.call("GET", "kv1/a", token=token))[0] == 200
    return token


def cut_off(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make commits take effect but report a failure, as if their acknowledgement was lost."""
    storage, transaction = node.cluster.world.storage, node.cluster.world.storage.transaction

    async def lost(preconditions: Any, puts: Any, deletes: Any = ()) -> Version:
        await transaction(preconditions, puts, deletes)
        raise OutcomeUnknown("leadership moved")

    monkeypatch.setattr(storage, "transaction", lost)


async def test_an_unacknowledged_revocation_takes_effect_at_once(leader: Any, monkeypatch: Any) -> None:
    token = await token_with_policy(leader)
    cut_off(leader, monkeypatch)
    assert (await leader.call("POST", "auth/token/revoke", {"token": token}))[0] == 500
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 403


async def test_an_unacknowledged_policy_change_takes_effect_at_once(leader: Any, monkeypatch: Any) -> None:
    token = await token_with_policy(leader)
    cut_off(leader, monkeypatch)
    deny = {"policy": 'path "kv1/a" { capabilities = ["deny"] }'}
    assert (await leader.call("PUT", "sys/policies/acl/p", deny))[0] == 500
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 403


async def test_an_unacknowledged_policy_deletion_takes_effect_at_once(leader: Any, monkeypatch: Any) -> None:
    token = await token_with_policy(leader)
    cut_off(leader, monkeypatch)
    assert (await leader.call("DELETE", "sys/policies/acl/p"))[0] == 500
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 403


UNREADABLE: dict[str, dict[str, Any]] = {
    "other syntax": {"Raw": 'path "kv1/*" { capabilities = ["read"]\n mfa_methods = ["x"] }'},
    "no syntax": {"Raw": "path {"},
    "odd types": {"Raw": '{"path": {"kv1/a": {"capabilities": [["read"]]}}}'},
    "deep": {"Raw": '{"path": ' + "[" * 100_000},
    "expiring": {"Raw": READ_A, "Expiration": "2020-01-01T00:00:00Z"},
    "no text": {"DataVersion": 1},
}


@pytest.mark.parametrize("kind", UNREADABLE)
async def test_a_stored_policy_that_cannot_be_read_denies_everything(leader: Any, kind: str, caplog: Any) -> None:
    """A restore or a downgrade can bring policies that this version cannot parse, and they may contain a deny rule."""
    await token_with_policy(leader)
    _, answer = await leader.call("POST", "auth/token/create", {"policies": ["p", "q"]})
    token = answer["auth"]["client_token"]
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 200
    stored = json.dumps({"Type": 0, "Templated": False, **UNREADABLE[kind]}).encode()
    await leader.core._unsealed_state.barrier.transaction({}, {"sys/policy/q": stored})
    with caplog.at_level(logging.ERROR, "holdfast.core"):
        for _ in range(3):
            assert (await leader.call("GET", "kv1/a", token=token))[0] == 403
        assert (await leader.call("GET", "auth/token/lookup-self", token=token))[0] == 403
    assert [record.getMessage() for record in caplog.records if 'policy "q" cannot be read' in record.getMessage()]
    assert len(caplog.records) == 1
    assert await leader.core.state_warnings() == [
        'policy "q" cannot be read and denies everything to its tokens; write it again'
    ]
    _, body = await leader.call("PUT", "sys/capabilities", {"token": token, "paths": ["kv1/a"]})
    assert body["kv1/a"] == ["deny"]
    assert (await leader.call("GET", "kv1/a"))[0] == 200  # root stays root
    assert (await leader.call("PUT", "sys/policies/acl/q", {"policy": READ_A}))[0] == 204
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 200
    assert await leader.core.state_warnings() == []


async def test_a_policy_that_cannot_be_read_is_logged_before_it_is_used(leader: Any, caplog: Any) -> None:
    stored = json.dumps({"Raw": "path {"}).encode()
    await leader.core._unsealed_state.barrier.transaction({}, {"sys/policy/q": stored})
    with caplog.at_level(logging.ERROR, "holdfast.core"):
        leader.core._unsealed_state.start()  # as at a change of leadership, and after a restore
        for _ in range(200):
            if caplog.records:
                break
            await asyncio.sleep(0.01)
    assert 'policy "q" cannot be read' in caplog.text


async def test_a_recreated_policy_grants_access_again(leader: Any) -> None:
    token = await token_with_policy(leader)
    assert (await leader.call("DELETE", "sys/policies/acl/p"))[0] == 204
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 403
    assert (await leader.call("PUT", "sys/policies/acl/p", {"policy": READ_A}))[0] == 204
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 200


async def test_a_revoked_token_stays_revoked_when_it_is_tried_again(leader: Any) -> None:
    token = await token_with_policy(leader)
    assert (await leader.call("POST", "auth/token/revoke", {"token": token}))[0] == 204
    for _ in range(3):
        assert (await leader.call("GET", "kv1/a", token=token))[0] == 403


async def test_an_expired_token_is_refused_although_it_is_cached(leader: Any, monkeypatch: Any) -> None:
    await token_with_policy(leader)
    _, answer = await leader.call("POST", "auth/token/create", {"policies": ["p"], "ttl": "1h"})
    token = answer["auth"]["client_token"]
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 200
    now = store.datetime.now().timestamp()
    monkeypatch.setattr("holdfast.auth.token.entry.time.time", lambda: now + 3601)
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 403


async def test_a_new_salt_invalidates_every_token(leader: Any) -> None:
    token = await token_with_policy(leader)
    barrier = leader.core._unsealed_state.barrier
    await barrier.transaction({}, {"sys/token/salt": b"another"})
    leader.cluster.world.term += 1  # a new term reads everything afresh
    assert (await leader.call("GET", "kv1/a", token=token))[0] == 403


async def test_policies_are_parsed_off_the_event_loop(leader: Any, monkeypatch: Any) -> None:
    threads: list[threading.Thread] = []
    real = store.read_new_policy

    def parse(text: str, paths: Any) -> Any:
        threads.append(threading.current_thread())
        return real(text, paths)

    monkeypatch.setattr(store, "read_new_policy", parse)
    await token_with_policy(leader)  # writes the policy, then uses it
    assert len(threads) == 1
    assert threads[0] is not threading.main_thread()


@pytest.mark.parametrize("unseen", ["policy", "token", "mount"])
async def test_a_write_is_not_denied_based_on_stale_state(leader: Any, monkeypatch: Any, unseen: str) -> None:
    """A deposed leader must check that its state is current, because a new leader may have granted the permission."""
    grant = {"policy": 'path "+/w" { capabilities = ["create", "update"] }'}
    token = "created-by-another-leader"

    async def create(policy: str) -> None:
        body = {"id": token, "policies": [policy], "no_default_policy": True}
        assert (await leader.call("POST", "auth/token/create", body))[0] == 200

    async def catch_up() -> None:
        if unseen == "policy":
            assert (await leader.call("PUT", "sys/policies/acl/w", grant))[0] == 204
        elif unseen == "token":
            await create("w")
        else:
            assert (await leader.call("POST", "sys/mounts/late", {"type": "kv"}))[0] == 204

    assert (await leader.call("POST", "sys/mounts/kv1", {"type": "kv"}))[0] == 204
    if unseen != "policy":
        assert (await leader.call("PUT", "sys/policies/acl/w", grant))[0] == 204
    if unseen != "token":
        await create("w")
    known, rounds = leader.storage.read_barrier, []

    async def ask() -> None:
        await known()
        monkeypatch.setattr(leader.storage, "read_barrier", known)
        rounds.append(1)
        await catch_up()

    path = "late/w" if unseen == "mount" else "kv1/w"
    monkeypatch.setattr(leader.storage, "read_barrier", ask)
    assert (await leader.call("POST", path, {"x": 1}, token=token))[0] == 204
    assert rounds == [1]
