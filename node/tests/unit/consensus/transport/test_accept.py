# SPDX-License-Identifier: Apache-2.0
"""Tests of which connection is evicted when there are too many pending handshakes, and of the logged reasons."""

from __future__ import annotations

import asyncio
import socket
import ssl
from pathlib import Path
from typing import Any

import pytest

from holdfast.consensus.transport import accept
from holdfast.consensus.transport.accept import MAX_HANDSHAKES, MAX_HANDSHAKES_PER_ADDRESS, Handshakes, hand_over
from tests.certificates import issue
from tests.polling import eventually


def test_an_address_with_too_many_pushes_out_its_own_oldest() -> None:
    under_way = Handshakes()
    assert under_way.enter("other", "10.0.0.2") is None
    gone = [under_way.enter(n, "10.0.0.1") for n in range(MAX_HANDSHAKES_PER_ADDRESS + 3)]
    assert gone == [None] * MAX_HANDSHAKES_PER_ADDRESS + [0, 1, 2]
    assert len(under_way) == MAX_HANDSHAKES_PER_ADDRESS + 1


def test_when_all_slots_are_taken_the_busiest_address_is_evicted() -> None:
    under_way = Handshakes()
    for n in range(MAX_HANDSHAKES):
        assert under_way.enter(n, "10.0.0.1" if n < 100 else f"10.1.0.{n}") is None
    assert under_way.enter("new", "10.0.0.9") == 0
    under_way.leave(1)
    assert under_way.enter("next", "10.0.0.9") is None
    assert len(under_way) == MAX_HANDSHAKES


def test_handshakes_of_members_are_not_evicted() -> None:
    under_way = Handshakes(lambda: {"10.0.0.1"})
    for n in range(100):
        under_way.enter(("member", n), "10.0.0.1")
    for n in range(2000):
        under_way.enter(n, f"10.1.{n % 200}.1")
    assert len(under_way) == MAX_HANDSHAKES
    assert sum(isinstance(item, tuple) for item in under_way._open) == 100
    assert under_way.enter("one more", "10.0.0.1") not in [("member", n) for n in range(100)]


async def test_a_handshake_evicted_as_it_completes_leaks_no_descriptor(tmp_path: Path) -> None:
    """Closing a TLS connection waits for the peer, which stays silent here."""
    own = issue(tmp_path, "own", ca=True)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(own.cert, own.key)
    client = ssl.create_default_context(cafile=str(own.cert))
    here, there = socket.socketpair()

    class Protocol(asyncio.Protocol):
        transport: Any = None

        def connection_made(self, transport: Any) -> None:
            self.transport = transport
            task.cancel()

    task = asyncio.create_task(hand_over(here, Protocol(), server))
    shaken = await asyncio.to_thread(client.wrap_socket, there, server_hostname="127.0.0.1")
    with pytest.raises(asyncio.CancelledError):
        await task
    await asyncio.sleep(0.01)
    assert here.fileno() == -1
    shaken.close()


@pytest.mark.real_clock
@pytest.mark.parametrize(
    ("peer_closes", "reason"),
    [(True, "no handshake: the connection was closed"), (False, "the cluster port is closing")],
)
async def test_an_unfinished_handshake_is_logged_with_a_reason(monkeypatch, peer_closes, reason) -> None:
    reasons = []
    monkeypatch.setattr(accept.refusals, "note", lambda _peer, _address, text: reasons.append(text))

    class Protocol(asyncio.Protocol):
        transport = None

    acceptor = accept.Acceptor(Protocol, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), handshake=60)
    sockets = accept.listening("127.0.0.1", 0)
    acceptor.start(sockets)
    with socket.create_connection(sockets[0].getsockname()) as peer:
        await eventually(lambda: len(acceptor._handshakes))
        await asyncio.sleep(0)  # Let the handshake's task begin.
        if peer_closes:
            peer.close()
            await eventually(lambda: reasons)
        await acceptor.stop()
    assert reasons == [reason]
