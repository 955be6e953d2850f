# SPDX-License-Identifier: Apache-2.0
"""The leader's care for the data keys (OpenBao's API documentation: sys/rotate); the others have `Barrier.follow`.

The uses of the active key are stored ahead, in blocks: a crash counts too many, never too few. What a block covers is
written after it, so nothing waits for it. All that changes the keyring passes through `change`, one after the other.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Mapping

from holdfast.auth.token.records import SALT_KEY
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.key_upgrades import UPGRADES, traces
from holdfast.barrier.keyring import KEYRING_KEY, BarrierError, Keyring, RotationConfig
from holdfast.core.upgrade_guard import OTHER_KEYS, needs_format
from holdfast.storage.types import PreconditionFailed, RaftMembership, Storage, StorageError, Version

_FIRST, _LARGEST = 1024, 4_194_304  # uses in a block: each is twice as large as the one before
_LOOK = 10.0  # seconds between two looks at the age of the key, and at who has followed
_UPGRADING = 1.0  # ... and at an upgrade that is not finished
_GRACE = 120.0  # seconds for which all servers must have been here since a rotation, before its trace is removed
_LONGEST = 86_400.0  # seconds after a rotation when it is removed in any case


class KeyRotation:
    """`cluster`: the servers that have to follow, where they are known."""

    def __init__(
        self, storage: Storage, barrier: Barrier, cluster: RaftMembership | None, logger: logging.Logger
    ) -> None:
        self._storage = storage
        self._barrier = barrier
        self._cluster = cluster
        self._logger = logger
        self._one_at_a_time = asyncio.Lock()
        self._wake = asyncio.Event()
        self._block = _FIRST
        self._went_back = False
        self._rotated_at = 0  # the log index
        self._behind = 0.0  # when a server was last known to be away or behind
        self._changed = 0.0  # when this server began to lead, or last rotated
        barrier.low = self._wake.set

    def went_back(self) -> None:
        """The storage shows an earlier state again."""
        self._went_back = True

    def check(self, what: str) -> None:
        """Raises ApiError 400 before the end of an upgrade, when not every server could follow."""
        needs_format(self._cluster, OTHER_KEYS, what)

    async def run(self) -> None:
        """As long as this server leads: count, and rotate when it is time. Raises StorageError."""
        self._block = _FIRST
        self._behind = self._changed = time.monotonic()
        self._rotated_at = self._cluster.commit_index if self._cluster is not None else 0
        while True:
            self._wake.clear()
            waiting = self._cluster is not None and self._cluster.format < OTHER_KEYS
            if not waiting:
                with contextlib.suppress(PreconditionFailed):  # another leader was quicker: this one will hear of it
                    await self._catch_up()
                    if why := await self._due():
                        await self.rotate(why)
                    elif not self._barrier.counts:
                        await self.change(lambda keyring: keyring)
                    await self._forget_upgrades()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_UPGRADING if waiting else _LOOK):
                    await self._wake.wait()

    async def _catch_up(self) -> None:
        """Take up a keyring whose transaction was cut off here and was committed later."""
        async with self._one_at_a_time:
            with contextlib.suppress(BarrierError):  # The state was replaced, and the loader deals with that.
                await self._barrier.follow()

    async def _due(self) -> str:
        """Why the active key has to be replaced now, "" while it has not."""
        keyring, uses = self._barrier.keyring, self._barrier.encryptions
        rotation, stored = keyring.rotation, keyring.active.encryptions
        if not stored:
            return "an earlier version has not counted its uses"
        if await self._restored(stored):
            return "the storage was restored, and its count is old"
        if not rotation.enabled:
            return ""
        if uses + self._block > rotation.max_operations:
            return "it has been used max_operations times"
        if rotation.interval and keyring.active.age() > rotation.interval:
            return "its interval is over"
        return ""

    async def _restored(self, stored: int) -> bool:
        """Whether the keyring is from a snapshot, or from a copy of the storage that was put back.

        A restore gives one version to all values. Otherwise only init writes the keyring and the salt together, and it
        stores fewer uses than a leader.
        """
        if self._cluster is None or not self._storage.steady:
            return self._went_back
        return stored >= _FIRST and self._barrier.opened == await self._barrier.version(SALT_KEY)

    async def rotate(self, why: str = "asked for") -> None:
        """Encrypt with a new key from now on. Raises ApiError 400 before the end of an upgrade, and StorageError."""
        self.check("a new data key")
        await self.change(Keyring.rotated, why=why)

    async def configure(self, rotation: RotationConfig) -> None:
        """Use other settings from now on. Raises as `rotate`."""
        self.check("a change of when the data key is replaced")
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
        """Store what `make` makes of the keyring, and the values that `more` has for it, and remove `gone`, as one
        transaction; then use it. `why` is the reason that the log gives for a new data key.

        Raises StorageError, but nothing once the transaction is known to be committed. After OutcomeUnknown this server uses
        what is stored, as soon as it knows.
        """
        barrier = self._barrier
        async with self._one_at_a_time:
            await barrier.follow()
            before, version = barrier.keyring, barrier.opened
            after = make(before)
            same = after.active_term == before.active_term
            after = after.counted((barrier.encryptions if same else 0) + self._block)
            self._block = min(2 * self._block, _LARGEST, after.rotation.max_operations // 16)
            values = {KEYRING_KEY: after.seal(), **traces(before, after)}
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
        """Return when a majority knows on disk that the last change is valid: after any crash sealed servers do too."""
        with contextlib.suppress(StorageError):
            await self._catch_up()
        if self._cluster is not None and self._storage.steady:
            with contextlib.suppress(StorageError):
                await self._storage.transaction({}, {}, [f"{UPGRADES}0"])  # any entry that comes after it tells that
                await self._cluster.flush()

    async def _forget_upgrades(self) -> None:
        """Remove what leads from one data key to the next, once every server has taken it or a day has passed."""
        now = time.monotonic()
        state = self._cluster.autopilot_state() if self._cluster is not None else None
        for server in state.servers if state is not None else ():
            if server.last_contact is None or server.last_contact > _LOOK or server.last_index < self._rotated_at:
                self._behind = now
        taken = state is not None and now - self._behind >= _GRACE
        async for page in self._storage.scan(UPGRADES):
            if due := [name for name in page if taken or self._age(name) >= _LONGEST]:
                await self._storage.transaction({}, {}, due)

    def _age(self, name: str) -> float:
        """Return the age of an upgrade record in seconds. The monotonic clock covers a wall clock that was set back."""
        term = name.removeprefix(UPGRADES)
        key = self._barrier.keyring.keys.get(int(term) + 1) if term.isdecimal() else None
        return max(key.age() if key is not None else 0.0, time.monotonic() - self._changed)
