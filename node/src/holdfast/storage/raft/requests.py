# SPDX-License-Identifier: Apache-2.0
"""Requests between the servers of a cluster, on the connections of Raft: asked of the leader, answered as the leader.

An answer is `[True, value]`, `[False, text]` for what was refused, or `[None, text]` when the outcome is unknown.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Any

import msgpack

from holdfast.consensus.transport.transport import REQUEST_TIMEOUT
from holdfast.storage.raft.lifecycle import RaftLifecycle
from holdfast.storage.types import NotLeader, OutcomeUnknown, StorageError

log = logging.getLogger("holdfast.storage.raft")

NOT_LEADER = "not leader"  # the refusal of a server that does not lead (any more)
Handler = Callable[
    [str, list[Any]], Awaitable[Any]
]  # who asks, and the arguments of the request, to the value of its answer


class Requests:
    """The handlers by verb, and both ends of a request."""

    def __init__(self, life: RaftLifecycle) -> None:
        self._life = life
        self._handlers: dict[str, Handler] = {}
        life.serve = self._serve

    def on(self, verb: str, handler: Handler) -> None:
        """From now on `handler` answers to `verb`; it may raise StorageError."""
        self._handlers[verb] = handler

    async def ask(self, server: str, arguments: list[Any], timeout: float = REQUEST_TIMEOUT) -> tuple[bool | None, Any]:
        """Ask another server; its answer. Raises TransportError."""
        answer = await self._life.need().request(server, msgpack.packb(arguments), timeout)
        ok, value, *_ = msgpack.unpackb(answer)
        return ok, value

    def admit(self, peer: str) -> None:
        """Raises NotLeader unless this server leads and `peer` is a member: its certificate outlives its membership."""
        if not self._life.leads:
            raise NotLeader(NOT_LEADER)
        if self._life.need().configuration.member(peer) is None:
            log.warning("request refused", extra={"fields": {"peer": peer, "reason": "not a member"}})
            raise NotLeader(f"server {peer} is not a member of this cluster")

    async def _serve(self, peer: str, body: bytes) -> bytes:
        try:
            verb, *arguments = msgpack.unpackb(body)
            self.admit(peer)
            handler = self._handlers.get(verb)
            answer = [False, f"unknown request {verb}"] if handler is None else [True, await handler(peer, arguments)]
        except OutcomeUnknown as error:
            answer = [None, str(error)]
        except (StorageError, ValueError, TypeError, LookupError) as error:
            answer = [False, str(error)]
        packed: bytes = msgpack.packb(answer)
        return packed
