# SPDX-License-Identifier: Apache-2.0
"""Acceptance of client connections within a limit.

This way, clients cannot use up the file descriptors that the WAL needs.
"""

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
_EVICTION_DIVISOR = 256  # One in this many connections is evicted at a time.
_ACCEPTS_PER_ITERATION = 64  # Connections accepted in one iteration of the event loop.
_HANDSHAKE_TIMEOUT_S = 5.0
_ACCEPT_PAUSE_S = 1.0  # Accepting pauses for this long when the system has no descriptor left.
_RESERVED_DESCRIPTORS = 128  # Descriptors reserved for the WAL, the state files and the peers.
_CLUSTER_PORT_DESCRIPTORS = 256  # Descriptors reserved for incoming cluster connections, if the limit allows.
_MAX_CONNECTIONS = 16_384
# The size to which the buffers of one TLS connection can grow. All connections together may use half of the machine's
# memory.
_CONNECTION_BUFFER_BYTES = 640 * 1024


def task_error(task: asyncio.Task[None]) -> BaseException | None:
    """Return the exception of a finished task, or None.

    Its traceback is dropped, because the frames refer to the task and would form a reference cycle.
    """
    try:
        task.result()  # Unlike `exception`, this releases the task's traceback.
    except BaseException as failure:
        failure.__traceback__ = failure.__cause__ = failure.__context__ = None
        return failure
    return None


def raise_descriptor_limit() -> None:
    """Raise this process's soft limit of file descriptors to the hard limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        except (ValueError, OSError):  # Some systems refuse "unlimited".
            return


def connection_limit() -> int:
    """Return the number of client connections that leaves enough descriptors and memory for the rest of the server."""
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    most = min(
        _MAX_CONNECTIONS, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2 // _CONNECTION_BUFFER_BYTES
    )
    if soft == resource.RLIM_INFINITY:
        return most
    return max(8, min(soft - _RESERVED_DESCRIPTORS - min(_CLUSTER_PORT_DESCRIPTORS, soft // 4), most))


class ConnectionSlots:
    """The limit on open connections, shared by all listeners."""

    def __init__(self, total: int = 0) -> None:
        self.total = total or connection_limit()
        self.taken = 0
        self.acceptors: list[Acceptor] = []

    def make_room(self) -> bool:
        """Close idle client connections of the listener that has the most.

        This way, a flood on one listener does not affect the others.
        """
        return any(acceptor.make_room() for acceptor in sorted(self.acceptors, key=len, reverse=True))


class Acceptor:
    """Accepts connections on one socket.

    `factory` creates an ApiProtocol, and `connections` holds the open ones. `tell(message, kind)` logs a warning,
    rate-limited for each kind.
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
        self._slots = places
        self._scheduler = rounds
        self._connections = connections
        self._warn = tell
        # Connections that are not open yet, oldest first, each with the function that frees its slot. The silent ones
        # have sent nothing.
        self._silent: dict[asyncio.Task[None], Callable[[], None]] = {}
        self._opening: dict[asyncio.Task[None], Callable[[], None]] = {}
        self._loop = asyncio.get_running_loop()
        self._spare: int | None = None
        self._pause: asyncio.TimerHandle | None = None

    def use(self, context: ssl.SSLContext) -> None:
        """Use this TLS context for new connections."""
        self._ssl = context

    def start(self) -> None:
        """Start accepting client connections on this listener's socket."""
        self.sock.listen(_BACKLOG)
        self._spare = _open_spare_descriptor()
        self._loop.add_reader(self.sock, self._accept)
        self._slots.acceptors.append(self)

    def __len__(self) -> int:
        return len(self._silent) + len(self._opening) + len(self._connections)

    def stop(self) -> None:
        """Stop accepting, and cancel unfinished handshakes."""
        self._slots.acceptors.remove(self)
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
        for _ in range(_ACCEPTS_PER_ITERATION):
            if self._ssl is None and self._opening and self._slots.taken >= self._slots.total:
                return  # They open in the next loop iteration, and can then be evicted before any used connection.
            try:
                connection, address = self.sock.accept()
            except (BlockingIOError, InterruptedError):
                return
            except ConnectionAbortedError:
                continue
            except OSError as error:
                self._without_descriptor(error)
                return
            if self._slots.taken >= self._slots.total:
                self._warn(
                    f"{self._slots.total} connections are open, which is the limit; idle ones are closed to admit new "
                    "ones",
                    "limit",
                )
                if not self._slots.make_room():
                    connection.close()
                    continue
            self._slots.taken += 1
            task = self._loop.create_task(self._open(connection, str(address[0]), release := self._release_once()))
            (self._opening if self._ssl is None else self._silent)[task] = release
            task.add_done_callback(partial(self._opened, connection, release, str(address[0])))

    def _release_once(self) -> Callable[[], None]:
        held = [None]

        def release() -> None:
            if held:
                held.clear()
                self._slots.taken -= 1

        return release

    async def _open(self, connection: socket.socket, address: str, release: Callable[[], None]) -> None:
        """Set up a newly accepted client connection.

        Do the TLS handshake, if the listener uses TLS, and start serving HTTP on it.
        """
        tls.connection.set(connection)
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._ssl is None:
            await self._connect(connection, release)
            return
        async with asyncio.timeout(_HANDSHAKE_TIMEOUT_S):
            if not _has_data(connection):
                await readable(connection)  # TLS buffers take 300 KiB, so wait until the client sends something.
            await self._scheduler.turn(address)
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
        error = task_error(task)
        if error is not None:  # It was evicted, was closed by the client, or failed the handshake.
            release()
            connection.close()
        if isinstance(error, ssl.SSLError) and error.reason:
            self._warn(f"no TLS connection with {address}: {tls.explain_handshake_error(error)}", error.reason)

    def make_room(self) -> bool:
        """Evict the connections that have waited longest, and free their slots immediately.

        Silent connections go first, then those without any request, then unfinished handshakes, then idle connections.
        Scanning all connections takes milliseconds, so several are evicted at once.
        """
        if self._cancel(self._silent, 1):
            return True
        several = max(1, self._slots.total // _EVICTION_DIVISOR)
        waiting = [(rank, connection) for connection in self._connections if (rank := connection.waiting) is not None]
        longest = nsmallest(several, waiting, key=itemgetter(0))
        unused = [item for item in longest if not item[0][0]]
        if not unused and self._cancel(self._opening, several):
            return True
        for _, connection in unused or longest:
            connection.evict()
        return bool(longest)

    def _cancel(self, tasks: dict[asyncio.Task[None], Callable[[], None]], count: int) -> bool:
        """Cancel up to `count` of the `tasks` still opening a connection, and return whether there were any."""
        found = list(islice((task for task in tasks if not task.done()), count))
        for task in found:
            tasks.pop(task)()
            task.cancel()
        return bool(found)

    def _without_descriptor(self, error: OSError) -> None:
        """Reject a waiting client when the process is out of file descriptors.

        A spare descriptor is briefly freed to accept and close the connection.

        Left pending, the connection would wake the event loop forever. Idle connections are closed too, because the
        write-ahead log may need a descriptor.
        """
        self._warn(f"a connection was not accepted: {(error.strerror or str(error)).lower()}", "accept")
        self._slots.make_room()
        if self._spare is not None:
            os.close(self._spare)
            with contextlib.suppress(OSError):
                self.sock.accept()[0].close()
            self._spare = _open_spare_descriptor()
        if self._spare is None:
            self._loop.remove_reader(self.sock)
            self._pause = self._loop.call_later(_ACCEPT_PAUSE_S, self._resume)

    def _resume(self) -> None:
        self._spare = _open_spare_descriptor()
        self._loop.add_reader(self.sock, self._accept)


def _has_data(connection: socket.socket) -> bool:
    """Return whether a client has sent something. This costs less than to wait for it in the event loop."""
    try:
        return bool(connection.recv(1, socket.MSG_PEEK))
    except OSError:
        return False


def _open_spare_descriptor() -> int | None:
    try:
        return os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC)
    except OSError:
        return None
