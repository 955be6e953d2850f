# SPDX-License-Identifier: Apache-2.0
"""What an unseal takes: a usable seal, the keyring behind it, and a leader before it answers."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Awaitable, Callable

from holdfast.barrier.keyring import KEYRING_KEY, BarrierError, Keyring
from holdfast.barrier.memory import Key
from holdfast.core.errors import translate
from holdfast.core.seal.config_cache import SealConfigCache
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.core.seal.key_holders import KeyHolders
from holdfast.core.seal.shares import ShareCollector
from holdfast.core.upgrade_guard import OTHER_KEYS, needs_format
from holdfast.logical.response import ApiError
from holdfast.seals.registry import SHAMIR, seal_of_shares
from holdfast.seals.types import UNSEAL_KEYS_KEY, Seal, SealConfig, SealError, SealUnavailable, open_root_key
from holdfast.storage.types import Backend, HighAvailability, RaftMembership, StorageError

WRONG_SHARES = "unable to retrieve stored keys: invalid key: failed to decrypt keys from storage"

_CHANGING = (
    "this server's configuration has another seal than the cluster: enter enough shares with migrate to sys/unseal, or wait until "
    "the leader has changed the seal"
)
_NO_SHARES = "this cluster has no recovery shares: restart this server, and its seal unseals it"
_NO_CHANGE = (
    "this cluster has no recovery shares, and who holds them has to agree to another seal: restore the seal block of before, restart "
    "this server, and make recovery shares first"
)
_RETRY = 1.0  # seconds before a seal that could not be used is tried again
_SETTLE = 2.0  # seconds that an unseal waits for leadership, or for a join, before it answers
_CONNECTS = 0.3  # ... and for the other servers, without which there is none: they may all have just been started
_STANDS = 10.0  # seconds without anything new after which the data of a cluster that was joined count as complete
POLL = 0.05


class Unsealer:
    """How a sealed server comes to the seal that opens its data: by itself with auto-unseal, or with the shares that are entered.

    `trouble`: why it stays sealed although nobody has to enter anything, "" else.
    """

    def __init__(
        self, storage: Backend, seals: ConfiguredSeals, known: SealConfigCache, logger: logging.Logger
    ) -> None:
        self._storage = storage
        self._seals = seals
        self._known = known
        self._logger = logger
        self.shares = ShareCollector()
        self.trouble = ""

    @property
    def changing(self) -> bool:
        """Whether the cluster has another seal than the one that this server's configuration wants, and can get that."""
        config = self._known.config
        return config is not None and self._seals.changes_from(config.type)

    def check_migration(self, cluster: RaftMembership | None, migrate: bool) -> None:
        """Raises ApiError 400 where shares are entered for a change of the seal that is not under way, or not for one that is."""
        if migrate and not self.changing:
            raise ApiError(400, "no seal migration is in progress; leave migrate out")
        if migrate:
            needs_format(cluster, OTHER_KEYS, "another seal")
        elif self.changing and (cluster is None or cluster.format >= OTHER_KEYS):
            raise ApiError(
                400,
                f"migrate option not provided and seal migration is pending: the seal {self._seals.kind} is to protect this cluster; "
                "enter the shares with migrate, or restore the seal block of before and restart this server",
            )

    async def keep_trying(self, attempt: Callable[[], Awaitable[bool]]) -> None:
        """Until `attempt` has unsealed the server. It raises ApiError and SealError."""
        told = ""
        while True:
            await self._known.look()
            try:
                if await attempt():
                    break
                self.trouble = _CHANGING if self.changing else ""
                reason = self.trouble
            except (
                SealUnavailable
            ) as error:  # it may name files and addresses, which are not for everybody who asks for the status
                reason, self.trouble = str(error), f"its seal {self._seals.kind} cannot be used now; its log says why"
            except (ApiError, SealError) as error:
                reason = self.trouble = str(error)
            if reason not in ("", told):
                self._logger.warning("the server stays sealed and tries again: %s", reason)
            told = reason
            await asyncio.sleep(_RETRY)
        self.trouble = ""

    async def by_itself(self) -> Seal | None:
        """The seal, None where operators have to enter shares. Raises SealError."""
        config = self._known.config
        if config is None or config.type == SHAMIR or self.changing:
            return None
        return await self._seals.usable(config.type)

    async def add(self, share: Key, config: SealConfig) -> Seal | None:
        """Take one share for a cluster with the seal `config`; with the last one the seal. Raises ApiError 400 for wrong ones.

        Recovery shares open nothing: they have the seal asked again, which an operator has closed or is about to change.
        """
        shared = config.type == SHAMIR
        holders = config if shared else self._known.holders
        if holders is None or not holders.shares:
            raise ApiError(400, _NO_CHANGE if self.changing else _NO_SHARES)
        try:
            key = self.shares.add(share, holders.threshold)
        except SealError as error:
            raise ApiError(400, f"{WRONG_SHARES}: {error}") from None
        if key is None or shared:
            return None if key is None else seal_of_shares(key)
        try:
            seal = await self._seals.usable(config.type)
        except SealError as error:
            raise translate(error) from None

        async def current() -> Seal:
            return seal

        await KeyHolders(self._storage, current).prove(key)
        return seal


async def open_keyring(storage: Backend, used: Seal) -> Keyring:
    """What is stored, opened with a usable seal. Raises ApiError: 503 when it is not here yet, 400 for another cluster's seal; and
    SealAway."""
    try:
        stored, keyring = await storage.get(UNSEAL_KEYS_KEY), await storage.get(KEYRING_KEY)
    except StorageError as error:
        raise translate(error) from None
    if stored is None or keyring is None:
        raise ApiError(503, "the cluster's data has not arrived here yet; try again")
    try:
        root_key = await open_root_key(used, stored.value)
    except SealUnavailable:
        raise
    except SealError as error:
        raise ApiError(400, f"{WRONG_SHARES}: {error}") from None
    try:
        return Keyring.open(root_key, keyring.value)
    except BarrierError as error:
        raise ApiError(500, f"the keyring does not open with the stored root key: {error}") from None


async def open_arriving(
    storage: Backend, cluster: RaftMembership | None, sealed: Callable[[], bool], unseal: Callable[[], Awaitable[None]]
) -> None:
    """`unseal` a server that joined a cluster, whose data arrives bit by bit. Raises ApiError when all of it does not open."""
    while not await _has_keyring(storage):
        await asyncio.sleep(POLL)
    seen, since = -1, time.monotonic()
    while sealed():
        try:
            return await unseal()
        except (
            ApiError,
            SealUnavailable,
        ):  # the seal is right: what is here is from before a restore, which the log has further on
            applied = cluster.applied_index if cluster is not None else seen
            if applied != seen:
                seen, since = applied, time.monotonic()
            elif time.monotonic() - since > _STANDS:
                raise
        await asyncio.sleep(POLL)


async def _has_keyring(storage: Backend) -> bool:
    try:
        return await storage.get(KEYRING_KEY) is not None
    except StorageError:
        return False


async def leader_known(ha: HighAvailability, changed: asyncio.Event, unsealed: Callable[[], bool]) -> None:
    """Wait a bounded time until an unsealed node has a leader, so that the caller's next request works."""
    began = time.monotonic()
    while unsealed():
        waited = time.monotonic() - began
        if waited >= _SETTLE or (waited >= _CONNECTS and not ha.can_elect()):
            return
        leader = ha.leader()
        if ha.is_leader() or (leader is not None and leader.node_id != ha.node_id):
            return
        changed.clear()
        with contextlib.suppress(TimeoutError):  # a leader elsewhere is no event of ours, so look now and then
            await asyncio.wait_for(changed.wait(), POLL)
