# SPDX-License-Identifier: Apache-2.0
"""Accepting connections within a limit, so that clients never use up the descriptors that the journal needs."""

from __future__ import annotations

import asyncio
import contextlib
import os
import resource
import socket
import ssl
from collections.abc import Callable, Collection
from functools import partial
from heapq import nsmallest
from itertools import islice
from operator import itemgetter
from typing import Any

from holdfast.consensus.transport.accept import hand_over, readable
from holdfast.eventloop.fair_share import FairScheduler
from holdfast.http import tls

_BACKLOG = 2048
_BATCH = 256  # the part of all connections that gives way at once is one of so many
_AT_ONCE = 64  # connections taken in one turn of the loop
_HANDSHAKE = 5.0  # seconds for a TLS handshake
_PAUSE = 1.0  # seconds without accepting when the system has no descriptor left
_KEPT = 128  # descriptors for the journal, the state and the peers
_CLUSTER_PORT = 256  # and for those who connect to the cluster port, as far as the limit has room
_MOST = 16_384
# Bytes that the buffers of a TLS connection can grow to; those of all connections get half of the machine's memory.
_MEMORY = 640 * 1024


def outcome(task: asyncio.Task[None]) -> BaseException | None:
    """How a task failed, if it did; without the frames, which know the task: only the garbage collector could part the two."""
    try:
        task.result()  # which gives up the traceback, as `exception` does not
    except BaseException as failure:
        failure.__traceback__ = failure.__cause__ = failure.__context__ = None
        return failure
    return None


def raise_descriptor_limit() -> None:
    """Use as many descriptors as the system allows this process at most."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        except (ValueError, OSError):  # some systems refuse "unlimited"
            return


def connection_limit() -> int:
    """How many connections of clients leave enough descriptors and memory for everything else."""
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    most = min(_MOST, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2 // _MEMORY)
    if soft == resource.RLIM_INFINITY:
        return most
    return max(8, min(soft - _KEPT - min(_CLUSTER_PORT, soft // 4), most))


class ConnectionSlots:
    """The connections that may be open at once, over all listeners: `acceptors` are at work."""

    def __init__(self, total: int = 0) -> None:
        self.total = total or connection_limit()
        self.taken = 0
        self.acceptors: list[Acceptor] = []

    def make_room(self) -> bool:
        """Have connections give way where most are open: a flood at one listener is no matter of the others."""
        return any(acceptor.make_room() for acceptor in sorted(self.acceptors, key=len, reverse=True))


class Acceptor:
    """Accepts on one socket. `factory` makes ApiProtocols; `connections` are the open ones.

    `tell(sentence, kind)` logs, now and then one of a kind.
    """

    def __init__(
        self,
        sock: socket.socket,
        factory: Callable[[], Any],
        context: ssl.SSLContext | None,
        places: ConnectionSlots,
        rounds: FairScheduler,
        connections: Collection[Any],
        tell: Callable[[str, str], None],
    ) -> None:
        self.sock = sock
        self._factory = factory
        self._ssl = context
        self._places = places
        self._rounds = rounds
        self._connections = connections
        self._tell = tell
        # With what gives its place back; oldest first. The first have not said anything yet.
        self._silent: dict[asyncio.Task[None], Callable[[], None]] = {}
        self._opening: dict[asyncio.Task[None], Callable[[], None]] = {}
        self._loop = asyncio.get_running_loop()
        self._spare: int | None = None
        self._pause: asyncio.TimerHandle | None = None

    def use(self, context: ssl.SSLContext) -> None:
        """New connections get this one's certificate."""
        self._ssl = context

    def start(self) -> None:
        """Listen and accept."""
        self.sock.listen(_BACKLOG)
        self._spare = _spare()
        self._loop.add_reader(self.sock, self._accept)
        self._places.acceptors.append(self)

    def __len__(self) -> int:
        return len(self._silent) + len(self._opening) + len(self._connections)

    def stop(self) -> None:
        """Accept nothing more; unfinished handshakes end."""
        self._places.acceptors.remove(self)
        self._loop.remove_reader(self.sock)
        if self._pause is not None:
            self._pause.cancel()
        self.sock.close()
        for task in (*self._silent, *self._opening):
            task.cancel()
        if self._spare is not None:
            os.close(self._spare)
            self._spare = None

    def _accept(self) -> None:
        for _ in range(_AT_ONCE):
            if self._ssl is None and self._opening and self._places.taken >= self._places.total:
                return  # those are open in the next turn, and give way before any that was used
            try:
                connection, address = self.sock.accept()
            except (BlockingIOError, InterruptedError):
                return
            except ConnectionAbortedError:
                continue
            except OSError as error:
                self._without_descriptor(error)
                return
            if self._places.taken >= self._places.total:
                self._tell(
                    f"{self._places.total} connections are open, which is the limit; idle ones give way to new ones",
                    "limit",
                )
                if not self._places.make_room():
                    connection.close()
                    continue
            self._places.taken += 1
            task = self._loop.create_task(self._open(connection, str(address[0]), release := self._release_once()))
            (self._opening if self._ssl is None else self._silent)[task] = release
            task.add_done_callback(partial(self._opened, connection, release, str(address[0])))

    def _release_once(self) -> Callable[[], None]:
        held = [None]

        def release() -> None:
            if held:
                held.clear()
                self._places.taken -= 1

        return release

    async def _open(self, connection: socket.socket, address: str, release: Callable[[], None]) -> None:
        """Hand the connection to a protocol; with TLS after the handshake."""
        tls.connection.set(connection)
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._ssl is None:
            await self._connect(connection, release)
            return
        async with asyncio.timeout(_HANDSHAKE):
            await readable(connection)  # TLS takes 300 KiB for its buffers: not for those who say nothing
            await self._rounds.turn(address)
            task = asyncio.current_task()
            assert task is not None
            self._opening[task] = self._silent.pop(task)
            await self._connect(connection, release)

    async def _connect(self, connection: socket.socket, release: Callable[[], None]) -> None:
        protocol = self._factory()
        protocol.released = release
        try:
            await hand_over(connection, protocol, self._ssl)
        except BaseException:
            protocol.discard()
            raise

    def _opened(
        self, connection: socket.socket, release: Callable[[], None], address: str, task: asyncio.Task[None]
    ) -> None:
        self._silent.pop(task, None)
        self._opening.pop(task, None)
        error = outcome(task)
        if error is not None:  # it gave way, has gone, or has no handshake that we take
            release()
            connection.close()
        if isinstance(error, ssl.SSLError) and error.reason:
            self._tell(f"no TLS connection with {address}: {tls.explained(error)}", error.reason)

    def make_room(self) -> bool:
        """End what has waited longest: of connections that have said nothing, else of those without any request, else of
        handshakes, else of idle ones. Their places are free at once.

        A look at all connections takes milliseconds, so it makes room for several.
        """
        if self._cancel(self._silent, 1):
            return True
        several = max(1, self._places.total // _BATCH)
        waiting = [(rank, connection) for connection in self._connections if (rank := connection.waiting) is not None]
        longest = nsmallest(several, waiting, key=itemgetter(0))
        unused = [item for item in longest if not item[0][0]]
        if not unused and self._cancel(self._opening, several):
            return True
        for _, connection in unused or longest:
            connection.give_way()
        return bool(longest)

    def _cancel(self, tasks: dict[asyncio.Task[None], Callable[[], None]], count: int) -> bool:
        """Whether there was one. Whose task is done is an open connection, though that is noted in the next turn only."""
        found = list(islice((task for task in tasks if not task.done()), count))
        for task in found:
            tasks.pop(task)()
            task.cancel()
        return bool(found)

    def _without_descriptor(self, error: OSError) -> None:
        """The next connection is taken with the spare descriptor and closed; left waiting it would wake us for ever.

        Others give way too: the journal may need a descriptor.
        """
        self._tell(f"a connection was not accepted: {(error.strerror or str(error)).lower()}", "accept")
        self._places.make_room()
        if self._spare is not None:
            os.close(self._spare)
            with contextlib.suppress(OSError):
                self.sock.accept()[0].close()
            self._spare = _spare()
        if self._spare is None:
            self._loop.remove_reader(self.sock)
            self._pause = self._loop.call_later(_PAUSE, self._resume)

    def _resume(self) -> None:
        self._spare = _spare()
        self._loop.add_reader(self.sock, self._accept)


def _spare() -> int | None:
    try:
        return os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC)
    except OSError:
        return None
