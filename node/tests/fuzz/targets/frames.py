# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for the cluster port.

However frames are split, they give the same valid messages or close the connection.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from holdfast.consensus.transport import codec
from holdfast.consensus.transport.connection import Connection
from holdfast.consensus.transport.frames import FORWARD, HELLO, frame
from holdfast.consensus.transport.hello import Hello
from holdfast.consensus.transport.stream_server import StreamServer
from holdfast.consensus.transport.streams import BufferedBody
from holdfast.consensus.transport.transport import Transport
from holdfast.consensus.types import Message
from tests.fuzz.play import Wire, pieces, play

PEER = {"peercert": {"subject": ((("commonName", "n3"),),)}, "peername": ("127.0.0.1", 1)}
HELLOS = {
    b"r": frame(HELLO, Hello("n3", "cl", "", "", "1").pack()),
    b"f": frame(FORWARD, Hello("n3", "cl", "", "", "1").pack()),
}


async def _received(parts: Iterable[bytes]) -> list[Any]:
    found: list[Any] = []

    def receive(_: str, message: Message) -> None:
        assert codec.decode(codec.encode(message)) == message
        found.append(message)

    async def ask(_: str, body: bytes) -> bytes:
        found.append(body)
        return b""

    async def handle(head: bytes, body: Any) -> tuple[bytes, Any]:
        found.append((head, b"".join([piece async for piece in body])))
        return b"", BufferedBody()

    none: Any = None
    owner = Transport(
        Hello("n1", "cl", "", "", "1"), (none, none), receive, lambda _: None, lambda _: None, lambda *_: None
    )
    owner.on_request, owner.streams = ask, StreamServer(lambda _: None, handle)
    wire_ = Wire(PEER)
    wire_.set_protocol(Connection(owner, None))
    await wire_.carry(parts)
    await owner.streams.stop()
    return found


def one(data: bytes) -> None:
    stream = HELLOS.get(data[:1], b"") + data[2:]
    whole = play(_received([stream]))
    assert play(_received(pieces(stream, data[1:2]))) == whole
    try:
        hello = Hello.unpack(data[2:])
    except codec.WireError:
        return
    assert Hello.unpack(hello.pack()) == hello
