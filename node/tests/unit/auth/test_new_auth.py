# SPDX-License-Identifier: Apache-2.0
"""Proof that a new auth method needs only one class, like `Door` below, and one line in the registry."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.auth.registry import AUTH
from holdfast.auth.types import Authentication, AuthMethod, AuthRequest, LoginResponse, TokenLifetime
from holdfast.core.request import Request
from holdfast.framework.routes import READ, UPDATE, MountRoute, Routes
from holdfast.logical.response import ApiError, Operation, Response
from holdfast.storage.types import ABSENT


class Door(AuthMethod):
    """An auth method that accepts a login with the password that was set for the name."""

    kind = "door"
    gives = Authentication(("ops",), lifetime=TokenLifetime(60))

    @classmethod
    def parse(cls, name: str, options: Mapping[str, str]) -> dict[str, str]:
        if set(options) - {"colour"}:
            raise ApiError(400, "a door has a colour only")
        return dict(options)

    async def _login(self, request: AuthRequest) -> Response:
        name = request.params["name"]
        item = await self._view.get(f"word/{name}")
        if item is None or item.value.decode() != request.data.get("word"):
            raise ApiError(400, "invalid name or word")
        return LoginResponse(who=replace(self.gives, name=name, metadata={"name": name}))

    async def _set(self, request: AuthRequest) -> None:
        key = "word/" + request.params["name"]
        await self._view.transaction({key: ABSENT}, {key: request.data["word"].encode()})

    async def _is_set(self, request: AuthRequest) -> Response | None:
        return None if await self._view.get("word/" + request.params["name"]) is None else Response({"set": True})

    routes = Routes(
        MountRoute("login/:name", {UPDATE: _login}, "Log in.", login=True, any_fields=True),
        MountRoute("word/:name", {READ: _is_set, UPDATE: _set}, "The word of a name.", any_fields=True),
    )


@pytest.fixture
async def door(dev: Any, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setitem(AUTH, "door", Door)
    assert (await dev.call("POST", "sys/auth/front", {"type": "door", "options": {"colour": "red"}}))[0] == 204
    return dev


async def test_a_login_returns_a_token_with_its_policies(door: Any) -> None:
    await door.call("PUT", "sys/policies/acl/ops", {"policy": 'path "secret/data/a" { capabilities = ["read"] }'})
    await door.call("POST", "secret/data/a", {"data": {"x": 1}})
    assert (await door.call("POST", "auth/front/word/ann", {"word": "open"}))[0] == 204
    assert (await door.call("GET", "auth/front/word/ann"))[1]["data"] == {"set": True}
    status, body = await door.call("POST", "auth/front/login/ann", {"word": "open"}, token="")
    assert status == 200
    auth = body["auth"]
    assert (auth["policies"], auth["orphan"], auth["metadata"]) == (["default", "ops"], True, {"name": "ann"})
    assert 0 < auth["lease_duration"] <= 60
    token = auth["client_token"]
    assert (await door.call("GET", "secret/data/a", token=token))[0] == 200
    assert (await door.call("GET", "secret/data/b", token=token))[0] == 403
    _, about = await door.call("GET", "auth/token/lookup-self", token=token)
    assert (about["data"]["path"], about["data"]["display_name"]) == ("auth/front/login/ann", "front-ann")


async def test_invalid_logins_are_refused(door: Any) -> None:
    await door.call("POST", "auth/front/word/ann", {"word": "open"})
    for body in ({}, {"word": "shut"}):
        status, answer = await door.call("POST", "auth/front/login/ann", body, token="")
        assert (status, answer["errors"]) == (400, ["invalid name or word"])
    assert (await door.call("GET", "auth/front/login/ann", token=""))[0] == 405
    for path in ("auth/front/word/ann", "auth/back/login/ann", "auth/front"):
        assert (await door.call("POST", path, {"word": "x"}, token=""))[0] == 403
    assert (await door.call("POST", "auth/back/login/ann", {}))[0] == 404
    refused: tuple[tuple[str, dict[str, Any], str], ...] = (
        ("sys/auth/front", {"type": "door"}, "path is already in use at front/"),
        ("sys/auth/x", {"type": "door", "options": {"size": "1"}}, "a door has a colour only"),
        (
            "sys/auth/x",
            {"type": "ldap"},
            "plugin not found in the catalog: ldap; this server has: "
            "approle, cert, door, jwt, kubernetes, oidc, userpass",
        ),
        ("sys/auth/x", {"type": "token"}, "token credential backend is not instantiable"),
        ("sys/auth/token", {"type": "door"}, 'cannot mount "token/"'),
    )
    for path, fields, text in refused:
        status, answer = await door.call("POST", path, fields)
        assert (status, answer["errors"]) == (400, [text])
    assert (await door.call("DELETE", "sys/auth/token"))[0] == 400


async def test_disabling_it_revokes_its_tokens_and_removes_its_data(door: Any) -> None:
    await door.call("POST", "auth/front/word/ann", {"word": "open"})
    tokens = []
    for _ in range(3):
        _, body = await door.call("POST", "auth/front/login/ann", {"word": "open"}, token="")
        tokens.append(body["auth"]["client_token"])
    _, kept = await door.call("POST", "auth/token/create", {"policies": ["default"]})
    assert "front/" in (await door.call("GET", "sys/auth"))[1]["data"]
    uuid = (await door.call("GET", "sys/auth/front"))[1]["data"]["uuid"]
    assert (await door.call("DELETE", "sys/auth/front"))[0] == 204
    for token in tokens:
        assert (await door.call("GET", "auth/token/lookup-self", token=token))[0] == 403
    assert (await door.call("GET", "auth/token/lookup-self", token=kept["auth"]["client_token"]))[0] == 200
    assert [key async for page in door.storage.scan(f"auth/{uuid}/") for key in page] == []
    assert (await door.call("POST", "auth/front/login/ann", {"word": "open"}))[0] == 404


async def test_the_method_survives_a_restart(door: Any, restart: Any) -> None:
    await door.call("POST", "auth/front/word/ann", {"word": "open"})
    again = await restart(door)
    await again.unseal(door.keys)
    status, _ = await again.call("POST", "auth/front/login/ann", {"word": "open"}, token="")
    assert status == 200
    await again.core.shutdown()


async def test_a_token_without_an_expiry_or_with_root_is_not_issued(door: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await door.call("POST", "auth/front/word/ann", {"word": "open"})
    monkeypatch.setattr(Door, "gives", Authentication(()))
    _, body = await door.call("POST", "auth/front/login/ann", {"word": "open"}, token="")
    assert body["auth"]["lease_duration"] == 768 * 3600
    monkeypatch.setattr(Door, "gives", Authentication(("Root",)))
    status, body = await door.call("POST", "auth/front/login/ann", {"word": "open"}, token="")
    assert (status, body["errors"]) == (400, ["auth methods cannot create root tokens"])


async def test_a_standby_that_becomes_leader_during_a_request_checks_the_token(
    leader: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A standby leaves the token check to the leader. If it becomes the leader before the body arrives, it must do the
    # check itself.
    monkeypatch.setitem(AUTH, "door", Door)
    assert (await leader.call("POST", "sys/auth/front", {"type": "door"}))[0] == 204
    for path, status in (("auth/front/word/eve", 403), ("auth/front/login/eve", 400)):
        request = Request(Operation.UPDATE, path, {"word": "mine"})
        leader.cluster.world.elect(None)
        await leader.pipeline.head(request)
        leader.cluster.world.elect(leader.cluster)
        with pytest.raises(ApiError) as refused:
            await leader.pipeline.run(request)
        assert refused.value.status == status
    assert (await leader.call("GET", "auth/front/word/eve"))[0] == 404


class Kiosk(Door):
    """A variant of `Door` in which the login path sets the password and so needs a token."""

    kind = "kiosk"
    routes = Routes(MountRoute("login/:name", {READ: Door._is_set, UPDATE: Door._set}, "The word of a name."))


@pytest.mark.parametrize(("late", "status"), [(False, 403), (True, 409)])
async def test_a_path_that_is_no_login_any_more_needs_a_token(
    door: Any, late: bool, status: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(AUTH, "kiosk", Kiosk)
    request = Request(Operation.UPDATE, "auth/front/login/eve", {"word": "mine"})

    async def change(*_: Any) -> None:
        door.pipeline.audit.devices.clear()
        assert (await door.call("DELETE", "sys/auth/front"))[0] == 204
        assert (await door.call("POST", "sys/auth/front", {"type": "kiosk"}))[0] == 204

    await door.pipeline.head(request)
    if late:  # after the token check, too
        door.pipeline.audit.devices.append(SimpleNamespace(request=change, response=_nothing))
    else:
        await change()
    with pytest.raises(ApiError) as refused:
        await door.pipeline.run(request)
    assert refused.value.status == status
    assert (await door.call("GET", "auth/front/login/eve"))[0] == 404


async def _nothing(*_: Any) -> None:
    pass
