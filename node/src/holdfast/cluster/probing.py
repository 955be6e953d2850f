# SPDX-License-Identifier: Apache-2.0
"""Phase one of a join: all candidate servers are asked in parallel, and the first challenge wins."""

from __future__ import annotations

import asyncio
import base64
import binascii
import logging
from collections.abc import Coroutine, Sequence
from dataclasses import dataclass, field
from typing import Any

from holdfast.cluster import binding
from holdfast.cluster.ca import new_request, public_bytes
from holdfast.cluster.failure import MISMATCH, NO_ANSWER, REFUSED, SEARCH, JoinError, JoinFailure
from holdfast.cluster.params import JoinParams
from holdfast.eventloop import clock
from holdfast.logical.response import ApiError
from holdfast.remote.client import MAX_PARALLEL_SERVERS, RemoteClient, RemoteError, Target
from holdfast.seals.types import Seal, SealConfig, SealError
from holdfast.storage.types import RaftMembership

_SEARCH_GRACE_S = 1.0  # seconds
_MAX_CHALLENGE_AGE_S = 540.0  # age at which a challenge is replaced, because it is about to expire on the leader
_CHANGED = (
    "the leader's challenge does not match the join request: a proxy alters the messages, or the leader runs another "
    "version"
)


@dataclass(slots=True)
class Challenge:
    """The challenge that a joining server gets from the leader, with the private key that it is bound to.

    It is kept only in memory.
    """

    client: RemoteClient
    blob: bytes
    aad: bytes  # the additional authenticated data of the blob
    ticket: str
    config: SealConfig
    non_voter: bool
    csr: str
    key_pem: str = field(repr=False)
    asked: float
    answered: bool = False
    doubtful: bool = False  # decryption failed, so the seal or the challenge is from another cluster

    @property
    def usable(self) -> bool:
        """Return whether this join challenge is still unanswered and not about to expire."""
        return not self.answered and clock.now() - self.asked < _MAX_CHALLENGE_AGE_S

    async def open(self, seal: Seal) -> bytes:
        """Decrypt the join challenge with `seal`, and return the secret in it.

        Raises SealError for the wrong seal, or if the blob is some other ciphertext of the cluster and not a challenge.
        """
        secret = await seal.unwrap(self.blob, self.aad)
        if len(secret) != binding.SECRET_SIZE:
            raise SealError("the decrypted join challenge has the wrong size")
        return bytes(secret)


class ChallengeClient:
    """A client that requests join challenges for this server (`cluster`), whose seal has the type `kind`."""

    def __init__(self, cluster: RaftMembership, kind: str, logger: logging.Logger) -> None:
        self._cluster = cluster
        self._kind = kind
        self._logger = logger

    async def first(self, candidates: Sequence[JoinParams], last: Target | None = None) -> Challenge:
        """Ask all servers that `candidates` name or discover for a join challenge, and return the first that arrives.

        A challenge from the server `last` is used only if there is no other. Raises JoinError with all reasons.
        """
        asked = _Round(self, candidates, last)
        challenge = await asked.run()
        if failures := asked.search_failures():
            self._logger.warning("auto_join search failed", extra={"fields": {"reasons": str(JoinError(*failures))}})
        return challenge

    async def ask(self, client: RemoteClient, non_voter: bool) -> Challenge:
        """Request a join challenge from one server of the cluster. Raises JoinError."""
        node_id, asked = self._cluster.node_id, clock.now()
        key_pem, csr = new_request(node_id)
        public_key = public_bytes(csr)
        body = {"server_id": node_id, "cluster_addr": self._cluster.cluster_addr, "csr": csr}
        try:
            data = await client.post("sys/storage/raft/bootstrap/challenge", body)
        except RemoteError as error:
            raise JoinError(JoinFailure.of(client, error)) from None
        try:
            blob = base64.b64decode(data["challenge"], validate=True)
            config = SealConfig.from_dict(data.get("seal_config"))
        except (LookupError, TypeError, AttributeError, binascii.Error, ValueError):
            reason = "the join challenge has an unknown format"
            raise JoinError(JoinFailure.at(client, reason, NO_ANSWER, trusted=False)) from None
        if config.type != self._kind:
            reason = f"mismatching seal types between raft leader ({config.type}) and follower ({self._kind})"
            raise JoinError(JoinFailure.at(client, reason, MISMATCH, trusted=client.verifies))
        try:
            ticket, about = str(data["ticket"]), data["cluster"]
            aad = binding.challenge_aad(str(about["cluster_id"]), node_id, public_key, str(about["ca_pem"]))
            said = binding.digest(body, binding.without(data, "challenge", "ticket"))
            same = base64.b64decode(ticket, validate=True).endswith(said)
        except (LookupError, TypeError, binascii.Error, ValueError):
            same = False
        if not same:
            raise JoinError(JoinFailure.at(client, _CHANGED, REFUSED, trusted=client.verifies))
        return Challenge(client, blob, aad, ticket, config, non_voter, csr, key_pem, asked)


class _Round:
    """One round of parallel challenge requests. A server that is named or found several times is asked once."""

    def __init__(self, asker: ChallengeClient, candidates: Sequence[JoinParams], last: Target | None) -> None:
        self._asker = asker
        self._candidates = candidates
        self._last = last
        self._tasks: set[asyncio.Task[Challenge | None]] = set()
        self._searches: list[asyncio.Task[Challenge | None]] = []
        self._targets: set[tuple[object, ...]] = set()
        self._failures: list[JoinFailure] = []

    async def run(self) -> Challenge:
        """Ask all candidate servers for a join challenge in parallel, and return the first.

        Raises JoinError if all of them fail.
        """
        for params in self._candidates:
            if params.address or not params.auto_join:
                self._start(self._given(params))
            if params.auto_join:
                self._searches.append(self._start(self._found(params)))
        challenges: list[Challenge] = []
        try:
            while self._tasks:
                done, _ = await asyncio.wait(self._tasks, return_when=asyncio.FIRST_COMPLETED)
                self._tasks -= done  # more tasks may have been added during the wait
                challenges += [challenge for task in done if (challenge := self._result(task)) is not None]
                challenges.sort(key=lambda challenge: challenge.client.target == self._last)
                if challenges and (challenges[0].client.target != self._last or not self._tasks):
                    await self._await_searches()
                    return challenges[0]
        finally:
            for task in self._tasks:
                task.cancel()
            await asyncio.gather(*self._tasks, return_exceptions=True)
        raise JoinError(*sorted(self._failures, key=lambda failure: (failure.where, failure.reason)))

    async def _await_searches(self) -> None:
        """Wait briefly for running auto-join searches.

        This way, a failed one is logged even though a challenge has arrived.
        """
        running = [task for task in self._searches if task in self._tasks]
        if not running:
            return
        done, _ = await asyncio.wait(running, timeout=_SEARCH_GRACE_S)
        self._tasks -= done
        for task in done:
            self._result(task)

    def search_failures(self) -> list[JoinFailure]:
        """Return the failures of auto-join searches."""
        return [failure for failure in self._failures if failure.where == SEARCH]

    def _start(self, work: Coroutine[Any, Any, Challenge | None]) -> asyncio.Task[Challenge | None]:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        return task

    def _result(self, task: asyncio.Task[Challenge | None]) -> Challenge | None:
        try:
            return task.result()
        except JoinError as error:
            self._failures += error.failures
        except ApiError as error:
            self._failures += JoinError.plain(str(error)).failures
        return None

    async def _given(self, params: JoinParams) -> None:
        self._ask(await params.leader_client(), params)

    async def _found(self, params: JoinParams) -> None:
        """Run an auto-join search, and request a join challenge from each server that it finds."""
        clients = await params.discovered_clients()
        for client in clients[:MAX_PARALLEL_SERVERS]:
            self._ask(client, params)
        if left_out := len(clients[MAX_PARALLEL_SERVERS:]):
            reason = (
                f"{left_out} more servers were found: only {MAX_PARALLEL_SERVERS} are asked at once, so make the "
                "search narrower"
            )
            self._failures.append(JoinFailure(SEARCH, reason, reason))

    def _ask(self, client: RemoteClient, params: JoinParams) -> None:
        if client.target not in self._targets:
            self._targets.add(client.target)
            self._start(self._asker.ask(client, params.non_voter))
