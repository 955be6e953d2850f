# SPDX-License-Identifier: Apache-2.0
"""The view of a server's state that request handlers use: whether it is unsealed, loaded, and the leader."""

from __future__ import annotations

import asyncio

from holdfast.barrier.keyring import BarrierError
from holdfast.core.errors import removed, sealed
from holdfast.core.lifecycle.loader import Loader
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.logical.response import ApiError, StandbyError
from holdfast.storage.types import Backend, StorageError, Unavailable

LOAD_TIMEOUT_S = 5.0  # Seconds that a request waits for the stored state to load.
_MAX_CLOCK_LAG_S = 1.0  # Seconds that a standby's wall clock may lag before the standby stops serving reads.
_ATTEMPTS = 3  # Number of times a standby reloads a changing state before it forwards the request to the leader.


class ServingState:
    """The read-only base class of `HoldfastCore` that requests use. Only `HoldfastCore` changes its fields."""

    def __init__(self, storage: Backend) -> None:
        self.storage = storage
        # None if the storage has no HA, in which case this server is always the leader.
        self.ha = storage.high_availability
        self.cluster = storage.membership
        self._unsealed_state: UnsealedState | None = None
        self._loader: Loader | None = None  # The loader of `_unsealed_state`.
        self._removed = self.cluster is not None and self.cluster.removed()

    def unsealed(self) -> UnsealedState:
        """Return the unsealed state.

        Raises ApiError 503 if the server is sealed or has been removed from its cluster.
        """
        if self._removed:
            raise removed()
        if self._unsealed_state is None:
            raise sealed()
        return self._unsealed_state

    @property
    def unsealed_state(self) -> UnsealedState | None:
        """Return the unsealed state, or None while the server is sealed."""
        return self._unsealed_state

    async def ready(self) -> UnsealedState:
        """Return the unsealed state once it is loaded far enough to look up tokens, on a leader or a standby.

        Raises Unavailable, and the same errors as `unsealed`.
        """
        state, loader = self.unsealed(), self._loader
        if self.ha is None or self.ha.is_leader():
            if loader is not None and loader.current():
                return state
            try:
                return await self.taking_over()
            except StandbyError:
                state, loader = self.unsealed(), self._loader
        return await self.loaded(again=False) if loader is not None and loader.empty else state

    async def following(self) -> UnsealedState:
        """Return a standby's unsealed state once it includes every write that was acknowledged before this call.

        Raises StandbyError if the request has to go to the leader, and the same errors as `unsealed`.
        """
        ha = self.ha
        if ha is None or not self.storage.steady or ha.revision is None:
            raise StandbyError
        try:
            behind = await ha.standby_read_barrier()
        except StorageError:
            raise StandbyError from None
        if (
            behind > _MAX_CLOCK_LAG_S
        ):  # With a slow clock, this server would accept expired tokens and return expired secrets.
            raise StandbyError
        for _ in range(_ATTEMPTS):
            state, loader = self.unsealed(), self._loader
            if loader is None or loader.follows():
                return state
            if not await loader.follow(LOAD_TIMEOUT_S):
                break
        raise StandbyError

    async def state_warnings(self) -> list[str]:
        """Return a warning for each stored policy that is unreadable. The list is empty while the server is sealed."""
        try:
            if self._loader is not None:
                await self._loader.wait(LOAD_TIMEOUT_S)  # A restore may just have replaced the state.
            return await self._unsealed_state.policies.unreadable() if self._unsealed_state is not None else []
        except (BarrierError, StorageError):  # The server has just been sealed, or the storage cannot be read.
            return []

    def serving(self) -> UnsealedState | None:
        """Return the leader's unsealed state, or None while it is loading. In that case, await `taking_over`.

        Raises StandbyError if this server is not the leader, and the same errors as `unsealed`.
        """
        if self._removed:
            raise removed()
        if self._unsealed_state is None or self._loader is None:
            raise sealed()
        if self.ha is not None and not self.ha.is_leader():
            raise StandbyError
        return self._unsealed_state if self._loader.current() else None

    async def taking_over(self) -> UnsealedState:
        """Wait until a new leader has loaded the stored state, and return it.

        Raises ApiError 503 on timeout, and the same errors as `serving`.
        """
        loop = asyncio.get_running_loop()
        end = loop.time() + LOAD_TIMEOUT_S
        while (left := end - loop.time()) > 0 and self._loader is not None and await self._loader.wait(left):
            if (state := self.serving()) is not None:
                return state
        self.serving()  # Raises if the server has been sealed or has lost leadership by now.
        raise ApiError(503, "the active node is still loading the stored state; try again in a moment")

    def active_since(self) -> float | None:
        """Return the Unix time at which this server became the active node, or None if it is not active."""
        return self._loader.active_since if self._loader is not None else None

    def sealed(self) -> bool:
        """Return whether the server is sealed."""
        return self._unsealed_state is None

    def is_active(self) -> bool:
        """Return whether this server is the active node: unsealed, a member, and the leader."""
        if self._unsealed_state is None or self._removed:
            return False
        return self.ha is None or self.ha.is_leader()

    def removed(self) -> bool:
        """Return whether this server has been removed from its cluster."""
        return self._removed

    async def loaded(self, *, again: bool) -> UnsealedState:
        """Wait until the locally stored state is loaded into memory, on a leader or a standby, and return it.

        `again` forces a reload. Raises Unavailable if the storage does not respond in time, and ApiError 503 if the
        server is sealed during the wait.
        """
        state, loader = self.unsealed(), self._loader
        if loader is not None:
            if again:
                loader.demand()
            if not await loader.wait(LOAD_TIMEOUT_S):
                raise Unavailable("the storage did not respond in time; try again")
        if self._unsealed_state is not state:
            raise sealed()
        return state
