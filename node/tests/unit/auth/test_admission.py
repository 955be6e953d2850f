# SPDX-License-Identifier: Apache-2.0
"""The same tables of logins and renewals for every auth method."""

from __future__ import annotations

from typing import Any, NamedTuple

import pytest

from holdfast.remote.service import Service
from tests.cert_logins import PLAIN, ROOT
from tests.providers import Key

KEY = Key()
SIGNED = {"role": "web", "jwt": KEY.sign({"sub": "web", "nbf": 1, "exp": 2**40})}
INSIDE = "10.0.0.1"
OUTSIDE = "192.0.2.1"


class Method(NamedTuple):
    """An auth method with one role or user, and a login that it accepts."""

    role: dict[str, Any]
    credentials: dict[str, Any]
    config: dict[str, Any] | None = None
    role_path: str = "role/web"
    login_path: str = "login"


METHODS = {
    "approle": Method({"role_id": "web"}, {"role_id": "web", "secret_id": "secret"}),
    "cert": Method({"certificate": ROOT.pem}, {}, role_path="certs/web"),
    "jwt": Method(
        {"role_type": "jwt", "user_claim": "sub", "bound_subject": "web"}, SIGNED, {"jwt_validation_pubkeys": [KEY.pem]}
    ),
    "kubernetes": Method(
        {"bound_service_account_names": "web", "bound_service_account_namespaces": "shop"},
        SIGNED,
        {"kubernetes_host": "http://127.0.0.1:1"},
    ),
    "userpass": Method({"password": "secret"}, {"password": "secret"}, role_path="users/web", login_path="login/web"),
}


class Client:
    """A client of the auth method at auth/m."""

    def __init__(self, node: Any, name: str) -> None:
        self.node = node
        self.name = name
        self.method = METHODS[name]
        self.role_path = f"auth/m/{self.method.role_path}"

    async def change_role(self, **settings: Any) -> None:
        await self.node.done("POST", self.role_path, settings)

    async def log_in(self, address: str = INSIDE, **changes: str) -> Any:
        return await self._send(f"m/{self.method.login_path}", self.method.credentials | changes, "", address)

    async def renewals(self, auth: Any) -> list[bool]:
        """Return whether a token is renewed by itself, by its value and by its accessor."""
        requests = [
            ("token/renew-self", {}, auth["client_token"]),
            ("token/renew", {"token": auth["client_token"]}, self.node.token),
            ("token/renew-accessor", {"accessor": auth["accessor"]}, self.node.token),
        ]
        return [bool(await self._send(*request)) for request in requests]

    async def _send(self, path: str, body: Any, token: str, address: str = INSIDE) -> Any:
        status, response = await self.node.call("POST", f"auth/{path}", body, token, address=address, chain=[PLAIN.der])
        assert status in (200, 400, 403), response
        return response.get("auth")


@pytest.fixture(params=METHODS)
async def client(dev: Any, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Client:
    async def review(*_: Any) -> tuple[int, Any]:
        user = {"username": "system:serviceaccount:shop:web", "uid": "1"}
        return 201, {"status": {"authenticated": True, "user": user}}

    monkeypatch.setattr(Service, "call", review)
    client = Client(dev, request.param)
    await dev.done("POST", "sys/auth/m", {"type": client.name})
    if client.method.config:
        await dev.done("POST", "auth/m/config", client.method.config)
    await client.change_role(**client.method.role, token_policies="a,b", token_ttl=100)
    if client.name == "approle":
        await dev.done("POST", f"{client.role_path}/custom-secret-id", {"secret_id": "secret"})
    return client


async def test_which_logins_a_role_admits(client: Client) -> None:
    for field in client.method.credentials:
        for value in ("", "unknown"):
            assert not await client.log_in(INSIDE, **{field: value}), (field, value)

    networks = "secret_id_bound_cidrs" if client.name == "approle" else "token_bound_cidrs"
    bound = {networks: ["10.0.0.0/8"]}
    cases: list[tuple[dict[str, Any], str, bool]] = [
        ({}, "", True),
        (bound, INSIDE, True),
        (bound, OUTSIDE, False),
        (bound, "", False),
        ({"token_strictly_bind_ip": True}, OUTSIDE, True),
        ({"token_strictly_bind_ip": True}, "", False),
        ({"token_policies": "a,Root"}, INSIDE, False),
        ({"token_policies": "response-wrapping"}, INSIDE, False),
    ]
    for settings, address, is_admitted in cases:
        await client.change_role(**{networks: [], "token_strictly_bind_ip": False, **settings})
        assert bool(await client.log_in(address)) == is_admitted, (settings, address)


async def test_what_prevents_a_renewal(client: Client, clocks: Any) -> None:
    expired = await client.log_in()
    clocks.passed += 101
    revoked = await client.log_in()
    await client.node.done("POST", "auth/token/revoke", {"token": revoked["client_token"]})
    for auth in (expired, revoked):
        assert not any(await client.renewals(auth))

    auth = await client.log_in()
    ignores_policies = client.name not in ("cert", "userpass")  # As in OpenBao.
    for policies, renews in (("a", ignores_policies), ("a,b,c", ignores_policies), ("B,a,default", True)):
        await client.change_role(token_policies=policies)
        assert await client.renewals(auth) == [renews] * 3, policies

    await client.node.done("DELETE", client.role_path)
    assert not any(await client.renewals(auth))
    assert not await client.log_in()


async def test_a_disabled_entity_is_not_admitted(client: Client) -> None:
    auth = await client.log_in()
    for is_admitted in (False, True):
        await client.node.done("POST", f"identity/entity/id/{auth['entity_id']}", {"disabled": not is_admitted})
        assert bool(await client.log_in()) == is_admitted
        assert (await client.renewals(auth))[0] == is_admitted
