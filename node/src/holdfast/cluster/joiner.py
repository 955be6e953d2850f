# SPDX-License-Identifier: Apache-2.0
"""The joining server's side of the two-phase join (reference/api.md: Joins).

It requests a challenge, holds it and answers it. No lock is held while waiting for the network, so init, unseal and
seal are never blocked. One retry loop serves both a join with `retry` and the `retry_join` stanzas of the
configuration.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import functools
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from holdfast.cluster import binding, challenger
from holdfast.cluster.failure import MISMATCH, NOT_PENDING, REFUSED, JoinError, JoinFailure, JoinProgress
from holdfast.cluster.params import JoinParams
from holdfast.cluster.probing import Challenge, ChallengeClient
from holdfast.logical.response import ApiError
from holdfast.remote.client import RemoteError, Target
from holdfast.seals.types import Seal, SealConfig, SealError
from holdfast.storage.types import Identity, RaftMembership, Server, StorageError
from holdfast.telemetry.rate_limit import RateLimitedLog

_FAILED = "failed to join raft cluster: failed to get raft challenge"
_NOT_ANSWERED = "failed to join raft cluster: failed to send answer to raft leader node"
_NOT_COMPLETED = "failed to join raft cluster"
_FORGED = (
    "the leader's response was altered in transit, so this server did not join: check for a proxy between the two "
    "servers"
)
_PLAIN = (
    "the join uses plain http: secrets stay protected and tampering is detected, but https would also hide the "
    "addresses"
)
_RETRY_DELAY_S = 2.0  # seconds between two rounds
_MAX_TEXT = 8_000  # maximum length of the reasons in one log line, since remote servers supply them
_ARRIVAL_WAIT_S = 2.0  # how long the caller waits for the cluster's data after the challenge is answered


class AnswerRejected(JoinError):
    """A failure of the join's second phase at the leader."""


class Joiner:
    """The state of this server's join. At most one join runs at a time.

    `challenge` is set from phase one until it is answered. Then `arriving` is True until the server is unsealed. The
    constructor takes:
    - `kind`: the type of this server's seal.
    - `free()`: returns whether this server may still join, because it is neither initialised nor being initialised.
    - `challenged()`: is called when a challenge arrives. It returns the seal that answers it, or None if unseal keys
      are needed first.
    - `arrived(seal)`: waits for the cluster's data and unseals with it.
    - `entered()`: returns whether some unseal keys have been entered, but not yet enough.
    """

    def __init__(
        self,
        cluster: RaftMembership,
        kind: str,
        free: Callable[[], bool],
        challenged: Callable[[], Awaitable[Seal | None]],
        arrived: Callable[[Seal], Awaitable[None]],
        entered: Callable[[], bool],
        logger: logging.Logger,
    ) -> None:
        self._cluster = cluster
        self._asker = ChallengeClient(cluster, kind, logger)
        self._free = free
        self._challenged = challenged
        self._arrived = arrived
        self._entered = entered
        self._logger = logger
        self._failures = RateLimitedLog(logger)
        self._asking: asyncio.Task[Challenge] | None = None
        self._given_up: dict[asyncio.Task[Challenge], str] = {}  # why a task was cancelled
        self._stanzas: tuple[JoinParams, ...] = ()
        self._retried: JoinParams | None = None  # the latest join with `retry`
        self._again: Sequence[JoinParams] = ()  # see `_accept`
        self._loop: asyncio.Task[None] | None = None
        self._arrival: asyncio.Task[None] | None = None
        self._entering = False
        self._progress = JoinProgress()
        self._told = ""  # why the last round failed
        # the source of the last challenge that could not be decrypted; others are preferred
        self._closed: Target | None = None
        self.challenge: Challenge | None = None
        self.config: SealConfig | None = None  # the cluster's seal configuration, until it is replicated here

    @property
    def arriving(self) -> bool:
        """Return whether this server is in phase two of a join: answering the challenge or receiving the data."""
        return self._arrival is not None and not self._arrival.done()

    @property
    def begun(self) -> bool:
        """Return whether this server has started to answer a join challenge (phase two), and has not failed."""
        return self._arrival is not None

    @property
    def pending(self) -> bool:
        """Return whether a join is in progress: requesting a challenge, or waiting for unseal keys or for data."""
        waiting = self._loop is not None or self._asking is not None or self.challenge is not None
        return self.arriving or (waiting and not self._cluster.has_state())

    def status(self) -> dict[str, Any]:
        """Return the response for `join-status` (reference/api.md: Joins)."""
        return self._progress.as_dict() if self.pending else NOT_PENDING

    # -- phase one

    async def join(self, params: JoinParams) -> bool:
        """Start a join by requesting a challenge from the cluster, and answer it at once if no unseal keys are needed.

        Return True once the challenge has arrived, or False if `retry` is set and the join continues in the background.
        Raises ApiError 500 with the address and class of the failure, or 400 if the client certificate and key do not
        match.
        """
        try:
            await params.check()
            self._refuse_second(params.name)
            if not params.retry:  # a retrying join instead waits until the current challenge is finished
                self._refuse_replacing()
            self.interrupt("a newer join request replaced it")
            if params.retry:
                self._retried = params
                self._begin()
                self._start_loop()
                return False
            await self._join_once(params)
        except JoinError as error:
            self._warn("join failed", error)
            raise ApiError(500, f"{_FAILED}: {error.told}") from None
        await self._answer_at_once()
        return True

    async def _join_once(self, params: JoinParams) -> None:
        if not self.pending:
            self._begin()
        self._asking = task = asyncio.get_running_loop().create_task(self._asker.first([params]))
        try:
            challenge = await task
        except asyncio.CancelledError:
            why = self._given_up.get(task, "")
            if not why:  # the caller itself was cancelled
                task.cancel()
                raise
            raise JoinError.plain(f"the join was cancelled because {why}", params.name) from None
        finally:
            self._given_up.pop(task, None)
            if self._asking is task:
                self._asking = None
        self._accept(challenge, self._stanzas)
        self._forget_retried()

    async def _answer_at_once(self) -> None:
        """Answer the join challenge now if this server can decrypt it without unseal keys. Raises ApiError."""
        challenge = self.challenge
        assert challenge is not None
        failure = JoinFailure("", "", "")
        try:
            used = await self._challenged()
            if used is not None:
                failure = JoinFailure.at(challenge.client, "", MISMATCH, trusted=challenge.client.verifies)
                await self.answer(used, kept=False)
        except asyncio.CancelledError:
            if not self.begun:
                self.challenge = None  # otherwise it would never be answered
            raise
        except SealError as error:
            self.challenge = None
            self._record_failure(JoinError(dataclasses.replace(failure, reason=str(error))))
            raise ApiError(500, f"{_NOT_COMPLETED}: {error}") from None

    def keep_trying(self, candidates: Sequence[JoinParams]) -> None:
        """Try in the background to join through any of `candidates` (`retry_join`), until that succeeds."""
        self._stanzas = tuple(candidates)
        self._begin()
        self._start_loop()

    def interrupt(self, why: str) -> None:
        """Cancel a join request that is still waiting for its challenge, and fail it with the reason `why`.

        The background retry loop and a challenge that has already arrived are not affected.
        """
        if self._asking is not None:
            self._given_up[self._asking] = why
            self._asking.cancel()
            self._asking = None

    def _accept(self, challenge: Challenge, again: Sequence[JoinParams]) -> None:
        """Keep a join challenge until it can be answered.

        Raises JoinError or ApiError if this server cannot take it now.

        `again` lists the servers to ask for a new challenge if the leader is lost before the join completes.
        """
        self._refuse_second(challenge.client.address)
        self._refuse_replacing()
        if not self._free():
            raise JoinError.plain(
                "this server was initialised or joined a cluster while this join request was waiting",
                challenge.client.address,
            )
        self.challenge = challenge
        self.config = challenge.config
        self._again = again
        self._progress.found()
        where = {"fields": {"leader_api_addr": challenge.client.address}}
        self._logger.info("a cluster to join was found", extra=where)
        if not challenge.client.verifies:
            self._logger.warning(_PLAIN, extra=where)

    def _refuse_second(self, where: str) -> None:
        if self.arriving:
            reason = "an earlier join of this server is being completed; check its progress at sys/seal-status"
            raise JoinError.plain(reason, where)

    def _refuse_replacing(self) -> None:
        """Raise ApiError 400 if a new join would replace one for which an operator has already entered unseal keys."""
        if self.challenge is not None and self._entered():
            raise ApiError(
                400,
                f"unseal keys were entered here to join through {self.challenge.client.address}, and cannot be used "
                "for another "
                'join: first discard them by sending {"reset": true} to sys/unseal',
            )

    def _begin(self) -> None:
        self._progress.begin()
        self._told = ""

    # -- the retry loop

    def _start_loop(self) -> None:
        self._stop_loop()
        self._loop = asyncio.get_running_loop().create_task(self._keep_asking())

    def _stop_loop(self) -> None:
        if self._loop is not None:
            self._loop.cancel()
            self._loop = None

    def _forget_retried(self) -> None:
        """Stop retrying the join that was requested through the API with `retry`.

        The `retry_join` stanzas stay active.
        """
        self._retried = None
        if not self._stanzas:
            self._stop_loop()

    def _candidates(self) -> list[JoinParams]:
        """Return the joins that the retry loop attempts.

        These are the `retry_join` stanzas and the last API request with `retry`.
        """
        return [*self._stanzas, *([self._retried] if self._retried is not None else [])]

    async def _keep_asking(self) -> None:
        while not self._cluster.has_state():
            if self._free() and self._needs_challenge() and not self.arriving:
                try:
                    await self._try_all()
                except Exception as error:  # for example, a thread could not start; the next round may succeed
                    self._record_failure(
                        JoinError(JoinFailure("", f"the join attempt failed unexpectedly: {error}", passing=True))
                    )
            await asyncio.sleep(_RETRY_DELAY_S)

    def _needs_challenge(self) -> bool:
        """Return whether the retry loop should request a new join challenge.

        It should if this server has none. It also should if the current one could not be decrypted, and so may be from
        the wrong cluster, unless an operator is entering unseal keys for it.
        """
        return self.challenge is None or (self.challenge.doubtful and not self._entered())

    async def _try_all(self) -> None:
        """Ask all candidate servers for a join challenge once, answer it if possible, and log any failure."""
        try:
            asked = self._candidates()
            challenge = await self._asker.first(asked, self._closed)
            if not self._needs_challenge():  # a join through the API was faster
                return
            self._accept(challenge, asked)
        except JoinError as error:
            self._record_failure(error)
            return
        with contextlib.suppress(ApiError):  # it is logged already
            await self._answer_at_once()

    def _record_failure(self, error: JoinError) -> None:
        """Record a failed round of join attempts, and log it unless the reasons are the same as last time."""
        self._progress.failed(error)
        if str(error) != self._told:
            self._told = str(error)
            self._warn("join failed, trying again" if self._candidates() else "join failed", error)

    def _warn(self, what: str, error: JoinError) -> None:
        """Log the exact reasons for a failed join, which are withheld from API clients."""
        self._failures.line(what, {"reasons": str(error)[:_MAX_TEXT]})

    # -- phase two

    async def answer(self, used: Seal, *, kept: bool = True) -> None:
        """Decrypt the leader's join challenge with the seal `used`, and complete the join in the background.

        This waits briefly for the cluster's data, so that a rejection reaches the caller. If `kept` is True, the
        challenge is kept after a failure and can be answered again with other unseal keys.

        Raises SealError if the seal cannot decrypt the challenge, and ApiError 500 for a rejection.
        """
        challenge = self.challenge
        assert challenge is not None
        secret = await self._open(challenge, used)
        self._arrival = arrival = asyncio.get_running_loop().create_task(self._arrive(used, secret))
        arrival.add_done_callback(functools.partial(self._ended, kept))
        done, _ = await asyncio.wait({arrival}, timeout=_ARRIVAL_WAIT_S)
        for task in done:
            failure = None if task.cancelled() else task.exception()
            if isinstance(failure, JoinError):
                text = str(failure) if kept else failure.told  # a key holder may see the exact reason
                raise ApiError(
                    500, f"{_NOT_ANSWERED if isinstance(failure, AnswerRejected) else _NOT_COMPLETED}: {text}"
                )
            if failure is not None:
                raise failure

    async def _open(self, challenge: Challenge, used: Seal) -> bytes:
        """Decrypt a challenge and return its secret. Raises SealError."""
        try:
            return await challenge.open(used)
        except SealError:
            challenge.doubtful, self._closed = True, challenge.client.target
            raise

    async def _open_later(self, challenge: Challenge, used: Seal) -> bytes:
        """Decrypt a challenge that this server requested in the background. Raises JoinError."""
        client = challenge.client
        try:
            return await self._open(challenge, used)
        except SealError as error:
            raise JoinError(JoinFailure.at(client, str(error), MISMATCH, trusted=client.verifies)) from None

    def _ended(self, kept: bool, task: asyncio.Task[None]) -> None:
        error = None if task.cancelled() else task.exception()
        if error is None and not task.cancelled():
            return
        self._arrival = None  # discard this attempt, so that the unseal keys can be entered again
        if not kept:
            self.challenge = None  # otherwise no new one would be requested
        if isinstance(error, JoinError):
            self._record_failure(error)
        elif error is not None:
            self._logger.error("join: %s", error)

    async def _arrive(self, used: Seal, secret: bytes) -> None:
        try:
            await self._complete(used, secret)
        except JoinError as error:
            if not (error.passing and self._again):
                raise
            self._record_failure(error)
            await self._complete_later(used)
        await self._arrived(used)

    async def _complete_later(self, used: Seal) -> None:
        """Retry a join whose leader was lost between its two phases, requesting new challenges until it completes.

        They are decrypted with the seal `used`, so the unseal keys need not be entered again.
        """
        while True:
            await asyncio.sleep(_RETRY_DELAY_S)
            try:
                challenge = await self._asker.first(self._again, self._closed)
                secret = await self._open_later(challenge, used)
            except JoinError as error:
                self._record_failure(error)
                continue
            self.challenge, self.config = challenge, challenge.config
            try:
                return await self._complete(used, secret)
            except JoinError as error:
                if not error.passing:
                    raise
                self._record_failure(error)

    async def _complete(self, used: Seal, secret: bytes) -> None:
        """Finish a join: answer the challenge, receive a certificate and the member list, and start Raft as a learner.

        Raises JoinError.
        """
        pending = self.challenge
        assert pending is not None
        data = None
        if pending.usable:
            try:
                data = await self._send(pending, secret)
            except RemoteError as error:
                if challenger.REFUSED not in str(error):
                    raise AnswerRejected(JoinFailure.of(pending.client, error)) from None
        if data is None:  # the challenge expired, or the leader changed or restarted and has a new key
            pending = await self._asker.ask(pending.client, pending.non_voter)
            secret = await self._open_later(pending, used)
            self.challenge, self.config = pending, pending.config
            try:
                data = await self._send(pending, secret)
            except RemoteError as again:
                raise AnswerRejected(JoinFailure.of(pending.client, again)) from None
        identity, servers = self._parse(data, secret, pending)
        self._entering = True
        try:
            await self._cluster.join(identity, servers)
        except StorageError as error:
            raise JoinError.plain(str(error)) from None
        finally:
            self._entering = False
        self.challenge = None
        self._stop_loop()

    async def _send(self, challenge: Challenge, secret: bytes) -> dict[str, Any]:
        body = {
            "server_id": self._cluster.node_id,
            "cluster_addr": self._cluster.cluster_addr,
            "non_voter": challenge.non_voter,
            "csr": challenge.csr,
            "format": self._cluster.reads,
            "ticket": challenge.ticket,
        }
        challenge.answered = True
        answer = binding.proven(secret, binding.ANSWER, body)
        return await challenge.client.post("sys/storage/raft/bootstrap/answer", answer)

    def _parse(self, data: dict[str, Any], secret: bytes, challenge: Challenge) -> tuple[Identity, list[Server]]:
        client = challenge.client
        if not binding.proves(secret, binding.PROOF, data):
            raise JoinError(JoinFailure.at(client, _FORGED, REFUSED, trusted=client.verifies))
        try:
            about = data["cluster"]
            identity = Identity(
                str(about["cluster_id"]),
                self._cluster.node_id,
                str(about["ca_pem"]),
                str(about["cert_pem"]),
                challenge.key_pem,
            )
            servers = [
                Server(
                    str(peer["id"]),
                    str(peer["address"]),
                    voter=peer["suffrage"] == 0,
                    permanent_non_voter=bool(peer.get("permanent_non_voter")),
                )
                for peer in data["peers"]
            ]
        except (LookupError, TypeError, AttributeError):
            reason = "the leader's response to the join has an unknown format"
            raise JoinError(JoinFailure.at(client, reason, REFUSED, trusted=client.verifies)) from None
        return identity, servers

    # -- stopping

    def drop(self) -> None:
        """Abandon a pending join: discard its challenge, and stop retrying a join that was requested with `retry`.

        Do nothing if this server is already a member or is starting Raft.
        """
        if self._entering or self._cluster.has_state():
            return
        self.challenge = None
        self._forget_retried()
        if self._arrival is not None:
            self._arrival.cancel()

    def stop(self) -> None:
        """Cancel all join activity."""
        self.interrupt("the server is stopping")
        self._stop_loop()
        self.challenge = None
        if self._arrival is not None:
            self._arrival.cancel()
