# SPDX-License-Identifier: Apache-2.0
"""Data key rotation on the leader (OpenBao's API documentation: sys/rotate).

Standbys pick up new keys with `Barrier.follow`.

The leader reserves uses of the active key in blocks and stores the count in advance, so a crash can overcount but never
undercount. The writes that a block covers are ordered after it, so they need not wait for it. All keyring changes go
through `change`, one at a time.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Mapping

from holdfast.auth.token.records import SALT_KEY
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.key_upgrades import UPGRADES, upgrade_entries
from holdfast.barrier.keyring import KEYRING_KEY, BarrierError, Keyring, RotationConfig
from holdfast.storage.types import PreconditionFailed, RaftMembership, Storage, StorageError, Version

_MIN_BLOCK, _MAX_BLOCK = 1024, 4_194_304  # Smallest and largest block of reserved key uses. The size doubles each time.
_POLL_INTERVAL_S = 10.0  # Seconds between checks of the key's age and of the followers' progress.
# Seconds that all servers must stay in contact after a rotation before its key upgrade record is deleted.
_GRACE_PERIOD_S = 120.0
_MAX_RECORD_AGE_S = 86_400.0  # Seconds after a rotation at which the record is deleted regardless.


class KeyRotation:
    """The leader's manager of the keyring.

    `cluster` lists the servers that must pick up new keys, or is None if they are unknown.
    """

    def __init__(
        self, storage: Storage, barrier: Barrier, cluster: RaftMembership | None, logger: logging.Logger
    ) -> None:
        self._storage = storage
        self._barrier = barrier
        self._cluster = cluster
        self._logger = logger
        self._one_at_a_time = asyncio.Lock()
        self._wake = asyncio.Event()
        self._block = _MIN_BLOCK
        self._went_back = False
        self._rotated_at = 0  # The log index of the last rotation.
        self._behind = 0.0  # When a server was last seen to be unreachable or lagging.
        self._changed = 0.0  # When this server became leader or last rotated the key.
        barrier.low = self._wake.set

    def went_back(self) -> None:
        """Record that the storage has reverted to an earlier state, so that the data key gets rotated.

        The stored count of encryptions with that key may now be too low.
        """
        self._went_back = True

    async def run(self) -> None:
        """Reserve key uses and rotate the data key when it is due, for as long as this server is the leader.

        Raises StorageError.
        """
        self._block = _MIN_BLOCK
        self._behind = self._changed = time.monotonic()
        self._rotated_at = self._cluster.commit_index if self._cluster is not None else 0
        while True:
            self._wake.clear()
            # Another leader wrote first, and this server will soon learn that it was replaced.
            with contextlib.suppress(PreconditionFailed):
                await self._catch_up()
                if why := await self._due():
                    await self.rotate(why)
                elif not self._barrier.has_reserved_uses:
                    await self.change(lambda keyring: keyring)
                await self._forget_upgrades()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_POLL_INTERVAL_S):
                    await self._wake.wait()

    async def _catch_up(self) -> None:
        """Reload the keyring from storage, in case this server's interrupted write was committed after all."""
        async with self._one_at_a_time:
            with contextlib.suppress(BarrierError):  # The state was replaced, and the loader deals with that.
                await self._barrier.follow()

    async def _due(self) -> str:
        """Return the reason why the active key must be rotated now, or "" if it need not be."""
        keyring, uses = self._barrier.keyring, self._barrier.encryptions
        rotation, stored = keyring.rotation, keyring.active.encryptions
        if not stored:
            return "the uses of the previous key were not counted"
        if await self._restored(stored):
            return "the storage was restored, so the previous key's use count is out of date"
        if not rotation.enabled:
            return ""
        if uses + self._block > rotation.max_operations:
            return "the previous key has been used max_operations times"
        if rotation.interval and keyring.active.age() > rotation.interval:
            return "the previous key is older than the rotation interval"
        return ""

    async def _restored(self, stored: int) -> bool:
        """Return whether the keyring comes from a restored snapshot or a restored copy of the storage.

        A restore gives all values the same storage version, so the keyring's is compared with the token salt's. The
        only other operation that writes the keyring and the salt together is init, and it stores a lower use count than
        a leader does.
        """
        if self._cluster is None or not self._storage.steady:
            return self._went_back
        return stored >= _MIN_BLOCK and self._barrier.opened == await self._barrier.version(SALT_KEY)

    async def rotate(self, why: str = "asked for") -> None:
        """Add a new data key and encrypt with it from now on.

        Raises StorageError.
        """
        await self.change(Keyring.rotated, why=why)

    async def configure(self, rotation: RotationConfig) -> None:
        """Store new settings for automatic key rotation. Raises the same errors as `rotate`."""
        await self.change(lambda keyring: keyring.configured(rotation))
        self._wake.set()

    async def change(
        self,
        make: Callable[[Keyring], Keyring],
        more: Callable[[Keyring], Awaitable[Mapping[str, bytes]]] | None = None,
        expected: Mapping[str, Version] | None = None,
        gone: Collection[str] = (),
        *,
        why: str = "",
    ) -> None:
        """Store a changed keyring in one transaction, and then start to use it.

        - `make`: returns the new keyring, given the current one.
        - `more`: returns additional values to store, given the new keyring.
        - `expected`: additional preconditions for the transaction.
        - `gone`: storage keys to delete.
        - `why`: the reason to log for a new data key.

        Raises StorageError, but never once the transaction is known to be committed. After OutcomeUnknown, this server
        switches to the stored keyring as soon as it can read it.
        """
        barrier = self._barrier
        async with self._one_at_a_time:
            await barrier.follow()
            before, version = barrier.keyring, barrier.opened
            after = make(before)
            same = after.active_term == before.active_term
            after = after.counted((barrier.encryptions if same else 0) + self._block)
            self._block = min(2 * self._block, _MAX_BLOCK, after.rotation.max_operations // 16)
            values = {KEYRING_KEY: after.seal(), **upgrade_entries(before, after)}
            if more is not None:
                values |= await more(after)
            try:
                await self._storage.transaction({KEYRING_KEY: version, **(expected or {})}, values, gone)
            except StorageError:
                with contextlib.suppress(StorageError, BarrierError):
                    await barrier.follow()
                raise
            await barrier.stored_by_us(after)
            if not same:
                self._went_back = False
                self._behind = self._changed = time.monotonic()
                self._rotated_at = self._cluster.applied_index if self._cluster is not None else 0
                fields = {"term": after.active_term, "reason": why}
                self._logger.info("new values are encrypted with a new data key", extra={"fields": fields})

    async def settle(self) -> None:
        """Wait until a quorum has durably recorded that the last keyring change is committed.

        Servers that restart sealed after a crash then see the change too. Storage errors are ignored.
        """
        with contextlib.suppress(StorageError):
            await self._catch_up()
        if self._cluster is not None and self._storage.steady:
            with contextlib.suppress(StorageError):
                # Any later log entry carries the commit index to the followers.
                await self._storage.transaction({}, {}, [f"{UPGRADES}0"])
                await self._cluster.flush()

    async def _forget_upgrades(self) -> None:
        """Delete the key upgrade records once all servers have them, or after a day.

        These records lead from one data key to the next.
        """
        now = time.monotonic()
        state = self._cluster.autopilot_state() if self._cluster is not None else None
        for server in state.servers if state is not None else ():
            if (
                server.last_contact is None
                or server.last_contact > _POLL_INTERVAL_S
                or server.last_index < self._rotated_at
            ):
                self._behind = now
        taken = state is not None and now - self._behind >= _GRACE_PERIOD_S
        async for page in self._storage.scan(UPGRADES):
            if due := [name for name in page if taken or self._age(name) >= _MAX_RECORD_AGE_S]:
                await self._storage.transaction({}, {}, due)

    def _age(self, name: str) -> float:
        """Return the age of a key upgrade record in seconds.

        The monotonic clock guards against a wall clock that was set back.
        """
        term = name.removeprefix(UPGRADES)
        key = self._barrier.keyring.keys.get(int(term) + 1) if term.isdecimal() else None
        return max(key.age() if key is not None else 0.0, time.monotonic() - self._changed)
