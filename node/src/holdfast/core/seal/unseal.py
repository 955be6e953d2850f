# SPDX-License-Identifier: Apache-2.0
"""The steps of unsealing: obtaining a usable seal, opening the keyring with it, and waiting for a leader."""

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
from holdfast.logical.response import ApiError
from holdfast.seals.registry import SHAMIR, seal_of_shares
from holdfast.seals.types import UNSEAL_KEYS_KEY, Seal, SealConfig, SealError, SealUnavailable, open_root_key
from holdfast.storage.types import Backend, HighAvailability, RaftMembership, StorageError

WRONG_SHARES = "unable to retrieve stored keys: invalid key: failed to decrypt keys from storage"

_MIGRATION_PENDING = (
    "this server is configured with a different seal than the cluster: submit enough keys to sys/unseal with migrate, "
    "or wait until the leader has finished the seal migration"
)
_NO_SHARES = "this cluster has no recovery keys: restart this server, and it unseals automatically"
_MIGRATION_NEEDS_KEYS = (
    "seal migration needs recovery keys, and this cluster has none: restore the previous seal block, restart "
    "this server, and generate recovery keys first"
)
_RETRY_DELAY_S = 1.0  # Seconds before an unavailable seal is tried again.
_LEADER_TIMEOUT_S = 2.0  # Seconds that an unseal request waits for a leader, or for a join, before it responds.
_PEER_TIMEOUT_S = 0.3  # Seconds that it waits for enough peers to hold an election. They may all have just started.
# Seconds without new log entries after which the data of a joined cluster is considered complete.
_STALL_TIMEOUT_S = 10.0
POLL_INTERVAL_S = 0.05


class Unsealer:
    """The source of the seal that opens a sealed server's data: either auto-unseal or submitted key shares.

    `trouble` is the reason why auto-unseal is failing, or "".
    """

    def __init__(
        self, storage: Backend, seals: ConfiguredSeals, config_cache: SealConfigCache, logger: logging.Logger
    ) -> None:
        self._storage = storage
        self._seals = seals
        self._config_cache = config_cache
        self._logger = logger
        self.shares = ShareCollector()
        self.trouble = ""

    @property
    def changing(self) -> bool:
        """Return whether a seal migration is pending.

        It is if the configured seal differs from the cluster's, and both are available.
        """
        config = self._config_cache.config
        return config is not None and self._seals.changes_from(config.type)

    def check_migration(self, migrate: bool) -> None:
        """Raise ApiError 400 if `migrate` is set without a pending seal migration, or is missing with one."""
        if migrate and not self.changing:
            raise ApiError(400, "no seal migration is in progress; leave migrate out")
        if self.changing and not migrate:
            raise ApiError(
                400,
                f"migrate option not provided and seal migration is pending: "
                f"this server is configured for the seal {self._seals.kind}; "
                "submit the keys with migrate, or restore the previous seal block and restart this server",
            )

    async def keep_trying(self, attempt: Callable[[], Awaitable[bool]]) -> None:
        """Call `attempt` until it has unsealed the server. Log any ApiError or SealError that it raises, and retry."""
        told = ""
        while True:
            await self._config_cache.refresh()
            try:
                if await attempt():
                    break
                self.trouble = _MIGRATION_PENDING if self.changing else ""
                reason = self.trouble
            except (
                SealUnavailable
            ) as error:  # The message may name files and addresses, which the unauthenticated status must not reveal.
                reason, self.trouble = (
                    str(error),
                    f"its seal {self._seals.kind} cannot be used now; the server's log has the reason",
                )
            except (ApiError, SealError) as error:
                reason = self.trouble = str(error)
            if reason not in ("", told):
                self._logger.warning("the server stays sealed and tries again: %s", reason)
            told = reason
            await asyncio.sleep(_RETRY_DELAY_S)
        self.trouble = ""

    async def auto_unseal_seal(self) -> Seal | None:
        """Return the seal for auto-unseal, or None if operators have to submit key shares. Raises SealError."""
        config = self._config_cache.config
        if config is None or config.type == SHAMIR or self.changing:
            return None
        return await self._seals.usable(config.type)

    async def add(self, share: Key, config: SealConfig) -> Seal | None:
        """Submit one key share, and return the seal once the threshold is reached.

        Raises ApiError 400 for wrong shares.

        `config` is the cluster's seal configuration. Recovery keys decrypt nothing. They only authorise use of the
        auto-unseal seal, after an operator has sealed the server or before a seal migration.
        """
        shared = config.type == SHAMIR
        holders = config if shared else self._config_cache.holders
        if holders is None or not holders.shares:
            raise ApiError(400, _MIGRATION_NEEDS_KEYS if self.changing else _NO_SHARES)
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
    """Decrypt the stored keyring with the seal `used`.

    Raises ApiError 503 if the data has not arrived yet, ApiError 400 if the seal is the wrong one, and SealUnavailable.
    """
    try:
        stored, keyring = await storage.get(UNSEAL_KEYS_KEY), await storage.get(KEYRING_KEY)
    except StorageError as error:
        raise translate(error) from None
    if stored is None or keyring is None:
        raise ApiError(503, "the cluster's data has not been replicated to this server yet; try again")
    try:
        root_key = await open_root_key(used, stored.value)
    except SealUnavailable:
        raise
    except SealError as error:
        raise ApiError(400, f"{WRONG_SHARES}: {error}") from None
    try:
        return Keyring.open(root_key, keyring.value)
    except BarrierError as error:
        raise ApiError(500, f"the keyring cannot be opened with the stored root key: {error}") from None


async def unseal_after_join(
    storage: Backend, cluster: RaftMembership | None, sealed: Callable[[], bool], unseal: Callable[[], Awaitable[None]]
) -> None:
    """Call `unseal` repeatedly on a server that has just joined a cluster and is still receiving its data.

    Raises the last error if unsealing still fails after the data has stopped arriving.
    """
    while not await _has_keyring(storage):
        await asyncio.sleep(POLL_INTERVAL_S)
    seen, since = -1, time.monotonic()
    while sealed():
        try:
            return await unseal()
        except (
            ApiError,
            SealUnavailable,
        ):  # The seal is correct, so the data so far must predate a restore that comes later in the log.
            applied = cluster.applied_index if cluster is not None else seen
            if applied != seen:
                seen, since = applied, time.monotonic()
            elif time.monotonic() - since > _STALL_TIMEOUT_S:
                raise
        await asyncio.sleep(POLL_INTERVAL_S)


async def _has_keyring(storage: Backend) -> bool:
    try:
        return await storage.get(KEYRING_KEY) is not None
    except StorageError:
        return False


async def leader_known(ha: HighAvailability, changed: asyncio.Event, unsealed: Callable[[], bool]) -> None:
    """Wait briefly until a newly unsealed server knows a leader, so that the client's next request succeeds."""
    began = time.monotonic()
    while unsealed():
        waited = time.monotonic() - began
        if waited >= _LEADER_TIMEOUT_S or (waited >= _PEER_TIMEOUT_S and not ha.can_elect()):
            return
        leader = ha.leader()
        if ha.is_leader() or (leader is not None and leader.node_id != ha.node_id):
            return
        changed.clear()
        with contextlib.suppress(TimeoutError):  # No event fires when another server becomes leader, so poll.
            async with asyncio.timeout(POLL_INTERVAL_S):
                await changed.wait()
