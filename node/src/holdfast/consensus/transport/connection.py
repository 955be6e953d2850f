# SPDX-License-Identifier: Apache-2.0
"""A single connection on the cluster port: its hello exchange, framing and shutdown."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
from typing import Any, Protocol

from holdfast.consensus.transport import codec, frames
from holdfast.consensus.transport.frames import HELLO, RAFT
from holdfast.consensus.transport.hello import Hello, common_names, peer_key_fingerprint
from holdfast.consensus.transport.reject_log import refusals
from holdfast.consensus.transport.streams import StreamConnection
from holdfast.consensus.types import Message
from holdfast.eventloop.watchdog import watched

HELLO_TIMEOUT = 5.0  # seconds
MAX_HELLO = 65536  # bytes
_MAX_KINDS = 20  # unknown frame and message kinds that are logged per connection
_PARTIAL_FRAME_TIMEOUT_S = 10.0  # time allowed to receive the rest of a partial frame
_CLOSE_GRACE_S = 1.0  # time for a rejected peer to read the reason

log = logging.getLogger("holdfast.cluster")


class Owner(Protocol):
    """The interface through which a cluster connection reports its frames and its closing to the transport."""

    hello: Hello

    def pending(self, connection: Connection) -> bool:
        """Register a new cluster connection whose peer has not yet identified itself with a hello frame.

        Return False if that peer already has too many such connections.
        """

    def on_frame(self, connection: Connection, kind: int, payload: bytes) -> None:
        """Handle a frame that `connection` received. Raise WireError to reject it and close the connection."""

    def on_lost(self, connection: Connection) -> None:
        """Stop tracking `connection`, which has closed."""


class Connection(asyncio.Protocol):
    """One inbound or outbound TLS connection."""

    def __init__(self, owner: Owner, dialled: str | None) -> None:
        self._owner = owner
        self.dialled = dialled
        self._cutter = frames.FrameSplitter(MAX_HELLO)
        self._timer: asyncio.TimerHandle | None = None
        self.transport: Any = None
        self._next: StreamConnection | None = None  # the protocol that takes over this connection
        self.peer = self.key = ""  # node_id and key fingerprint from the peer's certificate
        self.hello: Hello | None = None
        self._unknown_logged: set[str] = set()
        self._half_since: float | None = None  # loop time at which the current partial frame began
        self.since = self.heard = 0.0  # loop times of the accepted hello and of the last received byte
        self.until: float | None = None  # loop time at which it closes, because it is being replaced

    def connection_made(self, transport: Any) -> None:
        """Check the name in the peer's certificate and start the hello exchange. TLS has already verified the CA."""
        self.transport = transport
        names = common_names(transport)
        self.peer = names[0] if len(names) == 1 else ""
        self.key = peer_key_fingerprint(transport)
        if not self.peer or (self.dialled is not None and self.peer != self.dialled):
            self.refuse(
                f"the peer's certificate names {self.peer or 'no server'}, expected {self.dialled or 'a node_id'}"
            )
            return
        raw = transport.get_extra_info("socket")
        if raw is not None:
            with contextlib.suppress(OSError):
                raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                raw.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 5000)
        if not self._owner.pending(self):
            self.refuse("too many connections without a hello")
            return
        if self.dialled is not None:  # the dialling side sends its hello first
            self.say_hello()
        self._timer = asyncio.get_running_loop().call_later(HELLO_TIMEOUT, self.refuse, "no hello in time")

    def data_received(self, data: bytes) -> None:
        """Split the bytes received from another server into frames, and pass each to this connection's transport."""
        if self.transport.is_closing():
            return
        self.heard = asyncio.get_running_loop().time()
        try:
            for kind, payload in self._cutter.feed(data):
                self._half_since = None
                self._owner.on_frame(self, kind, payload)
                if self.transport.is_closing():
                    return
                if self._next is not None:
                    break
        except codec.WireError as error:
            self.refuse(str(error))
            return
        if self._next is not None:
            self.transport.set_protocol(watched(self._next))
            self._next.connection_made(self.transport)
            self._next.received(self._cutter.rest())
        elif not self._cutter.partial:
            self._half_since = None
        elif self._half_since is None:
            self._half_since = asyncio.get_running_loop().time()

    def close_if_stale(self, now: float) -> None:
        """Close the connection if it has expired or a partial frame has timed out. Call this periodically.

        A partial frame holds memory and blocks the frames behind it.
        """
        if self._half_since is not None and now - self._half_since > _PARTIAL_FRAME_TIMEOUT_S:
            self.refuse("the peer sent part of a frame, but not the rest in time")
        elif self.until is not None and now > self.until:
            self.transport.abort()

    def say_hello(self) -> None:
        """Send this server's hello, the first frame of a connection, which identifies it to the peer."""
        self.send(HELLO, self._owner.hello.pack())

    def hand_over(self, protocol: StreamConnection) -> None:
        """Switch this cluster connection to carrying forwarded requests.

        `protocol` receives all frames after the current one.
        """
        self._stop_timer()
        self._next = protocol

    def greeted(self, hello: Hello) -> None:
        """Complete the handshake: store the peer's validated hello, and lift the initial small frame size limit."""
        self.hello, self.since = hello, asyncio.get_running_loop().time()
        self._cutter.limit = codec.MAX_FRAME
        self._stop_timer()

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def send(self, kind: int, payload: bytes) -> None:
        """Queue a frame of type `kind` for sending to the peer."""
        self.transport.write(frames.frame(kind, payload))

    def log_unknown(self, what: str) -> None:
        """Log, once per kind, that an unknown frame or message from a newer version was ignored."""
        if what not in self._unknown_logged and len(self._unknown_logged) < _MAX_KINDS:
            self._unknown_logged.add(what)
            log.info(
                "ignored a peer's message that this version does not know",
                extra={"fields": {"peer": self.peer, "what": what}},
            )

    @property
    def backlog(self) -> int:
        """Return the number of bytes that wait in this connection's send buffer."""
        size: int = self.transport.get_write_buffer_size()
        return size

    def refuse(self, why: str, message: Message | None = None) -> None:
        """Reject the peer of this cluster connection.

        Log the reason `why`, send it `message` if given, and close the connection.
        """
        refusals.note(self.peer, str(self.transport.get_extra_info("peername")), why)
        if message is None:
            self.transport.abort()
            return
        if self.hello is None and self.dialled is None:
            self.say_hello()
        self.send(RAFT, codec.encode(message))
        self.transport.close()
        asyncio.get_running_loop().call_later(_CLOSE_GRACE_S, self.transport.abort)

    def connection_lost(self, exc: Exception | None) -> None:
        """Tell the transport that owns this connection that it has closed."""
        self._stop_timer()
        self._owner.on_lost(self)
