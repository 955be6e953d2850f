# SPDX-License-Identifier: Apache-2.0
"""uvicorn's httptools protocol, extended with the methods LIST and SCAN and with time limits.

llhttp knows a fixed set of methods and answers 400 to LIST and SCAN, which hvac and the Vault clients send. The request
line is therefore rewritten to GET before the parser sees it, and the real method is restored afterwards. Only a method
at the very start of a message is rewritten. To find those, the stream is split before every possible match, and the
parser's callbacks show whether a message has just ended there.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any
from urllib.parse import unquote

import httptools
from uvicorn.config import Config
from uvicorn.protocols.http.httptools_impl import STATUS_LINE, HttpToolsProtocol
from uvicorn.server import ServerState

from holdfast.core.request import Request
from holdfast.http.app import Application
from holdfast.http.cycle import ApiCycle
from holdfast.http.exchange import DRAIN, Exchange
from holdfast.http.listener import Listener
from holdfast.http.request import request_id
from holdfast.http.tls import client_chain
from holdfast.http.upgrade import ResumedParserCallbacks, head_without_upgrade
from holdfast.logical.response import ApiError

_VERB = re.compile(rb"(LIST|SCAN) ")
_VERBS = (b"LIST ", b"SCAN ")
_STARTS = frozenset(verb[:length] for verb in _VERBS for length in range(1, 5))
_START_ENDS = frozenset(start[-1] for start in _STARTS)
_HIGH = re.compile(rb"[\x80-\xff]")
_STALLED_AFTER_S = 5.0  # A connection without progress for this long may be evicted when there are too many.
_MAX_HEAD = 65_536  # bytes of request line and headers
_LARGE_HEAD = "request head too large"
_MAX_TRAILERS = 65_536  # bytes between two chunks of a body, or after the last one
_REQUESTS_PER_STEP = 8  # Requests parsed at a time. One packet can hold thousands.
_HEAD_END = b"\r\n\r\n"


class ApiProtocol(HttpToolsProtocol):
    """One client connection.

    `head_timeout` is the time in seconds for the request line and headers to arrive. `write_timeout` is how long the
    client may leave a response unread. For both, 0 means no limit. Complete requests go directly to `application`, and
    streamed ones go through uvicorn's ASGI cycle.
    """

    head_timeout: float = 10.0
    write_timeout: float = 0.0
    cert_logins: bool = False
    application: Application
    released: Callable[[], None] = staticmethod(lambda: None)  # called when the connection closes

    def __init__(
        self,
        config: Config,
        server_state: ServerState,
        app_state: dict[str, Any],
        _loop: asyncio.AbstractEventLoop | None = None,
    ) -> None:
        super().__init__(config, server_state, app_state, _loop)
        self._between = True  # No message has begun, so the next byte starts a request line.
        self._in_head = False
        self._head_bytes = 0
        self._piece = 0  # size of the last chunk given to the parser
        self._seen = 0  # bytes parsed since the start of the chunk in which this head began
        self._begun = 0  # number of heads so far
        self._body_left = 0  # remaining bytes of a body with Content-Length
        self._outside = 0  # bytes since the last chunk of a chunked body
        self._held = b""  # bytes that may be the start of LIST or SCAN
        self._kept = b""  # pipelined requests that wait for earlier responses
        self._cycle_received = False  # Whether the request of `cycle` has arrived completely.
        self._last_response = b""  # A 400 response that waits for the responses to earlier requests.
        self._verb = ""  # the real method of the message that was rewritten
        self._head_timer: asyncio.TimerHandle | None = None
        self._body_timer: asyncio.TimerHandle | None = None
        self._write_timer: asyncio.TimerHandle | None = None
        self._exchange: Exchange | None = None  # the request whose body is being collected
        self._running: Exchange | None = None  # the request that was last passed to the application
        self._behind: Any = None  # the earlier request that must be answered first
        self._made = 0.0
        self._active = 0.0  # loop time of the last received data or sent response
        self._evicted = False
        self._client_chain: Callable[[], Sequence[bytes]] = tuple
        self._idle_since: float | None = None  # loop time, or None during a request
        self._stuck_since: float | None = None  # loop time at which the client stopped reading a response

    @property
    def arriving(self) -> bool:
        """Return whether a request's head has arrived but its body is incomplete."""
        return self._exchange is not None and not self._exchange.response_complete

    @property
    def waiting(self) -> tuple[bool, float] | None:
        """Return how this client connection ranks for being closed when there are too many, or None if it is busy.

        The result is (whether it has had a request, the time since which it is idle). A client that has stopped reading
        a response, or stopped sending a request, counts as idle after a while. This also applies if the connection is
        due to close after that response.
        """
        if self._evicted:
            return None
        begun = not self._between and not self.flow.read_paused
        since = self._stuck_since or (self._active if begun or self.transport.is_closing() else None)
        if since is not None and self.loop.time() - since >= _STALLED_AFTER_S:
            return self.cycle is not None, since
        if self.transport.is_closing():
            return None
        if self.cycle is None:
            return False, self._made
        return None if self._idle_since is None else (True, self._idle_since)

    def evict(self) -> None:
        """Abort the connection and free its slot.

        A normal TLS close would hold the descriptor while it waits for the peer.
        """
        self._evicted = True
        self.released()
        self.transport.abort()

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        super().connection_made(transport)
        if self.cert_logins:
            self._client_chain = partial(client_chain, transport.get_extra_info("ssl_object"))
        self._made = self._active = self.loop.time()
        self._start_head_timer()

    def discard(self) -> None:
        """Clean up after a connection that never opened, by breaking the reference cycle with the parser."""
        self.parser = None  # type: ignore[assignment]

    def connection_lost(self, exc: Exception | None) -> None:
        self.released()
        self._stop_head_timer()
        self._stop_body_timer()
        self._stop_idle_timer()
        self._stop_write_timer()
        for exchange in (self._exchange, *(waiting for waiting, _ in self.pipeline)):
            if isinstance(exchange, Exchange):
                exchange.abandon()
        running, self._running = self._running, None
        if running is not None and not running.response_complete:
            running.request.abandon()
        self.pipeline.clear()
        self._kept = b""
        if isinstance(self.cycle, Exchange):
            self.cycle = self._exchange = None
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:  # type: ignore[override]
        """Pass bytes from the client to the HTTP parser.

        If they hold many pipelined requests, parse only a few at a time.
        """
        self._active = self.loop.time()
        if self._kept:  # Reading is paused, but this data was already in transit.
            self._kept += data
            return
        while data.count(_HEAD_END, self._body_left) > _REQUESTS_PER_STEP:
            end = self._body_left
            for _ in range(_REQUESTS_PER_STEP):
                end = data.index(_HEAD_END, end) + len(_HEAD_END)
            self._take(data[:end])
            data = data[end:]
            if self.transport.is_closing():
                return
            if self.pipeline and self._between:
                self._kept = data
                return
        self._take(data)

    def _take(self, data: bytes) -> None:
        """Pass bytes to the HTTP parser, replacing the methods LIST and SCAN, which it does not know, with GET."""
        if self._held:
            data, self._held = self._held + data, b""
        # No message can begin inside a body of known length, so large uploads are not searched.
        if self._body_left >= len(data):
            self._parse(data)
            return
        if self._between and not data.isascii():
            data = _escaped(data)
        was_in_head, begun = self._in_head, self._begun
        position = 0
        for match in _VERB.finditer(data) if b"LIST " in data or b"SCAN " in data else ():
            start = match.start()
            if start > position:
                self._feed(data[position:start])
                position = start
            if self._between:
                self._verb = match[1].decode("ascii")
                self._feed(b"GET ")
                position = match.end()
            if self.parser is None or self.transport.is_closing():
                return
        rest = data[position:] if position else data
        if rest and rest[-1] not in _START_ENDS:  # the common case
            self._feed(rest)
        else:
            self._feed_tail(rest)
        if not self._in_head:
            if self._between:
                if self.cycle is not None and self.cycle.response_complete:
                    self._rest_if_idle()
                return
            if self._exchange is not None:
                self._exchange.start_admission()
            if self._body_timer is None and (self._exchange is not None or self._answered_early()):
                self._start_body_timer()
            return
        if was_in_head and begun == self._begun:  # No new head began in this chunk.
            self._head_bytes += len(data)
        if self._head_bytes > _MAX_HEAD or self._large_head():
            self.send_400_response(_LARGE_HEAD)
        elif self._head_timer is None:
            self._start_head_timer()

    def _feed_tail(self, data: bytes) -> None:
        """Pass the last received bytes to the HTTP parser.

        Hold back an ending that may be the start of the method LIST or SCAN.
        """
        position = 0
        for length in range(min(4, len(data)), 0, -1):
            if data[-length:] in _STARTS:
                cut = len(data) - length
                if cut > position:
                    self._feed(data[position:cut])
                    position = cut
                if self._between and not self.transport.is_closing():
                    self._held = data[cut:]
                    return
        self._feed(data[position:])

    def _feed(self, data: bytes) -> None:
        if not data or self.parser is None or self.transport.is_closing():
            return
        self._outside += len(data)
        self._parse(data)
        if self._between or self._in_head or self._last_response:
            self._outside = 0
        elif self._outside > _MAX_TRAILERS:
            self._end_body(400, "the trailers of the request are too large")

    def _parse(self, data: bytes) -> None:
        if self._last_response:
            self.flow.pause_reading()
            return
        self._idle_since = None
        self._piece = len(data)
        self._seen += self._piece
        try:
            self.parser.feed_data(data)
        except httptools.HttpParserUpgrade as upgrade:
            head = head_without_upgrade(self.headers, self.parser.get_http_version())
            self.parser = httptools.HttpRequestParser(ResumedParserCallbacks(self))
            self.parser.set_dangerous_leniencies(lenient_data_after_close=True)  # as in uvicorn's parser
            self._parse(head + data[upgrade.args[0] :])
        except httptools.HttpParserError:
            self.send_400_response("Invalid HTTP request received.")

    def _end_body(self, status: int, text: str) -> None:
        """Stop reading a request body that is too slow or whose trailers are too large.

        The request fails with `status`.

        The responses to earlier requests are sent first.
        """
        exchange = self._exchange
        if exchange is None:
            self.transport.close()
        elif exchange.refused:
            exchange.enough()
        else:
            exchange.refuse(ApiError(status, text))

    def _answered_early(self) -> bool:
        """Return whether the response was sent before the request's body was complete."""
        return self.cycle is not None and self.cycle.response_complete

    # parser callbacks
    def on_message_begin(self) -> None:
        self._between = False
        self._in_head = True
        self._head_bytes, self._seen = 0, self._piece
        self._begun += 1
        self.url = b""
        self.headers = []
        self.expect_100_continue = False

    def on_url(self, url: bytes) -> None:
        self.url += url

    def on_header(self, name: bytes, value: bytes) -> None:
        if self._in_head:  # Trailers are ignored.
            name = name.lower()
            if name == b"expect" and value.lower() == b"100-continue":
                self.expect_100_continue = True
            self.headers.append((name, value))

    def _large_head(self) -> bool:
        """Return whether the parsed request line and headers exceed the size limit."""
        if self._seen <= _MAX_HEAD:  # the common case
            return False
        return len(self.url) + sum(len(name) + len(value) for name, value in self.headers) > _MAX_HEAD

    def on_headers_complete(self) -> None:
        self._in_head = False
        if self._seen > _MAX_HEAD and self._large_head():  # The head came in one chunk.
            raise ValueError(_LARGE_HEAD)  # This stops the parser.
        self._outside = 0  # Earlier bytes of this chunk belonged to other messages.
        if self._head_timer is not None:
            self._stop_head_timer()
        method, self._verb = self._verb or self.parser.get_method().decode("ascii"), ""
        encoded, query = _target(self.url)
        path = unquote(encoded) if "%" in encoded else encoded
        headers = dict(self.headers[::-1])  # The first of repeated headers counts, as in Go.
        if self.application.context.proxies is not None:
            headers = self.application.context.proxies.headers(self.headers)
        length = headers.get(b"content-length")
        if length is not None:
            self._body_left = int(length)
        self._cycle_received = False
        if self.application.streams(path):
            self._begin_stream(method)
            return
        request = Request(
            None,
            path,
            method=method,
            query=query,
            headers=headers,
            remote_addr=self.client[0] if self.client else "",
            request_id=request_id(),
            encoded=encoded,
        )
        request.client_chain = self._client_chain
        before: Any = self.cycle
        self._behind = None if before is None or before.response_complete else before
        self.cycle = self._exchange = Exchange(  # type: ignore[assignment]
            request,
            self.application,
            self.transport,
            self.flow,
            self.parser.get_http_version() != "1.0" and self.parser.should_keep_alive(),
            self._behind is None,
            self.on_response_complete,
        )

    def _begin_stream(self, method: str) -> None:
        url, headers, expect = self.url, self.headers, self.expect_100_continue
        super().on_message_begin()  # This creates the ASGI scope, which only streams need.
        self.url, self.headers[:], self.expect_100_continue = url, headers, expect
        super().on_headers_complete()
        # The application's task has been created but has not started, so it sees these changes.
        self.cycle.__class__ = ApiCycle
        self.cycle.common_headers = self.application.common_headers  # type: ignore[attr-defined]
        self.scope["method"] = method

    def on_body(self, body: bytes) -> None:
        self._outside = 0
        left = self._body_left - len(body)
        self._body_left = left if left > 0 else 0
        if self._exchange is not None:
            self._exchange.body(body)
        else:
            super().on_body(body)

    def on_message_complete(self) -> None:
        if self.parser.should_upgrade():  # Only the head is complete. `_parse` continues with the body.
            return
        self._between = self._cycle_received = True
        self._body_left = 0
        if self._body_timer is not None:
            self._stop_body_timer()
        exchange, self._exchange = self._exchange, None
        if exchange is None:
            super().on_message_complete()
            self._rest_if_idle()
            return
        exchange.has_arrived = True
        behind, self._behind = self._behind, None
        if exchange.response_complete:  # It was refused earlier, and the client has now finished sending.
            self.transport.close()
            return
        if behind is None or behind.response_complete:
            self._start_asgi_task(exchange, self.application)
        else:
            self.flow.pause_reading()
            self.pipeline.appendleft((exchange, self.application))  # type: ignore[arg-type]

    def _start_asgi_task(self, cycle: Any, app: Any) -> None:
        if not isinstance(cycle, Exchange):
            super()._start_asgi_task(cycle, app)
            return
        self._running = cycle
        task = self.loop.create_task(cycle.run())
        task.add_done_callback(self.tasks.discard)
        self.tasks.add(task)

    def send_400_response(self, msg: str) -> None:
        """Send a 400 response for invalid HTTP or an oversized head, and close the connection.

        The responses to earlier requests are sent first, or the client would take this one for theirs.
        """
        body = (_LARGE_HEAD if self._large_head() else msg).encode()
        head = b"content-type: text/plain; charset=utf-8\r\ncontent-length: %d\r\nconnection: close\r\n\r\n" % len(body)
        common = self.application.common_headers[400]
        self._last_response = b"".join((STATUS_LINE[400], common, head, body))
        if not self._cycle_received or self.cycle is None or self.cycle.response_complete:
            self._send_last_response()

    def _send_last_response(self) -> None:
        self.transport.write(self._last_response)
        self.transport.close()

    # time limits
    def on_response_complete(self) -> None:
        self.server_state.total_requests += 1
        self._active = self.loop.time()
        if self.transport.is_closing():
            return
        if self.pipeline:
            self._start_asgi_task(*self.pipeline.pop())
            if not self.pipeline:
                self._read_on()
            return
        if self._last_response:
            self._send_last_response()
            return
        if self.flow.read_paused:
            self.flow.resume_reading()
        waiting = self._exchange
        if waiting is not None and not waiting.response_complete:
            waiting.turn()
            if waiting.response_complete:  # It was refused, which called this method again.
                return
        if not self._between:  # The response was sent before the body was complete.
            self._stop_body_timer()
            self._start_body_timer()
        self._rest_if_idle()

    def _read_on(self) -> None:
        """Resume parsing a client's pipelined HTTP requests.

        Parsing was paused until the earlier ones had their responses.
        """
        data, self._kept = self._kept, b""
        if data:
            self.data_received(data)
        if not self.pipeline:
            self.flow.resume_reading()

    def _rest_if_idle(self) -> None:
        """Start the idle timeout of this client connection, unless a request is in progress."""
        # Each connection has one timer instead of one for each request. When it fires early, it waits for the remaining
        # time.
        if self.cycle is None or not self.cycle.response_complete:
            return
        self._idle_since = self.loop.time()
        if self.timeout_keep_alive_task is None:
            self._wait_idle(self.timeout_keep_alive)

    def _wait_idle(self, seconds: float) -> None:
        self.timeout_keep_alive_task = self.loop.call_later(seconds, self.timeout_keep_alive_handler)

    def _unset_keepalive_if_required(self) -> None:
        self._idle_since = None

    def timeout_keep_alive_handler(self) -> None:
        self.timeout_keep_alive_task = None
        if self._idle_since is None:
            return
        left = self._idle_since + self.timeout_keep_alive - self.loop.time()
        if left > 0.001:
            self._wait_idle(left)
        elif not self.transport.is_closing():
            self.transport.close()

    def _stop_idle_timer(self) -> None:
        if self.timeout_keep_alive_task is not None:
            self.timeout_keep_alive_task.cancel()
            self.timeout_keep_alive_task = None

    def _start_body_timer(self) -> None:
        patience = self.application.context.read_timeout
        if self._exchange is None or self._exchange.refused:
            most = DRAIN[1] if self._exchange is None else self._exchange.drain[1]
            patience = min(patience or most, most)
        if patience > 0:
            self._body_timer = self.loop.call_later(patience, self._body_timed_out)

    def _stop_body_timer(self) -> None:
        if self._body_timer is not None:
            self._body_timer.cancel()
            self._body_timer = None

    def _body_timed_out(self) -> None:
        self._body_timer = None
        if not self._between and not self.transport.is_closing():
            self._end_body(408, "the request body did not arrive in time")
            if not self.transport.is_closing():  # The request was refused, but earlier responses come first.
                self._start_body_timer()

    def pause_writing(self) -> None:
        """Start the write timeout when the transport's buffer is full."""
        super().pause_writing()
        self._stuck_since = self.loop.time()
        if self.write_timeout > 0:
            self._write_timer = self.loop.call_later(self.write_timeout, self.transport.abort)

    def resume_writing(self) -> None:
        """Stop the write timeout when the client has read most of the buffer."""
        self._stuck_since = None
        self._stop_write_timer()
        super().resume_writing()

    def _stop_write_timer(self) -> None:
        if self._write_timer is not None:
            self._write_timer.cancel()
            self._write_timer = None

    def _start_head_timer(self) -> None:
        if self.head_timeout > 0:
            self._head_timer = self.loop.call_later(self.head_timeout, self._head_timed_out)

    def _stop_head_timer(self) -> None:
        if self._head_timer is not None:
            self._head_timer.cancel()
            self._head_timer = None

    def _head_timed_out(self) -> None:
        self._head_timer = None
        if not self.transport.is_closing():
            self.transport.close()


def _escaped(data: bytes) -> bytes:
    """Percent-encode raw UTF-8 in the request line, because this parser is stricter than Go's."""
    line, end, rest = data.partition(b"\n")
    return _HIGH.sub(lambda match: b"%%%02X" % match[0][0], line) + end + rest


def _target(url: bytes) -> tuple[str, bytes]:
    """Return the path and query of a request target, both still encoded. Raise ValueError if the path is not ASCII."""
    if url[:1] != b"/" or b"#" in url:
        parsed = httptools.parse_url(url)
        raw, query = parsed.path or b"", parsed.query or b""
    else:
        raw, _, query = url.partition(b"?")
    return raw.decode("ascii"), query


def protocol_class(listener: Listener, application: Application) -> type[ApiProtocol]:
    """Return a subclass of `ApiProtocol` with the settings of `listener`."""
    limits = {"head_timeout": listener.http_read_header_timeout, "write_timeout": listener.http_write_timeout}
    return type(
        "ListenerProtocol",
        (ApiProtocol,),
        {**limits, "cert_logins": listener.tls_cert_logins, "application": application},
    )
