# SPDX-License-Identifier: Apache-2.0
"""One request and its answer, both whole in memory: the way of every API call but snapshots.

uvicorn's ASGI cycle costs a scope, an event, three messages and a timer for each request, a third of a small read. Here
the body is gathered first, the application is asked once, and its answer leaves in one write. A body that does not come
in one packet with its head is taken only when the application has admitted the request.
"""

from __future__ import annotations

import asyncio
from typing import Any

from uvicorn.protocols.http.flow_control import FlowControl
from uvicorn.protocols.http.httptools_impl import STATUS_LINE

from holdfast.core.request import AuthRequirement, Request
from holdfast.http.app import Application, too_large
from holdfast.http.budget import LARGE
from holdfast.http.message import Reply
from holdfast.logical.response import ApiError

_BUSY = "too many request bodies are arriving at once; try again"
# How much of a body, in bytes and seconds, is still read after its refusal, so that the client reads that: of a stranger,
# and of an admitted request (hvac sends its body to the end before it looks at the answer).
DRAIN = (1_048_576, 1.0)
ADMITTED_DRAIN = (134_217_728, 10.0)
_PIECE = 262_144  # bytes of an answer that are written at once
_ANSWERED = Request(None, "")  # an exchange is kept until its connection has another one, but not what was in its body


class Exchange:
    """`done` is called after the answer is written.

    `alone`: no earlier request of the connection waits for its answer; `turn` says when that is so.
    `request.path` is the whole path of the URL.
    """

    __slots__ = (
        "_alone",
        "_app",
        "_body",
        "_done",
        "_flow",
        "_judging",
        "_left",
        "_length",
        "_refusal",
        "_strange",
        "_taken",
        "_thrown_away",
        "_transport",
        "_waits",
        "drain",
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
        self.response_complete = False
        self._app = app
        self._transport = transport
        self._flow = flow
        self._done = done
        self._alone = alone
        self._refusal: Reply | None = None
        self._judging: asyncio.Task[Reply | None] | None = None  # brings what the audit point has seen
        self._taken = 0
        self._strange = False  # admitted without a token
        self._thrown_away = 0
        self.drain = DRAIN
        self._left: int | None = None  # bytes that may still come; None until the request is admitted
        self._body: list[bytes] = []
        length = request.headers.get(b"content-length")
        self._length = int(length) if length is not None else 0
        self._waits = request.headers.get(b"expect", b"").lower() == b"100-continue"

    def body(self, piece: bytes) -> None:
        """One more piece of the body; too many of them are refused."""
        if self.refused:
            self._thrown_away += len(piece)
            if self._thrown_away > self.drain[0]:
                self.enough()
        elif self._left is not None and len(piece) > self._left:
            self.refuse(too_large())
        elif not self._take(len(piece)):
            self.refuse(ApiError(503, _BUSY), (b"retry-after", b"1"))
        else:
            if self._left is not None:
                self._left -= len(piece)
            elif self._judging is not None:  # reading was taken up again for another request of the connection
                self._flow.pause_reading()
            self._body.append(piece)

    def _take(self, size: int) -> bool:
        """Whether there is memory for `size` more bytes. Strangers cannot use up what others need."""
        context = self._app.context
        if not context.bodies.take(size):
            return False
        if self._strange and not context.strangers.take(size):
            context.bodies.give(size)
            return False
        self._taken += size
        return True

    def judge(self) -> None:
        """More of the body is to come: nothing is read until the application has admitted the request."""
        if self._judging is None and not self.refused:
            self._flow.pause_reading()
            self._judging = asyncio.get_running_loop().create_task(self._judge())

    async def _judge(self) -> Reply | None:
        try:
            refusal = await self._app.admit(self.request)
        finally:
            self._flow.resume_reading()
        if self.refused:  # the client was too slow meanwhile
            return refusal
        if refusal is not None:
            self._refuse(refusal)
            return refusal
        if not self._waits:
            self.drain = ADMITTED_DRAIN
        limit = self._app.limit_of(self.request)
        if max(self._length, self._taken) > limit:
            self.refuse(too_large())
            return None
        if self.request.auth_requirement is AuthRequirement.NONE:
            if not self._app.context.strangers.take(self._taken):
                self.refuse(ApiError(503, _BUSY), (b"retry-after", b"1"))
                return None
            self._strange = True
        self._left = limit - self._taken
        if self._waits and self._alone:
            self._transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        return None

    @property
    def refused(self) -> bool:
        """Whether the rest of the body is of no use."""
        return self.response_complete or self._refusal is not None

    def release(self) -> None:
        """The body's memory is free: the request is answered, refused, or its client has gone."""
        self._body = []
        taken, self._taken = self._taken, 0
        self._app.context.bodies.give(taken)
        if self._strange:
            self._app.context.strangers.give(taken)

    def abandon(self) -> None:
        """The client has gone."""
        if self._judging is not None:
            self._judging.cancel()
        self.release()

    async def run(self) -> None:
        """Have the request, which is complete now, answered."""
        if self._judging is not None and not self._judging.done():
            await asyncio.wait({self._judging})
        if self._refusal is not None:
            self._write(self._refusal)
            return
        if self.response_complete:
            return
        body = self._body
        self.request.body = body[0] if len(body) == 1 else b"".join(body)
        self._body = []
        try:
            reply = await self._app.answer(self.request)
            if self.request.client is None:
                if len(self.request.body) > LARGE:  # buffers of TLS stay as large as they have once been
                    self.keep_alive = False
                self.request.body = b""
                self.release()
                await self._app.context.rounds.turn(self.request.remote_addr, hurried=not self._alone)
            if self._flow.write_paused:
                await self._flow.drain()
        except asyncio.CancelledError:  # the server stops and would not wait longer
            self.release()
            self._transport.close()
            raise
        if len(reply.body) > _PIECE and self.request.method != "HEAD":
            await self._write_in_pieces(reply)
        else:
            self._write(reply)

    def refuse(self, error: ApiError, *headers: tuple[bytes, bytes]) -> None:
        """Answer before the request is complete, or in its turn when others come before it. Its body is thrown away."""
        if self.refused:
            return
        self._refusal = Reply(error.status)  # from now on nothing more is kept
        self.release()
        judging = self._judging

        async def answer() -> Reply | None:
            reply = await judging if judging is not None else None
            if reply is None:
                reply = await self._app.refuse(self.request, error)
                reply.headers = headers
            self._refusal = None
            self._refuse(reply)
            return reply

        self._judging = asyncio.get_running_loop().create_task(answer())

    def turn(self) -> None:
        """What came before it on the connection is answered."""
        self._alone = True
        if self._refusal is not None and (self._judging is None or self._judging.done()):
            self._write(self._refusal, early=True)

    def enough(self) -> None:
        """Nothing more is read of a refused body. First the refusal leaves, and before it what is to be answered earlier."""
        if self.response_complete:
            self._transport.close()
        else:
            self._flow.pause_reading()

    def _refuse(self, reply: Reply) -> None:
        self.release()
        self.keep_alive = False
        if self._alone:
            self._write(reply, early=True)
        else:
            self._refusal = reply

    def _write(self, reply: Reply, *, early: bool = False) -> None:
        """`early`: the body has not come to its end. It is thrown away then, for a while, before the connection closes."""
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

    async def _write_in_pieces(self, reply: Reply) -> None:
        """As `_write`; to encrypt a large answer takes long, and others have their turn in between."""
        self.release()
        rest, body = self._head(reply), memoryview(reply.body)
        for start in range(0, len(body), _PIECE):
            if self._transport.is_closing():
                break
            self._transport.write(rest + bytes(body[start : start + _PIECE]))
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
