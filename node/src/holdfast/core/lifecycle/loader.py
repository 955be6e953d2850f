# SPDX-License-Identifier: Apache-2.0
"""Loading of an unsealed server's in-memory state from storage: at unseal, on a leader change, and after a restore.

Loading has no time limit, and requests block in `wait` until it is done. If the leadership or the stored state changes
during a load, the result is discarded and loading starts again.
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

_RETRY_DELAY_S = 0.1  # Seconds before a failed storage read is retried.
# Seconds between a standby's checks for new keys. Ten times as long if each check is a request to remote storage.
_POLL_INTERVAL_S = 1.0


class Loader:
    """The task that keeps an `UnsealedState` in sync with the storage.

    If the state cannot be loaded, `failed(reason, replaced)` is called and must seal the server. `replaced` is True if
    the state or its keys were replaced since the last load, in which case unsealing again may succeed.
    """

    def __init__(self, opened: UnsealedState, ha: HighAvailability | None, failed: Callable[[str, bool], None]) -> None:
        self._opened = opened
        self._ha = ha
        self._failed = failed
        self._wanted = True  # Whether the in-memory state is stale.
        self._replaced = self._loaded = False
        self._term: int | None = None  # The Raft term in which the state was loaded.
        # The `HighAvailability.revision` of the state in memory, and of the state being read.
        self._revision: int | None = None
        self._reading: int | None = None
        self._task: asyncio.Task[None] | None = None
        self._ended = False
        self._done = asyncio.Event()  # Set while no load is pending.
        self._watching = asyncio.get_running_loop().create_task(self._watch()) if ha is not None else None
        self.trouble = ""  # The last error from reading the storage.
        self.active_since: float | None = None  # A Unix time, or None on a standby.

    @property
    def empty(self) -> bool:
        """Return whether the server's in-memory copy of the keyring and mount tables is unusable.

        It is if it was never loaded, or if the stored data has been replaced since, as by a snapshot restore.
        """
        return self._replaced or not self._loaded

    def current(self) -> bool:
        """Return whether the keyring and mount tables are current, and were loaded since the last leader change."""
        return not (self._wanted or self.empty) and (self._ha is None or self._term == self._ha.term)

    def follows(self) -> bool:
        """Return whether a standby's in-memory keyring and mount tables are up to date with its storage."""
        return self._loaded and not (self._wanted or self._replaced) and self._revision == self._revision_now()

    async def follow(self, timeout: float) -> bool:
        """Reload the state on a standby, and return False if that takes more than `timeout` seconds.

        Check `follows` again afterwards, because the state may have changed once more.
        """
        busy = self._task is not None and not self._task.done()
        if not busy or self._reading != self._revision_now():
            self.demand()
        return await self.wait(timeout)

    def demand(self, *, replaced: bool = False) -> None:
        """Mark the in-memory state as stale and start reloading it from storage, for example after a leader change.

        Set `replaced` if the whole stored state was replaced, as by a snapshot restore.
        """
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
        """Wait until the keyring and mount tables are loaded from storage, or the server is sealed.

        Return False if that takes more than `timeout` seconds.
        """
        if not self._wanted and not self._replaced and not self.current():  # A new term has begun without an event.
            self.demand()
        try:
            async with asyncio.timeout(timeout):
                return await self._done.wait()  # Another load may have started since, so the caller must check again.
        except TimeoutError:
            return False

    def lost(self) -> None:
        """Stop the leader's background tasks after leadership is lost."""
        self.active_since = None
        self._opened.stop()

    def end(self) -> None:
        """Stop loading the keyring and mount tables from storage, and wake all waiting requests.

        Call this when the server is sealed.
        """
        self._ended = True
        self.active_since = None
        self._done.set()
        for task in (self._task, self._watching):
            if task is not None and task is not asyncio.current_task():
                task.cancel()

    async def _watch(self) -> None:
        """Poll for new keys on a standby even if it gets no requests.

        This is needed because key upgrade records are eventually deleted.
        """
        barrier = self._opened.barrier
        while not self._ended:
            await asyncio.sleep(_POLL_INTERVAL_S if barrier.steady else 10 * _POLL_INTERVAL_S)
            if self.empty or self._leads():
                continue
            try:
                await self._opened.follow()
            except StorageError:
                continue
            except BarrierError:
                self.demand()  # The reload determines whether this server can still obtain the keys.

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
                await asyncio.sleep(_RETRY_DELAY_S)
                continue
            except Exception as error:  # Catch everything: a partly loaded state must never be served.
                one_state = not self._wanted and revision == self._revision_now()
                if one_state and not self._ended:  # Otherwise the read may have mixed two states, so retry.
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
