# SPDX-License-Identifier: Apache-2.0
"""Keeps what an unsealed node has in memory in step with the stored state: at unseal, at a change of leadership, after a restore.

Reading takes as long as the storage takes. Until it is done requests wait (`wait`); when leadership or the state changes
meanwhile, what was read is dropped and reading begins again.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from holdfast.barrier.key_upgrades import KeysReplaced
from holdfast.barrier.keyring import BarrierError
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.logical.response import ApiError
from holdfast.storage.types import HighAvailability, StorageError

_PAUSE = 0.1  # seconds before storage that does not answer is asked again
_LOOK = 1.0  # seconds between two looks of a standby for other keys; ten times as many where a look is a request


class Loader:
    """Of one unsealed state. `failed(reason, replaced)` is called when it cannot be loaded; the node must be sealed then.

    `replaced`: since the state was last loaded, it or its keys were replaced. A new unseal may open it.
    """

    def __init__(self, opened: UnsealedState, ha: HighAvailability | None, failed: Callable[[str, bool], None]) -> None:
        self._opened = opened
        self._ha = ha
        self._failed = failed
        self._wanted = True  # what is in memory is out of date
        self._replaced = self._loaded = False
        self._term: int | None = None  # in which it was loaded
        # `HighAvailability.revision` of what is in memory, and of what is being read.
        self._revision: int | None = None
        self._reading: int | None = None
        self._task: asyncio.Task[None] | None = None
        self._ended = False
        self._done = asyncio.Event()  # set when there is nothing to wait for
        self._watching = asyncio.get_running_loop().create_task(self._watch()) if ha is not None else None
        self.trouble = ""  # why the storage could not be read last
        self.active_since: float | None = None  # Unix seconds; None on a standby

    @property
    def empty(self) -> bool:
        """Whether nothing in memory is of the stored state: it was never loaded, or another one has taken its place."""
        return self._replaced or not self._loaded

    def current(self) -> bool:
        """Whether what is in memory is that of the stored state and of this term."""
        return not (self._wanted or self.empty) and (self._ha is None or self._term == self._ha.term)

    def follows(self) -> bool:
        """Whether what is in memory is that of the stored state, on a server that does not lead."""
        return self._loaded and not (self._wanted or self._replaced) and self._revision == self._revision_now()

    async def follow(self, timeout: float) -> bool:
        """Load what has changed since; False after `timeout` seconds. Look at `follows` again: more may have changed."""
        busy = self._task is not None and not self._task.done()
        if not busy or self._reading != self._revision_now():
            self.demand()
        return await self.wait(timeout)

    def demand(self, *, replaced: bool = False) -> None:
        """Load, or load again: leadership has changed, or the state (`replaced`)."""
        if self._ended:
            return
        self._wanted = True
        self._done.clear()
        if replaced:
            self._replaced = True
            self._opened.suspend()
        if self._task is None or self._task.done():
            self._task = asyncio.get_running_loop().create_task(self._load())

    async def wait(self, timeout: float) -> bool:
        """Wait until everything is loaded, or can never be; False after `timeout` seconds."""
        if not self._wanted and not self._replaced and not self.current():  # a term has begun that no event has told of
            self.demand()
        try:
            async with asyncio.timeout(timeout):
                return await self._done.wait()  # whatever has begun since: who waits looks again
        except TimeoutError:
            return False

    def lost(self) -> None:
        """Leadership is gone: end what only the leader does."""
        self.active_since = None
        self._opened.stop()

    def end(self) -> None:
        """The node is sealed: whoever waits finds out, and nothing is loaded any more."""
        self._ended = True
        self.active_since = None
        self._done.set()
        for task in (self._task, self._watching):
            if task is not None and task is not asyncio.current_task():
                task.cancel()

    async def _watch(self) -> None:
        """Take up other keys although nobody asks here: what leads to them is removed one day."""
        barrier = self._opened.barrier
        while not self._ended:
            await asyncio.sleep(_LOOK if barrier.steady else 10 * _LOOK)
            if self.empty or self._leads():
                continue
            try:
                await self._opened.follow()
            except StorageError:
                continue
            except BarrierError:
                self.demand()  # which finds out whether the keys are lost for this server

    def _term_now(self) -> int | None:
        return self._ha.term if self._ha is not None else None

    def _revision_now(self) -> int | None:
        return self._ha.revision if self._ha is not None else None

    def _leads(self) -> bool:
        return self._ha is None or self._ha.is_leader()

    async def _load(self) -> None:
        while not self._ended:
            self._wanted, term, replaced = False, self._term_now(), self._replaced
            revision = self._reading = self._revision_now()
            try:
                if self._leads():
                    await self._opened.claim()
                contents = await self._opened.read()
            except StorageError as error:
                self.trouble = str(error)
                self._wanted = True
                await asyncio.sleep(_PAUSE)
                continue
            except Exception as error:  # whatever it is: nobody is served from half a state
                one_state = not self._wanted and revision == self._revision_now()
                if one_state and not self._ended:  # else what was read may have been of two states
                    known = isinstance(error, BarrierError | ApiError)
                    self._failed(
                        str(error) if known else type(error).__name__, replaced or isinstance(error, KeysReplaced)
                    )
                    return
                continue
            if self._wanted or term != self._term_now() or not self._opened.adopt(contents, went_on=term == self._term):
                continue
            self._term, self._revision, self._replaced, self._loaded = term, revision, False, True
            if self._leads():
                self._opened.start()
                self.active_since = self.active_since or time.time()
            self._done.set()
            return
