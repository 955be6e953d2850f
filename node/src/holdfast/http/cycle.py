# SPDX-License-Identifier: Apache-2.0
"""A variant of uvicorn's request handler that sends a response's headers and body in one write.

uvicorn uses two writes, which with TLS are two records.
"""

from __future__ import annotations

from typing import Any

from uvicorn.protocols.http.httptools_impl import STATUS_LINE, RequestResponseCycle

from holdfast.http.headers import CommonHeaders
from holdfast.http.message import BODILESS


class ApiCycle(RequestResponseCycle):
    """uvicorn's handler for one request and response.

    It is changed to send the response headers together with the first chunk of the body.

    Headers come only from this package and are already valid, so they are not checked again.
    """

    common_headers: CommonHeaders
    _head: bytes

    async def send(self, message: Any) -> None:
        """Send an ASGI message.

        Raise RuntimeError if messages come in the wrong order or the body has the wrong length.
        """
        if self.flow.write_paused and not self.disconnected:
            await self.flow.drain()
        if self.disconnected:
            return
        if message["type"] == "http.response.start" and not self.response_started:
            self._start(message["status"], message.get("headers", ()))
        elif message["type"] == "http.response.body" and self.response_started and not self.response_complete:
            self._body(message.get("body", b""), message.get("more_body", False))
        else:
            raise RuntimeError(f"unexpected ASGI message {message['type']}")

    def _start(self, status: int, headers: Any) -> None:
        self.response_started = True
        self.waiting_for_100_continue = False
        parts = [STATUS_LINE[status], self.common_headers[status]]
        self.chunked_encoding = False
        has_length = False
        for name, value in headers:
            if name == b"content-length":
                self.expected_content_length = int(value)
                has_length = True
            parts += (name, b": ", value, b"\r\n")
        if not self.keep_alive:
            parts.append(b"connection: close\r\n")
        if not has_length and self.scope["method"] != "HEAD" and status not in BODILESS:
            self.chunked_encoding = True
            parts.append(b"transfer-encoding: chunked\r\n")
        parts.append(b"\r\n")
        self._head = b"".join(parts)

    def _body(self, body: bytes, more: bool) -> None:
        head, self._head = self._head, b""
        if self.scope["method"] == "HEAD":
            self.expected_content_length = 0
            body = b""
        elif self.chunked_encoding:
            if body:
                body = b"%x\r\n%b\r\n" % (len(body), body)
            if not more:
                body += b"0\r\n\r\n"
        else:
            self.expected_content_length -= len(body)
            if self.expected_content_length < 0 or (not more and self.expected_content_length):
                raise RuntimeError("the response body's length differs from its Content-Length")
        if head or body:
            self.transport.write(head + body)
        if not more:
            self.response_complete = True
            self.message_event.set()
            if not self.keep_alive:
                self.transport.close()
            self.on_response()
