# SPDX-License-Identifier: Apache-2.0
"""The HTTP application, which passes a listener's requests through the pipeline and encodes the responses.

It knows no API paths. `admit` and `answer` serve requests that fit in memory (http/exchange.py). The ASGI interface
serves streamed requests.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any

from holdfast.core.request import PREFIX, AuthRequirement, BodyFormat, Request, ServedBy
from holdfast.core.router import Route
from holdfast.http import forwarding
from holdfast.http.body import Disconnected, read_chunks
from holdfast.http.budget import ANONYMOUS_LIMIT, LARGE_BODY_BYTES
from holdfast.http.context import Context
from holdfast.http.envelope import encode, encode_in_slices, errors
from holdfast.http.failures import reply_for, unexpected_error_log
from holdfast.http.headers import CommonHeaders
from holdfast.http.message import EarlyReply, Receive, Reply, Scope, Send, Stream
from holdfast.http.proxies import Proxies
from holdfast.http.request import decode, prepare, request_id
from holdfast.http.time_limit import TimeLimit
from holdfast.logical.response import ApiError, Operation, StandbyError, unsupported_path
from holdfast.storage.types import Body, BufferedBody, NotLeader, close

_LISTS = (Operation.LIST, Operation.SCAN)


class Aborted(Exception):
    """A download failed after its first byte.

    The connection must be broken, so that the client does not take the file as complete.
    """


class Application:
    """The ASGI 3 application of one listener."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.common_headers = CommonHeaders()  # For every response. The listener updates the Date header.
        self._pipeline = context.pipeline
        self._streams = tuple(PREFIX + path for path in self._pipeline.router.streams)
        self._limit = TimeLimit(context.max_request_duration)
        self._unexpected = unexpected_error_log(context.logger)
        self._from_standbys: dict[str, Request] = {}  # Forwarded requests in progress, by ID.
        self._large = asyncio.Lock()  # Decoding an unauthenticated document can take 30 times its size.

    def streams(self, path: str) -> bool:
        """Return whether requests for `path`, which includes "/v1/", are streamed through ASGI."""
        if not path.startswith(self._streams):  # the common case
            return False
        return self._pipeline.router.find(path[len(PREFIX) :])[0].form is BodyFormat.STREAM

    async def admit(self, request: Request) -> Reply | None:
        """Route and authenticate a request from its head alone, before its body is read. Never raise.

        Return an error response, or None if the body may now be read, up to `limit_of` bytes.
        """
        try:
            await self._head(request)
        except Exception as error:
            return await self.refuse(request, error)
        return None

    def limit_of(self, request: Request) -> int:
        """Return the maximum body size in bytes for a routed request. It is lower if the route needs no token."""
        route = request.route
        assert route is not None
        limit = forwarding.limits(self.context, request)[0]
        if request.auth_requirement is not AuthRequirement.NONE or request.client is not None:
            return min(limit, route.limit or limit)
        return min(limit, ANONYMOUS_LIMIT, route.open_limit or route.limit or limit)

    async def refuse(self, request: Request, error: Exception) -> Reply:
        """Return the error response for a request that cannot be served, and audit it. Never raise."""
        if not isinstance(error, EarlyReply | Disconnected):
            error = await self._pipeline.refused(request, error)
        return reply_for(error, request, self._unexpected)

    async def answer(self, request: Request) -> Reply:
        """Return the response to a request whose body is complete. Never raise."""
        if request.route is None:
            try:
                await self._head(request)
            except Exception as error:
                return await self.refuse(request, error)
        if request.body and len(request.body) > self.limit_of(request):
            return await self.refuse(request, too_large())
        try:
            return await self._local(request)
        except StandbyError:
            return await self._forward(request)

    async def forwarded(self, head: bytes, body: Body) -> tuple[bytes, Body]:
        """Serve a request that a standby has forwarded, and return the encoded head and the body of the response.

        This is the handler for `HighAvailability.on_forward`. Raise NotLeader if this server is not the leader.
        """
        reply: Reply | Stream
        if gone := forwarding.gone_request(head):
            if gone in self._from_standbys:
                self._from_standbys[gone].abandon()
            return forwarding.pack_response(Reply(204))
        try:
            request = forwarding.request_of(head)
        except ApiError as error:
            reply = errors(error.status, *error.errors)
        else:
            self._from_standbys[request.request_id] = request
            try:
                reply = await self._run_forwarded(request, body)
            except StandbyError:
                raise NotLeader("not leader") from None
            finally:
                self._from_standbys.pop(request.request_id, None)
        return forwarding.pack_response(reply)

    async def _head(self, request: Request) -> Route:
        proxies = self.context.proxies
        if proxies is not None and not request.forwarded:
            proxies.check(request)
        ui = self.context.ui
        if ui is not None and request.path[:4] != PREFIX and (page := ui.reply(request.method, request.path)):
            raise EarlyReply(page)
        prepare(request)
        route = await self._pipeline.head(request)
        if route.disabled_by in self.context.without and not request.forwarded:
            raise ApiError(*route.closed)
        if route.unauthenticated_by in self.context.without:
            request.auth_requirement = AuthRequirement.NONE
        return route

    async def _forward(self, request: Request) -> Reply:
        try:
            return await forwarding.send_to_leader(self.context, request, self._local)
        except Exception as error:
            return await self.refuse(request, error)

    async def _run_forwarded(self, request: Request, body: Body) -> Reply | Stream:
        """Run a forwarded request on this server. Raise StandbyError if it is not the leader."""
        try:
            route = await self._head(request)
            if route.served_by is ServedBy.HERE:
                raise unsupported_path()
            if route.form is not BodyFormat.STREAM:
                request.body = await forwarding.read_whole(body, self.limit_of(request))
        except StandbyError:
            raise
        except Exception as error:
            return await self.refuse(request, error)
        return await (self._stream(request, body) if route.form is BodyFormat.STREAM else self._local(request))

    async def _local(self, request: Request) -> Reply:
        """Run a request whose head has been checked, on this server. Raise StandbyError if the leader has to run it."""
        route = request.route
        assert route is not None
        work = self._pipeline.run(request, self._decode)
        try:
            # No time limit applies, because an interrupted initialization would lose its keys.
            if route.served_by is ServedBy.HERE:
                response = await work
            else:
                try:
                    response = await self._limit.run(work)
                except TimeoutError:
                    raise await self._pipeline.refused(request, self._too_slow()) from None
            if request.operation in _LISTS:
                return await encode_in_slices(response, request.operation, request.request_id)
            return encode(response, request.operation, request.request_id)
        except StandbyError:
            raise
        except Exception as error:  # The pipeline has audited it.
            return reply_for(error, request, self._unexpected)

    def _too_slow(self) -> ApiError:
        return ApiError(
            503,
            f"the request took longer than {self._limit.limit:g} s (max_request_duration); "
            "the outcome of a write is unknown",
        )

    async def _decode(self, request: Request) -> dict[str, Any]:
        json = forwarding.limits(self.context, request)[1]
        if request.client is None and len(request.body) > LARGE_BODY_BYTES:
            async with self._large:
                return await decode(request, json)
        return await decode(request, json)

    # Streamed requests

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve one HTTP request on a streaming route."""
        request = _request_of(scope, self.context.proxies)
        try:
            reply = await self._streamed(request, receive, send)
        except Disconnected:
            return
        if reply is not None:
            if request.client is None:
                await self.context.rounds.turn(request.remote_addr)
            await send({"type": "http.response.start", "status": reply.status, "headers": reply.header_list()})
            await send({"type": "http.response.body", "body": b"" if request.method == "HEAD" else reply.body})

    async def _streamed(self, request: Request, receive: Receive, send: Send) -> Reply | None:
        """Serve a streaming request.

        Return the response that is still to be sent, or None if it has been streamed already.

        Raise Disconnected or Aborted.
        """
        if (refusal := await self.admit(request)) is not None:
            return refusal
        upload = request.operation in (Operation.UPDATE, Operation.PATCH)
        body = forwarding.SingleUseBody(read_chunks(receive, self.context.read_timeout) if upload else BufferedBody())
        work = self._stream_anywhere(request, body)
        reply = await (work if upload else _until_disconnect(work, receive))
        if isinstance(reply, Reply):
            return reply
        await self._send(reply, None if upload else receive, send)
        return None

    async def _stream_anywhere(self, request: Request, body: forwarding.SingleUseBody) -> Reply | Stream:
        """Run a streaming request on this server, or forward it to the leader if this is a standby.

        Raise Disconnected if the client leaves.
        """
        try:
            return await self._stream(request, body)
        except StandbyError:
            try:
                return await forwarding.stream_to_leader(
                    self.context, request, body, lambda again: self._stream(request, again)
                )
            except Disconnected:
                raise
            except Exception as error:
                return await self.refuse(request, error)

    async def _stream(self, request: Request, body: Body) -> Reply | Stream:
        """Run a streaming request whose head has been checked, on this server. Raise StandbyError or Disconnected."""
        request.stream = body
        try:
            response = await self._pipeline.run(request)
            if response is not None and response.stream is not None:
                return Stream(response.status or 200, list(response.headers), response.stream)
            return encode(response, request.operation, request.request_id)
        except (StandbyError, Disconnected):
            raise
        except asyncio.CancelledError:  # The client of a download has disconnected.
            if request.audited:
                await self._pipeline.refused(request, Disconnected())
            raise
        except Exception as error:  # The pipeline has audited it.
            return reply_for(error, request, self._unexpected)

    async def _send(self, reply: Stream, receive: Receive | None, send: Send) -> None:
        """Stream the response to the client. Raise Aborted if the source fails.

        `receive` detects a disconnect. It is None while a request body may still arrive.
        """
        gone = asyncio.ensure_future(_disconnected(receive)) if receive is not None else None
        start = {"type": "http.response.start", "status": reply.status, "headers": reply.headers}
        started = False
        try:
            async for piece in reply.pieces:
                if gone is not None and gone.done():
                    raise Disconnected
                if not started:
                    await send(start)
                    started = True
                await send({"type": "http.response.body", "body": piece, "more_body": True})
        except Exception as error:
            if isinstance(error, Disconnected):
                raise
            self.context.logger.error(
                "download failed", extra={"fields": {"error": type(error).__name__, "reason": str(error)}}
            )
            raise Aborted from error
        finally:
            if gone is not None:
                gone.cancel()
            await close(reply.pieces)
        if not started:
            await send(start)
        await send({"type": "http.response.body", "body": b""})


async def _until_disconnect(work: Coroutine[Any, Any, Reply | Stream], receive: Receive) -> Reply | Stream:
    """Return the result of `work`.

    Cancel it and raise Disconnected if the client leaves, since a download can take long to start.
    """
    answer, gone = asyncio.ensure_future(work), asyncio.ensure_future(_disconnected(receive))
    try:
        await asyncio.wait((answer, gone), return_when=asyncio.FIRST_COMPLETED)
        if not answer.done():
            raise Disconnected
        return answer.result()
    finally:
        gone.cancel()
        if not answer.done():
            answer.cancel()
            await asyncio.wait([answer])


async def _disconnected(receive: Receive) -> None:
    while (await receive())["type"] != "http.disconnect":
        pass


def too_large() -> ApiError:
    """Return the 413 error for a body that is too large."""
    return ApiError(413, "http: request body too large")


def _request_of(scope: Scope, proxies: Proxies | None) -> Request:
    client, headers = scope.get("client"), scope["headers"]
    return Request(
        operation=None,
        path=scope["path"],
        method=scope["method"],
        query=scope["query_string"],
        # The first of repeated headers counts, as in Go.
        headers=proxies.headers(headers) if proxies else dict(headers[::-1]),
        remote_addr=client[0] if client else "",
        request_id=request_id(),
        encoded=scope["raw_path"].decode("ascii"),
    )
