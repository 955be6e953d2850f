# SPDX-License-Identifier: Apache-2.0
"""Small requests from a cluster member to the leader, sent over the Raft connections.

A response is `[True, value]` on success, `[False, message]` on rejection, or `[None, message]` if the outcome is
unknown.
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

NOT_LEADER = "not leader"  # the rejection from a server that is not the leader
Handler = Callable[[str, list[Any]], Awaitable[Any]]  # (peer ID, arguments) -> response value


class Requests:
    """The client and server side of requests between members, with one handler per verb."""

    def __init__(self, life: RaftLifecycle) -> None:
        self._life = life
        self._handlers: dict[str, Handler] = {}
        life.serve = self._serve

    def on(self, verb: str, handler: Handler) -> None:
        """Register `handler` for requests with `verb`. It may raise StorageError."""
        self._handlers[verb] = handler

    async def ask(self, server: str, arguments: list[Any], timeout: float = REQUEST_TIMEOUT) -> tuple[bool | None, Any]:
        """Send a request to `server` and return its response as (ok, value). Raises TransportError."""
        answer = await self._life.need().request(server, msgpack.packb(arguments), timeout)
        ok, value, *_ = msgpack.unpackb(answer)
        return ok, value

    def admit(self, peer: str) -> None:
        """Raise NotLeader unless this server is the leader and `peer` is a member.

        A valid certificate is not enough, because a removed server still has one.
        """
        if not self._life.leads:
            raise NotLeader(NOT_LEADER)
        if self._life.need().configuration.member(peer) is None:
            log.warning("request refused", extra={"fields": {"peer": peer, "reason": "not a member"}})
            raise NotLeader(f"server {peer} is not a member of this cluster")

    async def _serve(self, peer: str, body: bytes) -> bytes:
        answer: list[object]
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
