# SPDX-License-Identifier: Apache-2.0
"""Tests of standby reads: the requests that a standby serves, their freshness, and those left to the leader."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest

from holdfast.core.request import Request
from holdfast.logical.response import Operation, StandbyError
from holdfast.storage.types import Event, NotLeader


@pytest.fixture
async def standby(leader: Any, new_node: Callable[..., Any]) -> AsyncIterator[Any]:
    """Provide an unsealed server that follows `leader`."""
    node = new_node("raft2")
    await leader.cluster.add_server("raft2", "raft2.test:8201", False)
    await leader.cluster.promote("raft2")
    node.cluster._enter(leader.cluster.world, leader.cluster.identity)
    node.cluster.answers = True
    await node.core.start()
    node.keys, node.token = leader.keys, leader.token
    await node.unseal()
    assert not node.core.is_active()
    yield node
    await node.core.shutdown()


async def token(leader: Any, **fields: Any) -> str:
    _, body = await leader.call("POST", "auth/token/create", {"policies": ["readers"], **fields})
    return str(body["auth"]["client_token"])


async def test_a_standby_sees_the_latest_writes(leader: Any, standby: Any) -> None:
    assert (await standby.call("GET", "kv/a"))[0] == 404
    for number in range(3):
        assert (await leader.call("POST", "sys/mounts/kv", {"type": "kv"}))[0] == 204
        assert (await leader.call("POST", "kv/a", {"v": number}))[0] == 204
        assert (await standby.call("GET", "kv/a"))[1]["data"] == {"v": number}
        assert (await standby.call("LIST", "kv/"))[1]["data"] == {"keys": ["a"]}
        assert (await leader.call("DELETE", "sys/mounts/kv"))[0] == 204
        assert (await standby.call("GET", "kv/a"))[0] == 404


async def test_a_standby_checks_current_tokens_and_policies(leader: Any, standby: Any) -> None:
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.call("POST", "kv/a", {"v": 1})
    reader = await token(leader)
    assert (await standby.call("GET", "kv/a", token=reader))[0] == 403
    await leader.call("POST", "sys/policies/acl/readers", {"policy": 'path "kv/*" { capabilities = ["read"] }'})
    assert (await standby.call("GET", "kv/a", token=reader))[0] == 200
    assert (await standby.call("LIST", "kv/", token=reader))[0] == 403
    await leader.call("DELETE", "sys/policies/acl/readers")
    assert (await standby.call("GET", "kv/a", token=reader))[0] == 403
    await leader.call("POST", "sys/policies/acl/readers", {"policy": 'path "kv/*" { capabilities = ["read"] }'})
    assert (await standby.call("GET", "kv/a", token=reader))[0] == 200
    await leader.call("POST", "auth/token/revoke", {"token": reader})
    assert (await standby.call("GET", "kv/a", token=reader))[0] == 403


async def test_requests_that_a_standby_leaves_to_the_leader(leader: Any, standby: Any) -> None:
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.call("POST", "kv/a", {"v": 1})
    counted = await token(leader, policies=["root"], num_uses=3)
    for method, path, who in (
        ("POST", "kv/a", None),
        ("DELETE", "kv/a", None),
        ("GET", "cubbyhole/a", None),
        ("GET", "sys/mounts", None),
        ("GET", "kv/a", counted),
    ):
        assert (await standby.call(method, path, {"v": 2}, token=who))[0] == 307, path
    # from a server that mistakes it for the leader
    forwarded = Request(Operation.READ, "kv/a", {}, leader.token, forwarded=True)
    with pytest.raises(StandbyError):
        await standby.pipeline.run(forwarded)
    standby.cluster.answers = False  # the leader runs an earlier version
    assert (await standby.call("GET", "kv/a"))[0] == 307
    standby.cluster.answers = True
    assert (await standby.call("GET", "kv/a"))[0] == 200
    standby.cluster.behind = 2.0  # its clock lags, which affects token expiry
    assert (await standby.call("GET", "kv/a"))[0] == 307
    standby.cluster.behind = 0.5
    assert (await standby.call("GET", "kv/a"))[0] == 200
    leader.cluster.world.elect(None)
    with pytest.raises(NotLeader):
        await standby.cluster.standby_read_barrier()
    assert (await standby.call("GET", "kv/a"))[0] == 307


async def test_a_standby_serves_reads_after_a_restore(leader: Any, standby: Any) -> None:
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.call("POST", "kv/a", {"v": 1})
    assert (await standby.call("GET", "kv/a"))[0] == 200
    standby.cluster.emit(Event.STATE_REPLACED)
    assert (await standby.call("GET", "kv/a"))[1]["data"] == {"v": 1}


async def test_mounts_that_keep_changing_are_left_to_the_leader(
    leader: Any, standby: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.call("POST", "kv/a", {"v": 1})
    changes = iter(range(1000))
    with monkeypatch.context() as patch:
        patch.setattr(type(standby.cluster), "revision", property(lambda _self: next(changes)))
        assert (await standby.call("GET", "kv/a"))[0] == 307
    assert (await standby.call("GET", "kv/a"))[0] == 200
