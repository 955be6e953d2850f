# SPDX-License-Identifier: Apache-2.0
"""Submission of proposals to Raft, and delivery of their results.

Proposals made in the same iteration of the event loop share one log entry (group commit). Every wait has its own
timeout, because pysyncobj's callbacks may never fire (develop/consensus.md).
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import Any

from holdfast.consensus import types as t
from holdfast.consensus.raft.pysyncobj_adapter import DISCARDED, REQUEST_DENIED, SUCCESS
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.replica.deadlines import Deadlines
from holdfast.consensus.types import Configuration, NotLeaderError, UnknownOutcomeError
from holdfast.state import machine as state_machine

WRITE_TIMEOUT = 10.0
_BATCH_BYTES = 1024 * 1024  # maximum size of the proposals in one entry
_BATCH_COUNT = 2000
_RETRY_DELAY_S = 0.02  # delay before retrying a configuration change while another is in progress


class Proposals:
    """The asyncio interface for proposing writes and configuration changes. `post()` schedules the next Raft step."""

    def __init__(self, raft: Raft, post: Callable[[], None]) -> None:
        self._raft = raft
        self._post = post
        self._batch: list[tuple[Any, asyncio.Future[int | str]]] = []
        self._batch_bytes = 0
        self._scheduled = False
        self._writes = Deadlines(WRITE_TIMEOUT, _unconfirmed)

    def write(self, proposal: Any, size: int) -> asyncio.Future[int | str]:
        """Submit one write to Raft and return a future for its result.

        state/machine.py defines the format of `proposal`.

        Raises NotLeaderError. The future can fail with NotLeaderError or UnknownOutcomeError.
        """
        if self._raft.leadership is None:
            raise NotLeaderError("this server is not the leader")
        future: asyncio.Future[int | str] = self._writes.future()
        if self._batch and (self._batch_bytes + size > _BATCH_BYTES or len(self._batch) >= _BATCH_COUNT):
            self._propose_batch()
        self._batch.append((proposal, future))
        self._batch_bytes += size
        if not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._propose_batch)
        return future

    def _propose_batch(self) -> None:
        batch, self._batch = self._batch, []
        self._batch_bytes, self._scheduled = 0, False
        if not batch:
            return
        command = bytes([t.REGULAR]) + state_machine.encode([proposal for proposal, _ in batch])

        def done(results: Any, reason: int) -> None:
            for position, (_, future) in enumerate(batch):
                if reason != SUCCESS:
                    _settle(future, None, reason)
                elif not future.done():
                    future.set_result(results[position])

        try:
            self._raft.propose(command, done)
        except NotLeaderError as error:
            for _, future in batch:
                if not future.done():
                    future.set_exception(error)
            return
        self._post()

    async def command(self, command: bytes, timeout: float) -> Any:
        """Commit `command` as its own entry and return the result. Raises NotLeaderError or UnknownOutcomeError."""
        future, done = _outcome()
        self._raft.propose(command, done)
        self._post()
        return await _within(future, timeout)

    async def change(self, change: Callable[[Configuration], Configuration], timeout: float = WRITE_TIMEOUT) -> bool:
        """Commit a configuration change, after waiting for any change in progress. Return False if nothing changed.

        Raises RefusedError, NotLeaderError or UnknownOutcomeError.
        """
        deadline = time.monotonic() + timeout
        while True:
            future, done = _outcome()
            try:
                if not self._raft.propose_change(change, done):
                    return False
                self._post()
                await _within(future, timeout)
                return True
            except t.RefusedError as error:  # raised immediately, or when the change was about to be logged
                if not error.passing or time.monotonic() >= deadline:
                    raise
            await asyncio.sleep(_RETRY_DELAY_S)


def _outcome() -> tuple[asyncio.Future[Any], Callable[[Any, int], None]]:
    """Return a future and the Raft callback that completes it."""
    future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
    return future, lambda result, reason: _settle(future, result, reason)


def _settle(future: asyncio.Future[Any], result: Any, reason: int) -> None:
    if future.done():
        return
    if reason == SUCCESS:
        future.set_result(result)
    else:
        future.set_exception(_failure(reason))


async def _within(future: asyncio.Future[Any], timeout: float) -> Any:
    try:
        async with asyncio.timeout(timeout):
            return await future
    except TimeoutError:
        raise _unconfirmed() from None


def _unconfirmed() -> Exception:
    return UnknownOutcomeError("the write was not confirmed by a quorum in time")


def _failure(reason: int) -> Exception:
    if reason == DISCARDED:  # the entry was replaced by another one
        return NotLeaderError("leadership moved before the write was replicated; it did not take effect")
    if reason == REQUEST_DENIED:
        return t.RefusedError(
            "another change to the cluster's Raft configuration (its membership) is under way: try again in a moment",
            passing=True,
        )
    return UnknownOutcomeError("leadership moved before the write was confirmed")
