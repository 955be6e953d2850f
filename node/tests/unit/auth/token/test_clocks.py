# SPDX-License-Identifier: Apache-2.0
"""Tests that tokens and policies withstand wrong clocks and long uptimes."""

from __future__ import annotations

import asyncio
import time
from typing import Any

import pytest

from holdfast.auth.token import expiry
from holdfast.auth.token import records as tokens
from holdfast.auth.token.expiry import ExpiryQueue, WallClock
from tests.polling import eventually
from tests.stores import keys_of


async def test_a_clock_that_is_ahead_for_a_moment_deletes_no_token(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Tokens are refused while the clock is ahead, but they are not deleted."""
    _, answer = await dev.call("POST", "auth/token/create", {"ttl": "8h"})
    token, barrier = answer["auth"]["client_token"], dev.core._unsealed_state.barrier
    real = time.time
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: real() + 9 * 3600)
        await dev.call("POST", "auth/token/create", {"ttl": "1h"})  # wakes the sweep
        await asyncio.sleep(0.1)
        assert (await dev.call("GET", "auth/token/lookup-self", token=token))[0] == 403
    assert (await dev.call("GET", "auth/token/lookup-self", token=token))[0] == 200
    monkeypatch.setattr(time, "time", lambda: real() + 9 * 3600)
    monkeypatch.setattr(expiry, "CLOCK_DISTRUST_S", 0.0)  # the new time persists, so it is trusted
    dev.core._unsealed_state.tokens.revocations._due.set()

    async def is_swept() -> bool:
        return len(await keys_of(barrier, tokens.ID_PREFIX)) <= 2

    await eventually(is_swept)


def test_a_clock_that_is_set_slowly_or_back_is_trusted(monkeypatch: pytest.MonkeyPatch) -> None:
    real, clock = time.time, WallClock()
    for ahead, steady in (
        (50.0, True),
        (100.0, True),
        (-7200.0, True),
        (-7150.0, True),
        (0.0, False),
        (0.0, False),
        (-7150.0, True),
    ):
        monkeypatch.setattr(time, "time", lambda ahead=ahead: real() + ahead)
        assert clock.steady() is steady


async def test_the_expiry_queue_does_not_grow(dev: Any) -> None:
    """Renewing a token adds no entry to the expiry queue, and revoking it removes its entry."""
    known = dev.core._unsealed_state.tokens.revocations._expiries
    _, answer = await dev.call("POST", "auth/token/create", {"ttl": "1h"})
    for _ in range(50):
        assert (await dev.call("POST", "auth/token/renew-self", token=answer["auth"]["client_token"]))[0] == 200
    assert len(known) == 1
    await dev.call("POST", "auth/token/revoke", {"token": answer["auth"]["client_token"]})
    assert known.first() is None


def test_expiry_queue_operations() -> None:
    known = ExpiryQueue()
    assert known.put(5.0, "a")
    assert not known.put(7.0, "b")
    assert not known.put(6.0, "a"), "it is looked at before that"
    assert known.put(3.0, "b")
    assert (known.first(), known.pop(), known.first()) == (3.0, "b", 5.0)
    for number in range(10_000):
        known.put(9.0, str(number))
        known.drop(str(number))
    assert len(known) < 2000
    assert (known.first(), known.pop(), known.first()) == (5.0, "a", None)


async def test_a_rule_that_has_expired_holds_again_when_the_clock_is_set_back(
    dev: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = time.time()
    text = f'path "secret/data/a" {{\n capabilities = ["read"]\n expiration = "{int(now + 60)}"\n}}'
    await dev.call("PUT", "sys/policies/acl/short", {"policy": text})
    await dev.call("POST", "secret/data/a", {"data": {}})
    _, answer = await dev.call("POST", "auth/token/create", {"policies": ["short"]})
    for passed, status in ((0, 200), (61, 403), (0, 200)):
        monkeypatch.setattr(time, "time", lambda passed=passed: now + passed)
        assert (await dev.call("GET", "secret/data/a", token=answer["auth"]["client_token"]))[0] == status


async def test_deleted_policies_leave_no_compiled_rules(dev: Any) -> None:
    compiled = dev.core._unsealed_state.policies._rules
    before = set(compiled)
    for number in range(5):
        await dev.call("PUT", f"sys/policies/acl/p{number}", {"policy": 'path "a" { capabilities = ["read"] }'})
        assert (await dev.call("DELETE", f"sys/policies/acl/p{number}"))[0] == 204
    assert set(compiled) == before
