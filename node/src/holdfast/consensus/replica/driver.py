# SPDX-License-Identifier: Apache-2.0
"""The driver that runs `Raft` on the event loop, with coalesced steps, a timer and a writer thread.

The write-ahead log (WAL) is written and synced in its own thread, one batch at a time, so that a slow disk blocks
neither heartbeats nor HTTP (develop/architecture.md: WAL thread). Records that accumulate meanwhile form the next
batch (group commit).

A failed write or sync stops the server permanently. If disk space or file descriptors run out, the batch waits instead,
as it would on a slow disk.
"""

from __future__ import annotations

import asyncio
import logging
import queue
import threading
import time
from collections.abc import Callable

from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.types import Heartbeat, HeartbeatAck, Message, ReadIndex, ReadIndexReply
from holdfast.consensus.wal.resource_errors import ResourceExhaustedError
from holdfast.consensus.wal.writer import Batch

TICK = 0.01  # seconds
_COMMIT_IDLE = 0.05  # delay before the commit index is flushed alone, if there is nothing else to flush

# Messages that are handled completely on arrival, so they need not trigger a step.
_NEEDS_NO_STEP = (Heartbeat, HeartbeatAck, ReadIndex, ReadIndexReply)
_IDLE_INTERVAL_S = 1.0  # idle time before the tail marker is updated
_RETRY_DELAY_S = 0.1  # delay before retrying a batch after a resource shortage

log = logging.getLogger("holdfast.raft")


class Driver:
    """The runner of a Raft server.

    It schedules `Raft.step` on the event loop and writes the write-ahead log in a thread.

    It calls `after_step` after every step.
    """

    def __init__(self, raft: Raft, after_step: Callable[[], None]) -> None:
        self.raft = raft
        self._after_step = after_step
        self._loop = asyncio.get_running_loop()
        self._scheduled = False
        self._flushing = False
        self._stopped = False
        self._commit_noted = 0.0
        self._queue: queue.SimpleQueue[Batch | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._write, name="raft-journal", daemon=True)
        self._waits = False  # the batch in flight is waiting for disk space or a file descriptor
        self._ending = threading.Event()  # set at shutdown to abandon a waiting batch, which was never acknowledged
        self._idle = asyncio.Event()
        self._idle.set()
        self._timer: asyncio.TimerHandle | None = None

    def start(self) -> None:
        """Start the WAL thread and the step timer."""
        self._thread.start()
        self._tick()

    def receive(self, peer: str, message: Message) -> None:
        """Pass a message from an authenticated server to Raft. An invalid message is logged and dropped."""
        try:
            self.raft.receive(peer, message)
        except ValueError as error:
            log.warning("message dropped", extra={"fields": {"peer": peer, "error": str(error)}})
            return
        if type(message) not in _NEEDS_NO_STEP or self.raft.unapplied():
            self.post()

    def post(self) -> None:
        """Schedule a call of `Raft.step` on the event loop, unless one is already scheduled."""
        if not self._scheduled and not self._stopped:
            self._scheduled = True
            self._loop.call_soon(self._step)

    def _tick(self) -> None:
        if not self._stopped:
            self._timer = self._loop.call_later(TICK, self._tick)
            self.post()

    def _step(self) -> None:
        self._scheduled = False
        if self._stopped:
            return
        try:
            self.raft.step()
        # the step is half done; retrying forever would leave a leader that makes no progress
        except Exception as error:
            self.raft.fail(f"Raft failed with an unexpected error: {type(error).__name__}: {error}")
            return
        self._flush()
        self._after_step()
        if self.raft.unapplied():
            self.post()

    def _flush(self) -> None:
        journal = self.raft.log
        if self._flushing or self.raft.stopped:
            return
        if not journal.wal.pending:
            if not journal.commit_unlogged:
                self._commit_noted = 0.0
                return
            now = time.monotonic()
            if not self._commit_noted:
                self._commit_noted = now
            if now - self._commit_noted < _COMMIT_IDLE:
                return
        self.flush_now()

    def flush_now(self) -> None:
        """Pass the buffered write-ahead log records to the writer thread, unless it is busy with a batch."""
        if not self._flushing:
            self._commit_noted = 0.0
            self._flushing = True
            self._idle.clear()
            self._queue.put(self.raft.log.take())

    async def flushed(self) -> None:
        """Wait until all write-ahead log records so far, including the commit index, are on disk."""
        await self._idle.wait()
        if self.raft.log.wal.pending or self.raft.log.commit_unlogged:
            self.flush_now()
        await self._idle.wait()

    def _write(self) -> None:
        journal, error, kept = self.raft.log.wal, "", time.monotonic()
        while True:
            if not error and time.monotonic() - kept >= _IDLE_INTERVAL_S:
                journal.keep_reserve()
                kept = time.monotonic()
            try:
                batch = self._queue.get(timeout=_IDLE_INTERVAL_S)
            except queue.Empty:
                if not error and (error := _failure(journal.note_end)):
                    self._tell(0, error)
                continue
            if batch is None:
                break
            error = _failure(self._persist, batch)
            if (self._waits and not error) or not self._tell(batch.lsn, error):
                return
            if not error:
                journal.prepare()
        if not error:
            _failure(journal.note_end)

    def _persist(self, batch: Batch) -> None:
        """Write a batch of write-ahead log records to disk.

        While disk space, file descriptors or memory are short, retry until the write succeeds or the server shuts down.
        """
        journal = self.raft.log.wal
        while not journal.try_write(batch):
            if not self._waits:
                self._waits = True
                log.error("the Raft journal waits", extra={"fields": {"reason": journal.lacking}})
            if self._ending.wait(_RETRY_DELAY_S):
                return
        if self._waits:
            self._waits = False
            log.warning("writes to the Raft write-ahead log have resumed")

    def _tell(self, lsn: int, error: str) -> bool:
        """Report the result of a write-ahead log write to the event loop.

        Return False if the loop is already closed.
        """
        try:
            self._loop.call_soon_threadsafe(self._written, lsn, error)
        except RuntimeError:
            return False
        return True

    def _written(self, lsn: int, error: str) -> None:
        self._flushing = False
        self._idle.set()
        if error:
            self.raft.fail(f"the Raft write-ahead log cannot be written: {error}")
            return
        try:
            self.raft.durable(lsn)
        except Exception as failure:  # the work that waited for the flush is half done; see `_step`
            self.raft.fail(f"Raft failed after syncing its write-ahead log: {type(failure).__name__}: {failure}")
            return
        self.post()

    async def stop(self) -> None:
        """Flush the buffered records, unless a resource shortage blocks that, and stop the WAL thread."""
        if not self.raft.stopped:
            flushing = asyncio.ensure_future(self.flushed())
            while not flushing.done() and not self._waits:
                await asyncio.wait((flushing,), timeout=_RETRY_DELAY_S)
            flushing.cancel()
        self._stopped = True
        self._ending.set()
        if self._timer is not None:
            self._timer.cancel()
        self._queue.put(None)
        await asyncio.to_thread(self._thread.join, 10)


def _failure(action: Callable[..., None], *arguments: Batch) -> str:
    """Run a write-ahead log operation and return its error message.

    Return "" on success or a temporary resource shortage.
    """
    try:
        action(*arguments)
    except ResourceExhaustedError:  # raised by `note_end`, which is retried later
        return ""
    except Exception as failure:
        return getattr(failure, "strerror", None) or str(failure) or type(failure).__name__
    return ""
