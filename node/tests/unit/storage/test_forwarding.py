# SPDX-License-Identifier: Apache-2.0
"""Tests of request forwarding from a standby to the leader, over real connections in one process."""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
from collections.abc import AsyncIterator
from typing import Any

import pytest

from holdfast.consensus.transport import frames, stream_client, stream_server, streams
from holdfast.consensus.transport.hello import Hello
from holdfast.storage.raft.backend import RaftStorage
from holdfast.storage.types import Body, BufferedBody, NotLeader, OutcomeUnknown, Unavailable, close
from tests.polling import eventually

from .conftest import Group

pytestmark = pytest.mark.slow

MIB = 1024 * 1024


class Log:
    """A record of what happened to a handler or a body."""

    def __init__(self) -> None:
        self.pieces = 0
        self.ended: list[str] = []

    async def body(self, count: int, size: int = 64 * 1024, then: Exception | None = None) -> AsyncIterator[bytes]:
        """Yield `count` pieces of `size` bytes, then raise `then` if it is given."""
        try:
            for number in range(count):
                self.pieces += 1
                yield bytes([number % 256]) * size
            if then is not None:
                raise then
            self.ended.append("complete")
        finally:
            self.ended.append("closed")

    async def never(self, _head: bytes, _body: Body) -> tuple[bytes, Body]:
        """Block until cancelled."""
        self.pieces += 1
        try:
            await asyncio.Event().wait()
        finally:
            self.ended.append("cancelled")
        raise AssertionError


async def echo(head: bytes, body: Body) -> tuple[bytes, Body]:
    return head[::-1], body


async def whole(answer: tuple[bytes, Body]) -> tuple[bytes, bytes]:
    return answer[0], b"".join([piece async for piece in answer[1]])


def open_to(storage: RaftStorage, leader: str = "n1") -> int:
    pool = storage.high_availability._forwarding._pools.get(leader)
    return len(pool._connections) if pool else 0


async def settled(count: Any) -> int:
    """Wait until `count()` stops changing and return its value."""
    before, same = -1, 0
    while same < 10:
        await asyncio.sleep(0.02)
        now = count()
        before, same = now, same + 1 if now == before else 0
    return before


@pytest.fixture
async def pair(group: Group) -> tuple[RaftStorage, RaftStorage]:
    """Return a leader and a standby."""
    leader = await group.first()
    two = await group.join("n2", leader, voter=False)
    leader.high_availability.on_forward(echo)
    two.high_availability.on_forward(echo)
    await eventually(lambda: two.high_availability.leader() is not None)
    return leader, two


Pair = tuple[RaftStorage, RaftStorage]


async def test_head_and_body_arrive_on_one_connection(pair: Pair) -> None:
    _, two = pair
    for body in (b"", b"x", b"y" * streams.PIECE, b"z" * 3_000_001):
        assert await whole(await two.high_availability.forward(b"head", BufferedBody(body), 10.0)) == (b"daeh", body)
    assert open_to(two) == 1


async def test_bodies_of_any_length_pass_both_ways_without_an_election(pair: Pair) -> None:
    leader, two = pair
    term, sent, got = leader.high_availability.term, hashlib.sha256(), hashlib.sha256()

    async def body() -> AsyncIterator[bytes]:
        for number in range(48):
            piece = number.to_bytes(2, "big") * (MIB // 2 - number)
            sent.update(piece)
            yield piece

    _, answer = await two.high_availability.forward(b"", body(), None)
    async for piece in answer:
        got.update(piece)
    assert got.digest() == sent.digest()
    assert (leader.high_availability.term, leader.high_availability.is_leader()) == (term, True)
    assert open_to(two) == 1


async def test_a_slow_reader_applies_backpressure(pair: Pair) -> None:
    leader, two = pair
    up, down, held = Log(), Log(), asyncio.Event()

    async def reads_later(_head: bytes, body: Body) -> tuple[bytes, Body]:
        await held.wait()
        return b"", BufferedBody(str(sum([len(piece) async for piece in body])).encode())

    leader.high_availability.on_forward(reads_later)
    asked = asyncio.create_task(two.high_availability.forward(b"", up.body(1024), None))  # 64 MiB
    assert 0 < await settled(lambda: up.pieces) < 512
    held.set()
    assert (await whole(await asked))[1] == str(64 * MIB).encode()

    async def downloads(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        return b"", down.body(1024)

    leader.high_availability.on_forward(downloads)
    _, answer = await two.high_availability.forward(b"", BufferedBody(), None)
    assert 0 < await settled(lambda: down.pieces) < 512
    assert sum([len(piece) async for piece in answer]) == 64 * MIB
    assert leader.high_availability.is_leader()


async def test_the_deadline_ends_both_sides(pair: Pair) -> None:
    leader, two = pair
    log = Log()
    leader.high_availability.on_forward(echo)
    await whole(await two.high_availability.forward(b"", BufferedBody(b"x"), 10.0))  # now there is a connection
    leader.high_availability.on_forward(log.never)
    with pytest.raises(OutcomeUnknown, match="its response was lost"):
        await two.high_availability.forward(b"", BufferedBody(b"x"), 0.2)
    await eventually(lambda: log.ended == ["cancelled"])

    async def slow(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        async def pieces() -> AsyncIterator[bytes]:
            yield b"first"
            await asyncio.Event().wait()

        return b"", pieces()

    # A request without a body uses the pool. Open its connection first, or the deadline includes a TLS handshake.
    leader.high_availability.on_forward(echo)
    await whole(await two.high_availability.forward(b"", BufferedBody(), 10.0))
    leader.high_availability.on_forward(slow)
    _, answer = await two.high_availability.forward(b"", BufferedBody(), 0.3)
    assert await anext(answer) == b"first"
    with pytest.raises(OutcomeUnknown, match="its response was lost"):
        await anext(answer)


async def test_an_abandoned_request_is_cancelled(pair: Pair) -> None:
    leader, two = pair
    log = Log()
    leader.high_availability.on_forward(log.never)
    asked = asyncio.create_task(two.high_availability.forward(b"", log.body(3), None))
    await eventually(lambda: log.pieces == 4)
    asked.cancel()
    await eventually(lambda: "cancelled" in log.ended)
    await eventually(lambda: open_to(two) == 0)

    download = Log()

    async def downloads(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        return b"", download.body(10_000)

    leader.high_availability.on_forward(downloads)
    _, answer = await two.high_availability.forward(b"", BufferedBody(), None)
    assert await anext(answer)
    await close(answer)
    await eventually(lambda: download.ended == ["closed"])


@pytest.mark.parametrize("pieces", [5, 10_000], ids=["sent whole", "stuck in the socket"])
async def test_a_request_is_cancelled_although_its_body_is_not_being_read(pair: Pair, pieces: int) -> None:
    leader, two = pair
    handler, upload = Log(), Log()
    leader.high_availability.on_forward(handler.never)
    request = asyncio.create_task(two.high_availability.forward(b"", upload.body(pieces), None))
    await eventually(lambda: handler.pieces)
    await settled(lambda: upload.pieces)
    assert not handler.ended
    request.cancel()
    await eventually(lambda: handler.ended == ["cancelled"])


async def test_a_body_that_breaks_off_ends_the_request_with_its_own_error(pair: Pair) -> None:
    leader, two = pair
    log = Log()

    async def body() -> AsyncIterator[bytes]:
        yield b"x"
        await eventually(lambda: log.pieces == 1)
        raise LookupError("the client has gone")

    leader.high_availability.on_forward(log.never)
    with pytest.raises(LookupError, match="the client has gone"):
        await two.high_availability.forward(b"", body(), None)
    await eventually(lambda: log.ended == ["cancelled"])


async def test_an_answer_that_breaks_off_is_seen(pair: Pair) -> None:
    leader, two = pair

    async def breaks(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        return b"", Log().body(2, 10, OSError("disk error"))

    leader.high_availability.on_forward(breaks)
    _, answer = await two.high_availability.forward(b"", BufferedBody(), None)
    with pytest.raises(OutcomeUnknown, match="its response was lost"):
        await whole((b"", answer))


async def test_an_answer_may_come_before_the_request_is_complete(pair: Pair) -> None:
    leader, two = pair
    body = Log()

    async def refuses(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        return b"403", BufferedBody(b"permission denied")

    leader.high_availability.on_forward(refuses)
    for _ in range(3):
        assert await whole(await two.high_availability.forward(b"", body.body(100_000), None)) == (
            b"403",
            b"permission denied",
        )
    await eventually(lambda: body.ended == ["closed"] * 3)
    leader.high_availability.on_forward(echo)
    assert await whole(await two.high_availability.forward(b"a", BufferedBody(b"b"), None)) == (b"a", b"b")
    assert open_to(two) == 1


async def test_a_leader_reports_a_request_that_it_did_not_process(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair

    async def lost(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        raise NotLeader("leadership is lost")

    leader.high_availability.on_forward(lost)
    with pytest.raises(NotLeader, match="leadership is lost"):
        await two.high_availability.forward(b"", BufferedBody(b"x"), 5.0)
    with pytest.raises(NotLeader, match="no leader is known"):
        await leader.high_availability.forward(b"", BufferedBody(b"x"), 5.0)
    leader.high_availability.on_forward(echo)
    assert leader._life.replica is not None
    monkeypatch.setattr(leader._life.replica.raft.leadership, "noop_index", 1 << 60)
    with pytest.raises(NotLeader, match="not leader"):
        await two.high_availability.forward(b"", BufferedBody(b"x"), 5.0)


async def test_an_unexpected_error_is_not_disclosed_to_peers(pair: Pair) -> None:
    leader, two = pair

    async def fails(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        raise RuntimeError("inside")

    leader.high_availability.on_forward(fails)
    with pytest.raises(OutcomeUnknown, match="the leader failed to handle the forwarded request"):
        await two.high_availability.forward(b"", BufferedBody(b"x"), 5.0)


async def test_a_removed_server_is_not_served_on_the_connections_it_has(group: Group, pair: Pair) -> None:
    leader, two = pair
    three = await group.join("n3", leader, voter=False)
    await eventually(lambda: three.high_availability.leader() is not None)
    assert await whole(await three.high_availability.forward(b"a", BufferedBody(), 5.0)) == (b"a", b"")
    pool = three.high_availability._forwarding._pools["n1"]
    assert await leader.membership.remove_server("n3")
    with pytest.raises(streams.StreamError, match="n3 is not a member") as refusal:
        await pool.ask(b"a", BufferedBody(), 5.0)
    assert not refusal.value.sent
    assert await whole(await two.high_availability.forward(b"a", BufferedBody(), 5.0)) == (b"a", b"")


async def test_connections_are_limited_and_further_requests_wait(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair
    monkeypatch.setattr(stream_client, "PER_PEER", 3)
    held, running = asyncio.Event(), 0

    async def waits(head: bytes, _body: Body) -> tuple[bytes, Body]:
        nonlocal running
        running += 1
        await held.wait()
        return head, BufferedBody(head)

    leader.high_availability.on_forward(waits)
    asked = [asyncio.create_task(two.high_availability.forward(bytes([n]), BufferedBody(), 20.0)) for n in range(10)]
    await eventually(lambda: running == 3)
    with pytest.raises(NotLeader, match=r"no connection to .* became available"):
        await two.high_availability.forward(b"", BufferedBody(), 0.05)
    asked[5].cancel()
    held.set()
    answers = await asyncio.gather(*asked, return_exceptions=True)
    assert [isinstance(a, BaseException) for a in answers] == [n == 5 for n in range(10)]
    assert (running, open_to(two)) == (9, 3)


async def test_the_leader_limits_concurrent_requests(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair
    monkeypatch.setattr(stream_server, "PER_PEER", 1)
    log = Log()
    leader.high_availability.on_forward(log.never)
    asked = [asyncio.create_task(two.high_availability.forward(b"", BufferedBody(), 20.0)) for _ in range(2)]
    await eventually(lambda: log.pieces == 2)
    with pytest.raises(NotLeader):
        await two.high_availability.forward(b"", BufferedBody(), 5.0)
    for task in asked:
        task.cancel()
    await asyncio.gather(*asked, return_exceptions=True)


async def test_a_head_that_is_too_large_is_not_sent(pair: Pair) -> None:
    _, two = pair
    with pytest.raises(NotLeader, match="131073 bytes"):
        await two.high_availability.forward(bytes(streams.MAX_HEAD + 1), BufferedBody(), 5.0)
    head = bytes(streams.MAX_HEAD)
    assert await whole(await two.high_availability.forward(head, BufferedBody(), 5.0)) == (head, b"")


async def test_a_leader_that_stops_breaks_a_download(pair: Pair) -> None:
    leader, two = pair

    async def downloads(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        return b"", Log().body(1_000_000)

    leader.high_availability.on_forward(downloads)
    _, answer = await two.high_availability.forward(b"", BufferedBody(), None)
    assert await anext(answer)
    await leader.stop()
    with pytest.raises(OutcomeUnknown, match="its response was lost"):
        await whole((b"", answer))


async def test_a_silent_leader_is_given_up(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair
    log = Log()
    leader.high_availability.on_forward(log.never)
    asked = asyncio.create_task(two.high_availability.forward(b"", BufferedBody(), None))
    await eventually(lambda: log.pieces == 1)
    assert two._life.replica is not None
    monkeypatch.setattr(two._life.replica.raft.election, "silent", lambda now: True)
    with pytest.raises(OutcomeUnknown, match="the leader n1 has stopped responding"):
        await asked


async def test_a_leader_change_ends_requests_pending_on_the_old_leader(group: Group) -> None:
    leader = await group.first()
    two = await group.join("n2", leader)
    three = await group.join("n3", leader, voter=False)
    log = Log()
    leader.high_availability.on_forward(log.never)
    two.high_availability.on_forward(echo)
    await eventually(lambda: three.high_availability.leader() is not None)
    asked = asyncio.create_task(three.high_availability.forward(b"", BufferedBody(), None))
    await eventually(lambda: log.pieces == 1)
    assert leader._life.replica is not None
    await eventually(
        lambda: leader._life.replica and all(h.answered for h in leader._life.replica.watch.health().values())
    )
    await leader.high_availability.transfer_leadership("n2")
    with pytest.raises(OutcomeUnknown, match="leadership moved to n2"):
        await asked
    assert await whole(await three.high_availability.forward(b"a", BufferedBody(b"b"), 5.0)) == (b"a", b"b")


async def test_requests_from_a_silent_or_lost_server_are_cancelled(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair
    log = Log()
    leader.high_availability.on_forward(log.never)
    asked = asyncio.create_task(two.high_availability.forward(b"", BufferedBody(), None))
    await eventually(lambda: log.pieces == 1)
    with monkeypatch.context() as patch:
        patch.setattr("holdfast.storage.raft.forwarding._STANDBY_SILENCE_S", -1.0)
        with pytest.raises(OutcomeUnknown):
            await asked
    await eventually(lambda: log.ended == ["cancelled"])
    asked = asyncio.create_task(two.high_availability.forward(b"", BufferedBody(), None))
    await eventually(lambda: log.pieces == 2)
    assert two._life.replica is not None
    two._life.replica.transport.drop("n1")
    with pytest.raises(OutcomeUnknown):
        await asked
    await eventually(lambda: log.ended == ["cancelled"] * 2)


async def test_idle_connections_are_closed(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair
    for module in (stream_client, stream_server):
        with monkeypatch.context() as patch:
            patch.setattr(module, "_IDLE_TIMEOUT_S", 0.05)
            assert await whole(await two.high_availability.forward(b"a", BufferedBody(), 5.0)) == (b"a", b"")
            await eventually(lambda: open_to(two) == 0)
            await eventually(lambda: not leader.high_availability._forwarding._server.peers())


async def _greeted(two: RaftStorage, leader: RaftStorage) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Open a connection with the credentials of `two` and send the hello."""
    assert two._life.replica is not None
    transport = two._life.replica.transport
    host, _, port = leader.settings.cluster_addr.rpartition(":")
    reader, writer = await asyncio.open_connection(
        host, int(port), ssl=transport._client_context, server_hostname="holdfast"
    )
    writer.write(frames.frame(frames.FORWARD, transport.hello.pack()))
    length, kind = frames.HEADER.unpack(await reader.readexactly(frames.HEADER.size))
    assert kind == frames.HELLO
    assert Hello.unpack(await reader.readexactly(length)).node_id == "n1"
    assert await reader.readexactly(frames.HEADER.size) == frames.frame(frames.FORWARD, b"")
    return reader, writer


async def _closed(reader: asyncio.StreamReader) -> None:
    async with asyncio.timeout(10):
        with contextlib.suppress(OSError):
            await reader.read()


GOOD = frames.frame(frames.HEAD, streams.pack_request(b"h", 5.0))


NONSENSE = [
    frames.frame(frames.DATA, b"x"),
    frames.frame(frames.END, b""),
    frames.frame(frames.ABORT, streams.pack_abort(1, "x")),
    frames.frame(frames.RAFT, b"x"),
    frames.frame(frames.HELLO, b"x"),
    frames.frame(77, b"") + frames.frame(frames.END, b""),  # unknown frame types are ignored
    frames.frame(frames.HEAD, b""),
    frames.frame(frames.HEAD, b"\xc1"),
    frames.frame(frames.HEAD, streams.pack_request(b"h", -1.0)),
    frames.frame(frames.HEAD, streams.pack_request(b"h", float("nan"))),
    frames.frame(frames.HEAD, streams.pack_request(b"h", 10.0**300)),
    frames.frame(frames.HEAD, streams.pack_request(bytes(streams.MAX_HEAD + 1), 1.0)),
    frames.HEADER.pack(streams.LIMIT + 1, frames.HEAD),
    GOOD + GOOD,
    GOOD + frames.frame(frames.DATA, b"x") + frames.frame(frames.HEAD, b""),
]


async def test_malformed_frames_close_the_connection(pair: Pair, caplog: pytest.LogCaptureFixture) -> None:
    leader, two = pair
    for sent in NONSENSE:
        caplog.clear()
        reader, writer = await _greeted(two, leader)
        for part in (sent[:3], sent[3:]):
            writer.write(part)
            await writer.drain()
        await _closed(reader)
        assert "cluster connection refused" in caplog.text, sent
        writer.transport.abort()
    assert await whole(await two.high_availability.forward(b"a", BufferedBody(b"b"), 5.0)) == (b"a", b"b")


async def test_half_a_frame_and_a_request_without_end_are_given_up(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair

    async def refuses(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        return b"403", BufferedBody()

    monkeypatch.setattr(streams, "_PARTIAL_FRAME_TIMEOUT_S", 0.05)
    monkeypatch.setattr(stream_server, "_DRAIN_TIMEOUT_S", 0.05)
    leader.high_availability.on_forward(refuses)
    for sent in (GOOD[:7], GOOD, GOOD + frames.frame(frames.DATA, bytes(100))):
        reader, writer = await _greeted(two, leader)
        writer.write(sent)
        await _closed(reader)
        writer.transport.abort()


async def test_a_standby_reads_what_was_acknowledged_before(group: Group, pair: Pair) -> None:
    leader, two = pair
    for number in range(50):
        await leader.transaction({}, {"k": str(number).encode()})
        await two.high_availability.standby_read_barrier()
        item = await two.get("k")
        assert item is not None
        assert item.value == str(number).encode()
    await leader.high_availability.standby_read_barrier()  # on the leader this is an ordinary read barrier
    three = await group.join("n3", leader, voter=False)
    await eventually(lambda: three.high_availability.leader() is not None)
    await leader.stop()
    with pytest.raises(NotLeader):
        await three.high_availability.standby_read_barrier()


async def test_a_standby_that_does_not_catch_up_says_so(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    leader, two = pair
    replica = two._life.replica
    assert replica is not None
    await leader.transaction({}, {"k": b"1"})
    with monkeypatch.context() as patched:
        patched.setattr(replica._questions, "_limit", 0.1)
        patched.setattr(replica.raft.questions, "release", lambda _applied: None)
        with pytest.raises(NotLeader, match="could not confirm in time that it has caught up"):
            await two.high_availability.standby_read_barrier()
    with monkeypatch.context() as patched:
        patched.setattr(type(replica.machine), "replacing", True)
        patched.setattr(replica.raft, "_replacing", True)
        with pytest.raises(Unavailable, match="the data is being replaced"):
            await two.high_availability.standby_read_barrier()
    await two.high_availability.standby_read_barrier()
    assert leader.high_availability.is_leader()


async def test_a_standby_without_a_connection_serves_no_read(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    _, two = pair
    replica = two._life.replica
    assert replica is not None
    assert two.high_availability.revision is not None
    monkeypatch.setattr(type(replica), "leader_connected", False)
    assert two.high_availability.revision is None
    with pytest.raises(NotLeader, match="the leader n1 could not be reached"):
        await two.high_availability.standby_read_barrier()


async def test_small_bodies_share_the_connection_of_raft(pair: Pair) -> None:
    leader, two = pair
    together, most = 0, 0

    async def slow(head: bytes, body: Body) -> tuple[bytes, Body]:
        nonlocal together, most
        together += 1
        most = max(most, together)
        await asyncio.sleep(0.05)
        together -= 1
        return head, body

    leader.high_availability.on_forward(slow)
    asked = [
        two.high_availability.forward(b"%d" % number, BufferedBody(b"x%d" % number), 10.0) for number in range(200)
    ]
    answers = [await whole(answer) for answer in await asyncio.gather(*asked)]
    assert answers == [(b"%d" % number, b"x%d" % number) for number in range(200)]
    assert (open_to(two), most > 64) == (0, True)

    async def long(_head: bytes, _body: Body) -> tuple[bytes, Body]:
        return b"", BufferedBody(b"x" * 2 * MIB)

    leader.high_availability.on_forward(long)
    with pytest.raises(OutcomeUnknown, match=r"carried out, but its response is too large .2097152 bytes"):
        await two.high_availability.forward(b"", BufferedBody(b"x"), 10.0)


async def test_many_new_connections_are_made_a_few_at_a_time(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine, 64 simultaneous handshakes take longer than a request waits for the leader."""
    _, two = pair
    replica = two._life.replica
    assert replica is not None
    connect, together, most = replica.transport._connect, 0, 0

    async def slow(*arguments: Any) -> Any:
        nonlocal together, most
        together += 1
        most = max(most, together)
        await asyncio.sleep(0.02)
        try:
            return await connect(*arguments)
        finally:
            together -= 1

    monkeypatch.setattr(replica.transport, "_connect", slow)
    asked = [two.high_availability.forward(b"%d" % number, BufferedBody(), 10.0) for number in range(64)]
    assert [(await whole(answer))[0] for answer in await asyncio.gather(*asked)] == [
        (b"%d" % number)[::-1] for number in range(64)
    ]
    assert 0 < most <= 4


async def test_in_memory_state_has_a_revision(pair: Pair) -> None:
    leader, two = pair
    await leader.transaction({}, {"core/mounts/1": b"1"})
    await two.high_availability.standby_read_barrier()
    before = two.high_availability.revision
    await leader.transaction({}, {"logical/1": b"1"}, ("sys/2",))
    await two.high_availability.standby_read_barrier()
    assert two.high_availability.revision == before
    await leader.transaction({}, {}, ("core/mounts/1",))
    await two.high_availability.standby_read_barrier()
    assert two.high_availability.revision != before
