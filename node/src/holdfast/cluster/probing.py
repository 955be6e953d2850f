# SPDX-License-Identifier: Apache-2.0
"""Phase one of a join: everybody who might be of the cluster is asked at once, and the first challenge wins."""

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
from holdfast.remote.client import MOST, RemoteClient, RemoteError, Target
from holdfast.seals.types import Seal, SealConfig, SealError
from holdfast.storage.types import RaftMembership

_GRACE = 1.0  # seconds
_FRESH = (
    540.0  # seconds after which another challenge is asked for, since the leader will not take the answer much longer
)
_CHANGED = "its answer does not fit the question: something on the way changes messages, or it runs another version"


@dataclass(slots=True)
class Challenge:
    """What the first phase brought, and the key that it was made for; kept in memory only."""

    client: RemoteClient
    blob: bytes
    aad: bytes  # what the blob must be bound to
    ticket: str
    config: SealConfig
    non_voter: bool
    csr: str
    key_pem: str = field(repr=False)
    asked: float
    answered: bool = False
    doubtful: bool = False  # a seal did not open it: that of another cluster, or this challenge is

    @property
    def usable(self) -> bool:
        """Whether the leader may still take an answer."""
        return not self.answered and clock.now() - self.asked < _FRESH

    async def open(self, seal: Seal) -> bytes:
        """The secret in it. Raises SealError for another seal, and for whatever else of a cluster was sent as challenge."""
        secret = await seal.unwrap(self.blob, self.aad)
        if len(secret) != binding.SECRET_SIZE:
            raise SealError("the challenge has the wrong size")
        return bytes(secret)


class ChallengeClient:
    """Asks for challenges on behalf of the server `cluster`, whose seal is of `kind`."""

    def __init__(self, cluster: RaftMembership, kind: str, logger: logging.Logger) -> None:
        self._cluster = cluster
        self._kind = kind
        self._logger = logger

    async def first(self, candidates: Sequence[JoinParams], last: Target | None = None) -> Challenge:
        """The first challenge of any server that the candidates name or find; that of `last` when there is no other.

        Raises JoinError with all reasons.
        """
        asked = _Round(self, candidates, last)
        challenge = await asked.run()
        if vain := asked.vain():
            self._logger.warning("auto_join was of no use", extra={"fields": {"reasons": str(JoinError(*vain))}})
        return challenge

    async def ask(self, client: RemoteClient, non_voter: bool) -> Challenge:
        """The challenge of one server. Raises JoinError."""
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
            reason = "the challenge has an unknown form"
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
    """One round. A server that is named or found more than once is asked once."""

    def __init__(self, asker: ChallengeClient, candidates: Sequence[JoinParams], last: Target | None) -> None:
        self._asker = asker
        self._candidates = candidates
        self._last = last
        self._tasks: set[asyncio.Task[Challenge | None]] = set()
        self._searches: list[asyncio.Task[Challenge | None]] = []
        self._targets: set[tuple[object, ...]] = set()
        self._failures: list[JoinFailure] = []

    async def run(self) -> Challenge:
        """Ends as soon as one challenge is here, or nobody is left to be asked."""
        for params in self._candidates:
            if params.address or not params.auto_join:
                self._start(self._given(params))
            if params.auto_join:
                self._searches.append(self._start(self._found(params)))
        challenges: list[Challenge] = []
        try:
            while self._tasks:
                done, _ = await asyncio.wait(self._tasks, return_when=asyncio.FIRST_COMPLETED)
                self._tasks -= done  # those that are left may have grown meanwhile
                challenges += [challenge for task in done if (challenge := self._result(task)) is not None]
                challenges.sort(key=lambda challenge: challenge.client.target == self._last)
                if challenges and (challenges[0].client.target != self._last or not self._tasks):
                    await self._last_words()
                    return challenges[0]
        finally:
            for task in self._tasks:
                task.cancel()
            await asyncio.gather(*self._tasks, return_exceptions=True)
        raise JoinError(*sorted(self._failures, key=lambda failure: (failure.where, failure.reason)))

    async def _last_words(self) -> None:
        """A search that fails is told of in the log, also when the address that stands beside it has answered."""
        running = [task for task in self._searches if task in self._tasks]
        if not running:
            return
        done, _ = await asyncio.wait(running, timeout=_GRACE)
        self._tasks -= done
        for task in done:
            self._result(task)

    def vain(self) -> list[JoinFailure]:
        """The searches that were of no use."""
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
        self._ask(await params.given(), params)

    async def _found(self, params: JoinParams) -> None:
        """The address that is given beside the expression is not waiting for this."""
        clients = await params.found()
        for client in clients[:MOST]:
            self._ask(client, params)
        if left_out := len(clients[MOST:]):
            reason = f"{left_out} more servers were found: only {MOST} are asked at once, so make the search narrower"
            self._failures.append(JoinFailure(SEARCH, reason, reason))

    def _ask(self, client: RemoteClient, params: JoinParams) -> None:
        if client.target not in self._targets:
            self._targets.add(client.target)
            self._start(self._asker.ask(client, params.non_voter))
