# SPDX-License-Identifier: Apache-2.0
"""The schedule of a server's checks of its own files: slowly in the background, and at full speed on request.

A pass checks all files. If it finds damage, it repairs them from memory and checks them again.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import threading
import time
from dataclasses import replace

from holdfast.consensus.replica.stored_files import RAFT, StoredFiles
from holdfast.consensus.types import Damage, Verification

log = logging.getLogger("holdfast.raft")

BACKGROUND_BYTES_PER_S = 4 * 1024 * 1024
INTERVAL_S = 60.0  # minimum pause between passes that nobody has asked for
_PAUSE_FACTOR = 4  # the pause after a background pass is at least this many times its duration
_RETRY_DELAY_S = 1.0  # pause after a pass that could not finish


class _StoppedError(Exception):
    """The end of a pass, because the server is stopping."""


class Verifier:
    """The runner of one pass at a time, and the result of the last one."""

    def __init__(self, files: StoredFiles) -> None:
        self._files = files
        self._last = Verification()
        self._last_began = -math.inf
        self._wanted_since = -math.inf  # a request waits for a pass that began at this time or later
        self._reported: list[Damage] = []  # found by others, for the next pass to repair
        self._running = self._repairing = self._stopping = False
        self._bytes_read = 0
        self._wake = asyncio.Event()
        self._finished = asyncio.Event()  # replaced after every pass
        self._full_speed = threading.Event()
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start the background passes."""
        self._task = asyncio.create_task(self._run())

    async def stop(self) -> None:
        """Abandon the running pass and start no other."""
        self._stopping = True
        self._full_speed.set()
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    def result(self) -> Verification:
        """Return the last finished pass."""
        has_result = self._last.state != "unchecked"
        return replace(
            self._last,
            current=has_result,
            running=self._running or self._wake.is_set(),
            age=time.monotonic() - self._last_began if has_result else None,
        )

    async def verify(self, max_age: float, wait: float) -> Verification:
        """Return the last finished pass, after waiting up to `wait` seconds for one that is at most `max_age` old."""
        since = time.monotonic() - max_age

        def is_current() -> bool:
            has_newer_damage = self._repairing or bool(self._reported)
            return self._last_began >= since and not has_newer_damage

        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(wait):
                while not is_current():
                    if self._last_began < since:
                        self._wanted_since = max(self._wanted_since, since)
                        self._hurry()
                    await self._finished.wait()
        return replace(self.result(), current=is_current())

    def report(self, damage: Damage) -> None:
        """Have a file in the Raft directory repaired that another part of the server could not read."""
        self._reported.append(Damage(f"{RAFT}/{damage.file}", damage.problem))
        self._hurry()

    def _hurry(self) -> None:
        self._full_speed.set()
        self._wake.set()

    async def _run(self) -> None:
        pause = INTERVAL_S
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(pause):
                    await self._wake.wait()
            began = time.monotonic()
            self._running = True
            try:
                await self._pass(began)
            except Exception as error:  # usually a lack of file descriptors or threads, which says nothing of the files
                reason = str(error) or type(error).__name__
                log.warning("the stored files could not be checked", extra={"fields": {"error": reason}})
                self._wanted_since = -math.inf  # a request that still waits asks again
                await asyncio.sleep(_RETRY_DELAY_S)
            finally:
                self._running = self._repairing = False
            pause = max(INTERVAL_S, _PAUSE_FACTOR * (time.monotonic() - began))
            if self._last_began >= self._wanted_since and not self._reported:
                self._wake.clear()
                self._full_speed.clear()
            self._finished.set()
            self._finished = asyncio.Event()

    async def _pass(self, began: float) -> None:
        reported, self._reported = self._reported, []
        self._repairing = bool(reported)
        self._bytes_read = 0
        problems = dict([*reported, *await self._files.check(self._throttle)])
        damage = tuple(Damage(file, problem) for file, problem in problems.items())
        result = Verification("intact", bytes_read=self._bytes_read, damage=damage, repairs=self._last.repairs)
        if damage:
            result = await self._repair(result)
        self._last, self._last_began = result, began

    async def _repair(self, result: Verification) -> Verification:
        self._repairing = True
        self._full_speed.set()
        for file, problem in result.damage:
            log.error("a stored file is damaged", extra={"fields": {"file": file, "problem": problem}})
        reason = await self._files.repair(result.damage)
        try:
            remaining = await self._files.check(self._throttle)
        except OSError as error:
            remaining = list(result.damage)
            reason = reason or f"the files cannot be checked again: {error.strerror}"
        if not remaining:
            log.warning("the damaged files were repaired from memory")
            return replace(result, state="repaired", repairs=result.repairs + 1)
        reason = reason or f"{remaining[0].file} is damaged after the repair: {remaining[0].problem}"
        log.error("the damaged files could not be repaired", extra={"fields": {"reason": reason}})
        return replace(result, state="damaged", repair_error=reason, damaged_files=len(remaining))

    def _throttle(self, size: int) -> None:
        """Count `size` bytes as read, and sleep as long as the background rate demands. This runs in a thread."""
        self._bytes_read += size
        self._full_speed.wait(size / BACKGROUND_BYTES_PER_S)
        if self._stopping:
            raise _StoppedError
