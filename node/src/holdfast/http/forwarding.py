# SPDX-License-Identifier: Apache-2.0
"""What a standby does with a request that only the leader can serve: forward it, or send the client there.

In msgpack the head of a forwarded request is `[method, target, [[name, value]…], remote address]`, that of its answer is
`[status, [[name, value]…]]`; their bodies follow as they are. The head `["gone", request id]` tells the leader that the client
of a write has closed its connection. Earlier versions refuse it as malformed.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from typing import Any, TypeVar
from urllib.parse import unquote

import msgpack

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
_LONGEST = 3600.0  # seconds that a forwarded request may take where max_request_duration sets no limit
_POLL = 0.02  # seconds between two looks for a leader during an election
# Headers that mean something to the leader; hop-by-hop headers and lengths are not carried.
_CARRIED = (
    b"x-vault-token",
    b"authorization",
    b"x-vault-namespace",
    b"x-vault-wrap-ttl",
    b"x-vault-request",
    b"content-type",
)
_LIMITS = b"x-holdfast-limits"  # of the listener that took the request: body size, JSON memory, JSON strings
_READS = ("GET", "HEAD", "LIST", "SCAN")  # may be asked again when the answer was lost
_MAX_HEADERS = 100
_GONE = "gone"
_ABANDONED = b"x-holdfast-gone"  # the client had left before the request was sent on
_NOTICE = 5.0  # seconds for the delivery of such a notice
_notices: set[asyncio.Task[None]] = set()  # under way; the event loop keeps only weak references
_PIECE = 262_144  # bytes of a long answer that are sent at once
_MOVED = "leadership moved while the request was received; nothing was changed: send it again"

Local = Callable[[Request], Awaitable[Reply]]
T = TypeVar("T")


class SingleUseBody:
    """A body that can be sent as long as nothing has been read of it."""

    def __init__(self, pieces: AsyncIterator[bytes]) -> None:
        self._pieces = pieces
        self.touched = False

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self

    async def __anext__(self) -> bytes:
        self.touched = True
        return await self._pieces.__anext__()


async def send_to_leader(context: Context, request: Request, local: Local) -> Reply:
    """Have the leader answer `request`, whose body is complete; `local` runs it here when this node has become the leader meanwhile.

    Waits up to `context.election_wait` seconds for a leader, and as long again when the one that was asked is lost. A read is
    asked again then; the outcome of anything else is unknown. Raises OutcomeUnknown.
    """

    async def ask(cluster: HighAvailability, time_left: float) -> Reply:
        if request.method not in _READS:
            request.on_abandon = partial(_report_gone, cluster, request.request_id)
        head, body = await cluster.forward(_pack(context, request), BufferedBody(request.body), time_left)
        status, headers = _unpack_answer(head)
        whole = bytearray()  # not joined at the end: to copy megabytes at once would hold up everybody else
        async for piece in body:
            whole += piece
        reply = Reply(status, whole)
        kept = dict(headers)
        reply.content_type = kept.pop(b"content-type", reply.content_type)
        kept.pop(b"content-length", None)
        reply.headers = tuple(kept.items())
        return reply

    return await _have_done(context, request, lambda: local(request), ask, lambda: False)


def _report_gone(cluster: HighAvailability, request_id: str) -> None:
    """Tell the leader, in the background, that nobody waits for this request."""

    async def report() -> None:
        with contextlib.suppress(StorageError):
            # With a body it takes the same connection as a small request, and so arrives after it.
            _, body = await cluster.forward(msgpack.packb([_GONE, request_id]), BufferedBody(b"-"), _NOTICE)
            await close(body)

    task = asyncio.get_running_loop().create_task(report())
    _notices.add(task)
    task.add_done_callback(_notices.discard)


def gone_request(head: bytes) -> str:
    """Return the request id in a notice of `_report_gone`, or "" for any other head."""
    fields = _unpacked(head, 2) if head[:1] == b"\x92" else None  # an array of two
    return fields[1] if fields is not None and fields[0] == _GONE and isinstance(fields[1], str) else ""


async def stream_to_leader(
    context: Context,
    request: Request,
    body: SingleUseBody,
    local: Callable[[Body], Awaitable[Reply | Stream]],
) -> Reply | Stream:
    """`send_to_leader` for bodies of any length both ways; without a time limit. Raises OutcomeUnknown, and what `body` raises."""
    empty = request.method in _READS

    async def ask(cluster: HighAvailability, _time_left: float) -> Reply | Stream:
        head, answer = await cluster.forward(_pack(context, request), BufferedBody() if empty else body, None)
        status, headers = _unpack_answer(head)
        return Stream(status, headers, answer)

    return await _have_done(context, request, lambda: local(body), ask, lambda: body.touched)


async def _have_done(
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
    end = loop.time() + (context.max_request_duration or _LONGEST)
    while True:
        if spent():
            raise ApiError(503, _MOVED)
        try:
            if cluster.is_leader():
                return await local()
            if cluster.leader() is not None:
                return await ask(cluster, max(_POLL, end - loop.time()))
        except ForwardingUnsupported:
            return redirect_to_leader(context, request)
        except (NotLeader, StandbyError):
            if spent():
                raise ApiError(503, _MOVED) from None
        except OutcomeUnknown:
            if request.method not in _READS:
                raise
            if loop.time() >= end:
                raise ApiError(
                    503, f"no leader answered within {context.max_request_duration:g} s (max_request_duration)"
                ) from None
            deadline = loop.time() + context.election_wait
        if loop.time() >= deadline:
            raise ApiError(500, NO_ACTIVE_NODE)
        await asyncio.sleep(_POLL)


def redirect_to_leader(context: Context, request: Request) -> Reply:
    """307 to the leader's advertised API address; raises ApiError 503 when there is no leader to go to."""
    leader = context.cluster.leader() if context.cluster else None
    if leader is None or not leader.api_addr or (context.cluster and leader.node_id == context.cluster.node_id):
        raise ApiError(503, _NO_REDIRECT_TARGET)
    location = leader.api_addr.rstrip("/") + request.target()
    return Reply(307, headers=((b"location", location.encode("latin-1")),))


def request_of(head: bytes) -> Request:
    """The leader's side: the request that a standby has sent on, still without its body. Raises ApiError 400 for what is none."""
    fields = _unpacked(head, 4)
    if fields is None or not all(isinstance(fields[number], str) for number in (0, 1, 3)):
        raise ApiError(400, "a standby has sent a malformed request")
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
    )


def limits(context: Context, request: Request) -> tuple[int, JsonLimits]:
    """The largest body in bytes, and what its JSON may hold, as the listener says that took the request: here or on a standby."""
    if request.forwarded:
        with contextlib.suppress(ValueError):  # servers of earlier versions do not say
            size, memory, strings = map(int, request.headers.get(_LIMITS, b"").split())
            return size, JsonLimits(memory, strings)
    return context.max_request_size, context.json_limits


async def read_whole(body: Body, limit: int) -> bytes:
    """A body of at most `limit` bytes. Raises ApiError 413."""
    parts, size = [], 0
    async for piece in body:
        size += len(piece)
        if size > limit:
            raise ApiError(413, "http: request body too large")
        parts.append(piece)
    return parts[0] if len(parts) == 1 else b"".join(parts)


def pack_answer(reply: Reply | Stream) -> tuple[bytes, Body]:
    """Head and body of the leader's answer."""
    if isinstance(reply, Stream):
        headers, body = reply.headers, reply.pieces
    else:
        headers = reply.header_list()
        body = BufferedBody(reply.body) if isinstance(reply.body, bytes) else _cut(reply.body)
    packed: bytes = msgpack.packb([reply.status, headers])
    return packed, body


async def _cut(body: bytearray) -> Body:
    for start in range(0, len(body), _PIECE):
        yield bytes(body[start : start + _PIECE])


def _pack(context: Context, request: Request) -> bytes:
    headers = [(name, request.headers[name]) for name in _CARRIED if name in request.headers]
    headers.append((b"x-request-id", request.request_id.encode("latin-1")))
    if request.abandoned:
        headers.append((_ABANDONED, b"1"))
    if context.pipeline.audit.headers:
        headers += context.pipeline.audit.carried(request)
    json = context.json_limits
    headers.append((_LIMITS, b"%d %d %d" % (context.max_request_size, json.memory, json.strings)))
    packed: bytes = msgpack.packb([request.method, request.target(), headers, request.remote_addr])
    return packed


def _unpack_answer(head: bytes) -> tuple[int, list[tuple[bytes, bytes]]]:
    fields = _unpacked(head, 2)
    if fields is None or type(fields[0]) is not int or not 200 <= fields[0] <= 599:
        raise OutcomeUnknown("the leader's answer is malformed")
    return fields[0], _headers(fields[1])


def _unpacked(head: bytes, count: int) -> list[Any] | None:
    try:
        fields = msgpack.unpackb(head)
    except (ValueError, TypeError, msgpack.UnpackException):
        return None
    return fields if isinstance(fields, list) and len(fields) == count else None


def _headers(raw: Any) -> list[tuple[bytes, bytes]]:
    """The headers in `raw`: pairs of bytes without a line break."""
    if not isinstance(raw, list):
        return []
    return [
        (item[0], item[1])
        for item in raw[:_MAX_HEADERS]
        if isinstance(item, list)
        and len(item) == 2
        and all(isinstance(part, bytes) and b"\n" not in part and b"\r" not in part for part in item)
    ]
