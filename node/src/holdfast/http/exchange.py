# SPDX-License-Identifier: Apache-2.0
"""A request and response that both fit in memory. Every API call except snapshots is handled this way.

uvicorn's ASGI cycle needs a scope, an event, three messages and a timer for each request, which is a third of the cost
of a small read. Here the body is collected first, the application is called once, and the response is sent in one
write. If the body does not arrive together with the head, it is read only after the application has admitted the
request.
"""

from __future__ import annotations

import asyncio
from typing import Any

from uvicorn.protocols.http.flow_control import FlowControl
from uvicorn.protocols.http.httptools_impl import STATUS_LINE

from holdfast.core.request import AuthRequirement, Request
from holdfast.http.app import Application, too_large
from holdfast.http.budget import LARGE_BODY_BYTES
from holdfast.http.downloads import OWN_BYTES
from holdfast.http.message import Reply
from holdfast.logical.response import ApiError, Operation

_BUSY = "too many request bodies are arriving at once; try again"
# How many bytes, and for how many seconds, a refused body is still read, so that the client gets to see the error.
# Admitted requests have higher limits, because hvac sends its whole body before it reads the response.
DRAIN = (1_048_576, 1.0)
ADMITTED_DRAIN = (134_217_728, 10.0)
_CHUNK_BYTES = 262_144  # bytes of a response that are written at once
_ANSWERED = Request(None, "")  # Replaces a finished request, so that an idle connection does not keep its body.


class Exchange:
    """One request on a connection, from its head until its response is written.

    `done` is called after the response is written. `alone` is true if no earlier request on the connection waits for
    its response; otherwise `turn` is called once that is so. `request.path` is the whole path of the URL.
    """

    __slots__ = (
        "_admission",
        "_alone",
        "_anonymous",
        "_app",
        "_body",
        "_discarded",
        "_done",
        "_flow",
        "_left",
        "_refusal",
        "_taken",
        "_transport",
        "drain",
        "has_arrived",
        "keep_alive",
        "request",
        "response_complete",
    )

    def __init__(
        self,
        request: Request,
        app: Application,
        transport: Any,
        flow: FlowControl,
        keep_alive: bool,
        alone: bool,
        done: Any,
    ) -> None:
        self.request = request
        self.keep_alive = keep_alive
        self.has_arrived = False  # The protocol sets this at the end of the request's body.
        self.response_complete = False
        self._app = app
        self._transport = transport
        self._flow = flow
        self._done = done
        self._alone = alone
        self._refusal: Reply | None = None
        self._admission: asyncio.Task[Reply | None] | None = None  # Its result is an error that has been audited.
        self._taken = 0
        self._anonymous = False  # admitted without a token
        self._discarded = 0
        self.drain = DRAIN
        self._left: int | None = None  # bytes that may still come; None until the request is admitted
        self._body: list[bytes] = []

    def body(self, piece: bytes) -> None:
        """Add a chunk of the body. Refuse the request if the body is too large or the memory budget is used up."""
        if self.refused:
            self._discarded += len(piece)
            if self._discarded > self.drain[0]:
                self.enough()
        elif self._left is not None and len(piece) > self._left:
            self.refuse(too_large())
        elif not self._take(len(piece)):
            self.refuse(ApiError(503, _BUSY), (b"retry-after", b"1"))
        else:
            if self._left is not None:
                self._left -= len(piece)
            elif self._admission is not None:  # Reading was resumed for another request on the connection.
                self._flow.pause_reading()
            self._body.append(piece)

    def _take(self, size: int) -> bool:
        """Reserve memory for `size` more bytes of the request body.

        Return False if the shared allowance is used up.

        Unauthenticated requests have a smaller allowance.
        """
        context = self._app.context
        if not context.bodies.take(size):
            return False
        if self._anonymous and not context.anonymous_bodies.take(size):
            context.bodies.give(size)
            return False
        self._taken += size
        return True

    def start_admission(self) -> None:
        """Pause reading the request body, and have the application check the request's route and token first."""
        if self._admission is None and not self.refused:
            self._flow.pause_reading()
            self._admission = asyncio.get_running_loop().create_task(self._admit())

    async def _admit(self) -> Reply | None:
        try:
            refusal = await self._app.admit(self.request)
        finally:
            self._flow.resume_reading()
        if self.refused:  # The client has timed out in the meantime.
            return refusal
        if refusal is not None:
            self._refuse(refusal)
            return refusal
        headers = self.request.headers
        expects_continue = headers.get(b"expect", b"").lower() == b"100-continue"
        if not expects_continue:
            self.drain = ADMITTED_DRAIN
        limit = self._app.limit_of(self.request)
        if max(int(headers.get(b"content-length", 0)), self._taken) > limit:
            self.refuse(too_large())
            return None
        if self.request.auth_requirement is AuthRequirement.NONE and self.request.client is None:
            if not self._app.context.anonymous_bodies.take(self._taken):
                self.refuse(ApiError(503, _BUSY), (b"retry-after", b"1"))
                return None
            self._anonymous = True
        self._left = limit - self._taken
        if expects_continue and self._alone:
            self._transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        return None

    @property
    def refused(self) -> bool:
        """Return whether the request was rejected or already has its response.

        If so, the rest of its body can be discarded.
        """
        return self.response_complete or self._refusal is not None

    def release(self) -> None:
        """Drop the buffered request body and return its bytes to the shared memory budget."""
        self._body = []
        taken, self._taken = self._taken, 0
        if not taken:
            return
        self._app.context.bodies.give(taken)
        if self._anonymous:
            self._app.context.anonymous_bodies.give(taken)

    def abandon(self) -> None:
        """Cancel the check of the request's head and free its body, because the client has disconnected."""
        if self._admission is not None:
            self._admission.cancel()
        self.release()

    async def run(self) -> None:
        """Run the complete request and write its response."""
        if self._admission is not None and not self._admission.done():
            await asyncio.wait({self._admission})
        if self._refusal is not None:
            self._write(self._refusal)
            return
        if self.response_complete:
            return
        if self._body:
            self.request.body = b"".join(self._body)  # A single chunk is not copied.
            self._body = []
        try:
            reply = await self._app.answer(self.request)
            if self.request.client is None:
                if len(self.request.body) > LARGE_BODY_BYTES:  # TLS buffers never shrink, so close the connection.
                    self.keep_alive = False
                self.request.body = b""
                self.release()
                # The result of a login or an unwrap cannot be requested again, so it is never aborted.
                is_repeatable = self.request.operation is not Operation.UPDATE or reply.status >= 400
                if len(reply.body) > _CHUNK_BYTES and is_repeatable:
                    await self._write_shared(reply)
                    return
                await self._app.context.rounds.turn(self.request.remote_addr, hurried=not self._alone)
            if self._flow.write_paused:
                await self._flow.drain()
        except asyncio.CancelledError:  # The server is stopping, and its grace period is over.
            self.release()
            self._transport.close()
            raise
        if len(reply.body) > _CHUNK_BYTES and self.request.method != "HEAD":
            await self._write_in_pieces(reply)
        else:
            self._write(reply)

    def refuse(self, error: ApiError, *headers: tuple[bytes, bytes]) -> None:
        """Refuse an incomplete request and discard its body.

        The error is sent after the responses to earlier requests.
        """
        if self.refused:
            return
        self._refusal = Reply(error.status)  # From now on the body is discarded.
        self.release()
        judging = self._admission

        async def answer() -> Reply | None:
            reply = await judging if judging is not None else None
            if reply is None:
                reply = await self._app.refuse(self.request, error)
                reply.headers = headers
            self._refusal = None
            self._refuse(reply)
            return reply

        self._admission = asyncio.get_running_loop().create_task(answer())

    def turn(self) -> None:
        """Note that all earlier requests on the connection have their responses.

        Then send this request's error if it has one.
        """
        self._alone = True
        if self._refusal is not None and (self._admission is None or self._admission.done()):
            self._write(self._refusal, early=True)

    def enough(self) -> None:
        """Stop reading the body of a rejected request.

        The connection closes once the responses to earlier requests and this request's error have been sent.
        """
        if self.response_complete:
            self._transport.close()
        else:
            self._flow.pause_reading()

    def _refuse(self, reply: Reply) -> None:
        self.release()
        self.keep_alive = False
        if self._alone:
            self._write(reply, early=not self.has_arrived)
        else:
            self._refusal = reply

    def _write(self, reply: Reply, *, early: bool = False) -> None:
        """Send the HTTP response to the client.

        `early` means that the request body is still arriving. It is then discarded for a while before the connection
        closes.
        """
        self.response_complete = True
        self.release()
        if self._transport.is_closing():
            return
        head = self._head(reply)
        self._transport.write(head if self.request.method == "HEAD" else head + reply.body)
        self.request = _ANSWERED
        if not self.keep_alive and not early:
            self._transport.close()
        self._done()

    async def _write_shared(self, reply: Reply) -> None:
        """Write a large response to an unauthenticated client, from memory that all such clients share."""
        context = self._app.context
        own_start = bytes(reply.body[:OWN_BYTES])
        with context.downloads.sharing(reply.body, self._transport.abort) as shared_body:
            reply.body = shared_body
            await context.rounds.turn(self.request.remote_addr, hurried=not self._alone)
            if self._flow.write_paused:
                await self._flow.drain()
            if self.request.method == "HEAD":
                self._write(reply)
            else:
                await self._write_in_pieces(reply, own_start)

    async def _write_in_pieces(self, reply: Reply, own_start: bytes = b"") -> None:
        """Write a large response in chunks. Encrypting it takes long, so other tasks run in between.

        `own_start` replaces the first bytes of the body.
        """
        self.release()
        rest, body = self._head(reply) + own_start, memoryview(reply.body)
        for start in range(len(own_start), len(body), _CHUNK_BYTES):
            if self._transport.is_closing():
                break
            self._transport.write(rest + bytes(body[start : start + _CHUNK_BYTES]))
            rest = b""
            await (self._flow.drain() if self._flow.write_paused else asyncio.sleep(0))
        self.response_complete, self.request = True, _ANSWERED
        if self._transport.is_closing():
            return
        if not self.keep_alive:
            self._transport.close()
        self._done()

    def _head(self, reply: Reply) -> bytes:
        parts = [STATUS_LINE[reply.status], self._app.common_headers[reply.status]]
        for name, value in reply.header_list():
            parts += (name, b": ", value, b"\r\n")
        parts.append(b"\r\n" if self.keep_alive else b"connection: close\r\n\r\n")
        return b"".join(parts)
