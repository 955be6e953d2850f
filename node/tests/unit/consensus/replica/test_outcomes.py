# SPDX-License-Identifier: Apache-2.0
"""Tests of the outcomes reported to callers. "No effect" is reported only when certain, because callers then retry."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.consensus.raft.pysyncobj_adapter import DISCARDED, REQUEST_DENIED, SUCCESS
from holdfast.consensus.replica import proposals
from holdfast.consensus.replica.proposals import Proposals
from holdfast.consensus.replica.replica import Replica
from holdfast.consensus.transport import frames, streams
from holdfast.consensus.transport.stream_client import ClientConnection, Pool
from holdfast.consensus.transport.streams import BufferedBody, StreamError
from holdfast.consensus.types import Configuration, Member, NotLeaderError, RefusedError, Role, UnknownOutcomeError

REASONS = range(1, 12)  # pysyncobj's FAIL_REASON has eight


class Leader:
    """A fake leader that answers each proposal at once with `reason`, or never if that is None."""

    leadership: Any = "held"

    def __init__(self, reason: int | None) -> None:
        self.reason = reason
        self.proposed = 0

    def propose(self, _command: bytes, done: Callable[[Any, int], None]) -> None:
        self.proposed += 1
        if self.reason is not None:
            done([7] if self.reason == SUCCESS else None, self.reason)


@pytest.mark.parametrize("reason", REASONS)
async def test_only_a_definitely_replaced_proposal_is_reported_as_failed(reason: int) -> None:
    wanted = {DISCARDED: NotLeaderError, REQUEST_DENIED: RefusedError}.get(reason, UnknownOutcomeError)
    leader: Any = Leader(reason)
    with pytest.raises(wanted):
        await Proposals(leader, lambda: None).command(b"\x00", 5.0)
    with pytest.raises(wanted):
        await Proposals(leader, lambda: None).write(([], []), 1)
    assert leader.proposed == 2


async def test_an_unanswered_proposal_has_an_unknown_outcome(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proposals, "WRITE_TIMEOUT", 0.01)
    leader: Any = Leader(None)
    with pytest.raises(UnknownOutcomeError):
        await Proposals(leader, lambda: None).command(b"\x00", 0.01)
    with pytest.raises(UnknownOutcomeError):
        await Proposals(leader, lambda: None).write(([], []), 1)
    assert leader.proposed == 2


async def test_a_server_that_does_not_lead_proposes_nothing() -> None:
    other: Any = Leader(SUCCESS)
    other.leadership = None
    with pytest.raises(NotLeaderError):
        await Proposals(other, lambda: None).write(([], []), 1)
    assert other.proposed == 0


def replica(**parts: Any) -> Replica:
    made = object.__new__(Replica)
    made.__dict__.update(parts)
    return made


async def test_only_a_leader_with_a_quorum_reports_a_member_as_already_added() -> None:
    """The caller starts a wiped server based on this result."""
    asked = []

    async def change(wanted: Callable[[Configuration], Configuration]) -> bool:
        asked.append(wanted)
        return False

    async def barrier() -> None:
        raise NotLeaderError("no quorum")

    server = replica(proposals=SimpleNamespace(change=change), read_barrier=barrier)
    with pytest.raises(NotLeaderError):
        await server.add(Member("n2", "n2:1", Role.LEARNER))
    assert len(asked) == 1


def test_a_leader_serves_when_it_is_ready_and_not_before() -> None:
    for leadership, leads in (
        (None, False),
        (SimpleNamespace(noop_index=8), False),
        (SimpleNamespace(noop_index=7), True),
    ):
        assert replica(raft=SimpleNamespace(leadership=leadership, applied=7)).leads is leads


class Line(asyncio.Transport):
    """A transport that never responds by itself."""

    def __init__(self) -> None:
        super().__init__()
        self.data = b""
        self.closing = False

    def write(self, data: Any) -> None:
        self.data += bytes(data)

    def is_closing(self) -> bool:
        return self.closing

    def abort(self) -> None:
        self.closing = True

    def get_write_buffer_size(self) -> int:
        return 0


def asking() -> ClientConnection:
    """Return a connection that has completed the hello exchange."""

    async def dial(_connection: Any) -> None:
        raise OSError("nobody there")

    hello: Any = None
    connection = ClientConnection("n1", Pool("n1", hello, dial))
    connection.transport = Line()
    connection.ready.set_result(None)
    return connection


def abort(code: int) -> Callable[[ClientConnection], None]:
    return lambda connection: connection.on_frame(frames.ABORT, streams.pack_abort(code, "why"))


@pytest.mark.parametrize(
    ("happens", "sent"),
    [
        (lambda connection: connection.connection_lost(None), True),
        (lambda connection: connection._pool._connections.add(connection) or connection._pool.close("moved"), True),
        (lambda connection: connection._expire(1.0), True),
        (abort(streams.NOT_LEADER), False),
        (abort(streams.NOT_LEADER + 1), True),
    ],
)
async def test_a_sent_request_may_have_been_received(happens: Callable[[ClientConnection], Any], sent: bool) -> None:
    connection = asking()
    asked = asyncio.create_task(connection.ask(b"head", BufferedBody(b"body"), None))
    await asyncio.sleep(0)
    happens(connection)
    with pytest.raises(StreamError) as failure:
        await asked
    assert failure.value.sent is sent


async def test_a_request_for_which_there_is_no_connection_was_not_sent() -> None:
    connection = asking()
    connection.transport.abort()
    with pytest.raises(StreamError) as failure:
        await connection.ask(b"head", BufferedBody(b"body"), None)
    assert not failure.value.sent
    with pytest.raises(StreamError) as failure:
        await connection._pool.ask(b"head", BufferedBody(b"body"), 5.0)
    assert not failure.value.sent
