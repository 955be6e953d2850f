# SPDX-License-Identifier: Apache-2.0
"""Response wrapping behaviour that recordings cannot show: concurrency, leadership loss and storage cleanup."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from holdfast.storage.types import NotLeader
from tests.polling import eventually
from tests.stores import BACKENDS

UNWRAP, REWRAP = "sys/wrapping/unwrap", "sys/wrapping/rewrap"
SECRET = {"password": "nobody-may-see-this"}


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    return request.param


async def wrapped(node: Any, seconds: float = 60) -> str:
    return str((await node.done("POST", "sys/wrapping/wrap", SECRET, wrap=seconds))["wrap_info"]["token"])


def loses_leadership(node: Any, patch: pytest.MonkeyPatch, *, after: int) -> None:
    """Let `after` transactions commit and make all later ones fail."""
    real, left = node.storage.transaction, iter(range(after))

    async def transaction(*arguments: Any) -> Any:
        if next(left, None) is None:
            raise NotLeader("not leader")
        return await real(*arguments)

    patch.setattr(node.storage, "transaction", transaction)


async def test_only_one_of_several_concurrent_unwraps_succeeds(leader: Any) -> None:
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
async def test_a_wrapping_token_leaves_nothing_in_storage(leader: Any, clocks: Any, way: str) -> None:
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

        async def tokens_are_deleted() -> bool:
            return not set(await leader.stored("sys/token/id/")) - before

        await eventually(tokens_are_deleted)
    else:
        assert (await leader.done("POST", UNWRAP, {"token": token} if way == "both" else None, token))["data"] == SECRET
    assert {*await leader.stored("sys/"), *await leader.stored("logical/")} == before


@pytest.mark.parametrize("path", [UNWRAP, REWRAP])
async def test_leadership_loss_does_not_consume_a_wrapping_token(
    leader: Any, path: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    token = await wrapped(leader)
    with monkeypatch.context() as patch:
        loses_leadership(leader, patch, after=0)
        assert (await leader.call("POST", path, {"token": token}))[0] == 307
    loses_leadership(leader, monkeypatch, after=1)  # a single commit is enough
    assert (await leader.call("POST", path, {"token": token}))[0] == 200


async def test_a_write_whose_response_cannot_be_wrapped_is_not_repeated(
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


async def test_a_denied_caller_does_not_consume_the_wrapping_token(leader: Any) -> None:
    token, powerless = await wrapped(leader), await leader.token_with('path "x" { capabilities = ["read"] }')
    for path in (UNWRAP, REWRAP):
        for caller in ("", "s.unknown", powerless):
            assert (await leader.call("POST", path, {"token": token}, caller))[0] == 403
    assert (await leader.call("POST", UNWRAP, {"token": powerless}))[0] == 400
    await leader.done("POST", "auth/token/lookup", {"token": powerless})
    assert (await leader.done("POST", UNWRAP, {"token": token + "\n"}))["data"] == SECRET


async def test_wrap_info_has_the_accessor_of_the_wrapped_credential(leader: Any) -> None:
    info = (await leader.done("POST", "auth/token/create", {"ttl": 60}, wrap=60))["wrap_info"]
    assert (await leader.done("POST", UNWRAP, None, info["token"]))["auth"]["accessor"] == info["wrapped_accessor"]
    await leader.done("POST", "sys/auth/approle", {"type": "approle"})
    await leader.done("POST", "auth/approle/role/a")
    info = (await leader.done("POST", "auth/approle/role/a/secret-id", wrap=60))["wrap_info"]
    assert (await leader.done("POST", UNWRAP, None, info["token"]))["data"]["secret_id_accessor"] == info[
        "wrapped_accessor"
    ]


async def test_a_response_too_large_to_wrap_is_refused(leader: Any) -> None:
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
async def test_policies_can_require_wrapping(leader: Any, rules: list[str], allowed: list[int]) -> None:
    token = await leader.token_with(
        "".join(f'path "sys/mounts" {{\ncapabilities = ["read"]\n{rule}\n}}\n' for rule in rules)
    )
    assert [
        ttl for ttl in (0, 5, 10, 20, 99) if (await leader.call("GET", "sys/mounts", None, token, wrap=ttl))[0] == 200
    ] == allowed


async def test_a_wrapped_response_is_revoked_with_its_mount(leader: Any) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.done("POST", "kv/a", SECRET)
    token, other = (await leader.done("GET", "kv/a", wrap=60))["wrap_info"]["token"], await wrapped(leader)
    await leader.done("DELETE", "sys/mounts/kv")
    assert [(await leader.call("POST", UNWRAP, None, one))[0] for one in (token, other)] == [400, 200]


async def test_an_unauthenticated_client_cannot_request_wrapping(leader: Any) -> None:
    assert (await leader.call("GET", "sys/internal/ui/mounts", None, "", wrap=60))[0] == 400
    assert len(await leader.stored("sys/token/id/")) == 1


@pytest.mark.parametrize("way", [REWRAP, UNWRAP, "cubbyhole/response"])
async def test_a_rewrapped_response_is_revoked_with_its_mount(leader: Any, way: str) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.done("POST", "kv/a", SECRET)
    token = (await leader.done("GET", "kv/a", wrap=60))["wrap_info"]["token"]
    for _ in range(2):
        request = ("GET", way, None, token) if way.startswith("cubbyhole") else ("POST", way, {"token": token})
        token = (await leader.done(*request, wrap=60 * (way != REWRAP)))["wrap_info"]["token"]
    await leader.done("DELETE", "sys/mounts/kv")
    assert (await leader.call("POST", UNWRAP, None, token))[0] == 400
    assert len(await leader.stored("sys/token/id/")) == 1
