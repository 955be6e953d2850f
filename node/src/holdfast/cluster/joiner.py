# SPDX-License-Identifier: Apache-2.0
"""The joiner's side of the two-phase join (reference/api.md: Joins): hold a challenge, answer it, and one loop that asks again.

Nothing here holds a lock while it waits for the network: what init, unseal and seal need is theirs at once. The loop serves
a join with `retry` and the `retry_join` stanzas of the configuration together.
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
_FORGED = "its answer was changed on the way, so this server did not join: see what is between the two"
_PLAIN = "the join goes over http: nobody on the way learns a secret or can change anything, but https hides the addresses too"
_RETRY_PAUSE = 2.0  # seconds between two rounds
_MAX_TEXT = 8_000  # characters of reasons in one line of the log; servers write them
_SETTLE = 2.0  # seconds that an answered challenge waits for the cluster's data before its caller is told


class AnswerRejected(JoinError):
    """The second phase failed at the leader."""


class Joiner:
    """At most one join at a time: `challenge` from phase one to the answer, then `arriving` until the server is unsealed.

    `kind`: of this server's seal. `free()`: whether this server may still join: it is neither initialised nor being
    initialised. `challenged()`: a challenge is here; the seal that answers it, None when that waits for shares.
    `arrived(seal)`: unseal with the cluster's data; returns when that has come. `entered()`: whether shares are here that do not
    suffice yet.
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
        self._retried: JoinParams | None = None  # the last join with `retry`
        self._again: Sequence[JoinParams] = ()  # see `_accept`
        self._loop: asyncio.Task[None] | None = None
        self._arrival: asyncio.Task[None] | None = None
        self._entering = False
        self._progress = JoinProgress()
        self._told = ""  # why the last round failed
        self._closed: Target | None = None  # of the last challenge that did not open: others go first now
        self.challenge: Challenge | None = None
        self.config: SealConfig | None = None  # of the cluster, until its own is replicated

    @property
    def arriving(self) -> bool:
        """Whether a challenge is being answered, or the cluster's data is on its way."""
        return self._arrival is not None and not self._arrival.done()

    @property
    def begun(self) -> bool:
        """Whether a challenge was answered since the process started, and the attempt has not failed."""
        return self._arrival is not None

    @property
    def pending(self) -> bool:
        """Whether a join is under way: asking, waiting for shares, or for the cluster's data."""
        waiting = self._loop is not None or self._asking is not None or self.challenge is not None
        return self.arriving or (waiting and not self._cluster.has_state())

    def status(self) -> dict[str, Any]:
        """What `join-status` answers (reference/api.md: Joins)."""
        return self._progress.as_dict() if self.pending else NOT_PENDING

    # -- phase one

    async def join(self, params: JoinParams) -> bool:
        """Ask for a challenge. True: it is here. False: `retry` is set and asking goes on in the background.

        Raises ApiError 500 with address and class of the failure, 400 for a mismatched certificate and key.
        """
        try:
            await params.check()
            self._refuse_second(params.name)
            if not params.retry:  # else it waits until the challenge that is held has had its turn
                self._refuse_replacing()
            self.interrupt("another join was asked for")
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
            if not why:  # it is the caller that is cancelled
                task.cancel()
                raise
            raise JoinError.plain(f"the join was given up because {why}", params.name) from None
        finally:
            self._given_up.pop(task, None)
            if self._asking is task:
                self._asking = None
        self._accept(challenge, self._stanzas)
        self._forget_retried()

    async def _answer_at_once(self) -> None:
        """With a seal that waits for no shares. Raises ApiError."""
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
                self.challenge = None  # nobody else would answer it
            raise
        except SealError as error:
            self.challenge = None
            self._missed(JoinError(dataclasses.replace(failure, reason=str(error))))
            raise ApiError(500, f"{_NOT_COMPLETED}: {error}") from None

    def keep_trying(self, candidates: Sequence[JoinParams]) -> None:
        """From now on ask all `candidates` at once, again and again, while this server may join (`retry_join`)."""
        self._stanzas = tuple(candidates)
        self._begin()
        self._start_loop()

    def interrupt(self, why: str) -> None:
        """Give up a join that is still asking, for `why`; the loop, and a challenge that is here, stay."""
        if self._asking is not None:
            self._given_up[self._asking] = why
            self._asking.cancel()
            self._asking = None

    def _accept(self, challenge: Challenge, again: Sequence[JoinParams]) -> None:
        """Hold a challenge. `again`: who is asked when its leader is lost before the answer is complete."""
        self._refuse_second(challenge.client.address)
        self._refuse_replacing()
        if not self._free():
            raise JoinError.plain("this server was initialised or joined a cluster meanwhile", challenge.client.address)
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
            reason = "an earlier join of this server is being completed; look at sys/seal-status"
            raise JoinError.plain(reason, where)

    def _refuse_replacing(self) -> None:
        """What operators have entered is for the challenge that is held. Raises ApiError 400 when there are such shares."""
        if self.challenge is not None and self._entered():
            raise ApiError(
                400,
                f"unseal shares were entered here to join by way of {self.challenge.client.address}, and they are for no other "
                'join: drop them with {"reset": true} to sys/unseal first',
            )

    def _begin(self) -> None:
        self._progress.begin()
        self._told = ""

    # -- again and again

    def _start_loop(self) -> None:
        self._stop_loop()
        self._loop = asyncio.get_running_loop().create_task(self._keep_asking())

    def _stop_loop(self) -> None:
        if self._loop is not None:
            self._loop.cancel()
            self._loop = None

    def _forget_retried(self) -> None:
        """The last join with `retry` is over; the stanzas of the configuration never are."""
        self._retried = None
        if not self._stanzas:
            self._stop_loop()

    def _candidates(self) -> list[JoinParams]:
        """Whom the loop asks; nobody when there is none."""
        return [*self._stanzas, *([self._retried] if self._retried is not None else [])]

    async def _keep_asking(self) -> None:
        while not self._cluster.has_state():
            if self._free() and self._wanting() and not self.arriving:
                try:
                    await self._try_all()
                except Exception as error:  # such as no room for another thread: the next round may be better
                    self._missed(JoinError(JoinFailure("", f"the attempt broke off: {error}", passing=True)))
            await asyncio.sleep(_RETRY_PAUSE)

    def _wanting(self) -> bool:
        """Whether the loop is to bring a challenge: there is none, or its cluster may be another one than that of the shares."""
        return self.challenge is None or (self.challenge.doubtful and not self._entered())

    async def _try_all(self) -> None:
        """One round of the loop; what it fails of is logged."""
        try:
            asked = self._candidates()
            challenge = await self._asker.first(asked, self._closed)
            if not self._wanting():  # a join by the API was quicker
                return
            self._accept(challenge, asked)
        except JoinError as error:
            self._missed(error)
            return
        with contextlib.suppress(ApiError):  # it is logged already
            await self._answer_at_once()

    def _missed(self, error: JoinError) -> None:
        """One more round has failed; it is logged once while the reasons stay the same."""
        self._progress.failed(error)
        if str(error) != self._told:
            self._told = str(error)
            self._warn("join failed, trying again" if self._candidates() else "join failed", error)

    def _warn(self, what: str, error: JoinError) -> None:
        """The exact reasons, which nobody else is told."""
        self._failures.line(what, {"reasons": str(error)[:_MAX_TEXT]})

    # -- phase two

    async def answer(self, used: Seal, *, kept: bool = True) -> None:
        """Answer the challenge with the seal, in the background; waits a bounded time for the cluster's data, so
        that a refusal reaches the caller. `kept`: after a failure the challenge may be answered again, with other shares.

        Raises SealError for a seal that does not open the challenge, and ApiError 500 for a refusal.
        """
        challenge = self.challenge
        assert challenge is not None
        secret = await self._open(challenge, used)
        self._arrival = arrival = asyncio.get_running_loop().create_task(self._arrive(used, secret))
        arrival.add_done_callback(functools.partial(self._ended, kept))
        done, _ = await asyncio.wait({arrival}, timeout=_SETTLE)
        for task in done:
            failure = None if task.cancelled() else task.exception()
            if isinstance(failure, JoinError):
                text = str(failure) if kept else failure.told  # who has given the shares may know the reason
                raise ApiError(
                    500, f"{_NOT_ANSWERED if isinstance(failure, AnswerRejected) else _NOT_COMPLETED}: {text}"
                )
            if failure is not None:
                raise failure

    async def _open(self, challenge: Challenge, used: Seal) -> bytes:
        """The secret of a challenge. Raises SealError."""
        try:
            return await challenge.open(used)
        except SealError:
            challenge.doubtful, self._closed = True, challenge.client.target
            raise

    async def _open_later(self, challenge: Challenge, used: Seal) -> bytes:
        """That of one which this server has asked for by itself. Raises JoinError."""
        client = challenge.client
        try:
            return await self._open(challenge, used)
        except SealError as error:
            raise JoinError(JoinFailure.at(client, str(error), MISMATCH, trusted=client.verifies)) from None

    def _ended(self, kept: bool, task: asyncio.Task[None]) -> None:
        error = None if task.cancelled() else task.exception()
        if error is None and not task.cancelled():
            return
        self._arrival = None  # nothing of this attempt counts: the shares may be given again
        if not kept:
            self.challenge = None  # else nobody would ask for another
        if isinstance(error, JoinError):
            self._missed(error)
        elif error is not None:
            self._logger.error("join: %s", error)

    async def _arrive(self, used: Seal, secret: bytes) -> None:
        try:
            await self._complete(used, secret)
        except JoinError as error:
            if not (error.passing and self._again):
                raise
            self._missed(error)
            await self._complete_later(used)
        await self._arrived(used)

    async def _complete_later(self, used: Seal) -> None:
        """The leader was lost between the phases, and this join is one that is tried again: begin anew, without new shares."""
        while True:
            await asyncio.sleep(_RETRY_PAUSE)
            try:
                challenge = await self._asker.first(self._again, self._closed)
                secret = await self._open_later(challenge, used)
            except JoinError as error:
                self._missed(error)
                continue
            self.challenge, self.config = challenge, challenge.config
            try:
                return await self._complete(used, secret)
            except JoinError as error:
                if not error.passing:
                    raise
                self._missed(error)

    async def _complete(self, used: Seal, secret: bytes) -> None:
        """Send the answer, receive certificate and members, start Raft as a learner. Raises JoinError."""
        pending = self.challenge
        assert pending is not None
        data = None
        if pending.usable:
            try:
                data = await self._send(pending, secret)
            except RemoteError as error:
                if challenger.REFUSED not in str(error):
                    raise AnswerRejected(JoinFailure.of(pending.client, error)) from None
        if data is None:  # the challenge is too old, or the leader changed or restarted since: its key is another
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
            reason = "the leader's answer has an unknown form"
            raise JoinError(JoinFailure.at(client, reason, REFUSED, trusted=client.verifies)) from None
        return identity, servers

    # -- the end

    def drop(self) -> None:
        """Forget the challenge and a join with `retry`, unless this server is a member already."""
        if self._entering or self._cluster.has_state():
            return
        self.challenge = None
        self._forget_retried()
        if self._arrival is not None:
            self._arrival.cancel()

    def stop(self) -> None:
        """End everything that runs."""
        self.interrupt("the server is stopping")
        self._stop_loop()
        self.challenge = None
        if self._arrival is not None:
            self._arrival.cancel()
