# SPDX-License-Identifier: Apache-2.0
"""Each lifetime and use count of tokens and logins, on both sides of its boundary and where no other limit applies."""

from __future__ import annotations

from typing import Any

import pytest

pytestmark = pytest.mark.usefixtures("frozen_clocks")

MOUNT_LIMITS = {"default_lease_ttl": 1000, "max_lease_ttl": 5000}
ROLE = "auth/approle/role/app"


async def enable(node: Any, method: str) -> None:
    await node.done("POST", f"sys/auth/{method}", {"type": method, "config": MOUNT_LIMITS})


async def create_approle(node: Any, role: dict, secret_settings: dict) -> dict[str, str]:
    """Create a role and a secret ID, and return the credentials."""
    await enable(node, "approle")
    await node.done("POST", ROLE, {"role_id": "app", **role})
    secret = await node.done("POST", f"{ROLE}/secret-id", secret_settings)
    return {"role_id": "app", "secret_id": secret["data"]["secret_id"]}


async def new_token(node: Any, method: str, role: dict | None, body: dict) -> dict[str, Any]:
    """Return the `auth` of a new token. `role` has the settings of its role or user."""
    if method == "approle":
        path, body = "login", await create_approle(node, role, {})
    elif method == "userpass":
        path, body = "login/ada", {"password": "secret"}
        await enable(node, method)
        await node.done("POST", "auth/userpass/users/ada", body | role)
    else:
        path, body = "create", {"policies": ["default"], **body}
        await node.done("POST", "sys/auth/token/tune", MOUNT_LIMITS)
        if role is not None:
            path = "create/app"
            await node.done("POST", "auth/token/roles/app", role)
    return (await node.done("POST", f"auth/{method}/{path}", body))["auth"]


async def is_valid(node: Any, auth: dict) -> bool:
    status, _ = await node.call("GET", "auth/token/lookup-self", token=auth["client_token"])
    return status == 200


# The last two columns are the first TTL, and the TTL after the longest possible renewal at the age of 100 seconds.
TOKEN_LIFETIMES = [
    (None, {}, 1000, 4900),
    (None, {"ttl": 4999}, 4999, 4900),
    (None, {"ttl": 5001}, 5000, 4900),
    (None, {"explicit_max_ttl": 999}, 999, 899),
    (None, {"explicit_max_ttl": 1001}, 1000, 901),
    (None, {"explicit_max_ttl": 5001}, 1000, 4900),
    (None, {"period": 200, "ttl": 300}, 200, 200),
    (None, {"period": 5001}, 5000, 5000),
    (None, {"period": 200, "explicit_max_ttl": 299}, 200, 199),
    (None, {"policies": ["root"], "explicit_max_ttl": 300}, 300, 200),
    (None, {"policies": ["root"], "ttl": 5001}, 5000, 4900),
    ({"token_explicit_max_ttl": 300}, {}, 300, 200),
    ({"token_explicit_max_ttl": 300}, {"explicit_max_ttl": 301}, 300, 200),
    ({"token_explicit_max_ttl": 300}, {"explicit_max_ttl": 299}, 299, 199),
    ({"token_period": 300}, {}, 300, 300),
    ({"token_period": 300}, {"period": 301}, 300, 300),
    ({"token_period": 300}, {"period": 299}, 299, 299),
]
LOGIN_LIFETIMES = [
    ({}, {}, 1000, 4900),
    ({"token_ttl": 200}, {}, 200, 4900),
    ({"token_ttl": 5001}, {}, 5000, 4900),
    ({"token_max_ttl": 999}, {}, 999, 899),
    ({"token_max_ttl": 5001}, {}, 1000, 4900),
    ({"token_explicit_max_ttl": 999}, {}, 999, 899),
    ({"token_period": 200}, {}, 200, 200),
    ({"token_period": 200, "token_max_ttl": 199}, {}, 199, 199),
    ({"token_period": 200, "token_explicit_max_ttl": 299}, {}, 200, 199),
]


@pytest.mark.parametrize(
    ("method", "role", "body", "first_ttl", "renewed_ttl"),
    [
        *(("token", *row) for row in TOKEN_LIFETIMES),
        *(("approle", *row) for row in LOGIN_LIFETIMES),
        *(("userpass", *row) for row in LOGIN_LIFETIMES),
    ],
)
async def test_lifetime(
    leader: Any, frozen_clocks: Any, method: str, role: dict | None, body: dict, first_ttl: int, renewed_ttl: int
) -> None:
    auth = await new_token(leader, method, role, body)
    assert auth["lease_duration"] == first_ttl
    frozen_clocks.passed = 100
    lookup = await leader.done("GET", "auth/token/lookup-self", token=auth["client_token"])
    assert lookup["data"]["ttl"] == first_ttl - 100
    await leader.done("POST", "auth/token/renew-self", {"increment": 9000}, auth["client_token"])
    frozen_clocks.passed += renewed_ttl - 1
    assert await is_valid(leader, auth)
    frozen_clocks.passed += 1
    assert not await is_valid(leader, auth)


@pytest.mark.parametrize(
    ("method", "role", "body", "uses"),
    [
        ("token", None, {"num_uses": 1}, 1),
        ("token", {}, {"num_uses": 2}, 2),
        ("token", {"token_num_uses": 2}, {"num_uses": 0}, 2),
        ("token", {"token_num_uses": 2}, {"num_uses": 3}, 2),
        ("token", {"token_num_uses": 2}, {"num_uses": 1}, 1),
        ("approle", {"token_num_uses": 2}, {}, 2),
        ("userpass", {"token_num_uses": 2}, {}, 2),
    ],
)
async def test_uses_of_a_token(leader: Any, method: str, role: dict | None, body: dict, uses: int) -> None:
    auth = await new_token(leader, method, role, body)
    for _ in range(uses):
        assert await is_valid(leader, auth)
    assert not await is_valid(leader, auth)


@pytest.mark.parametrize(
    ("by_role", "by_request", "status"), [(True, True, 200), (True, False, 400), (False, True, 400)]
)
async def test_renewable(leader: Any, by_role: bool, by_request: bool, status: int) -> None:
    auth = await new_token(leader, "token", {"renewable": by_role}, {"renewable": by_request})
    assert (await leader.call("POST", "auth/token/renew-self", {}, auth["client_token"]))[0] == status


@pytest.mark.parametrize(
    ("parent", "child", "status"),
    [
        ({"policies": ["creator"]}, {}, 200),
        ({"policies": ["creator"], "num_uses": 9}, {}, 400),
        ({"policies": ["creator"]}, {"period": 100}, 400),
        ({"policies": ["creator"]}, {"no_parent": True}, 400),
        ({"policies": ["root"], "ttl": 100}, {"ttl": 100}, 200),
        ({"policies": ["root"], "ttl": 100}, {}, 400),
    ],
)
async def test_a_child_cannot_escape_the_limits_of_its_parent(
    leader: Any, parent: dict, child: dict, status: int
) -> None:
    policy = 'path "auth/token/create" { capabilities = ["update"] }'
    await leader.done("PUT", "sys/policies/acl/creator", {"policy": policy})
    auth = await new_token(leader, "token", None, parent)
    assert (await leader.call("POST", "auth/token/create", child, auth["client_token"]))[0] == status


@pytest.mark.parametrize(
    ("method", "role", "body"), [("token", None, {"ttl": 200}), ("approle", {"token_ttl": 200}, {})]
)
async def test_a_renewal_grants_the_first_ttl_by_default(
    leader: Any, method: str, role: dict | None, body: dict
) -> None:
    auth = await new_token(leader, method, role, body)
    renewal = await leader.done("POST", "auth/token/renew-self", {}, auth["client_token"])
    assert renewal["auth"]["lease_duration"] == 200


async def test_a_child_expires_with_its_parent(leader: Any, frozen_clocks: Any) -> None:
    parent = await new_token(leader, "token", None, {"policies": ["root"], "ttl": 100})
    child = await leader.done("POST", "auth/token/create", {"ttl": 200}, parent["client_token"])
    for age, valid in ((99, True), (100, False)):
        frozen_clocks.passed = age
        assert await is_valid(leader, child["auth"]) == valid


@pytest.mark.parametrize(
    ("role", "body", "lifetime"),
    [
        ({"secret_id_ttl": 100}, {}, 100),
        ({"secret_id_ttl": 100}, {"ttl": 99}, 99),
        ({}, {"ttl": 100}, 100),
        ({"secret_id_ttl": 5001}, {}, 5000),
    ],
)
async def test_lifetime_of_a_secret_id(leader: Any, frozen_clocks: Any, role: dict, body: dict, lifetime: int) -> None:
    credentials = await create_approle(leader, role, body)
    for age, status in ((lifetime - 1, 200), (lifetime, 400)):
        frozen_clocks.passed = age
        assert (await leader.call("POST", "auth/approle/login", credentials))[0] == status


@pytest.mark.parametrize(
    ("role", "body", "uses"),
    [({"secret_id_num_uses": 2}, {}, 2), ({"secret_id_num_uses": 2}, {"num_uses": 1}, 1), ({}, {"num_uses": 2}, 2)],
)
async def test_uses_of_a_secret_id(leader: Any, role: dict, body: dict, uses: int) -> None:
    credentials = await create_approle(leader, role, body)
    for _ in range(uses):
        await leader.done("POST", "auth/approle/login", credentials)
    assert (await leader.call("POST", "auth/approle/login", credentials))[0] == 400


@pytest.mark.parametrize(
    ("role", "path", "field", "accepted", "refused"),
    [
        ({"secret_id_ttl": 100}, f"{ROLE}/secret-id", "ttl", 100, 101),
        ({"secret_id_ttl": 100}, f"{ROLE}/secret-id", "ttl", 1, 0),
        ({"secret_id_num_uses": 2}, f"{ROLE}/secret-id", "num_uses", 2, 3),
        ({"secret_id_num_uses": 2}, f"{ROLE}/secret-id", "num_uses", 1, 0),
        ({}, f"{ROLE}/secret-id", "num_uses", 0, -1),
        ({"token_max_ttl": 100}, ROLE, "token_ttl", 100, 101),
        ({}, ROLE, "period", 5000, 5001),
        ({}, ROLE, "token_num_uses", 0, -1),
        ({}, ROLE, "secret_id_num_uses", 0, -1),
        ({}, "auth/token/create", "num_uses", 0, -1),
    ],
)
async def test_setting(leader: Any, role: dict, path: str, field: str, accepted: int, refused: int) -> None:
    await create_approle(leader, role, {})
    await leader.done("POST", path, {field: accepted})
    assert (await leader.call("POST", path, {field: refused}))[0] == 400
