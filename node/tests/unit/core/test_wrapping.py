# SPDX-License-Identifier: Apache-2.0
"""Response wrapping where no recorded answer can tell: requests at the same time, leaders that go, what is left."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import NotLeader
from tests.stores import Slow

UNWRAP, REWRAP = "sys/wrapping/unwrap", "sys/wrapping/rewrap"
SECRET = {"password": "nobody-may-see-this"}


@pytest.fixture(params=[InmemStorage, Slow])
def backend(request: pytest.FixtureRequest) -> Any:
    return request.param


async def wrapped(node: Any, seconds: float = 60) -> str:
    return str((await node.done("POST", "sys/wrapping/wrap", SECRET, wrap=seconds))["wrap_info"]["token"])


def loses_leadership(node: Any, patch: pytest.MonkeyPatch, *, after: int) -> None:
    """So many transactions are committed, and then none."""
    real, left = node.storage.transaction, iter(range(after))

    async def transaction(*arguments: Any) -> Any:
        if next(left, None) is None:
            raise NotLeader("not leader")
        return await real(*arguments)

    patch.setattr(node.storage, "transaction", transaction)


async def test_of_all_ways_to_take_it_at_once_one_succeeds(leader: Any) -> None:
    for first in range(4):
        token = await wrapped(leader)
        ways = [
            ("POST", UNWRAP, None, token),
            ("POST", UNWRAP, {"token": token}, None),
            ("POST", REWRAP, {"token": token}, None),
            ("GET", "cubbyhole/response", None, token),
        ]
        answers = await asyncio.gather(*(leader.call(*way) for way in (ways[first:] + ways[:first]) * 2))
        assert sorted(status for status, _ in answers)[:2] in ([200, 400], [200, 403])


@pytest.mark.parametrize("way", ["unwrap", "both", "rewrap", "end"])
async def test_nothing_is_left(leader: Any, clocks: Any, way: str) -> None:
    before = {*await leader.stored("sys/"), *await leader.stored("logical/")}
    token = await wrapped(leader)
    if way == "rewrap":
        clocks.passed += 50
        token = (await leader.done("POST", REWRAP, {"token": token}))["wrap_info"]["token"]
        clocks.passed += 50
    if way == "end":
        clocks.passed += 60
        assert (await leader.call("POST", UNWRAP, None, token))[0] == 400
        leader.core.unsealed().tokens.revocations._due.set()
        async with asyncio.timeout(10):
            while set(await leader.stored("sys/token/id/")) - before:
                await asyncio.sleep(0.01)
    else:
        assert (await leader.done("POST", UNWRAP, {"token": token} if way == "both" else None, token))["data"] == SECRET
    assert {*await leader.stored("sys/"), *await leader.stored("logical/")} == before


@pytest.mark.parametrize("path", [UNWRAP, REWRAP])
async def test_a_leader_that_goes_has_used_nothing_up(leader: Any, path: str, monkeypatch: pytest.MonkeyPatch) -> None:
    token = await wrapped(leader)
    with monkeypatch.context() as patch:
        loses_leadership(leader, patch, after=0)
        assert (await leader.call("POST", path, {"token": token}))[0] == 307
    loses_leadership(leader, monkeypatch, after=1)  # and one commit is all that it takes
    assert (await leader.call("POST", path, {"token": token}))[0] == 200


async def test_a_write_whose_answer_cannot_be_wrapped_is_not_made_twice(
    leader: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv-v2"})
    loses_leadership(leader, monkeypatch, after=1)
    status, answer = await leader.call("POST", "kv/data/a", {"data": SECRET}, wrap=60)
    assert (status, "was carried out" in answer["errors"][0]) == (500, True)
    assert (await leader.call("GET", "kv/data/a", wrap=60))[0] == 307


async def test_a_standby_leaves_a_wrapped_read_to_the_leader(leader: Any, standby: Any) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.done("POST", "kv/a", SECRET)
    assert (await standby.call("GET", "kv/a", wrap=60))[0] == 307


async def test_who_is_refused_uses_nothing_up(leader: Any) -> None:
    token, powerless = await wrapped(leader), await leader.token_with('path "x" { capabilities = ["read"] }')
    for path in (UNWRAP, REWRAP):
        for caller in ("", "s.unknown", powerless):
            assert (await leader.call("POST", path, {"token": token}, caller))[0] == 403
    assert (await leader.call("POST", UNWRAP, {"token": powerless}))[0] == 400
    await leader.done("POST", "auth/token/lookup", {"token": powerless})
    assert (await leader.done("POST", UNWRAP, {"token": token + "\n"}))["data"] == SECRET


async def test_the_accessors_of_what_is_wrapped_can_end_it(leader: Any) -> None:
    info = (await leader.done("POST", "auth/token/create", {"ttl": 60}, wrap=60))["wrap_info"]
    assert (await leader.done("POST", UNWRAP, None, info["token"]))["auth"]["accessor"] == info["wrapped_accessor"]
    await leader.done("POST", "sys/auth/approle", {"type": "approle"})
    await leader.done("POST", "auth/approle/role/a")
    info = (await leader.done("POST", "auth/approle/role/a/secret-id", wrap=60))["wrap_info"]
    assert (await leader.done("POST", UNWRAP, None, info["token"]))["data"]["secret_id_accessor"] == info[
        "wrapped_accessor"
    ]


async def test_an_answer_that_is_too_large(leader: Any) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    for number in range(40):
        await leader.done("POST", f"kv/{number}" + "x" * 30_000, SECRET)
    status, answer = await leader.call("LIST", "kv/", wrap=60)
    assert (status, "too large to be wrapped" in answer["errors"][0]) == (413, True)


@pytest.mark.parametrize(
    ("rules", "allowed"),
    [
        (["min_wrapping_ttl = 10"], [10, 20, 99]),
        (['max_wrapping_ttl = "20s"'], [5, 10, 20]),
        (["min_wrapping_ttl = 10", "min_wrapping_ttl = 20\nmax_wrapping_ttl = 20", ""], [10, 20]),
        (["min_wrapping_ttl = 20", "max_wrapping_ttl = 10"], []),
    ],
)
async def test_policies_ask_for_it(leader: Any, rules: list[str], allowed: list[int]) -> None:
    token = await leader.token_with(
        "".join(f'path "sys/mounts" {{\ncapabilities = ["read"]\n{rule}\n}}\n' for rule in rules)
    )
    assert [
        ttl for ttl in (0, 5, 10, 20, 99) if (await leader.call("GET", "sys/mounts", None, token, wrap=ttl))[0] == 200
    ] == allowed


async def test_it_ends_with_the_mount_that_it_is_of(leader: Any) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.done("POST", "kv/a", SECRET)
    token, other = (await leader.done("GET", "kv/a", wrap=60))["wrap_info"]["token"], await wrapped(leader)
    await leader.done("DELETE", "sys/mounts/kv")
    assert [(await leader.call("POST", UNWRAP, None, one))[0] for one in (token, other)] == [400, 200]


async def test_a_stranger_stores_nothing(leader: Any) -> None:
    assert (await leader.call("GET", "sys/internal/ui/mounts", None, "", wrap=60))[0] == 400
    assert len(await leader.stored("sys/token/id/")) == 1


@pytest.mark.parametrize("way", [REWRAP, UNWRAP, "cubbyhole/response"])
async def test_a_response_that_is_wrapped_again_ends_with_its_mount(leader: Any, way: str) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.done("POST", "kv/a", SECRET)
    token = (await leader.done("GET", "kv/a", wrap=60))["wrap_info"]["token"]
    for _ in range(2):
        request = ("GET", way, None, token) if way.startswith("cubbyhole") else ("POST", way, {"token": token})
        token = (await leader.done(*request, wrap=60 * (way != REWRAP)))["wrap_info"]["token"]
    await leader.done("DELETE", "sys/mounts/kv")
    assert (await leader.call("POST", UNWRAP, None, token))[0] == 400
    assert len(await leader.stored("sys/token/id/")) == 1
