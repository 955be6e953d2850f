# SPDX-License-Identifier: Apache-2.0
"""Proof that a new secrets engine needs only one class, like `Counter` below, and one line in the registry."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest

from holdfast.core.lifecycle import unsealed
from holdfast.core.request import Request
from holdfast.engines.registry import ENGINES
from holdfast.framework.backend import BackendType
from holdfast.framework.routes import DELETE, READ, UPDATE, MountRequest, MountRoute, Routes
from holdfast.framework.view import View
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response
from holdfast.logical.ttl import TtlLimits
from holdfast.storage.types import ABSENT
from tests.polling import eventually


class Counter(BackendType):
    """An engine that counts the updates of each name and deletes the counts in the background."""

    kind = "counter"
    step = 1

    @classmethod
    def parse(cls, name: str, options: Mapping[str, str]) -> dict[str, str]:
        if not options.get("step", "1").isdigit():
            raise ApiError(400, "step must be a number")
        return dict(options)

    @classmethod
    def open(cls, options: Mapping[str, str], view: View, limits: TtlLimits) -> BackendType:
        counter = cls(view, limits)
        counter.step = int(options.get("step", "1"))
        return counter

    async def periodic(self) -> None:
        await self._view.transaction({}, {}, await self._view.list(""))

    async def _exists(self, request: MountRequest) -> bool:
        return await self._view.get(request.params["name"]) is not None

    async def _read(self, request: MountRequest) -> Response | None:
        item = await self._view.get(request.params["name"])
        return None if item is None else Response({"count": int(item.value)})

    async def _count(self, request: MountRequest) -> Response:
        name = request.params["name"]
        item = await self._view.get(name)
        count = (int(item.value) if item else 0) + self.step
        await self._view.transaction({name: item.version if item else ABSENT}, {name: str(count).encode()})
        return Response({"count": count})

    async def _forget(self, request: MountRequest) -> None:
        await self._view.transaction({}, {}, [request.params["name"]])

    routes = Routes(
        MountRoute(
            ":name",
            {READ: _read, UPDATE: _count, DELETE: _forget},
            "A counter.",
            exists=_exists,
            sudo=frozenset({DELETE}),
            parameters=(Parameter("why", help="A reason.", longest=10),),
        )
    )


async def test_one_file_and_one_line_make_an_engine(dev: Any, restart: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(ENGINES, "counter", Counter)
    status, body = await dev.call("POST", "sys/mounts/hits", {"type": "counter", "options": {"step": "x"}})
    assert (status, body["errors"]) == (400, ["step must be a number"])
    assert (await dev.call("POST", "sys/mounts/hits", {"type": "counter", "options": {"step": "2"}}))[0] == 204
    policy = 'path "hits/a" { capabilities = ["create"] }'
    await dev.call("PUT", "sys/policies/acl/once", {"policy": policy})
    _, body = await dev.call("POST", "auth/token/create", {"policies": ["once"]})
    once = body["auth"]["client_token"]
    assert (await dev.call("POST", "hits/a", {}, once))[1]["data"] == {"count": 2}
    assert (await dev.call("POST", "hits/a", {}, once))[0] == 403  # it would be an update now
    again = await restart(dev)
    await again.unseal(dev.keys)
    assert (await again.call("GET", "hits/a"))[1]["data"] == {"count": 2}
    assert (await again.call("DELETE", "sys/mounts/hits"))[0] == 204
    assert (await again.call("GET", "hits/a"))[0] == 404
    await again.core.shutdown()
    status, body = await dev.call("POST", "sys/mounts/y", {"type": "nothing"})
    assert body["errors"] == [
        "plugin not found in the catalog: nothing; this server has: counter, kv, pki, ssh, transit"
    ]


@pytest.fixture
async def hits(dev: Any, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setitem(ENGINES, "counter", Counter)
    assert (await dev.call("POST", "sys/mounts/hits", {"type": "counter"}))[0] == 204
    return dev


async def test_the_route_provides_parameter_validation(hits: Any) -> None:
    assert (await hits.call("POST", "hits/a", {"why": "x", "how": 1}))[1]["warnings"] == [
        "Endpoint ignored these unrecognized parameters: [how]"
    ]
    status, body = await hits.call("POST", "hits/a", {"why": "x" * 40_000})
    assert (status, body["errors"]) == (400, ["why is too long: it may have 10 characters"])
    assert (await hits.call("PATCH", "hits/a"))[0] == 405
    assert (await hits.call("GET", "hits/a/b"))[0] == 404
    answer = await hits.pipeline.run(Request(Operation.HELP, "hits/a", token=hits.token))
    assert answer.data["help"] == (
        "hits/:name\n\nA counter.\n\nOperations: delete, read, update\nNeeds sudo: delete\n\nParameters:\n"
        "  why (string): A reason.\n"
    )
    for capabilities, status in (('"delete"', 403), ('"delete", "sudo"', 204)):
        await hits.call("PUT", "sys/policies/acl/p", {"policy": f'path "hits/*" {{ capabilities = [{capabilities}] }}'})
        _, body = await hits.call("POST", "auth/token/create", {"policies": ["p"]})
        assert (await hits.call("DELETE", "hits/a", token=body["auth"]["client_token"]))[0] == status


async def test_the_leader_runs_the_background_work_of_an_engine(hits: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await hits.call("POST", "hits/a", {})
    monkeypatch.setattr(unsealed, "_RETRY_DELAY_S", 0)
    hits.core.unsealed().start()

    async def is_deleted() -> bool:
        return (await hits.call("GET", "hits/a"))[0] == 404

    await eventually(is_deleted)
