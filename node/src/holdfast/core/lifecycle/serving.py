# SPDX-License-Identifier: Apache-2.0
"""What of a server's state requests may use: the unsealed state, as far as it is loaded, and who leads."""

from __future__ import annotations

import asyncio

from holdfast.barrier.keyring import BarrierError
from holdfast.core.errors import removed, sealed
from holdfast.core.lifecycle.loader import Loader
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.logical.response import ApiError, StandbyError
from holdfast.storage.types import Backend, StorageError, Unavailable

TAKEOVER = 5.0  # seconds that a request waits for the stored state to be loaded
_BEHIND = 1.0  # seconds by which the wall clock of a server that answers may be slow
_ATTEMPTS = 3  # of a server that follows, to load what keeps changing, until the leader is asked


class ServingState:
    """The side of `HoldfastCore` that requests see; the core changes the fields."""

    def __init__(self, storage: Backend) -> None:
        self.storage = storage
        self.ha = storage.high_availability  # None: always the leader
        self.cluster = storage.membership
        self._unsealed_state: UnsealedState | None = None
        self._loader: Loader | None = None  # of `_opened`
        self._removed = self.cluster is not None and self.cluster.removed()

    def unsealed(self) -> UnsealedState:
        """The unsealed state. Raises ApiError 503 on a sealed server, and on one that has been removed from its cluster."""
        if self._removed:
            raise removed()
        if self._unsealed_state is None:
            raise sealed()
        return self._unsealed_state

    @property
    def unsealed_state(self) -> UnsealedState | None:
        """The unsealed state, None while there is none."""
        return self._unsealed_state

    async def ready(self) -> UnsealedState:
        """The unsealed state, good enough to look tokens up in, whether this server leads or not. Raises as `unsealed`, and
        Unavailable."""
        try:
            return self.serving() or await self.taking_over()
        except StandbyError:
            state, loader = self.unsealed(), self._loader
        return await self.loaded(again=False) if loader is not None and loader.empty else state

    async def following(self) -> UnsealedState:
        """The unsealed state of a server that does not lead, as of everything that was acknowledged before this call.

        Raises as `unsealed`, and StandbyError where only the leader can answer.
        """
        ha = self.ha
        if ha is None or not self.storage.steady or ha.revision is None:
            raise StandbyError
        try:
            behind = await ha.standby_read_barrier()
        except StorageError:
            raise StandbyError from None
        if behind > _BEHIND:  # tokens and secrets that have ended would be good here for a while
            raise StandbyError
        for _ in range(_ATTEMPTS):
            state, loader = self.unsealed(), self._loader
            if loader is None or loader.follows():
                return state
            if not await loader.follow(TAKEOVER):
                break
        raise StandbyError

    async def state_warnings(self) -> list[str]:
        """What an administrator has to know of the state: its policies that cannot be read. Empty while sealed."""
        try:
            if self._loader is not None:
                await self._loader.wait(TAKEOVER)  # a restore may just have replaced it
            return await self._unsealed_state.policies.unreadable() if self._unsealed_state is not None else []
        except (BarrierError, StorageError):  # sealed meanwhile, or nobody can tell
            return []

    def serving(self) -> UnsealedState | None:
        """The unsealed state of the server that leads; None while it is being loaded: await `taking_over` then.

        Raises as `unsealed`, and StandbyError when another server leads.
        """
        if self._removed:
            raise removed()
        if self._unsealed_state is None or self._loader is None:
            raise sealed()
        if self.ha is not None and not self.ha.is_leader():
            raise StandbyError
        return self._unsealed_state if self._loader.current() else None

    async def taking_over(self) -> UnsealedState:
        """Wait a bounded time until what is stored has been loaded. Raises as `serving`."""
        loop = asyncio.get_running_loop()
        end = loop.time() + TAKEOVER
        while (left := end - loop.time()) > 0 and self._loader is not None and await self._loader.wait(left):
            if (state := self.serving()) is not None:
                return state
        self.serving()  # it may be sealed, or a standby, by now
        raise ApiError(503, "the active node is still loading the stored state; try again in a moment")

    def active_since(self) -> float | None:
        """Unix seconds since when this server leads with everything loaded; None elsewhere."""
        return self._loader.active_since if self._loader is not None else None

    def sealed(self) -> bool:
        """Whether there are no keys."""
        return self._unsealed_state is None

    def is_active(self) -> bool:
        """Whether this server is the one that answers for the cluster."""
        if self._unsealed_state is None or self._removed:
            return False
        return self.ha is None or self.ha.is_leader()

    def removed(self) -> bool:
        """Whether this server has been removed from its cluster."""
        return self._removed

    async def loaded(self, *, again: bool) -> UnsealedState:
        """The unsealed state with everything loaded that is stored here, whether this server leads or not; `again`: afresh.

        Raises Unavailable when the storage does not answer in time, and ApiError 503 when the server is sealed meanwhile.
        """
        state, loader = self.unsealed(), self._loader
        if loader is not None:
            if again:
                loader.demand()
            if not await loader.wait(TAKEOVER):
                raise Unavailable("the storage did not answer in time; try again")
        if self._unsealed_state is not state:
            raise sealed()
        return state
