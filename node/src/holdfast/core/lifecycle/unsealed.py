# SPDX-License-Identifier: Apache-2.0
"""The state that exists only while the server is unsealed. Sealing the server discards it."""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from holdfast.auth.lockout import LockoutConfig
from holdfast.auth.token.batch import BatchTokens
from holdfast.auth.token.paths import TokenPaths
from holdfast.auth.token.records import ROLE_PREFIX, SALT_KEY
from holdfast.auth.token.signed import SIGNING_KEY
from holdfast.auth.token.store import TokenStore
from holdfast.barrier.barrier import Barrier, BarrierSealed
from holdfast.barrier.key_upgrades import KeysReplaced, follow
from holdfast.barrier.keyring import Keyring
from holdfast.barrier.memory import Key
from holdfast.cluster.ca import RAFT_TLS_KEY, CertificateError, ClusterCa
from holdfast.cluster.challenger import Challenger
from holdfast.cluster.rotation import CaRotation
from holdfast.core.audit.devices import Devices
from holdfast.core.audit.table import AuditTable
from holdfast.core.lifecycle.autopilot_config import AUTOPILOT_KEY, autopilot_config
from holdfast.core.lifecycle.leader_record import announce
from holdfast.core.lifecycle.old_data import OldData
from holdfast.core.login.issuer import TokenIssuer
from holdfast.core.login.lockout import LockedUsers
from holdfast.core.mounts.entry import MountEntry, read_tables
from holdfast.core.mounts.moves import MountMoves
from holdfast.core.mounts.table import Mount, MountTable
from holdfast.core.mounts.upgrades import MountUpgrades
from holdfast.core.paths import Paths
from holdfast.core.policy.access import Access
from holdfast.core.policy.store import PolicyStore
from holdfast.core.request import BaseRoute
from holdfast.core.seal import rekey_response
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.core.seal.generate_root import RootGeneration
from holdfast.core.seal.key_holders import KeyHolders
from holdfast.core.seal.migration import SealMigration
from holdfast.core.seal.rekey import Rekey
from holdfast.core.seal.rotation import KeyRotation
from holdfast.core.wrapping import Wrapping
from holdfast.identity import records as identity
from holdfast.identity.paths import IdentityPaths
from holdfast.identity.store import IdentityStore
from holdfast.logical.ttl import TtlLimits
from holdfast.seals.registry import SHAMIR, seal_of_shares
from holdfast.seals.types import (
    SEAL_CONFIG_KEY,
    SEAL_KEY_KEY,
    UNSEAL_KEYS_KEY,
    Seal,
    SealConfig,
    SealError,
    open_root_key,
)
from holdfast.storage.types import (
    ABSENT,
    AutopilotConfig,
    HighAvailability,
    Item,
    PreconditionFailed,
    RaftMembership,
    Storage,
    StorageError,
    Version,
)

CLUSTER_INFO_KEY = "core/cluster/local/info"
_RETRY_DELAY_S = 10.0  # Seconds before a background task is retried after a storage error.
_BACKGROUND_WAIT_S = 5.0  # Seconds that a request waits for the background task that it has started.
_PERIODIC_INTERVAL_S = 300.0  # Seconds between runs of the mounts' periodic work.


@dataclass(frozen=True, slots=True)
class CachedState:
    """The part of the stored state that is cached in memory.

    `UnsealedState.read` builds it, and `UnsealedState.adopt` applies it.
    """

    keyring: Keyring | None = field(repr=False)  # None after `adopt`, which hands it to the barrier.
    keyring_version: Version
    before: Version  # The version of the keyring that was open when the read began.
    changes: int  # The mount table's change count when the read began.
    salt: Key | None = field(repr=False)
    signing_key: Key | None = field(repr=False)
    unseal_key: Key | None = field(repr=False)  # None with auto-unseal, and after `adopt`.
    mounts: list[MountEntry]
    auth: list[MountEntry]
    name: str
    cluster_id: str
    ca: ClusterCa | None  # The CA in storage.
    ca_version: Version
    autopilot: AutopilotConfig


class UnsealedState:
    """The open barrier and the components built on it. `used` is the seal with which the server was unsealed.

    It starts empty. No request is served until the result of `read` is passed to `adopt` (core/lifecycle/loader.py).
    """

    def __init__(
        self,
        storage: Storage,
        cluster: RaftMembership | None,
        keyring: Keyring,
        used: Seal,
        seals: ConfiguredSeals,
        paths: Paths,
        devices: Devices,
        *,
        logger: logging.Logger,
        routes: Sequence[BaseRoute[Any]],
        api_addr: str = "",
        limits: TtlLimits | None = None,
        lockouts: LockoutConfig | None = None,
        ha: HighAvailability | None = None,
        migrate: bool = False,
    ) -> None:
        """Create the components, without reading the storage.

        - `api_addr`: the address that this server publishes in shared storage when it becomes leader, or "".
        - `migrate`: whether operators have authorised a seal migration.
        """
        self._storage = storage
        self._cluster = cluster
        self._used: Seal | None = used
        self._followed = ABSENT  # The keyring's version when `_used` was last refreshed.
        self._seals = seals
        self._keyring: Keyring | None = keyring  # Held only while the barrier is closed, to open the stored keyring.
        self._logger = logger
        self._api_addr = api_addr
        self.ca: ClusterCa | None = None
        self.name = self.cluster_id = ""
        self._contents: CachedState | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self.barrier = Barrier(storage)
        self.policies = PolicyStore(self.barrier, paths)
        built_in = {"auth/token/": self._token_paths, "identity/": self._identity_paths}
        self.mounts = MountTable(self.barrier, self._retire, limits or TtlLimits(), self._interrupted, built_in)
        self.tokens = TokenStore(self.barrier, self.mounts, BatchTokens(self.barrier))
        self.identities = IdentityStore(self.barrier.view(identity.PREFIX), self.tokens.salted, self._is_case_sensitive)
        self.access = Access(self.policies, self.identities, paths)
        self.moves = MountMoves(self.barrier, self.mounts, self.tokens.revocations.revoke_below, self._interrupted)
        self.upgrades = MountUpgrades(self.barrier, self.mounts, logger)
        locked = LockedUsers(self.barrier, lockouts or LockoutConfig())
        self.logins = TokenIssuer(self.mounts, self.tokens, locked, self.identities)
        self.wrapping = Wrapping(self.barrier, self.tokens, self.mounts)
        self.audit = AuditTable(self.barrier, self.mounts, devices, lambda: ha is None or ha.is_leader())
        self.data_keys = KeyRotation(storage, self.barrier, cluster, logger)
        self.keyholders = KeyHolders(storage, self.seal)
        self.root_generation = RootGeneration(self.keyholders, self.tokens)
        self.rekey = Rekey(storage, self.keyholders, self.data_keys, self.barrier, self.seal)
        self.recovery_rekey = Rekey(storage, self.keyholders, self.data_keys, self.barrier, self.seal, recovery=True)
        self._seal_change = SealMigration(storage, self.barrier, self.data_keys, seals, cluster, logger, agreed=migrate)
        self._old_data = OldData(self.barrier, cluster, self.policies, self.mounts, routes, paths, logger)
        self.challenger: Challenger | None = None
        self.rotation: CaRotation | None = None
        if cluster is not None and ha is not None:
            self.challenger = Challenger(cluster, self.seal_config, self.seal, lambda: self.ca)
            self.rotation = CaRotation(
                cluster, lambda: self.ca, self._read_ca, self._replace_ca, ha.transfer_leadership
            )

    async def _retire(self, entry: MountEntry) -> None:
        """Revoke the login and wrapping tokens that a disabled mount issued, and end its lockouts and memberships."""
        await self.tokens.revocations.revoke_issued_by(entry.prefix, entry.accessor)
        await self.logins.locked.retire(entry)
        if entry.table == "auth":
            await self.identities.retire(entry.accessor)

    def _token_paths(self, mount: Mount) -> TokenPaths:
        return TokenPaths(
            self.barrier.view(ROLE_PREFIX),
            mount.limits,
            self.tokens,
            self.policies.get,
            self.logins.renewal,
            self.identities,
            mount.entry.accessor,
        )

    def _is_case_sensitive(self, accessor: str) -> bool:
        mount = self.mounts.by_accessor(accessor)
        return mount is not None and mount.entry.is_case_sensitive

    def _identity_paths(self, _: Mount) -> IdentityPaths:
        def auth_mount(accessor: str) -> tuple[str, str, bool] | None:
            found = self.mounts.by_accessor(accessor)
            if found is None or found.entry.table != "auth":
                return None
            return found.entry.prefix, found.entry.type, found.entry.local

        return IdentityPaths(self.identities, auth_mount)

    async def _tend(self) -> None:
        await asyncio.sleep(_RETRY_DELAY_S)  # Let a new leader do its more urgent work first.
        while True:
            await self.mounts.periodic()
            await self.moves.periodic()
            await self.logins.periodic()
            await rekey_response.remove_expired(self._storage)
            await asyncio.sleep(_PERIODIC_INTERVAL_S)

    def _interrupted(self) -> None:
        self._spawn(self._finish_later)

    async def _finish_later(self) -> None:
        """Wait briefly, and then finish disabling or moving the mounts whose requests were interrupted."""
        await asyncio.sleep(_RETRY_DELAY_S)
        await self.moves.finish()
        await self.mounts.finish()

    async def in_background(self, job: Callable[[], Awaitable[None]]) -> None:
        """Run `job` as a background task of the leader, and wait a few seconds at most for its end."""
        await asyncio.wait([self._spawn(job)], timeout=_BACKGROUND_WAIT_S)

    async def seal_config(self) -> SealConfig | None:
        """Return the stored seal configuration, or None."""
        item = await self._storage.get(SEAL_CONFIG_KEY)
        return None if item is None else SealConfig.from_bytes(item.value)

    async def seal(self) -> Seal:
        """Return the cluster's current seal, which may have changed since the unseal.

        Raises SealError if this server cannot use it.
        """
        used, config = self._used, await self.seal_config()
        if used is None:
            raise BarrierSealed
        if config is not None and config.type != SHAMIR:
            return await self._seals.usable(config.type)
        key = await self.barrier.secret(SEAL_KEY_KEY)
        seal = used if key is None else seal_of_shares(key)
        if self._used is used:
            self._used = seal
        return seal

    async def follow(self) -> None:
        """Load the new keyring and unseal key, if a key rotation or a rekey has changed them.

        Raises BarrierError and StorageError.
        """
        await self.barrier.follow()
        if self._followed != self.barrier.opened:
            version = self.barrier.opened
            with contextlib.suppress(SealError):
                await self.seal()  # Remembers the current unseal key for `_stored_keyring`.
            self._followed = version

    async def _stored_keyring(self) -> tuple[Keyring, Version]:
        """Open the stored keyring with the keys in memory, or else with the seal.

        Raises KeysReplaced and StorageError.
        """
        known = self._keyring or self.barrier.keyring
        try:
            return await follow(self._storage, known)
        except KeysReplaced as error:
            try:
                config, item = await self.seal_config(), await self._storage.get(UNSEAL_KEYS_KEY)
                seal = self._used if config is None or config.type == SHAMIR else await self._seals.usable(config.type)
                if seal is None or item is None:
                    raise
                root_key = await open_root_key(seal, item.value)
            except SealError:
                raise error from None
        return await follow(self._storage, known.rooted(root_key))

    async def read(self) -> CachedState:
        """Read the stored data that an unsealed server caches, such as the keyring and the mount tables, for `adopt`.

        The only side effect is that the audit table is loaded.

        Raises BarrierError if the known keys cannot open the keyring, ApiError 500 for an unknown format, and
        StorageError.
        """
        changes, before = self.mounts.changes, self.barrier.opened
        keyring, keyring_version = await self._stored_keyring()
        barrier = Barrier(self._storage)
        barrier.open(keyring, keyring_version)
        salt = await barrier.secret(SALT_KEY)
        signing_key = await barrier.secret(SIGNING_KEY)
        unseal_key = await barrier.secret(SEAL_KEY_KEY)
        mounts, auth = await read_tables(barrier)
        info = await barrier.get(CLUSTER_INFO_KEY)
        about = json.loads(info.value) if info else {}
        ca = await barrier.get(RAFT_TLS_KEY)
        autopilot = autopilot_config(await barrier.get(AUTOPILOT_KEY))
        # Do this last, so that it and `adopt` agree on whether this server is the leader.
        await self.audit.load(barrier)
        return CachedState(
            barrier.keyring,
            barrier.opened,
            before,
            changes,
            salt,
            signing_key,
            unseal_key,
            mounts,
            auth,
            str(about.get("name", "")),
            str(about.get("id", "")),
            _ca_of(ca),
            ca.version if ca else ABSENT,
            autopilot,
        )

    async def claim(self) -> None:
        """Make this server the only writer of a storage that is a database.

        A new leader must do this before it reads anything. Raises StorageError.
        """
        if not self._storage.steady:
            await self._storage.read_barrier()

    def adopt(self, contents: CachedState, *, went_on: bool) -> bool:
        """Replace the in-memory keyring, mount tables and caches with the `contents` that `read` returned.

        Return False if they are already stale, and the caller must then read again. `went_on` is True if no other
        server has been the leader since the last load.
        """
        now, keyring = self.barrier.opened, contents.keyring
        if (contents.changes, contents.before) != (self.mounts.changes, now) or keyring is None:
            return False
        self._contents, self._keyring = replace(contents, keyring=None, unseal_key=None), None
        if contents.unseal_key is not None:
            self._used = seal_of_shares(contents.unseal_key)
        # Otherwise the barrier's count of key uses is more accurate than the stored one.
        if not went_on or contents.keyring_version != now:
            self.barrier.open(keyring, contents.keyring_version)
        self.policies.forget()
        self.identities.forget()
        self.tokens.forget(contents.salt, contents.signing_key)
        self.mounts.adopt(contents.mounts, contents.auth)
        self.name, self.cluster_id = contents.name, contents.cluster_id
        self.ca = self._trusted(contents.ca)
        return True

    def suspend(self) -> None:
        """Close the barrier after the stored state was replaced, so that the old keys are no longer used."""
        self.stop()
        self.data_keys.went_back()
        with contextlib.suppress(BarrierSealed):  # Already closed by an earlier replacement.
            self._keyring = self.barrier.keyring
        self.barrier.close()

    def _trusted(self, stored: ClusterCa | None) -> ClusterCa | None:
        """Return the cluster port's CA that the cluster trusts: the `stored` one, the one in memory, or None.

        After a forced snapshot restore, the stored CA may belong to another cluster.
        """
        trusted = self._cluster.ca_pem() if self._cluster is not None else ""
        known = (candidate for candidate in (stored, self.ca) if candidate is not None)
        return next((candidate for candidate in known if candidate.trusted_by(trusted)), None) if trusted else None

    def start(self) -> None:
        """Start the leader's background tasks.

        They include autopilot, key and CA rotation, token expiry and unfinished changes to mounts.
        """
        self.stop()
        contents = self._contents
        if contents is None:
            return
        # Start this first: it reserves the key uses that the other tasks' writes consume.
        self._spawn(self.data_keys.run)
        if self._cluster is not None:
            self._cluster.set_autopilot(contents.autopilot)
            if self.rotation is not None:
                self._spawn(self.rotation.run)
            if self._api_addr:
                self._spawn(partial(announce, self.barrier, self._cluster.node_id, self._api_addr))
        self._spawn(self._old_data.update)
        self._spawn(self._seal_change.run)
        self._spawn(self.tokens.revocations.sweep)
        self._spawn(self._check_policies)
        self._spawn(self.mounts.finish)
        self._spawn(self.moves.finish)
        self._spawn(self.upgrades.finish)
        self._spawn(self._tend)
        if self.ca is not None and self.ca != contents.ca:
            self._spawn(partial(self._store_ca, self.ca, contents.ca_version))

    @property
    def stored_ca(self) -> ClusterCa | None:
        """Return the CA in storage, regardless of whether this server's cluster trusts it."""
        return self._contents.ca if self._contents is not None else None

    async def _check_policies(self) -> None:
        """Log unreadable policies now, instead of when one of their tokens is first denied."""
        await self.policies.unreadable(pause=3.0)

    async def _read_ca(self) -> None:
        item = await self.barrier.get(RAFT_TLS_KEY)
        self.ca = self._trusted(_ca_of(item))

    async def _replace_ca(self, ca: ClusterCa) -> None:
        item = await self.barrier.get(RAFT_TLS_KEY)
        await self._store_ca(ca, item.version if item else ABSENT)
        self.ca = ca

    async def _store_ca(self, ca: ClusterCa, before: Version) -> None:
        await self.barrier.transaction({RAFT_TLS_KEY: before}, {RAFT_TLS_KEY: ca.to_bytes()})

    def _spawn(self, job: Callable[[], Awaitable[None]]) -> asyncio.Task[None]:
        async def run() -> None:
            told = ""
            while True:
                try:
                    return await job()
                except PreconditionFailed as error:  # Another writer has already done the work.
                    self._logger.warning("background work stopped: %s", error)
                    return
                # For example, a full disk. If leadership is lost, `stop` cancels this task.
                except StorageError as error:
                    if str(error) != told:
                        told = str(error)
                        self._logger.warning("background work is interrupted and tried again: %s", error)
                await asyncio.sleep(_RETRY_DELAY_S)

        task = asyncio.get_running_loop().create_task(run())
        self._tasks.add(task)
        task.add_done_callback(self._finished)
        return task

    def _finished(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            self._logger.error("background work failed: %s", type(error).__name__)

    def stop(self) -> None:
        """Cancel the leader's background tasks, pending logins, and any rekey or root generation in progress."""
        for attempts in (self.root_generation, self.rekey, self.recovery_rekey):
            attempts.forget()
        self.logins.stop()
        for task in list(self._tasks):
            task.cancel()
        self._tasks.clear()

    def close(self) -> None:
        """Stop all tasks and drop the keys from memory."""
        self.stop()
        self.audit.close()
        self.barrier.close()
        self.policies.forget()
        self.identities.forget()
        self.tokens.forget()
        # A remaining reference to this object must not keep any key alive.
        self._contents = self._used = self._keyring = None


def _ca_of(item: Item | None) -> ClusterCa | None:
    """Parse the stored CA. Return None if it is missing or has an unknown format."""
    try:
        return ClusterCa.from_bytes(item.value) if item else None
    except CertificateError:
        return None
