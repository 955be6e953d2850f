# SPDX-License-Identifier: Apache-2.0
"""Handling of requests that only the leader can serve: a standby forwards them, or redirects the client.

The head of a forwarded request is the msgpack array `[method, target, [[name, value]…], remote address]`. The head of
its response is `[status, [[name, value]…]]`. The bodies follow unchanged. The head `["gone", request id]` tells the
leader that the client of a write has closed its connection.

A standby passes on only certain headers of its client, and adds its own. One has the certificates of the client's TLS
handshake. It is read only here, from the cluster connection.
"""

from __future__ import annotations

import asyncio
import contextlib
from base64 import b64decode, b64encode
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from typing import Any, TypeVar
from urllib.parse import unquote

import msgpack

from holdfast.core.mounts.entry import AUTH_PATH
from holdfast.core.request import Request
from holdfast.http.complexity import JsonLimits
from holdfast.http.context import Context
from holdfast.http.failures import NO_ACTIVE_NODE
from holdfast.http.message import Reply, Stream
from holdfast.logical.response import ApiError, StandbyError
from holdfast.storage.types import (
    Body,
    BufferedBody,
    ForwardingUnsupported,
    HighAvailability,
    NotLeader,
    OutcomeUnknown,
    StorageError,
    close,
)

_NO_REDIRECT_TARGET = "no active Vault instance found"
_DEFAULT_TIMEOUT_S = 3600.0  # The time limit of a forwarded request if max_request_duration sets none.
_POLL_INTERVAL_S = 0.02  # How often to check for a leader during an election.
# The headers that are forwarded. Hop-by-hop headers and lengths are not.
_FORWARDED_HEADERS = (
    b"x-vault-token",
    b"authorization",
    b"x-vault-namespace",
    b"x-vault-wrap-ttl",
    b"x-vault-request",
    b"content-type",
    b"range",
)
_LIMITS = b"x-holdfast-limits"  # The receiving listener's limits: body size, JSON memory, JSON strings.
_CLIENT_CHAIN = b"x-holdfast-client-chain"  # Certificates in base64, separated by spaces.
_READS = ("GET", "HEAD", "LIST", "SCAN")  # These can be retried if the response was lost.
_MAX_HEADERS = 100
_GONE = "gone"
_ABANDONED = b"x-holdfast-gone"  # The client disconnected before the request was forwarded.
_NOTICE_TIMEOUT_S = 5.0  # The time limit for delivering a "gone" notice.
_notices: set[asyncio.Task[None]] = set()  # The event loop keeps only weak references to tasks.
_CHUNK_BYTES = 262_144  # bytes of a long response that are sent at once
_MOVED = "leadership moved while the request was received; nothing was changed: send it again"

Local = Callable[[Request], Awaitable[Reply]]
T = TypeVar("T")


class SingleUseBody:
    """A streamed body that can be sent again only if nothing has been read from it."""

    def __init__(self, pieces: AsyncIterator[bytes]) -> None:
        self._pieces = pieces
        self.touched = False

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self

    async def __anext__(self) -> bytes:
        self.touched = True
        return await self._pieces.__anext__()


async def send_to_leader(context: Context, request: Request, local: Local) -> Reply:
    """Forward a complete request to the leader. `local` runs it here if this server has become the leader.

    Wait up to `context.election_wait` seconds for a leader, and as long again if that leader is lost. A read or a
    repeatable write is then retried. For any other request, raise OutcomeUnknown.
    """

    async def ask(cluster: HighAvailability, time_left: float) -> Reply:
        if request.method not in _READS:
            request.on_abandon = partial(_report_gone, cluster, request.request_id)
        head, body = await cluster.forward(_pack(context, request), BufferedBody(request.body), time_left)
        status, headers = _unpack_response(head)
        whole = bytearray()  # Joining megabytes at the end would block the event loop.
        async for piece in body:
            whole += piece
        reply = Reply(status, whole)
        kept = dict(headers)
        reply.content_type = kept.pop(b"content-type", reply.content_type)
        kept.pop(b"content-length", None)
        reply.headers = tuple(kept.items())
        return reply

    return await _run_on_leader(context, request, lambda: local(request), ask, lambda: False)


def _report_gone(cluster: HighAvailability, request_id: str) -> None:
    """Tell the leader, in the background, that the client of a forwarded request has disconnected."""

    async def report() -> None:
        with contextlib.suppress(StorageError):
            # With a body, it uses the same connection as a small request, and so arrives after it.
            _, body = await cluster.forward(msgpack.packb([_GONE, request_id]), BufferedBody(b"-"), _NOTICE_TIMEOUT_S)
            await close(body)

    task = asyncio.get_running_loop().create_task(report())
    _notices.add(task)
    task.add_done_callback(_notices.discard)


def gone_request(head: bytes) -> str:
    """Return the request ID if `head` is a standby's notice that a client has disconnected, and otherwise ""."""
    fields = _unpacked(head, 2) if head[:1] == b"\x92" else None  # an array of two
    return fields[1] if fields is not None and fields[0] == _GONE and isinstance(fields[1], str) else ""


async def stream_to_leader(
    context: Context,
    request: Request,
    body: SingleUseBody,
    local: Callable[[Body], Awaitable[Reply | Stream]],
) -> Reply | Stream:
    """Forward a streamed request like `send_to_leader`, but without a time limit.

    Raise OutcomeUnknown, or any error of `body`.
    """
    empty = request.method in _READS

    async def ask(cluster: HighAvailability, _time_left: float) -> Reply | Stream:
        head, answer = await cluster.forward(_pack(context, request), BufferedBody() if empty else body, None)
        status, headers = _unpack_response(head)
        return Stream(status, headers, answer)

    return await _run_on_leader(context, request, lambda: local(body), ask, lambda: body.touched)


async def _run_on_leader(
    context: Context,
    request: Request,
    local: Callable[[], Awaitable[T]],
    ask: Callable[[HighAvailability, float], Awaitable[T]],
    spent: Callable[[], bool],
) -> T | Reply:
    cluster = context.cluster
    if cluster is None:
        raise ApiError(503, "node is not active")
    if b"x-vault-no-request-forwarding" in request.headers:
        return redirect_to_leader(context, request)
    loop = asyncio.get_running_loop()
    deadline = loop.time() + context.election_wait
    end = loop.time() + (context.max_request_duration or _DEFAULT_TIMEOUT_S)
    while True:
        if spent():
            raise ApiError(503, _MOVED)
        try:
            if cluster.is_leader():
                return await local()
            if cluster.leader() is not None:
                return await ask(cluster, max(_POLL_INTERVAL_S, end - loop.time()))
        except ForwardingUnsupported:
            return redirect_to_leader(context, request)
        except (NotLeader, StandbyError):
            if spent():
                raise ApiError(503, _MOVED) from None
        except OutcomeUnknown:
            if request.method not in _READS and not (request.route and request.route.repeatable):
                raise
            if loop.time() >= end:
                raise ApiError(
                    503, f"no leader responded within {context.max_request_duration:g} s (max_request_duration)"
                ) from None
            deadline = loop.time() + context.election_wait
        if loop.time() >= deadline:
            raise ApiError(500, NO_ACTIVE_NODE)
        await asyncio.sleep(_POLL_INTERVAL_S)


def redirect_to_leader(context: Context, request: Request) -> Reply:
    """Return a 307 redirect to the leader's API address. Raise ApiError 503 if there is no leader to redirect to."""
    leader = context.cluster.leader() if context.cluster else None
    if leader is None or not leader.api_addr or (context.cluster and leader.node_id == context.cluster.node_id):
        raise ApiError(503, _NO_REDIRECT_TARGET)
    location = leader.api_addr.rstrip("/") + request.target()
    return Reply(307, headers=((b"location", location.encode("latin-1")),))


def request_of(head: bytes) -> Request:
    """Parse the head of a forwarded request on the leader. Raise ApiError 400 if it is malformed."""
    fields = _unpacked(head, 4)
    if fields is None or not all(isinstance(fields[number], str) for number in (0, 1, 3)):
        raise ApiError(400, "a standby has sent a malformed request while forwarding it to the leader")
    method, target, headers, remote = fields
    path, _, query = target.partition("?")
    carried = dict(_headers(headers))
    return Request(
        operation=None,
        method=method,
        path=unquote(path),
        query=query.encode("latin-1"),
        headers=carried,
        remote_addr=remote,
        request_id=carried.get(b"x-request-id", b"").decode("latin-1"),
        forwarded=True,
        abandoned=_ABANDONED in carried,
        client_chain=lambda: [b64decode(item) for item in carried.get(_CLIENT_CHAIN, b"").split()],
    )


def limits(context: Context, request: Request) -> tuple[int, JsonLimits]:
    """Return the body size limit and the JSON limits of the listener that received the request.

    That listener may be on a standby.
    """
    if request.forwarded:
        size, memory, strings = map(int, request.headers[_LIMITS].split())
        return size, JsonLimits(memory, strings)
    return context.max_request_size, context.json_limits


async def read_whole(body: Body, limit: int) -> bytes:
    """Read a whole body. Raise ApiError 413 if it has more than `limit` bytes."""
    parts, size = [], 0
    async for piece in body:
        size += len(piece)
        if size > limit:
            raise ApiError(413, "http: request body too large")
        parts.append(piece)
    return parts[0] if len(parts) == 1 else b"".join(parts)


def pack_response(reply: Reply | Stream) -> tuple[bytes, Body]:
    """Return the head and body of the leader's response to a standby."""
    if isinstance(reply, Stream):
        headers, body = reply.headers, reply.pieces
    else:
        headers = reply.header_list()
        body = BufferedBody(reply.body) if isinstance(reply.body, bytes) else _cut(reply.body)
    packed: bytes = msgpack.packb([reply.status, headers])
    return packed, body


async def _cut(body: bytearray) -> Body:
    for start in range(0, len(body), _CHUNK_BYTES):
        yield bytes(body[start : start + _CHUNK_BYTES])


def _pack(context: Context, request: Request) -> bytes:
    headers = [(name, request.headers[name]) for name in _FORWARDED_HEADERS if name in request.headers]
    headers.append((b"x-request-id", request.request_id.encode("latin-1")))
    if request.abandoned:
        headers.append((_ABANDONED, b"1"))
    if request.path.startswith(AUTH_PATH) and (chain := request.client_chain()):  # for logins and renewals
        headers.append((_CLIENT_CHAIN, b" ".join(map(b64encode, chain))))
    if context.pipeline.audit.headers:
        headers += context.pipeline.audit.carried(request)
    json = context.json_limits
    headers.append((_LIMITS, b"%d %d %d" % (context.max_request_size, json.memory, json.strings)))
    packed: bytes = msgpack.packb([request.method, request.target(), headers, request.remote_addr])
    return packed


def _unpack_response(head: bytes) -> tuple[int, list[tuple[bytes, bytes]]]:
    fields = _unpacked(head, 2)
    if fields is None or type(fields[0]) is not int or not 200 <= fields[0] <= 599:
        raise OutcomeUnknown("the leader's response to a forwarded request is malformed")
    return fields[0], _headers(fields[1])


def _unpacked(head: bytes, count: int) -> list[Any] | None:
    try:
        fields = msgpack.unpackb(head)
    except (ValueError, TypeError, msgpack.UnpackException):
        return None
    return fields if isinstance(fields, list) and len(fields) == count else None


def _headers(raw: Any) -> list[tuple[bytes, bytes]]:
    """Return the valid headers in `raw`, which are pairs of byte strings without line breaks."""
    if not isinstance(raw, list):
        return []
    return [
        (item[0], item[1])
        for item in raw[:_MAX_HEADERS]
        if isinstance(item, list)
        and len(item) == 2
        and all(isinstance(part, bytes) and b"\n" not in part and b"\r" not in part for part in item)
    ]
