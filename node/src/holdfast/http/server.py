# SPDX-License-Identifier: Apache-2.0
"""An HTTP listener that uses uvicorn's protocol with our own event loop, sockets, TLS and graceful shutdown."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
import ssl
import time
from collections.abc import Iterator, Sequence
from email.utils import formatdate

from uvicorn.config import Config as UvicornConfig
from uvicorn.server import ServerState

from holdfast import pem
from holdfast.core.metrics import earliest_expiry
from holdfast.http.accept import Acceptor, ConnectionSlots
from holdfast.http.app import Application
from holdfast.http.headers import STRICT_TRANSPORT, CommonHeaders
from holdfast.http.listener import Listener
from holdfast.http.message import Headers
from holdfast.http.protocol import protocol_class
from holdfast.http.tls import server_context
from holdfast.telemetry.metrics import Family, Kind, gauge

_WARNING_INTERVAL_S = 60.0  # The minimum time between two similar warnings about rejected connections.
_POLL_INTERVAL_S = 0.01  # How often shutdown checks for running requests.
_NO_STORE = (b"cache-control", b"no-store")


class ListenError(Exception):
    """The listener's address cannot be bound. The message is one sentence."""


class HttpServer:
    """One listener. `start` binds and accepts connections, and `stop` finishes the requests in progress."""

    def __init__(
        self,
        app: Application,
        listener: Listener,
        logger: logging.Logger | None = None,
        places: ConnectionSlots | None = None,
    ) -> None:
        self.listener = listener
        self._app = app
        self._slots = places or ConnectionSlots()
        self._logger = logger or logging.getLogger("holdfast.http")
        self._state = ServerState()
        self._acceptor: Acceptor | None = None
        self._last_warning: dict[str, float] = {}  # time of the last warning of each kind
        self._ssl: ssl.SSLContext | None = None
        self.certificate_end: float | None = None  # expiry of the served certificate, in Unix seconds
        self._clock: asyncio.TimerHandle | None = None
        self._common: Headers = (_NO_STORE, *app.context.extra_headers)
        if not listener.tls_disable:
            self._common += (STRICT_TRANSPORT,)

    @property
    def port(self) -> int:
        """Return the port in use. If port 0 is configured, this is the one that the system chose."""
        assert self._acceptor is not None
        return int(self._acceptor.sock.getsockname()[1])

    async def start(self) -> None:
        """Bind the socket and accept connections. Raise TlsError or ListenError on failure."""
        listener = self.listener
        self._ssl = None if listener.tls_disable else self._load_certificate()
        config = UvicornConfig(
            self._app,
            http=protocol_class(listener, self._app),
            ws="none",
            lifespan="off",
            interface="asgi3",
            log_config=None,
            access_log=False,
            proxy_headers=False,
            server_header=False,
            timeout_keep_alive=int(listener.http_idle_timeout) or 86_400,
        )
        config.load()
        self._tick()

        def connection() -> asyncio.Protocol:
            return config.http_protocol_class(config=config, server_state=self._state, app_state={})  # type: ignore[call-arg]

        sock = _bind(listener.address)
        self._acceptor = Acceptor(
            sock, connection, self._ssl, self._slots, self._app.context.rounds, self._state.connections, self._warn
        )
        self._acceptor.start()

    def _warn(self, text: str, kind: str) -> None:
        now = time.monotonic()
        if kind not in self._last_warning or now - self._last_warning[kind] >= _WARNING_INTERVAL_S:
            self._last_warning[kind] = now
            self._logger.warning(text)

    def reload(self, listener: Listener) -> None:
        """Reload the certificate files, and apply the reloadable settings of `listener`.

        Raise TlsError if the new files are unusable. The old certificate then stays in use.
        """
        self.listener = self.listener.taking_up(listener)
        self._app.context.without = self.listener.without
        if self._ssl is not None and self._acceptor is not None:
            # A context keeps one certificate for each key type. In the old context, a new type would not replace the
            # previous one.
            self._ssl = self._load_certificate()
            self._acceptor.use(self._ssl)

    def _load_certificate(self) -> ssl.SSLContext:
        context = server_context(self.listener)
        with contextlib.suppress(OSError):
            self.certificate_end = earliest_expiry(pem.read(self.listener.tls_cert_file).encode())
        return context

    @property
    def load(self) -> tuple[int, int]:
        """Return the numbers of open connections and of running requests."""
        return len(self._state.connections), len(self._state.tasks)

    async def stop(self, grace: float = 10.0) -> None:
        """Stop accepting, close idle connections, and wait up to `grace` seconds for running requests."""
        if self._acceptor is None:
            return
        self._acceptor.stop()
        for connection in list(self._state.connections):
            connection.shutdown()
        loop = asyncio.get_running_loop()
        deadline = loop.time() + grace
        while (late := self._in_progress()) and loop.time() < deadline:
            await asyncio.sleep(_POLL_INTERVAL_S)
        for task in list(self._state.tasks):
            task.cancel()
        if late:
            self._logger.warning("requests were cut off at shutdown", extra={"fields": {"count": late}})
        for connection in list(self._state.connections):
            connection.transport.close()
        if self._clock is not None:
            self._clock.cancel()
        self._acceptor = None

    def _in_progress(self) -> int:
        """Return the number of requests that are running or still arriving."""
        arriving = sum(1 for connection in self._state.connections if getattr(connection, "arriving", False))
        return len(self._state.tasks) + arriving

    def _tick(self) -> None:
        """Refresh the common response headers. The Date header has a resolution of one second."""
        date = formatdate(time.time(), usegmt=True).encode("ascii")
        common = ((b"date", date), *self._common)
        self._app.common_headers = CommonHeaders(common, self.listener.custom_response_headers)
        self._clock = asyncio.get_running_loop().call_later(1.0, self._tick)


def listener_metrics(servers: Sequence[HttpServer], cluster: str) -> Iterator[Family]:
    """Yield the metrics of a server's listeners."""
    loads = [server.load for server in servers]
    yield gauge("holdfast.listener.connections", "Connections of clients.", sum(load[0] for load in loads))
    running = sum(load[1] for load in loads)
    yield gauge("vault.core.in_flight_requests", "Requests that are being answered.", running, cluster=cluster)
    ends = [({"listener": _name(s.listener)}, s.certificate_end) for s in servers if s.certificate_end is not None]
    if ends:
        text = "The earliest expiry time in a listener's certificate chain."
        yield Family("holdfast.listener.certificate_expiry_timestamp_seconds", Kind.GAUGE, text, ends)


def _name(listener: Listener) -> str:
    host, port = listener.address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _bind(address: tuple[str, int]) -> socket.socket:
    host, port = address
    host = host or ("::" if socket.has_dualstack_ipv6() else "0.0.0.0")  # noqa: S104  # every address, as was asked for
    try:
        family = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)[0][0]
        sock = socket.socket(family, socket.SOCK_STREAM)
        try:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if family == socket.AF_INET6:
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            sock.bind((host, port))
            sock.setblocking(False)
        except OSError:
            sock.close()
            raise
    except OSError as error:
        raise ListenError(f"cannot listen on {host}:{port}: {error.strerror or error}") from None
    return sock
