# SPDX-License-Identifier: Apache-2.0
"""AppRole behaviour that recordings cannot show: expiry, client addresses, concurrency and storage cleanup."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from holdfast.auth.approle.store import AppRoleStore
from holdfast.auth.token.entry import TokenEntry
from holdfast.storage.types import NotLeader, Unavailable
from tests.stores import BACKENDS

ROLE, LOGIN = "auth/approle/role/web", "auth/approle/login"


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    return request.param


@pytest.fixture
async def node(leader: Any) -> Any:
    await leader.done(
        "POST", "sys/auth/approle", {"type": "approle", "config": {"user_lockout_config": {"lockout_disable": True}}}
    )
    await leader.done("POST", ROLE, {"role_id": "web"})
    return leader


async def credentials(node: Any, **fields: Any) -> dict[str, str]:
    return {"role_id": "web", "secret_id": (await node.done("POST", ROLE + "/secret-id", fields))["data"]["secret_id"]}


async def token_of(node: Any, address: str = "127.0.0.1", **fields: Any) -> str:
    return str(
        (await node.done("POST", LOGIN, await credentials(node, **fields), "", address=address))["auth"]["client_token"]
    )


async def secret_keys(node: Any) -> int:
    return sum("/secret_id" in key or "/accessor" in key for key in await node.stored("auth/"))


async def test_concurrent_logins_do_not_exceed_the_use_count(node: Any) -> None:
    body = await credentials(node, num_uses=3)
    answers = await asyncio.gather(*(node.call("POST", LOGIN, body, "") for _ in range(20)))
    assert sorted(status for status, _ in answers) == [200] * 3 + [400] * 17
    assert await secret_keys(node) == 0


async def test_only_one_of_several_concurrent_roles_gets_a_role_id(node: Any) -> None:
    answers = await asyncio.gather(*(node.call("POST", f"{ROLE}{n}", {"role_id": "same"}) for n in range(4)))
    assert sorted(status for status, _ in answers) == [204, 400, 400, 400]


async def test_a_new_role_id_invalidates_the_old_one(node: Any) -> None:
    body = await credentials(node)
    await node.done("POST", ROLE + "/role-id", {"role_id": "new\n"})
    assert (await node.call("POST", LOGIN, body, ""))[0] == 400
    await node.done("POST", LOGIN, {**body, "role_id": "new"}, "")
    assert sum("/role_id/" in key for key in await node.stored("auth/")) == 1


async def test_a_secret_id_expires_on_time_and_is_removed_later(node: Any, clocks: Any) -> None:
    ending, lasting = await credentials(node, ttl=600), await credentials(node)
    clocks.passed += 590
    await node.done("POST", LOGIN, ending, "")
    clocks.passed += 10
    assert (await node.call("POST", LOGIN, ending, ""))[0] == 400
    assert (await node.call("POST", ROLE + "/secret-id/lookup", ending))[0] == 204
    assert len((await node.done("LIST", ROLE + "/secret-id"))["data"]["keys"]) == 1
    assert await secret_keys(node) == 4
    await node.core.unsealed().mounts.periodic()
    assert await secret_keys(node) == 2
    await node.done("POST", LOGIN, lasting, "")


async def test_tidy_removes_nothing_after_a_clock_jump(node: Any, clocks: Any) -> None:
    body = await credentials(node, ttl=600)
    clocks.leapt = 86_400
    assert (await node.call("POST", "auth/approle/tidy/secret-id"))[0] == 202
    clocks.leapt = 0
    await node.done("POST", LOGIN, body, "")


async def test_a_custom_secret_id_can_be_reused_after_it_expires(node: Any, clocks: Any) -> None:
    await node.done("POST", ROLE + "/custom-secret-id", {"secret_id": "mine\r\n", "ttl": 5})
    clocks.passed += 5
    await node.done("POST", ROLE + "/custom-secret-id", {"secret_id": "mine"})
    await node.done("POST", LOGIN, {"role_id": "web", "secret_id": "mine\n"}, "")
    assert await secret_keys(node) == 2


async def test_deleting_a_role_deletes_its_secret_ids(node: Any) -> None:
    bodies = await asyncio.gather(*(credentials(node) for _ in range(250)))
    await node.done("DELETE", ROLE)
    assert [key.rpartition("/")[2] for key in await node.stored("auth/")] == ["salt"]
    await node.done("POST", ROLE, {"role_id": "web"})
    assert (await node.call("POST", LOGIN, bodies[0], ""))[0] == 400


async def test_tidy_cleans_up_after_an_interrupted_removal(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    async def away(*_: Any) -> None:
        raise Unavailable("away")

    body = await credentials(node)
    with monkeypatch.context() as patch:
        patch.setattr(AppRoleStore, "remove", away)
        assert (await node.call("DELETE", ROLE))[0] == 503
    await node.done("POST", ROLE, {"role_id": "web"})
    assert (await node.call("POST", LOGIN, body, ""))[0] == 400
    kept = await credentials(node)
    await node.done("POST", "auth/approle/tidy/secret-id")
    assert await secret_keys(node) == 2
    await node.done("POST", LOGIN, kept, "")


async def test_accessors_are_listed_page_by_page(node: Any) -> None:
    await asyncio.gather(*(credentials(node) for _ in range(5)))
    every = (await node.done("LIST", ROLE + "/secret-id"))["data"]["keys"]
    assert (await node.done("LIST", ROLE + "/secret-id", {"after": every[1], "limit": "2"}))["data"]["keys"] == every[
        2:4
    ]


async def test_an_accessor_counts_for_its_own_role_only(node: Any) -> None:
    made = (await node.done("POST", ROLE + "/secret-id"))["data"]
    await node.done("POST", ROLE + "2")
    body = {"secret_id_accessor": made["secret_id_accessor"]}
    assert (await node.call("POST", ROLE + "2/secret-id-accessor/lookup", body))[0] == 404
    assert (await node.call("POST", ROLE + "2/secret-id-accessor/destroy", body))[0] == 404
    assert await secret_keys(node) == 2


@pytest.mark.parametrize(
    ("role", "secret", "inside", "outside"),
    [
        ({"token_bound_cidrs": "10.0.0.0/8"}, {}, "10.9.9.9", "11.0.0.1"),
        ({"token_bound_cidrs": "10.0.0.0/8"}, {"token_bound_cidrs": "10.0.0.0/24"}, "::ffff:10.0.0.9", "10.9.9.9"),
        ({"token_bound_cidrs": "fd00::/8"}, {}, "fd00::1%eth0", "10.0.0.1"),
        ({"token_strictly_bind_ip": True}, {}, "10.0.0.1", "10.0.0.2"),
        ({"token_strictly_bind_ip": True}, {"token_bound_cidrs": "0.0.0.0/0"}, "10.0.0.1", "10.0.0.2"),
        ({"token_bound_cidrs": "::ffff:10.0.0.1"}, {}, "10.0.0.1", "10.0.0.2"),
        ({"token_bound_cidrs": "0.0.0.0/0"}, {}, "10.0.0.1", "unknown"),
    ],
)
async def test_cidr_binding_of_a_token_and_its_children(
    node: Any, role: Any, secret: Any, inside: str, outside: str
) -> None:
    await node.done(
        "PUT", "sys/policies/acl/parent", {"policy": 'path "auth/token/create" { capabilities = ["update"] }'}
    )
    await node.done("POST", ROLE, {**role, "token_policies": "parent"})
    token = await token_of(node, "10.0.0.1", **secret)
    child = (await node.done("POST", "auth/token/create", {}, token, address=inside))["auth"]["client_token"]
    for one in (token, child):
        assert (await node.call("GET", "auth/token/lookup-self", None, one, address=outside))[0] == 403
        await node.done("GET", "auth/token/lookup-self", None, one, address=inside)


async def test_a_request_from_outside_the_bound_cidrs_consumes_no_use(node: Any) -> None:
    await node.done("POST", ROLE, {"token_bound_cidrs": "10.0.0.1", "token_num_uses": 1})
    token = await token_of(node)
    assert (await node.call("GET", "auth/token/lookup-self", None, token))[0] == 403
    await node.done("GET", "auth/token/lookup-self", None, token, address="10.0.0.1")
    assert (await node.call("GET", "auth/token/lookup-self", None, token, address="10.0.0.1"))[0] == 403


def test_bound_cidrs_are_stored_only_if_they_are_set() -> None:
    entry = TokenEntry("a", "", [], "auth/approle/login", "approle", 0.0)
    assert b"bound_cidrs" not in entry.to_bytes()
    entry.bound_cidrs = ["10.0.0.1"]
    assert TokenEntry.from_bytes(entry.to_bytes()) == entry


async def test_login_checks_the_current_cidrs_of_the_role(node: Any) -> None:
    body = await credentials(node, cidr_list="10.0.0.0/8")
    await node.done("POST", ROLE, {"secret_id_bound_cidrs": "10.1.0.0/16"})
    assert (await node.call("POST", LOGIN, body, "", address="10.2.0.1"))[0] == 400
    await node.done("POST", LOGIN, body, "", address="10.1.0.1")


@pytest.mark.parametrize(
    ("role", "leases"),
    [
        ({}, [100, 100, 100, 30]),  # the mount's TTLs apply
        ({"token_ttl": 110, "token_max_ttl": 250}, [110, 110, 70, None]),
        ({"token_period": 100, "token_max_ttl": 150}, [100, 100, 100, 100]),
        ({"token_period": 100, "token_explicit_max_ttl": 200}, [100, 100, 20, None]),
    ],
)
async def test_renewals(node: Any, clocks: Any, role: Any, leases: list[int | None]) -> None:
    await node.done("POST", "sys/auth/approle/tune", {"default_lease_ttl": 100, "max_lease_ttl": 300})
    await node.done("POST", ROLE, role)
    auth = (await node.done("POST", LOGIN, await credentials(node), ""))["auth"]
    found = [auth["lease_duration"]]
    for _ in leases[1:]:
        clocks.passed += 90
        status, answer = await node.call("POST", "auth/token/renew-self", None, auth["client_token"])
        found.append(answer["auth"]["lease_duration"] if status == 200 else None)
    assert found == pytest.approx(leases, abs=5)


@pytest.mark.parametrize("spelled", ["admin", "Admin", "ADMIN"])
async def test_role_names_are_case_insensitive_in_policies(node: Any, spelled: str) -> None:
    await node.done("POST", "auth/approle/role/admin")
    token = await node.token_with(
        'path "auth/approle/role/+/secret-id" { capabilities = ["update"] }\n'
        'path "auth/approle/role/aDMin/secret-id" { capabilities = ["deny"] }\n'
        'path "auth/approle/role/Admin/role-id" { capabilities = ["read"] }'
    )
    path = f"auth/approle/role/{spelled}/"
    await node.done("POST", ROLE + "/secret-id", None, token)
    assert (await node.call("POST", path + "secret-id", None, token))[0] == 403
    await node.done("GET", path + "role-id", None, token)
    told = await node.done("POST", "sys/capabilities", {"token": token, "path": path + "secret-id"})
    assert told["capabilities"] == ["deny"]


async def test_create_is_not_update(node: Any) -> None:
    token = await node.token_with('path "auth/approle/role/*" { capabilities = ["create"] }')
    assert [(await node.call("POST", ROLE + name, None, token))[0] for name in ("", "2", "2")] == [403, 204, 403]


async def test_a_login_while_its_method_is_disabled_leaves_no_token(node: Any) -> None:
    body = await credentials(node)
    logins = [asyncio.create_task(node.call("POST", LOGIN, body, "")) for _ in range(5)]
    for turns in range(40):
        logins.append(asyncio.create_task(node.call("POST", LOGIN, body, "")))
        if turns == 20:
            disabling = asyncio.create_task(node.done("DELETE", "sys/auth/approle"))
        await asyncio.sleep(0)
    assert 200 in [status for status, _ in await asyncio.gather(*logins)]
    await disabling
    assert len(await node.stored("sys/token/id/")) == 1
    assert await node.stored("auth/") == {}


async def test_retiring_an_old_mount_keeps_the_tokens_of_its_successor(node: Any) -> None:
    opened = node.core.unsealed()
    earlier = opened.mounts.auth["approle/"].entry
    await node.done("DELETE", "sys/auth/approle")
    await node.done("POST", "sys/auth/approle", {"type": "approle"})
    await node.done("POST", ROLE, {"role_id": "web"})
    token = await token_of(node)
    wrapped = (await node.done("POST", ROLE + "/secret-id", wrap=60))["wrap_info"]["token"]
    await opened._retire(earlier)  # as a new leader does when it finds the unmount unfinished
    await node.done("POST", "sys/wrapping/unwrap", None, wrapped)
    await node.done("GET", "auth/token/lookup-self", None, token)


@pytest.mark.parametrize(
    ("path", "body", "text"),
    [
        ("", {"token_ttl": 5, "token_type": "batch", "period": 5}, "periodic tokens"),
        ("", {"token_ttl": 5, "token_policies": {"a": 1}}, "expected a list of strings"),
        ("", {"token_bound_cidrs": "10.0.0.0/255.0.0.0"}, "invalid CIDR address"),
        ("", {"token_bound_cidrs": ["10.0.0.1"] * 257}, "more than 256 networks"),
        ("", {"token_bound_cidrs": " "}, "invalid CIDR address"),
        ("", {"secret_id_bound_cidrs": "\n"}, "invalid CIDR address"),
        ("/secret-id", {"cidr_list": ","}, "invalid CIDR address"),
        ("/secret-id", {"metadata": "0"}, "failed to parse metadata"),
        ("", {"role_id": "x" * 4097}, "longer than maximum of 4096 bytes"),
        ("/bind-secret-id", {"bind_secret_id": False}, "at least one constraint"),
        ("/token-num-uses", {"token_num_uses": -1}, "cannot be negative"),
        ("/secret-id", {"metadata": '{"a": 1}'}, "failed to parse metadata"),
        ("/secret-id", {"metadata": "[" * 5000}, "failed to parse metadata"),
        ("/custom-secret-id", {"secret_id": " "}, "missing secret_id"),
    ],
)
async def test_bad_input_changes_nothing(node: Any, path: str, body: Any, text: str) -> None:
    before = await node.stored("auth/")
    status, answer = await node.call("POST", ROLE + path, body)
    assert (status, text in answer["errors"][0]) == (400, True), answer
    assert await node.stored("auth/") == before


async def test_a_use_and_its_token_are_one_commit(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """With two commits, a leader failure in between would consume the secret ID without issuing a token."""
    body, real = await credentials(node, num_uses=1), node.storage.transaction

    async def without_tokens(expected: Any, puts: Any, *more: Any) -> Any:
        if any(key.startswith("sys/token/") for key in puts):
            raise NotLeader("not leader")
        return await real(expected, puts, *more)

    with monkeypatch.context() as patch:
        patch.setattr(node.storage, "transaction", without_tokens)
        assert (await node.call("POST", LOGIN, body, ""))[0] == 307
    assert [(await node.call("POST", LOGIN, body, ""))[0] for _ in range(2)] == [200, 400]


async def test_disabling_a_method_does_not_succeed_while_its_tokens_work(
    node: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def away(*_: Any, **__: Any) -> None:
        raise Unavailable("away")

    tokens = await asyncio.gather(*(token_of(node) for _ in range(60)))
    with monkeypatch.context() as patch:
        patch.setattr(node.core.unsealed().tokens.revocations, "revoke_issued_by", away)
        assert (await node.call("DELETE", "sys/auth/approle"))[0] == 503
    await node.done("DELETE", "sys/auth/approle")
    assert len(await node.stored("sys/token/id/")) == 1
    assert {(await node.call("GET", "auth/token/lookup-self", None, token))[0] for token in tokens} == {403}


@pytest.mark.parametrize(
    ("part", "name"),
    [("policies", "token_policies"), ("policies", "policies"), ("token-bound-cidrs", "token_bound_cidrs")],
)
async def test_null_empties_a_list_at_its_own_path(node: Any, part: str, name: str) -> None:
    await node.done("POST", ROLE, {name: "10.0.0.0/8"})
    await node.done("POST", f"{ROLE}/{part}", {name: None})
    assert not (await node.done("GET", ROLE))["data"].get(name)
