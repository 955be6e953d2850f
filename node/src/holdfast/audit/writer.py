# SPDX-License-Identifier: Apache-2.0
"""An adapter that turns a blocking `Target` into a `Sink`, using a thread that writes the queued lines in batches."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Sequence
from enum import Enum
from itertools import groupby
from queue import SimpleQueue
from typing import Protocol

from holdfast.audit.types import PendingWrite

WRITE_TIMEOUT_S = 5.0  # Seconds that one write may take.
# The event loop waits this long for a batch, because that costs less than being woken by the thread. After a batch that
# took longer, it does not wait for the next ones. So a slow device holds it up only once in 100 batches.
_BRIEF_WAIT_S, _SKIPPED_WAITS = 0.001, 100
MAX_BACKLOG_BYTES = 67_108_864  # Maximum bytes queued behind the current write.
# Cap on what one line adds to the backlog, so that one huge line does not make all others fail.
_MAX_LINE_WEIGHT = MAX_BACKLOG_BYTES // 8


class Target(Protocol):
    """A destination for audit lines.

    Its methods may block, are called by one thread at a time, and raise OSError with a message.
    """

    def open(self) -> None:
        """Open the destination of the audit lines. See `Sink.open`."""

    def write(self, lines: bytes) -> None:
        """Append complete audit log lines, opening the destination first if necessary."""

    def close(self) -> None:
        """Close the destination of the audit lines. A later write reopens it."""


class _Step(Enum):
    OPEN = "open"
    WRITE = "write"
    CLOSE = "close"


_Job = tuple[_Step, Sequence[bytes], PendingWrite]


class _Batch:
    """Jobs for the writer thread.

    The thread releases `finished` when it has set `failures`. If the event loop has taken `claim` by then, it has
    stopped waiting, and the thread must wake it.
    """

    __slots__ = ("claim", "failures", "finished", "jobs")

    def __init__(self, jobs: list[_Job]) -> None:
        self.jobs = jobs
        self.failures: list[str] = []
        self.finished, self.claim = threading.Lock(), threading.Lock()
        self.finished.acquire()


class Writer:
    """An audit device's output (`Sink`) that queues lines and writes them in a daemon thread.

    The thread runs from the first use until `close`.
    """

    def __init__(self, target: Target) -> None:
        self._target = target
        self._waiting: list[_Job] = []
        self._bytes = 0  # The size of the lines in `_waiting`.
        # The queue to the thread, or None if no thread is running.
        self._batches: SimpleQueue[_Batch] | None = None
        self._busy = False  # Whether a batch is scheduled or being written.
        self._timer: asyncio.TimerHandle | None = None
        self._stuck = ""  # The error message while a batch is overdue.
        self._skipped = 1  # Batches until the event loop waits again. The first must open the output.

    def open(self) -> PendingWrite:
        """Ask the writer thread to open the audit output, and return a future for the result. See `Sink`."""
        return self._ask(_Step.OPEN, ())

    def write(self, line: Sequence[bytes]) -> PendingWrite:
        """Queue one audit log line for the writer thread, and return a future for the result. See `Sink`."""
        return self._ask(_Step.WRITE, line)

    def close(self) -> None:
        """Ask the writer thread to close the audit output, unless it is already closed or closing. See `Sink`."""
        if self._waiting[-1][0] is not _Step.CLOSE if self._waiting else self._batches is not None:
            self._ask(_Step.CLOSE, ())

    def _ask(self, step: _Step, line: Sequence[bytes]) -> PendingWrite:
        loop = asyncio.get_running_loop()
        written: PendingWrite = loop.create_future()
        if step is not _Step.CLOSE and (self._stuck or self._bytes > MAX_BACKLOG_BYTES):
            written.set_result(self._stuck or "the audit device cannot keep up with the requests")
            return written
        self._waiting.append((step, line, written))
        self._bytes += min(sum(map(len, line)), _MAX_LINE_WEIGHT)
        if not self._busy:
            self._busy = True
            loop.call_soon(self._send, loop)
        return written

    def _send(self, loop: asyncio.AbstractEventLoop) -> None:
        batch, self._waiting, self._bytes = self._waiting, [], 0
        batches = self._batches
        if batches is None:
            batches = SimpleQueue()
            try:
                threading.Thread(target=self._work, args=(loop, batches), name="audit", daemon=True).start()
            except RuntimeError:
                self._done(loop, batch, ["the audit device's writer thread could not be started"] * len(batch))
                return
        self._batches = None if batch[-1][0] is _Step.CLOSE else batches
        batches.put(sent := _Batch(batch))
        if self._skipped:
            self._skipped -= 1
        elif not sent.finished.acquire(timeout=_BRIEF_WAIT_S):
            self._skipped = _SKIPPED_WAITS
        if sent.claim.acquire(blocking=False):
            self._timer = loop.call_later(WRITE_TIMEOUT_S, self._overdue, batch)
        else:
            self._done(loop, batch, sent.failures)

    def _overdue(self, batch: list[_Job]) -> None:
        """Fail all pending audit log writes after a timeout.

        New ones are rejected until the writer thread finishes its batch.
        """
        self._stuck = f"a write to the audit device has not finished within {WRITE_TIMEOUT_S:g} s"
        for _, _, written in (*batch, *self._waiting):
            if not written.done():
                written.set_result(self._stuck)
        self._waiting, self._bytes = [job for job in self._waiting if job[0] is _Step.CLOSE][:1], 0

    def _done(self, loop: asyncio.AbstractEventLoop, batch: list[_Job], failures: list[str]) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._stuck, self._timer = "", None
        for (_, _, written), failure in zip(batch, failures, strict=True):
            if not written.done():
                written.set_result(failure)
        self._busy = bool(self._waiting)
        if self._busy:
            self._send(loop)

    def _work(self, loop: asyncio.AbstractEventLoop, batches: SimpleQueue[_Batch]) -> None:
        while self._process_batch(loop, batches.get()):
            pass

    def _process_batch(self, loop: asyncio.AbstractEventLoop, sent: _Batch) -> bool:
        """Carry out a batch of open, write and close operations on the audit output, in the writer thread.

        Return False if the batch ends with a close, so that the thread should exit.
        """
        batch, failures = sent.jobs, sent.failures
        for step, group in groupby(batch, key=lambda job: job[0]):
            lines = [line for _, line, _ in group]
            failures += [self._step(step, lines)] * len(lines)
        if sent.claim.acquire(blocking=False):
            sent.finished.release()
        else:
            with contextlib.suppress(RuntimeError):  # The event loop may already be closed.
                loop.call_soon_threadsafe(self._done, loop, batch, failures)
        return batch[-1][0] is not _Step.CLOSE

    def _step(self, step: _Step, lines: list[Sequence[bytes]]) -> str:
        try:
            if step is _Step.WRITE:
                self._target.write(b"".join([piece for line in lines for piece in line]))
            elif step is _Step.OPEN:
                self._target.open()
            else:
                self._target.close()
        except Exception as error:
            return (isinstance(error, OSError) and str(error)) or type(error).__name__
        return ""
