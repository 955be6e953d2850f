# SPDX-License-Identifier: Apache-2.0
"""Standbys: forwarding, redirects, elections."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from typing import Any

import msgpack
import pytest

from holdfast.http.complexity import JsonLimits
from holdfast.logical.response import ApiError, Operation, Response, StandbyError
from holdfast.storage.types import Body, BufferedBody, Leader, NotLeader, OutcomeUnknown


@dataclass
class FakeCluster:
    """A fake cluster in which this node is a standby. `link` is the leader's handler."""

    node_id: str = "n2"
    known: Leader | None = field(default_factory=lambda: Leader("n1", "127.0.0.1:1", "http://leader:8200"))
    leads: bool = False
    link: Any = None
    sent: list[float | None] = field(default_factory=list)  # seconds that each request had left

    def is_leader(self) -> bool:
        return self.leads

    def leader(self) -> Leader | None:
        return self.known

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        self.sent.append(time_left)
        try:
            async with asyncio.timeout(time_left):
                answer: tuple[bytes, Body] = await self.link(head, body)
        except TimeoutError:
            raise OutcomeUnknown("it did not answer") from None
        return answer


LIMITS = (b"x-holdfast-limits", b"1000 1000000 1000")


def packed(method: str, target: str, headers: dict[bytes, bytes] | None = None) -> bytes:
    """Return the encoded head of a request that a standby with a limit of 1,000 bytes has forwarded."""
    data: bytes = msgpack.packb([method, target, [*(headers or {}).items(), LIMITS], "127.0.0.1"])
    return data


async def ask(node: Any, head: bytes, body: bytes = b"") -> tuple[int, bytes]:
    """Send a forwarded request to the leader `node` and return the status and body."""
    answer, pieces = await node.app.forwarded(head, BufferedBody(body))
    return msgpack.unpackb(answer)[0], b"".join([piece async for piece in pieces])


async def test_a_request_reaches_the_leader_unchanged(serve: Any) -> None:
    async with serve() as leader, serve(cluster=FakeCluster()) as standby:
        standby.context.cluster.link = leader.app.forwarded
        standby.core.answer = lambda request: StandbyError()
        leader.core.answer = lambda request: Response(data={"ok": 1})
        connection = await standby.connect()
        answer = await connection.ask("LIST", "/v1/secret/a%20b%3Fc%25?after=x", X_Vault_Token="tok")
        assert (answer.status, answer.json()["data"]) == (200, {"ok": 1})
        answer = await connection.ask("POST", "/v1/secret/x", {"k": "v"}, X_Vault_Token="tok")
        assert answer.status == 200
        leader.core.answer = lambda request: None
        assert (await connection.ask("DELETE", "/v1/secret/x")).status == 204
        leader.core.answer = lambda request: ApiError(403, "permission denied")
        answer = await connection.ask("GET", "/v1/secret/x")
        assert (answer.status, answer.json()) == (403, {"errors": ["permission denied"]})
        first, second = leader.core.requests[:2]
        assert (first.operation, first.path, first.data, first.token, first.forwarded) == (
            Operation.LIST, "secret/a b?c%/", {"after": "x"}, "tok", True,
        )  # fmt: skip
        assert (second.operation, second.data, second.remote_addr) == (Operation.UPDATE, {"k": "v"}, "127.0.0.1")
        assert first.request_id == standby.core.requests[0].request_id


async def test_a_very_long_list_comes_through_a_standby(serve: Any) -> None:
    keys = [f"{number:020}" for number in range(40_000)]
    async with serve() as leader, serve(cluster=FakeCluster()) as standby:
        standby.context.cluster.link = leader.app.forwarded
        standby.core.answer = lambda request: StandbyError()
        leader.core.answer = lambda request: Response(data={"keys": keys})
        answer = await (await standby.connect()).ask("LIST", "/v1/secret/a")
        assert (answer.status, answer.json()["data"]) == (200, {"keys": keys})


@pytest.mark.parametrize(("own", "others"), [(100, 10_000), (10_000, 100)])
async def test_the_limits_are_those_of_the_listener_that_took_the_request(serve: Any, own: int, others: int) -> None:
    """A forwarded request is subject to the standby listener's limits, not to those of the leader's first listener."""
    strict = {"max_request_size": others, "json_limits": JsonLimits(strings=others // 50)}
    standbys = {"max_request_size": own, "json_limits": JsonLimits(strings=own // 50)}
    async with serve(**strict) as leader, serve(cluster=FakeCluster(), **standbys) as standby:
        standby.context.cluster.link = leader.app.forwarded
        standby.core.answer = lambda request: StandbyError()
        connection = await standby.connect()
        large = await connection.ask("PUT", "/v1/secret/x", {"k": "v" * 1000})
        many = await (await standby.connect()).ask("PUT", "/v1/secret/x", [str(n) for n in range(9)])
        assert (large.status == 200) == (own > 1000)
        assert ("complexity" in many.json()["errors"][0]) == (own < 1000)


async def test_the_wrapping_header_is_forwarded(serve: Any) -> None:
    async with serve() as leader:
        status, body = await ask(
            leader, packed("GET", "/v1/secret/a", {b"x-vault-wrap-ttl": b"60", b"x-vault-token": b"t"})
        )
        assert (status, leader.core.requests[0].wrap_ttl) == (200, 60), body


async def test_a_request_fails_without_a_leader(serve: Any) -> None:
    async with serve(cluster=FakeCluster(known=None), election_wait=0.05) as standby:
        standby.core.answer = lambda request: StandbyError()
        answer = await (await standby.connect()).ask("GET", "/v1/secret/x")
        assert answer.status == 500
        assert answer.json() == {"errors": ["local node not active but active cluster node not found"]}


async def test_a_request_waits_for_an_election(serve: Any) -> None:
    cluster = FakeCluster(known=None)
    async with serve(cluster=cluster, election_wait=5) as node:
        asked = 0

        def answer(request: Any) -> Any:
            nonlocal asked
            asked += 1
            if asked == 1:
                cluster.leads = True  # this node wins meanwhile
                return NotLeader("lost")
            return Response(data={"ok": 1})

        node.core.answer = answer
        assert (await (await node.connect()).ask("POST", "/v1/secret/x", {"a": 1})).json()["data"] == {"ok": 1}


async def test_a_forwarded_request_is_retried_after_leadership_loss(serve: Any) -> None:
    async with serve() as other, serve(cluster=FakeCluster(), election_wait=5) as standby:
        standby.context.cluster.link = other.app.forwarded
        standby.core.answer = lambda request: StandbyError()
        replies: list[Any] = [StandbyError(), NotLeader("x"), Response(data={"ok": 1})]
        other.core.answer = lambda request: replies.pop(0)
        answer = await (await standby.connect()).ask("POST", "/v1/secret/x", {"a": 1})
        assert (answer.status, answer.json()["data"]) == (200, {"ok": 1})


async def test_an_unknown_outcome_is_never_repeated(serve: Any) -> None:
    async with serve(cluster=FakeCluster()) as standby:

        async def lost(head: bytes, body: Body) -> tuple[bytes, Body]:
            raise OutcomeUnknown("the connection to the leader broke")

        standby.context.cluster.link = lost
        standby.core.answer = lambda request: StandbyError()
        answer = await (await standby.connect()).ask("POST", "/v1/secret/x", {"a": 1})
        assert answer.status == 500
        assert "unknown" in answer.json()["errors"][0]
        assert len(standby.context.cluster.sent) == 1


async def test_redirect_when_the_client_wants_no_forwarding(serve: Any) -> None:
    async with serve(cluster=FakeCluster()) as standby:
        standby.core.answer = lambda request: StandbyError()
        connection = await standby.connect()
        answer = await connection.ask("GET", "/v1/a%20b?x=1&y=%20", X_Vault_No_Request_Forwarding="true")
        assert (answer.status, answer.headers["location"]) == (307, "http://leader:8200/v1/a%20b?x=1&y=%20")
        standby.context.cluster.known = None
        answer = await connection.ask("GET", "/v1/a", X_Vault_No_Request_Forwarding="true")
        assert (answer.status, answer.json()) == (503, {"errors": ["no active Vault instance found"]})


async def test_forwarded_requests_cannot_reach_local_endpoints(serve: Any) -> None:
    async with serve() as leader:
        leader.core.answer = lambda request: None
        reply = await ask(leader, packed("PUT", "/v1/sys/unseal"), b'{"key":"x"}')
        assert (reply[0], leader.core.calls) == (404, [])


@pytest.mark.parametrize(("method", "path"), [("GET", "secret/x"), ("POST", "sys/storage/raft/remove-peer")])
async def test_a_repeatable_request_whose_response_was_lost_is_retried(serve: Any, method: str, path: str) -> None:
    async with serve() as leader, serve(cluster=FakeCluster(), election_wait=5) as standby:

        async def lost_once(head: bytes, body: Body) -> tuple[bytes, Body]:
            if len(standby.context.cluster.sent) == 1:
                raise OutcomeUnknown("the connection to the leader broke")
            answer: tuple[bytes, Body] = await leader.app.forwarded(head, body)
            return answer

        standby.context.cluster.link = lost_once
        standby.core.answer = lambda request: StandbyError()
        assert (await (await standby.connect()).ask(method, f"/v1/{path}")).status == 200


async def test_forwarded_reads_and_writes_when_the_leader_freezes(serve: Any) -> None:
    """Requests to a frozen leader must not keep waiting once another server leads."""
    async with serve() as leader, serve(cluster=FakeCluster(), election_wait=0.05) as standby:

        async def frozen_once(head: bytes, body: Body) -> tuple[bytes, Body]:
            if len(standby.context.cluster.sent) == 1:
                await asyncio.sleep(0.1)  # longer than a request waits for a leader
                raise OutcomeUnknown("leadership moved to n3")
            answer: tuple[bytes, Body] = await leader.app.forwarded(head, body)
            return answer

        standby.context.cluster.link = frozen_once
        standby.core.answer = lambda request: StandbyError()
        connection = await standby.connect()
        assert (await connection.ask("LIST", "/v1/secret/x")).status == 200
        standby.context.cluster.sent.clear()
        answer = await connection.ask("POST", "/v1/secret/x", {"a": 1})
        assert answer.status == 500
        assert "the outcome of this request is unknown" in answer.json()["errors"][0]
        assert len(standby.context.cluster.sent) == 1


async def test_a_forwarded_request_carries_its_deadline(serve: Any) -> None:
    async with serve() as leader, serve(cluster=FakeCluster(), max_request_duration=0.3) as standby:
        standby.context.cluster.link = leader.app.forwarded
        standby.core.answer = lambda request: StandbyError()
        cancelled = asyncio.Event()

        async def slow(request: Any) -> Any:
            try:
                await asyncio.Event().wait()
            finally:
                cancelled.set()

        leader.core.handle = slow
        answer = await (await standby.connect()).ask("GET", "/v1/secret/x")
        assert answer.status == 503
        assert cancelled.is_set()
        assert 0 < standby.context.cluster.sent[0] <= 0.3


async def test_a_read_ends_with_its_deadline_when_no_leader_answers(serve: Any) -> None:
    async with serve(cluster=FakeCluster(), max_request_duration=0.2) as standby:

        async def silent(head: bytes, body: Body) -> tuple[bytes, Body]:
            await asyncio.Event().wait()
            raise AssertionError

        standby.context.cluster.link = silent
        standby.core.answer = lambda request: StandbyError()
        answer = await (await standby.connect()).ask("GET", "/v1/secret/x")
        assert (answer.status, answer.json()["errors"]) == (
            503,
            ["no leader responded within 0.2 s (max_request_duration)"],
        )


@pytest.mark.parametrize(
    "head", [b"", b"\xc1", b"\x90", msgpack.packb([1, "/v1/a", [], ""]), msgpack.packb(["GET", "/v1/a", []])]
)
async def test_a_malformed_head_is_refused(serve: Any, head: bytes) -> None:
    async with serve() as leader:
        assert (await ask(leader, head))[0] == 400
        assert not leader.core.requests


async def test_malformed_forwarded_headers_are_dropped(serve: Any) -> None:
    async with serve() as leader:
        leader.core.answer = lambda request: None
        headers = [[b"x-vault-token", b"t"], [b"a", b"b\r\nc: d"], [b"a"], "b", [1, b"c"], LIMITS]
        assert (await ask(leader, msgpack.packb(["DELETE", "/v1/secret/a", headers, ""])))[0] == 204
        assert leader.core.requests[0].token == "t"


async def test_a_forwarded_body_above_the_limit_is_refused(serve: Any) -> None:
    async with serve() as leader:
        assert (await ask(leader, packed("PUT", "/v1/secret/a"), bytes(1001)))[0] == 413
        assert not leader.core.requests
