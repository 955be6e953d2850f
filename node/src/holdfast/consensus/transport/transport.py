# SPDX-License-Identifier: Apache-2.0
"""The cluster port: length-prefixed messages between members, over mutual TLS 1.3 with the cluster's own CA.

Every server dials every member that it knows, and a message uses any live connection to the peer. A server with an
outdated configuration can therefore be reached by a leader that it does not know yet.

A peer's identity is the common name in its certificate (the node_id). Its first frame is a hello, which must match that
name. The hello also states whether the connection is for Raft or for streamed requests
(consensus/transport/streams.py).

A removed server is told of its removal and disconnected. For every other peer, only its most recent inbound Raft
connection is kept.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import ssl
import weakref
from collections.abc import Awaitable, Callable

import msgpack

from holdfast.consensus.transport import clone_guard, codec
from holdfast.consensus.transport.accept import Acceptor
from holdfast.consensus.transport.connection import HELLO_TIMEOUT, Connection
from holdfast.consensus.transport.frames import ADDRESSES, FORWARD, HELLO, LINKS, LIVES, RAFT, REPLY, REQUEST
from holdfast.consensus.transport.hello import Hello, common_names, peer_key_fingerprint
from holdfast.consensus.transport.peer_map import PeerMap
from holdfast.consensus.transport.stream_client import Pool
from holdfast.consensus.transport.stream_server import StreamServer
from holdfast.consensus.transport.streams import PER_PEER, StreamConnection
from holdfast.consensus.types import Message

_DIAL_INTERVAL_S = 0.2  # between attempts to dial disconnected servers
_DIAL_TIMEOUT = 3.0
_LINK_REPORT_INTERVAL_S = 1.0  # between the frames that report this server's connections
_UNREACHABLE_AFTER_S = 5.0  # time without a connection before a peer is logged as unreachable
_MAX_BACKLOG_BYTES = 32 * 1024 * 1024  # bytes queued per peer; further Raft messages are dropped, and Raft resends them
REQUEST_TIMEOUT = 90.0
_MAX_REQUEST = 65536  # bytes
_MAX_PENDING_HELLOS = 2 * PER_PEER  # connections per peer that have not sent a hello yet
_RENEWAL_DELAY_S = 10.0  # time for all servers to switch to certificates from the same CA
_REDIAL_DELAY_S = 1.0  # delay before redialling a server that closed the connection without a hello

Refusal = tuple[str, Message | None]  # the reason to reject a peer, and the message to send to it

log = logging.getLogger("holdfast.cluster")


class TransportError(Exception):
    """A request to a peer that was not delivered or got no response. If `sent` is True, it may have been executed."""

    def __init__(self, reason: str, *, sent: bool) -> None:
        super().__init__(reason)
        self.sent = sent


class Transport:
    """All cluster connections of one server.

    It calls `receive(peer, message)` for each Raft message, and `lost(peer)` when the last connection to a peer breaks.
    """

    def __init__(
        self,
        hello: Hello,
        contexts: tuple[ssl.SSLContext, ssl.SSLContext],
        receive: Callable[[str, Message], None],
        connected: Callable[[str], None],
        lost: Callable[[str], None],
        refusal: Callable[[str, str, int, int], Refusal | None],
    ) -> None:
        """Create the transport without opening any connection.

        `refusal(peer, key, since, term)` returns the reason to reject a peer, or None to accept it. `key` is the
        fingerprint of the peer's certificate key, or "" to check only the name. `since` and `term` come from the peer's
        hello and are 0 until that arrives.
        """
        self.hello = hello
        self._server_context, self._client_context = contexts
        self._receive = receive
        self._connected = connected
        self._lost = lost
        self._refusal = refusal
        self._out: set[str] = set()  # peers that were connected but no longer admitted at the last check
        self._later: dict[str, float] = {}  # peer -> earliest loop time to dial it again
        self.addresses: dict[str, str] = {}
        self.peers: dict[str, Hello] = {}
        self._links = PeerMap(hello.node_id)
        self._lives = clone_guard.CloneGuard()
        self._unreached: dict[str, float] = {}  # peer -> when it became unreachable; inf once that is logged
        self._connections: dict[str, list[Connection]] = {}
        self._pending: set[Connection] = set()
        self._acceptor: Acceptor | None = None
        self._dialling: dict[str, asyncio.Task[None]] = {}
        self._dialler: asyncio.Task[None] | None = None
        self._pools: weakref.WeakSet[Pool] = weakref.WeakSet()
        self._renewal = 0.0  # loop time from which expiring connections are replaced
        self._answers: dict[int, asyncio.Future[bytes]] = {}
        self._asked: dict[int, Connection] = {}  # request number -> the connection on which its response must arrive
        self._next = 0
        self._tasks: set[asyncio.Task[None]] = set()
        self.on_request: Callable[[str, bytes], Awaitable[bytes]] | None = None
        self.streams: StreamServer | None = None  # serves the connections for streamed requests

    def use(self, contexts: tuple[ssl.SSLContext, ssl.SSLContext]) -> None:
        """Use these TLS contexts for new inbound and outbound connections."""
        self._server_context, self._client_context = contexts
        if self._acceptor is not None:
            self._acceptor.context = self._server_context

    def renew(self) -> None:
        """Replace all current connections, because their certificates may no longer be trusted.

        The old connections close once no request can still be in flight on them.
        """
        self._renewal = asyncio.get_running_loop().time() + _RENEWAL_DELAY_S
        for connection in [c for many in self._connections.values() for c in many]:
            connection.until = self._renewal + REQUEST_TIMEOUT + _RENEWAL_DELAY_S
        for pool in self._pools:
            pool.renew()
        if self.streams is not None:
            self.streams.renew()

    def start(self, sockets: list[socket.socket]) -> None:
        """Start accepting connections on `sockets` and dialling the other members."""
        self._acceptor = Acceptor(
            lambda: Connection(self, None), self._server_context, HELLO_TIMEOUT, self._member_addresses
        )
        self._acceptor.start(sockets)
        self._dialler = asyncio.create_task(self._keep_dialling())

    async def stop(self) -> None:
        """Close all connections and stop the background tasks."""
        tasks = [t for t in (self._dialler, *self._dialling.values(), *self._tasks) if t is not None]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        if self._acceptor is not None:
            await self._acceptor.stop()
        for connection in [c for many in self._connections.values() for c in many] + list(self._pending):
            connection.transport.abort()
        self._connections.clear()
        if self.streams is not None:
            await self.streams.stop()

    # --- connections ---

    async def _keep_dialling(self) -> None:
        said = float("-inf")
        while True:
            now = asyncio.get_running_loop().time()
            if now - said >= _LINK_REPORT_INTERVAL_S:
                said = now
                self._say_links()
                self._log_unreachable(now)
                self._close_stale(now)
            for peer, address in list(self.addresses.items()):
                if peer == self.hello.node_id or now < self._later.get(peer, now):
                    continue
                if self._wanted(peer, now) and peer not in self._dialling:
                    task = asyncio.create_task(self._dial(peer, self._links.where(peer, address)))
                    self._dialling[peer] = task
                    task.add_done_callback(lambda _task, peer=peer: self._dialling.pop(peer, None))  # type: ignore[misc]
            await asyncio.sleep(_DIAL_INTERVAL_S)

    def _wanted(self, peer: str, now: float) -> bool:
        there = self._connections.get(peer, ())
        return not there or (now >= self._renewal and all(connection.until is not None for connection in there))

    async def _dial(self, peer: str, address: str) -> None:
        try:
            await self._connect(lambda: Connection(self, peer), address)
        except (OSError, ssl.SSLError, TimeoutError, ValueError) as error:
            log.debug("dial failed", extra={"fields": {"peer": peer, "address": address, "error": str(error)}})
            await asyncio.sleep(_DIAL_INTERVAL_S * 2)

    async def _connect(self, factory: Callable[[], asyncio.BaseProtocol], address: str) -> asyncio.BaseTransport:
        host, _, port = address.rpartition(":")
        async with asyncio.timeout(_DIAL_TIMEOUT):
            transport, _ = await asyncio.get_running_loop().create_connection(
                factory,
                host.strip("[]"),
                int(port),
                ssl=self._client_context,
                server_hostname="holdfast",
                ssl_handshake_timeout=_DIAL_TIMEOUT,
            )
        return transport

    async def unreachable(self, peer: str, address: str) -> str:
        """Return why `peer` cannot be reached at `address` (host:port), or "" if it presents a valid certificate."""
        try:
            transport = await self._connect(asyncio.Protocol, address)
        except (OSError, ssl.SSLError, TimeoutError, ValueError) as error:
            return str(error) or type(error).__name__
        names, key = common_names(transport), peer_key_fingerprint(transport)
        transport.close()
        if names != [peer]:
            return f"a different server ({', '.join(names) or 'unnamed'}) is at that address"
        refused = self._refusal(peer, key, 0, 0)
        return refused[0] if refused else ""

    def _member_addresses(self) -> set[str]:
        """Return the known IP addresses of the members."""
        names = {address.rpartition(":")[0].strip("[]") for address in self.addresses.values()}
        connected = [many[0].transport.get_extra_info("peername") for many in self._connections.values()]
        return names | {name[0] for name in connected if name}

    def _close_stale(self, now: float) -> None:
        """Close stalled connections, and disconnect peers that were rejected at both this check and the previous one.

        Waiting for the second check lets responses in flight arrive.
        """
        out = {
            peer
            for peer in (*self._connections, *(self.streams.peers() if self.streams else ()))
            if self._recheck(peer)
        }
        for connection in [c for many in self._connections.values() for c in many]:
            if connection.peer in self._out & out:
                connection.refuse(*(self._recheck(connection.peer) or ("",)))
            else:
                connection.close_if_stale(now)
        for peer in self._out & out:
            if self.streams is not None:
                self.streams.drop(peer)
        self._out = out

    def _recheck(self, peer: str) -> Refusal | None:
        """Return the reason to reject a peer that was accepted earlier, or None."""
        return self._refusal(peer, "", 0, self.peers[peer].term if peer in self._connections else 0)

    def _say_links(self) -> None:
        payload: bytes = msgpack.packb(sorted(self._connections))
        places: bytes = msgpack.packb({peer: self.peers[peer].address for peer in self._connections})
        met = clone_guard.pack(
            {peer: self._process_of(peer) for peer in self._connections if self.peers[peer].life and self._heard(peer)}
        )
        for connections in self._connections.values():
            if connections[0].backlog < _MAX_BACKLOG_BYTES:
                connections[0].send(LINKS, payload)
                connections[0].send(ADDRESSES, places)
                connections[0].send(LIVES, met)

    def _log_unreachable(self, now: float) -> None:
        """Log once when a peer becomes unreachable, and once when it is reachable again."""
        wanted = self.addresses.keys() - {self.hello.node_id}
        for peer in self._unreached.keys() - wanted:
            del self._unreached[peer]
        for peer in wanted:
            if peer in self._connections:
                if self._unreached.pop(peer, now) == float("inf"):
                    log.info("a server can be reached again", extra={"fields": {"peer": peer}})
            elif now - self._unreached.setdefault(peer, now) >= _UNREACHABLE_AFTER_S:
                self._unreached[peer] = float("inf")
                log.warning(
                    "a server cannot be reached at its cluster address",
                    extra={"fields": {"peer": peer, "address": self.addresses[peer]}},
                )

    def pending(self, connection: Connection) -> bool:
        """Register a new cluster connection whose peer has not yet identified itself with a hello frame.

        Return False if that peer already has too many such connections.
        """
        if sum(other.peer == connection.peer for other in self._pending) >= _MAX_PENDING_HELLOS:
            return False
        self._pending.add(connection)
        return True

    def on_frame(self, connection: Connection, kind: int, payload: bytes) -> None:
        """Handle one frame received from another server.

        Raises WireError for an invalid one, which closes the connection.
        """
        if connection.hello is None:
            if kind not in (HELLO, FORWARD):
                raise codec.WireError(
                    "the first frame is not a hello, with which a peer must identify itself on the cluster port"
                )
            hello = Hello.unpack(payload)
            hello.check(connection.peer, self.hello.cluster_id)
            self._pending.discard(connection)
            refused = self._refusal(connection.peer, connection.key, hello.since, hello.term) or self._reject_clone(
                connection.peer, hello
            )
            if refused is not None:
                connection.refuse(*refused)
            elif kind == HELLO:
                self._on_hello(connection, hello)
            elif self.streams is None:
                raise codec.WireError("this server does not accept forwarded requests yet")
            else:
                following = self.streams.connection(connection.peer)
                connection.say_hello()
                connection.hand_over(following)
        elif kind == RAFT:
            try:
                message = codec.decode(payload)
            except codec.UnknownKindError as error:
                connection.log_unknown(str(error))
                return
            self._receive(connection.peer, message)
        elif kind == REQUEST:
            if len(payload) > _MAX_REQUEST:
                raise codec.WireError(f"the peer's request of {len(payload)} bytes exceeds the size limit")
            task = asyncio.create_task(self._serve(connection, payload))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        elif kind == REPLY:
            number, body = _unpack_pair(payload)
            if self._asked.get(number) is connection and not self._answers[number].done():
                self._answers[number].set_result(body)
        elif kind == LINKS:
            self._links.heard(connection.peer, payload)
        elif kind == ADDRESSES:
            self._links.heard_addresses(connection.peer, payload)
        elif kind == LIVES:
            self._lives.heard(connection.peer, payload)
            self._disconnect_clones()
        elif kind <= FORWARD:
            raise codec.WireError(f"the peer sent an unexpected frame of kind {kind}")
        else:
            connection.log_unknown(f"frame of kind {kind}")

    def _process_of(self, peer: str) -> tuple[int, float]:
        """Return a connected peer's process number and how many seconds it has been connected."""
        life, now = self.peers[peer].life, asyncio.get_running_loop().time()
        # Connections of a previous process may still be closing.
        since = [c.since for c in self._connections[peer] if c.hello is not None and c.hello.life == life]
        return life, now - min(since, default=now)

    def _heard(self, peer: str) -> bool:
        """Return whether `peer` has sent data recently.

        If not, it may be hung, and a new process with its node ID is accepted.
        """
        now = asyncio.get_running_loop().time()
        return any(now - connection.heard < clone_guard.REPORT_TTL_S for connection in self._connections.get(peer, ()))

    def _reject_clone(self, peer: str, hello: Hello) -> Refusal | None:
        """Return a rejection if another process is already running under this peer's ID, otherwise None."""
        there = self._heard(peer)
        known = self.peers[peer].life if there else 0
        if hello.life and ((known and known != hello.life) or self._lives.other(peer, hello.life)):
            where = self.peers[peer].address if there else "another address"
            return (
                f"{peer} already runs at {where}, and a second server at {hello.address} has its ID: stop the copy",
                None,
            )
        return None

    def _disconnect_clones(self) -> None:
        """Disconnect each peer whose node ID is in use by a process that has been connected for longer."""
        for peer, connections in list(self._connections.items()):
            life, age = self._process_of(peer)
            if life and self._lives.other(peer, life, age):
                for connection in list(connections):
                    connection.refuse(f"another server has run as {peer} for longer: stop the copy")

    def _on_hello(self, connection: Connection, hello: Hello) -> None:
        connection.greeted(hello)
        self.peers[connection.peer] = hello
        others = self._connections.setdefault(connection.peer, [])
        for other in others:
            if other.hello is not None and other.hello.life != hello.life:  # the old process died silently or is paused
                other.transport.abort()
        if connection.dialled is None:
            connection.say_hello()
            for other in others:  # both sides dial, but a peer dials again only if its first connection broke
                if other.dialled is None and other.until is None:
                    other.transport.abort()
        others.insert(0 if others and others[0].until is not None else len(others), connection)
        self._say_links()
        self._connected(connection.peer)

    def on_lost(self, connection: Connection) -> None:
        """Clean up after a closed connection, and fail the requests that were sent on it."""
        self._pending.discard(connection)
        if connection.dialled is not None and connection.hello is None:
            self._later[connection.dialled] = asyncio.get_running_loop().time() + _REDIAL_DELAY_S
        many = self._connections.get(connection.peer)
        if many is None or connection not in many:
            return
        many.remove(connection)
        numbers = [number for number, asked in self._asked.items() if asked is connection]
        self._fail_requests(numbers, f"the connection to {connection.peer} broke")
        if not many:
            del self._connections[connection.peer]
            self._links.forget(connection.peer)
            self._lives.forget(connection.peer)
            self._say_links()
            if self.streams is not None:
                self.streams.drop(connection.peer)
            self._lost(connection.peer)

    def give_up(self, peer: str, why: str, moment: float) -> None:
        """Fail the outstanding requests to `peer` with `why`, unless it responds within `moment` seconds."""
        numbers = [number for number, asked in self._asked.items() if asked.peer == peer]
        asyncio.get_running_loop().call_later(moment, self._fail_requests, numbers, why)

    def _fail_requests(self, numbers: list[int], why: str) -> None:
        for number in numbers:
            answer = self._answers.get(number)
            if answer is not None and not answer.done():
                answer.set_exception(TransportError(why, sent=True))

    def connected(self, peer: str) -> bool:
        """Return whether there is a connection to `peer`."""
        return peer in self._connections

    def linked(self, one: str, other: str) -> bool:
        """Return whether two servers are connected to each other, according to their own reports."""
        return self._links.between(one, other, self._connections.keys())

    def announced(self, node_id: str) -> str:
        """Return the cluster address that a connected peer, or this server, advertises. Return "" for other servers."""
        if node_id == self.hello.node_id:
            return self.hello.address
        return self.peers[node_id].address if node_id in self._connections else ""

    def drop(self, peer: str) -> None:
        """Abort every connection to `peer`, discarding the messages in flight."""
        for connection in list(self._connections.get(peer, ())):
            connection.transport.abort()

    # --- messages ---

    def send(self, peer: str, message: Message) -> None:
        """Send a Raft message, or drop it if the peer is disconnected or its backlog is full."""
        connections = self._connections.get(peer)
        if connections and connections[0].backlog < _MAX_BACKLOG_BYTES:
            connections[0].send(RAFT, codec.encode(message))

    def pool(self, peer: str) -> Pool:
        """Return a new pool of connections to `peer` for streamed requests."""

        async def dial(protocol: StreamConnection) -> None:
            known = self.announced(peer) or self.addresses.get(peer)
            if not known:
                raise OSError(f"the cluster address of server {peer} is not known")
            transport = await self._connect(lambda: protocol, known)
            refused = self._refusal(peer, peer_key_fingerprint(transport), 0, 0)
            if refused:
                transport.close()
                raise OSError(f"rejected the peer at {known}: {refused[0]}")

        pool = Pool(peer, self.hello, dial)
        self._pools.add(pool)
        return pool

    async def request(self, peer: str, body: bytes, timeout: float = REQUEST_TIMEOUT) -> bytes:
        """Send a small request to a peer and return its response within `timeout` seconds. Raises TransportError."""
        connections = self._connections.get(peer)
        if not connections:
            raise TransportError(f"there is no connection to {peer}", sent=False)
        self._next += 1
        number = self._next
        future: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        self._answers[number], self._asked[number] = future, connections[0]
        connections[0].send(REQUEST, msgpack.packb([number, body]))
        try:
            async with asyncio.timeout(timeout):
                return await future
        except TimeoutError:
            raise TransportError(f"{peer} did not respond within {timeout:.0f} s", sent=True) from None
        finally:
            self._answers.pop(number, None)
            self._asked.pop(number, None)

    async def _serve(self, connection: Connection, payload: bytes) -> None:
        try:
            number, body = _unpack_pair(payload)
        except codec.WireError as error:
            connection.refuse(str(error))
            return
        if self.on_request is None:
            return
        answer = await self.on_request(connection.peer, body)
        if not connection.transport.is_closing():
            connection.send(REPLY, msgpack.packb([number, answer]))


def _unpack_pair(payload: bytes) -> tuple[int, bytes]:
    try:
        number, body, *_ = msgpack.unpackb(payload)
    except (ValueError, TypeError, msgpack.UnpackException):
        raise codec.WireError("malformed request frame") from None
    if type(number) is not int or type(body) is not bytes:
        raise codec.WireError("malformed request frame")
    return number, body
