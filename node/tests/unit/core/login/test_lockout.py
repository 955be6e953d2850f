# SPDX-License-Identifier: Apache-2.0
"""Tests of user lockout after failed logins, and of userpass passwords."""

from __future__ import annotations

import asyncio
import logging
from typing import Any

import pytest

from holdfast.auth import passwords
from holdfast.auth.lockout import FailedLogins, LockoutConfig, LockoutRule
from holdfast.core.login.lockout import PREFIX

RIGHT, WRONG = "a password", "another one"


@pytest.fixture
async def node(leader: Any) -> Any:
    await leader.done("POST", "sys/auth/userpass", {"type": "userpass"})
    await leader.done("POST", "auth/userpass/users/ann", {"password": RIGHT})
    return leader


async def logins(node: Any, *tried: str, name: str = "ann", address: str = "127.0.0.1") -> list[int]:
    return [
        (await node.call("POST", f"auth/userpass/login/{name}", {"password": one}, "", address=address))[0]
        for one in tried
    ]


@pytest.mark.parametrize(
    ("failed", "now", "locked"),
    [
        ((0, 1), 2, False),
        ((0, 1, 2), 2, True),
        ((0, 1, 2), 11.9, True),
        ((0, 1, 2), 12, False),
        ((0, 60, 120), 120, True),  # each failure restarts the counting window
        ((0, 1, 62), 62, False),
        ((0, 1, 2, 20), 20, True),  # after a lockout, one more failure locks again
    ],
)
def test_failures_are_counted_towards_a_lockout(failed: tuple[int, ...], now: float, locked: bool) -> None:
    rule, failures = LockoutRule(3, 10, 60), FailedLogins()
    for moment in failed:
        failures = rule.one_more(failures, 1000 + moment)
    assert rule.locks(failures, 1000 + now) is locked


@pytest.mark.parametrize(
    ("lockouts", "own", "rule"),
    [
        (LockoutConfig(), {}, LockoutRule(5, 900, 900)),
        (LockoutConfig({"all": LockoutRule(2)}), {}, LockoutRule(2)),
        (
            LockoutConfig({"all": LockoutRule(2), "userpass": LockoutRule(3), "approle": LockoutRule(4)}),
            {},
            LockoutRule(3),
        ),
        (
            LockoutConfig({"all": LockoutRule(2, 7)}),
            {"lockout_threshold": 9, "lockout_counter_reset": 10**9},
            LockoutRule(9, 7, 1),
        ),
        (LockoutConfig(), {"disable_lockout": True}, LockoutRule(disable_lockout=True)),
        (LockoutConfig(disabled=False), {"disable_lockout": True}, LockoutRule()),
        (LockoutConfig(disabled=True), {}, LockoutRule(disable_lockout=True)),
    ],
)
def test_precedence_of_lockout_settings(lockouts: LockoutConfig, own: Any, rule: LockoutRule) -> None:
    assert lockouts.rule("userpass", {"user_lockout_config": own}) == rule


async def test_a_lockout_survives_a_restart_and_expires(node: Any, restart: Any, clocks: Any, caplog: Any) -> None:
    with caplog.at_level(logging.DEBUG):
        assert await logins(node, *[WRONG] * 5, RIGHT) == [400] * 5 + [403]
    assert "a user was locked out" in caplog.text
    assert not any(secret in repr(vars(record)) for record in caplog.records for secret in (RIGHT, WRONG))
    await node.core.shutdown()
    again = await restart(node)
    await again.unseal(node.keys)
    clocks.passed += 890
    assert await logins(again, RIGHT) == [403]
    await again.core.unsealed().logins.periodic()
    assert (await again.done("GET", "sys/locked-users"))["data"]["total"] == 1
    clocks.passed += 10
    assert await logins(again, RIGHT) == [200]
    assert (await again.done("GET", "sys/locked-users"))["data"]["total"] == 0
    await again.core.unsealed().logins.periodic()
    assert await again.stored(PREFIX) == {}
    await again.core.shutdown()


async def test_concurrent_guesses_do_not_exceed_the_threshold(node: Any) -> None:
    tried = [logins(node, one, address=f"10.0.0.{n % 2}") for n, one in enumerate([WRONG] * 30 + [RIGHT])]
    assert sorted(status for (status,) in await asyncio.gather(*tried)) == [400] * 5 + [403] * 26


async def test_unknown_users_are_not_tracked_but_still_cost_a_hash(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    hashed: list[bytes] = []
    monkeypatch.setattr(passwords, "_hash", hashed.append)
    assert await logins(node, *[WRONG] * 7, name="nobody") == [400] * 7
    assert len(hashed) == 7
    assert not any(node.core.unsealed().logins.locked._failures.values())


async def test_a_leader_discards_failure_counts_of_an_earlier_term(node: Any) -> None:
    await logins(node, *[WRONG] * 5)
    # as another leader does when it unlocks the user
    await node.storage.transaction({}, {}, list(await node.stored(PREFIX)))
    node.cluster.world.elect(None)
    node.cluster.world.elect(node.cluster)
    await node.followed()
    assert await logins(node, RIGHT) == [200]


async def test_a_mount_has_its_own_rule_and_its_lockouts_are_deleted_with_it(node: Any) -> None:
    async def tune(**own: Any) -> int:
        return int((await node.call("POST", "sys/auth/userpass/tune", {"user_lockout_config": own}))[0])

    assert [await tune(lockout_threshold=-1), await tune(treshold=1), await tune(lockout_threshold="1")] == [
        400,
        400,
        204,
    ]
    assert await logins(node, WRONG, RIGHT) == [400, 403]
    await tune(lockout_disable=True)
    assert await logins(node, WRONG, WRONG, RIGHT) == [400, 400, 200]
    await node.done("DELETE", "sys/auth/userpass")
    assert await node.stored(PREFIX) == {}


@pytest.mark.parametrize("role_id", ["a/b", "/a//b/", "a\0b", "x" * 4000])
async def test_wrong_secret_ids_lock_their_role_out(leader: Any, role_id: str) -> None:
    await leader.done("POST", "sys/auth/approle", {"type": "approle"})
    await leader.done("POST", "auth/approle/role/web", {"role_id": role_id})
    await leader.done("POST", "auth/approle/role/web/custom-secret-id", {"secret_id": RIGHT, "num_uses": 1})

    async def login(secret_id: str) -> int:
        return int(
            (await leader.call("POST", "auth/approle/login", {"role_id": role_id, "secret_id": secret_id}, ""))[0]
        )

    assert [await login(one) for one in (*[WRONG] * 5, RIGHT)] == [400] * 5 + [403]
    (mount,) = (await leader.done("GET", "sys/locked-users"))["data"]["by_namespace"][0]["mount_accessors"]
    await leader.done("POST", f"sys/locked-users/{mount['mount_accessor']}/unlock/{mount['alias_identifiers'][0]}")
    assert await login(RIGHT) == 200


async def test_a_login_fails_if_the_password_changes_during_the_check(
    node: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    matches = passwords.matches

    async def slowly(password: str, stored: bytes, address: str, gone: Any) -> bool:
        await node.done("POST", "auth/userpass/users/ann/password", {"password": WRONG})
        return await matches(password, stored, address, gone)

    monkeypatch.setattr(passwords, "matches", slowly)
    assert await logins(node, RIGHT) == [400]


@pytest.mark.parametrize("password", ["ä" * 36, " spaces ", "a\0b", "line\n"])
async def test_a_password_must_match_exactly(node: Any, password: str) -> None:
    await node.done("POST", "auth/userpass/users/ann", {"password": password})
    assert await logins(node, password[:-1], "x" * 1000, password) == [400, 400, 200]


async def test_a_login_waiting_for_its_password_check_is_redirected_on_leadership_loss(
    node: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def for_ever(*_: Any) -> None:
        node.cluster.world.elect(None)
        await asyncio.Event().wait()

    monkeypatch.setattr(passwords, "matches", for_ever)
    async with asyncio.timeout(10):
        assert await logins(node, RIGHT) == [307]
