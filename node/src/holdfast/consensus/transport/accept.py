# SPDX-License-Identifier: Apache-2.0
"""The acceptor for connections on the cluster port.

Unlike asyncio's own server, it logs failed TLS handshakes. At most `MAX_HANDSHAKES` handshakes run at a time, each with
a timeout, and new ones evict the oldest. A peer without a certificate can therefore neither exhaust memory nor lock
members out.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections import Counter
from collections.abc import Callable, Collection, Coroutine
from typing import Any

from holdfast.consensus.transport.reject_log import refusals
from holdfast.eventloop.fair_share import FairScheduler

MAX_HANDSHAKES = 256
MAX_HANDSHAKES_PER_ADDRESS = 192  # handshakes per IP address; the remaining slots stay available to other addresses


def listening(host: str, port: int) -> list[socket.socket]:
    """Return non-blocking listening sockets for every address of `host`. Raises OSError if any of them fails."""
    found = socket.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    sockets: list[socket.socket] = []
    try:
        for family, kind, protocol, _, address in dict.fromkeys(found):
            item = socket.socket(family, kind, protocol)
            sockets.append(item)
            item.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if family == socket.AF_INET6:
                item.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            item.bind(address)
            item.listen(1024)
            item.setblocking(False)
    except OSError:
        for item in sockets:
            item.close()
        raise
    return sockets


class Handshakes:
    """The set of TLS handshakes in progress, which chooses one to evict when a limit is reached.

    Each IP address has its own limit. At the global limit, the address with the most handshakes loses one. The oldest
    is always evicted, because a genuine handshake takes milliseconds. A handshake from a member's address is evicted
    only by another from the same address.
    """

    def __init__(self, members: Callable[[], Collection[str]] = tuple) -> None:
        self._members = members
        self._open: dict[Any, str] = {}  # handshake -> address, oldest first

    def __len__(self) -> int:
        return len(self._open)

    def enter(self, new: Any, source: str) -> Any:
        """Register a new TLS handshake from the IP address `source`.

        Return an older one to abort if a limit is reached, or None.
        """
        count = Counter(self._open.values())
        gives = source if count[source] >= MAX_HANDSHAKES_PER_ADDRESS else ""
        if not gives and len(self._open) >= MAX_HANDSHAKES:
            members = self._members()
            gives = max((a for a in count if a not in members), key=count.__getitem__, default=source)
        victim = next((item for item, address in self._open.items() if address == gives), None) if gives else None
        self._open.pop(victim, None)
        self._open[new] = source
        return victim

    def leave(self, item: Any) -> None:
        """Stop tracking a TLS handshake that has finished or failed."""
        self._open.pop(item, None)


class Acceptor:
    """A listener that passes each connection with a valid certificate to a new protocol from `factory()`.

    `members()` returns the IP addresses of the cluster's members.
    """

    def __init__(
        self,
        factory: Callable[[], asyncio.Protocol],
        context: ssl.SSLContext,
        handshake: float,
        members: Callable[[], Collection[str]] = tuple,
    ) -> None:
        self._factory = factory
        self.context = context
        self._handshake = handshake  # seconds
        self._sockets: list[socket.socket] = []
        self._tasks: set[asyncio.Task[None]] = set()
        self._handshakes = Handshakes(members)
        self._rounds = FairScheduler()

    def start(self, sockets: list[socket.socket]) -> None:
        """Start accepting connections from other servers on the cluster port's `sockets`. `stop` closes them."""
        self._sockets = sockets
        for item in self._sockets:
            self._spawn(self._accept(item))

    async def stop(self) -> None:
        """Stop listening and abort the handshakes in progress."""
        for task in self._tasks:
            task.cancel("the cluster port is closing")
        await asyncio.gather(*self._tasks, return_exceptions=True)
        for item in self._sockets:
            item.close()

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _accept(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, address = await loop.sock_accept(listener)
            except OSError as error:  # out of file descriptors, or the peer disconnected before it was accepted
                refusals.note("", "", f"cannot accept: {error.strerror}")
                await asyncio.sleep(0.1)
                continue
            task = self._spawn(self._greet(connection, address))
            task.add_done_callback(self._handshakes.leave)
            victim = self._handshakes.enter(task, address[0])
            if victim is not None:
                victim.cancel("too many handshakes under way")

    async def _greet(self, connection: socket.socket, source: tuple[Any, ...]) -> None:
        address = str(source)
        try:
            await self._shake_hands(connection, source[0])
        except ssl.SSLError as error:  # verify_message explains what is wrong with a certificate
            refusals.note("", address, getattr(error, "verify_message", "") or (error.reason or str(error)).lower())
        except TimeoutError:
            refusals.note("", address, f"no handshake in {self._handshake:.0f} s")
        except OSError as error:
            refusals.note("", address, f"no handshake: {str(error) or 'the connection was closed'}")
        except asyncio.CancelledError as error:
            refusals.note("", address, str(error))
            raise

    async def _shake_hands(self, connection: socket.socket, host: str) -> None:
        try:
            async with asyncio.timeout(self._handshake):
                await readable(connection)  # do not allocate 300 KiB of TLS buffers for a silent peer
                await self._rounds.turn(host)
                await hand_over(connection, self._factory(), self.context)
        except BaseException:
            connection.close()
            raise


async def hand_over(connection: socket.socket, protocol: Any, context: ssl.SSLContext | None) -> None:
    """Attach an accepted connection to `protocol`, after a TLS handshake if `context` is given.

    If this is cancelled just after the handshake, the transport is aborted. asyncio would close it gracefully and wait
    for the peer, while its file descriptor may already belong to another connection.
    """
    try:
        await asyncio.get_running_loop().connect_accepted_socket(lambda: protocol, connection, ssl=context)
    except BaseException:
        if protocol.transport is not None:
            protocol.transport.abort()
        raise


async def readable(connection: socket.socket) -> None:
    """Wait until the socket `connection` has data to read or is closed by the other side."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[None] = loop.create_future()
    loop.add_reader(connection, lambda: None if future.done() else future.set_result(None))
    try:
        await future
    finally:
        loop.remove_reader(connection)
