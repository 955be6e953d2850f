# SPDX-License-Identifier: Apache-2.0
"""Tests of the request pipeline: the checks before the body is read, auditing and the route table."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable
from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.core.pipeline import pipeline
from holdfast.core.request import AuthRequirement, BodyFormat, Outcome, Request, ServedBy
from holdfast.core.router import Route, Router
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response, StandbyError
from holdfast.storage.types import Unavailable


class Recorder:
    """An audit device that records every call."""

    def __init__(self) -> None:
        self.requests: list[str] = []
        self.responses: list[tuple[str, int, str]] = []
        self.broken = False

    async def request(self, request: Request) -> None:
        self.requests.append(request.path)

    async def response(self, request: Request, outcome: Outcome) -> None:
        if self.broken:
            raise OSError("no space")
        name = request.client.entry.display_name if request.client else ""
        self.responses.append((request.path, outcome.status, name))


@pytest.fixture
def recorder(dev: Any) -> Recorder:
    found = Recorder()
    dev.pipeline.audit.devices.append(found)
    return found


async def test_every_request_is_audited_once_with_its_outcome(dev: Any, recorder: Recorder) -> None:
    for method, path, body, token in (
        ("POST", "secret/data/a", {"data": {"x": 1}}, None),
        ("GET", "secret/data/none", None, None),
        ("GET", "nowhere/x", None, None),
        ("GET", "secret/data/a", None, "s.unknown"),
        ("PUT", "sys/policies/acl/root", {"policy": "x"}, None),
        ("GET", "sys/seal-status", None, ""),
        ("DELETE", "sys/key-status", None, None),
    ):
        await dev.call(method, path, body, token)
    assert recorder.responses == [  # except the status endpoints, which need no token in any state
        ("secret/data/a", 200, "root"),
        ("secret/data/none", 404, "root"),
        ("nowhere/x", 404, "root"),
        ("secret/data/a", 403, ""),
        ("sys/policies/acl/root", 400, "root"),
        ("sys/key-status", 405, "root"),
    ]
    # A request that is denied by the token check or the ACL gets no request entry.
    assert recorder.requests == [path for path, status, _ in recorder.responses if status != 403]


async def test_a_request_denied_by_policy_is_audited_with_its_caller(dev: Any, recorder: Recorder) -> None:
    token = await limited(dev)
    assert (await dev.call("GET", "sys/mounts", token=token))[0] == 403
    assert recorder.responses[-1] == ("sys/mounts", 403, "token")


async def limited(dev: Any) -> str:
    _, body = await dev.call("POST", "auth/token/create", {"policies": ["default"]})
    return str(body["auth"]["client_token"])


async def test_a_request_served_by_another_server_is_not_audited_locally(leader: Any, recorder_of: Any) -> None:
    recorder = recorder_of(leader)
    leader.cluster.world.elect(None)
    with pytest.raises(StandbyError):
        await leader.pipeline.run(Request(Operation.READ, "sys/mounts", {}, leader.token))
    assert recorder.responses == []


@pytest.fixture
def recorder_of() -> Any:
    def add(node: Any) -> Recorder:
        found = Recorder()
        node.pipeline.audit.devices.append(found)
        return found

    return add


async def test_a_request_fails_if_it_cannot_be_audited(dev: Any, recorder: Recorder) -> None:
    await dev.call("POST", "secret/data/a", {"data": {"x": 1}})
    recorder.broken = True
    status, body = await dev.call("GET", "secret/data/a")
    assert (status, body["errors"][0].partition(",")[0]) == (500, "an audit device failed")
    assert (await dev.call("GET", "secret/data/a", token="s.unknown"))[0] == 500


async def test_a_download_that_cannot_be_audited_is_closed(dev: Any, recorder: Recorder) -> None:
    class Stream:
        closed = False

        def __aiter__(self) -> AsyncIterator[bytes]:
            return self

        async def __anext__(self) -> bytes:
            raise AssertionError("nothing may be sent")

        async def aclose(self) -> None:
            self.closed = True

    stream, recorder.broken = Stream(), True

    async def handler(core: Any, request: Request) -> Response:
        return Response(stream=stream)

    rows = (Route("sys/file", {Operation.READ: handler}, "A file.", form=BodyFormat.STREAM),)
    dev.pipeline.router = Router(rows, dev.pipeline.router.mounts)
    with pytest.raises(ApiError):
        await dev.pipeline.run(Request(Operation.READ, "sys/file", {}, dev.token))
    assert stream.closed


# -- checks before the body


async def refused(work: Awaitable[Any]) -> int:
    """Return the status of the error that `work` raises, or 0 if it succeeds."""
    try:
        await work
    except ApiError as error:
        return error.status
    return 0


@pytest.mark.parametrize(
    ("operation", "path", "token", "status"),
    [
        (Operation.UPDATE, "secret/data/a", "", 403),
        (Operation.UPDATE, "secret/data/a", "s.no", 403),
        (Operation.UPDATE, "sys/nothing", "", 403),
        (Operation.UPDATE, "secret/../a", "root", 400),
        (Operation.UPDATE, "secret/a/", "root", 400),
        (None, "secret/data/a", "root", 405),
        (Operation.DELETE, "sys/unseal", "", 405),
        (Operation.UPDATE, "secret/data/a", "root", 0),
        (Operation.UPDATE, "sys/unseal", "", 0),
        (Operation.READ, "sys/internal/ui/mounts", "", 0),
        (Operation.READ, "sys/internal/ui/mounts", "s.no", 403),
        (Operation.READ, "sys/internal/ui/mounts/secret/", "", 403),
    ],
)
async def test_requests_refused_before_the_body_is_read(
    dev: Any, operation: Operation | None, path: str, token: str, status: int
) -> None:
    request = Request(operation, path, {}, dev.token if token == "root" else token)
    assert await refused(dev.pipeline.head(request)) == status


async def test_a_sealed_server_refuses_before_it_checks_the_token(new_node: Any) -> None:
    node = new_node("raft1")
    for token in ("", "s.any"):
        with pytest.raises(ApiError) as found:
            await node.pipeline.head(Request(Operation.READ, "secret/a", {}, token))
        assert found.value.status == 503


@pytest.mark.parametrize(("rounds", "status"), [(0, 307), (2, 307), (10**9, 503)])
async def test_a_standby_waits_for_a_state_that_is_being_replaced(
    leader: Any, monkeypatch: pytest.MonkeyPatch, rounds: int, status: int
) -> None:
    """The token cannot be looked up during the replacement, so the request is neither denied nor admitted yet."""
    leader.cluster.world.elect(None)
    tokens, left = leader.core.unsealed_state.tokens, rounds
    known = tokens.use
    replacing = Unavailable("the data is being replaced by a snapshot: try again in a moment")

    async def use(token: str, address: str, *, count: bool = True) -> Any:
        if left or not rounds:
            raise replacing
        return await known(token, address, count=count)

    async def barrier() -> None:
        nonlocal left, rounds
        rounds = rounds or 1
        if left:
            left -= 1
            raise replacing

    monkeypatch.setattr(tokens, "use", use)
    monkeypatch.setattr(leader.cluster, "standby_read_barrier", barrier)
    monkeypatch.setattr(pipeline, "_REPLACEMENT_WAIT_S", 0.2 if status == 503 else 60)
    assert (await leader.call("GET", "secret/data/x"))[0] == status
    if status == 307:
        assert (await leader.call("GET", "secret/data/x", token="s.unknown"))[0] == 403


async def test_data_is_decoded_only_for_a_valid_token(dev: Any) -> None:
    decoded: list[str] = []

    async def decode(request: Request) -> dict[str, Any]:
        decoded.append(request.token)
        return {"data": {}}

    for token in ("", "s.no", dev.token):
        await refused(dev.pipeline.run(Request(Operation.UPDATE, "secret/data/a", {}, token), decode))
    assert decoded == [dev.token]


# -- the route table


def test_every_route_has_a_unique_path_and_a_summary() -> None:
    routes = router().routes
    assert len({route.path for route in routes}) == len(routes)
    for route in routes:
        assert route.summary.endswith("."), route.path
        assert route.help().startswith(route.path)
        assert len({item.name for item in route.parameters}) == len(route.parameters), route.path
        assert route.token is not AuthRequirement.NONE or route.limit or route.served_by is ServedBy.HERE, route.path


def test_routes_are_found_by_their_paths() -> None:
    table = router()
    for path, pattern, params in (
        ("sys/mounts", "sys/mounts", {}),
        ("sys/mounts/", "sys/mounts", {}),
        ("sys/mounts/a/b/tune", "sys/mounts/*path/tune", {"path": "a/b"}),
        ("sys/mounts/a/b", "sys/mounts/*path", {"path": "a/b"}),
        ("sys/policies/acl/ops", "sys/policies/acl/*name", {"name": "ops"}),
        ("sys/policies/acl/a/b", "sys/policies/acl/*name", {"name": "a/b"}),
        ("sys/policies/egp", "sys/*path", {"path": "policies/egp"}),
        ("auth/token/nothing", "auth/token/*path", {"path": "nothing"}),
        ("auth/other/login", "auth/*path", {"path": "other/login"}),
        ("secret/data/sys/mounts", "*path", {}),
        ("system", "*path", {}),
    ):
        route, found = table.find(path)
        assert (route.path, dict(found)) == (pattern, params)


async def test_help_comes_from_the_route(dev: Any) -> None:
    request = Request(Operation.HELP, "sys/policies/acl/any", {}, dev.token)
    response = await dev.pipeline.run(request)
    assert response.bare
    assert "Read, write or delete a policy." in response.data["help"]
    assert "policy (string): The rules" in response.data["help"]
    with pytest.raises(ApiError) as found:
        await dev.pipeline.run(Request(Operation.HELP, "sys/policies/acl/any", {}, ""))
    assert found.value.status == 403


async def test_help_lists_the_operations_that_need_sudo_or_no_policy(dev: Any) -> None:
    for path, expected in {
        "sys/policies/acl/any": ([], []),
        "sys/audit": (["read"], []),
        "auth/token/accessors": (["list"], []),
        "sys/seal-status": ([], ["read"]),
        "sys/wrapping/rewrap": ([], []),
    }.items():
        response = await dev.pipeline.run(Request(Operation.HELP, path, {}, dev.token))
        assert (response.data["needs_sudo"], response.data["needs_no_policy"]) == expected, path


async def test_help_lists_the_capabilities_that_a_path_uses(dev: Any) -> None:
    for path, expected in {
        "auth/token/create": ["update"],
        "sys/policies/acl/any/": ["delete", "list", "read", "update"],
        "sys/health": ["read"],
        "secret/data/a": ["create", "delete", "patch", "read", "update"],
        "secret/data/a/": [],
        "secret/metadata/a/": ["list", "scan"],
        "secret/unknown": [],
        "sys/unknown": [],
        "nowhere/a": [],
    }.items():
        response = await dev.pipeline.run(Request(Operation.HELP, path, {}, dev.token))
        assert response.data["capabilities"] == expected, path


async def test_one_route_makes_an_endpoint(dev: Any) -> None:
    """A new endpoint needs only a handler and a route. Limits, token and ACL checks, sudo and help follow."""

    async def greet(core: Any, request: Request) -> Response:
        return Response({"hello": request.params["who"], "age": request.data.get("age")})

    row = Route(
        "sys/greet/:who",
        {Operation.UPDATE: greet},
        "Greet.",
        sudo=frozenset({Operation.UPDATE}),
        parameters=(Parameter("age", "int", "How old."),),
    )
    dev.pipeline.router = Router((row,), dev.pipeline.router.mounts)
    response = await dev.pipeline.run(Request(Operation.UPDATE, "sys/greet/ann", {"age": 5}, dev.token))
    assert response.data == {"hello": "ann", "age": 5}
    with pytest.raises(ApiError) as found:
        await dev.pipeline.run(Request(Operation.UPDATE, "sys/greet/ann", {}, await limited_before(dev)))
    assert found.value.status == 403


async def limited_before(dev: Any) -> str:
    table, dev.pipeline.router = dev.pipeline.router, router()
    try:
        return await limited(dev)
    finally:
        dev.pipeline.router = table
