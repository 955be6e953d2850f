# SPDX-License-Identifier: Apache-2.0
"""The server's state machine: uninitialised, joining, sealed, standby or active.

The manual has the details (reference/api.md: Status; develop/architecture.md: sealed servers).
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Sequence
from typing import Any

from holdfast.audit.types import AuditSettings
from holdfast.auth.lockout import LockoutConfig
from holdfast.barrier.key_upgrades import KeysReplaced
from holdfast.barrier.keyring import BarrierError
from holdfast.barrier.memory import Key
from holdfast.cluster.ca import ClusterCa
from holdfast.cluster.failure import NOT_PENDING
from holdfast.cluster.joiner import Joiner
from holdfast.cluster.params import JoinParams, parse
from holdfast.core.audit.devices import Devices
from holdfast.core.errors import removed, sealed, translate
from holdfast.core.lifecycle import ha_storage, initialize
from holdfast.core.lifecycle.loader import Loader
from holdfast.core.lifecycle.serving import LOAD_TIMEOUT_S, ServingState
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.metrics import Metrics
from holdfast.core.paths import Paths
from holdfast.core.request import BaseRoute
from holdfast.core.seal.config_cache import SealConfigCache
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.core.seal.health import SealHealth
from holdfast.core.seal.shares import check_length, parse_share
from holdfast.core.seal.unseal import POLL_INTERVAL_S, Unsealer, leader_known, open_keyring, unseal_after_join
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits
from holdfast.remote import client as remote_client
from holdfast.seals.types import Seal, SealConfig, SealError
from holdfast.snapshot.restore import Restorer
from holdfast.storage.types import Backend, Event, StorageError, TakenOver

# Seconds that sealing a leader waits for the leadership transfer. A concurrent unseal waits too.
_TRANSFER_TIMEOUT_S = 3.0


class HoldfastCore(ServingState):
    """The state of one server, with the operations that change it: init, join, unseal and seal."""

    def __init__(
        self,
        storage: Backend,
        *,
        version: str,
        cluster_name: str,
        api_addr: str,
        logger: logging.Logger,
        paths: Paths,
        routes: Sequence[BaseRoute[Any]],
        seals: ConfiguredSeals | None = None,
        limits: TtlLimits | None = None,
        lockouts: LockoutConfig | None = None,
        audit: AuditSettings | None = None,
    ) -> None:
        super().__init__(storage)
        self.audit = Devices(audit)
        self._limits = limits or TtlLimits()
        self._lockouts = lockouts
        self.seals = seals or ConfiguredSeals()
        self.paths = paths
        self._routes = routes
        self._unsealing: asyncio.Task[None] | None = None
        cluster = self.cluster
        self.ha_only = storage.shared and cluster is not None
        self.restorer: Restorer | None = None  # Set if the storage supports snapshots.
        self.version = version
        self.seal_health = SealHealth(storage, self.seals, logger)
        self.metrics = Metrics(self, self.seal_health, self.initialized, version, logger)
        self._cluster_name = cluster_name
        self.api_addr = api_addr
        self._logger = logger
        self.seal_config_cache = SealConfigCache(storage, logger)
        self.unsealer = Unsealer(storage, self.seals, self.seal_config_cache, logger)
        self._kept_ca: ClusterCa | None = None
        self._one_at_a_time = asyncio.Lock()  # Init, unseal, seal and join are mutually exclusive.
        self._changed = asyncio.Event()
        self._trouble = ""  # Why the stored state could not be loaded.
        self._joiner: Joiner | None = None
        if cluster is not None:
            entered = lambda: self.unsealer.shares.progress > 0  # noqa: E731
            self._joiner = Joiner(
                cluster,
                self.seals.kind,
                self.may_join,
                self._seal_for_challenge,
                self._unseal_after_join,
                entered,
                logger,
            )
        storage.on_replaced(lambda: self._on_event(Event.STATE_REPLACED))
        if self.ha is not None:
            self.ha.set_eligible(False)
            self.ha.subscribe(self._on_event)

    async def start(self) -> None:
        """Read the seal configuration and start auto-unseal, if configured. Call this once, before the first request.

        Raises StorageError.
        """
        await self.seal_config_cache.load()
        expected = self.storage.shared or (self.cluster is not None and self.cluster.has_state())
        if expected and not self.seal_config_cache.stored:  # Another server may initialise the shared storage.
            self.seal_config_cache.expect()
        if self.cluster is not None and not self.cluster.has_state():
            remote_client.prepare()
        self._start_auto_unseal()

    # -- requests

    def change_limits(self, default: float, longest: float) -> None:
        """Set the server's default and maximum lease TTLs, in seconds."""
        self._limits.default, self._limits.longest = default, longest
        if self._unsealed_state is not None:
            self._unsealed_state.mounts.renew_leases()

    def translate(self, error: Exception) -> Exception:
        """Convert an internal error to an ApiError or StandbyError for the client.

        Return an unexpected error unchanged.
        """
        if isinstance(error, BarrierError):
            return self._broken(error)
        if isinstance(error, TakenOver) and self._unsealed_state is not None:
            self._logger.error("sealing: %s", error)
            self._close()
        return translate(error)

    def _broken(self, error: BarrierError) -> ApiError:
        if self._unsealed_state is None:  # The server was sealed during the request.
            return sealed()
        if self._loader is not None and not self._loader.current():
            return ApiError(503, "the data was replaced by a restore while the request was under way; try again")
        if self._loader is not None and isinstance(error, KeysReplaced):
            self._loader.demand()
            return ApiError(
                503, "the keys of the cluster were replaced and this server has not loaded them yet; try again"
            )
        self._logger.error("stored data cannot be decrypted: %s", error)
        return ApiError(500, f"stored data cannot be decrypted: {error}")

    # -- state

    def initialized(self) -> bool:
        """Return whether this server holds a cluster's data or is joining a cluster."""
        if self.joining() or self.seal_config_cache.stored:
            return True
        return self.cluster is not None and self.cluster.has_state() and not self._init_interrupted()

    def _init_interrupted(self) -> bool:
        """Return whether init was interrupted after forming the Raft cluster but before storing the initial state."""
        cluster = self.cluster
        if cluster is None or not cluster.has_state() or self._removed:
            return False
        alone = [server.node_id for server in cluster.servers()] == [cluster.node_id]
        return alone and not self.seal_config_cache.stored and not (self._joiner is not None and self._joiner.begun)

    def joining(self) -> str:
        """Return the API address of the server that a pending join goes through, or "" if there is no such join.

        A join is pending here from the arrival of its challenge until it completes, which may need unseal keys.
        """
        challenge = self._joiner.challenge if self._joiner is not None else None
        return challenge.client.address if challenge is not None else ""

    def seal_config(self) -> SealConfig | None:
        """Return the stored seal configuration, or that of the cluster being joined."""
        if self.seal_config_cache.stored or self._joiner is None:
            return self.seal_config_cache.config
        return self._joiner.config

    # -- init

    async def initialize(self, params: dict[str, Any], *, root_token: str = "", dev: bool = False) -> dict[str, Any]:
        """Initialise the cluster (`sys/init`), and return its keys once everything is stored durably.

        With a Shamir seal the server is still sealed afterwards. With auto-unseal it tries to unseal itself.
        """
        config, recovery = initialize.parse_params(params, self.seals.kind)
        if self._joiner is not None:
            self._joiner.interrupt("this server is being initialised")
        async with self._one_at_a_time:
            await self.seal_config_cache.load()
            if self.initialized():
                raise ApiError(400, "Vault is already initialized")
            if self._init_interrupted():
                raise await initialize.interrupted_init_error(self.storage)
            if self._joiner is not None:
                self._joiner.drop()
            try:
                answer = await initialize.run(
                    self.storage,
                    params,
                    config,
                    recovery,
                    await self.seals.usable(config.type) if recovery is not None else None,
                    self._cluster_name,
                    self._logger,
                    root_token=root_token,
                    dev=dev,
                )
            finally:  # Refresh the cached seal configuration even if init failed.
                with contextlib.suppress(StorageError):
                    await self.seal_config_cache.load()
            if recovery is not None:
                # Auto-unseal retries in the background, and the caller must get the keys in any case.
                with contextlib.suppress(ApiError, SealError):
                    await self._open(await self.seals.usable(config.type))
        if self.ha is not None:
            await leader_known(self.ha, self._changed, lambda: self._unsealed_state is not None)
        return answer

    # -- unseal and seal

    def _start_auto_unseal(self) -> None:
        """Start the auto-unseal task, if a seal is configured.

        It retries until there is data to unseal and the seal is available.
        """

        async def attempt() -> bool:
            if self._unsealed_state is None and self.seal_config_cache.stored and not self._removed:
                async with self._one_at_a_time:
                    if self._unsealed_state is None and (used := await self.unsealer.auto_unseal_seal()) is not None:
                        await self._open(used)
            return self._unsealed_state is not None

        if self.seals.wanted is not None and (self._unsealing is None or self._unsealing.done()):
            self._unsealing = asyncio.get_running_loop().create_task(self.unsealer.keep_trying(attempt))

    async def unseal(self, params: dict[str, Any]) -> None:
        """Submit one unseal key, or reset the attempt (`sys/unseal`).

        Raises ApiError 400 for invalid input or wrong keys.
        """
        reset, migrate = params.get("reset"), bool(params.get("migrate"))
        share = None if reset else parse_share(params)
        if self._joiner is not None:
            self._joiner.interrupt("this server is being unsealed")
        async with self._one_at_a_time:
            if share is None:
                if self._unsealed_state is not None:
                    raise ApiError(400, "vault is unsealed")
                self.unsealer.shares.reset()
                if self._joiner is not None:
                    self._joiner.drop()
                return
            if self._unsealed_state is not None:
                return
            await self.seal_config_cache.load()
            await self._add_share(share, migrate)
        if self.ha is not None:
            await leader_known(self.ha, self._changed, lambda: self._unsealed_state is not None)

    async def _add_share(self, share: Key, migrate: bool) -> None:
        if not self.initialized():
            raise ApiError(400, "Vault is not initialized")
        check_length(share)
        if self._removed:
            raise removed()
        if self._joiner is not None and self._joiner.arriving:
            return  # The unseal keys were correct, and the cluster's data is still arriving.
        config = self.seal_config()
        if config is None:
            raise ApiError(
                503, "the cluster's seal configuration has not been replicated to this server yet; try again"
            )
        self.unsealer.check_migration(migrate)
        used = await self.unsealer.add(share, config)
        if used is None:
            return
        if self._joiner is not None and self._joiner.challenge is not None:
            try:
                await self._joiner.answer(used)
            except SealError as error:
                raise ApiError(400, f"error decrypting challenge: {error}") from None
        else:
            await self._open(used, migrate=migrate)

    async def _open(self, used: Seal, *, migrate: bool = False) -> None:
        """Unseal the server with the seal `used`.

        Raises ApiError or SealUnavailable, and the server then stays sealed.
        """
        self._trouble = ""
        keyring = await open_keyring(self.storage, used)
        state = UnsealedState(
            self.storage,
            self.cluster,
            keyring,
            used,
            self.seals,
            self.paths,
            self.audit,
            logger=self._logger,
            api_addr=self.api_addr if self.ha_only else "",
            routes=self._routes,
            limits=self._limits,
            lockouts=self._lockouts,
            ha=self.ha,
            migrate=migrate,
        )
        state.ca, self._kept_ca = self._kept_ca, None
        self._unsealed_state = state
        self._loader = loader = Loader(state, self.ha, self._on_load_failed)
        loader.demand()
        loaded = await loader.wait(LOAD_TIMEOUT_S)
        if self._unsealed_state is not state:
            raise ApiError(500, f"the stored state cannot be loaded: {self._trouble}") if self._trouble else sealed()
        if not loaded:
            self._close()
            why = loader.trouble or "it did not respond in time; try again"
            raise ApiError(503, f"the storage cannot be read, so the node stays sealed: {why}")
        self._logger.info("unsealed")
        self.unsealer.trouble = ""
        self.seal_health.start()
        if self.ha is not None:
            self.ha.set_eligible(True)

    def may_join(self) -> bool:
        """Return whether this server is free to join a cluster.

        It must have no Raft state and must not have been removed. If Raft is only the `ha_storage`, it must be
        unsealed. Otherwise it must have no data and no init in progress.
        """
        joined = self.cluster is None or self.cluster.has_state()
        if self.ha_only:
            return self._unsealed_state is not None and not (self._removed or joined)
        return not (self._one_at_a_time.locked() or self._removed or self.seal_config_cache.stored or joined)

    async def join(self, params: dict[str, Any]) -> dict[str, Any]:
        """Start to join a cluster (`sys/storage/raft/join`). A server that is already a member returns success at once.

        Raises ApiError 400 or 500 with the leader's address and the reason.
        """
        parsed, cluster, joiner = parse(params), self.cluster, self._joiner
        if cluster is None or joiner is None:
            raise ApiError(500, "raft backend not in use")
        wipe = initialize.wipe(self.storage, "join again")
        if self._removed:
            raise ApiError(400, f"this server has been removed from its cluster: {wipe}")
        if cluster.has_state() and not self._init_interrupted():
            return {"joined": True}
        # Storage may be slow, so read it outside the lock, which a seal request would wait for.
        await self.seal_config_cache.load()
        async with self._one_at_a_time:
            if self._init_interrupted():
                raise ApiError(400, f"an earlier initialisation of this server was interrupted: {wipe}")
            if cluster.has_state() or (self.seal_config_cache.stored and not self.ha_only):
                return {"joined": True}
            if self.ha_only:
                parsed = await ha_storage.with_leader(
                    self._unsealed_state, parsed, stored=self.seal_config_cache.stored
                )
        # Contact the leader outside the lock, so that a slow peer cannot block init, unseal or seal.
        return {"joined": await joiner.join(parsed)}

    async def bootstrap(self) -> None:
        """Form a Raft cluster for servers that use Raft only as `ha_storage` (`sys/storage/raft/bootstrap`).

        Raises ApiError.
        """
        if self.cluster is None:
            raise ApiError(500, "raft backend not in use")
        async with self._one_at_a_time:
            await ha_storage.bootstrap(self.storage, self._unsealed_state)

    def join_status(self) -> dict[str, Any]:
        """Return the progress of a pending join, for `sys/storage/raft/join-status`.

        The result is safe to show without a token.
        """
        return self._joiner.status() if self._joiner is not None else NOT_PENDING

    def keep_joining(self, candidates: Sequence[JoinParams]) -> None:
        """Keep trying in the background to join one of `candidates` (`retry_join`).

        Call this when the process starts.
        """
        if self._joiner is not None and candidates:
            self._joiner.keep_trying(candidates)

    async def _seal_for_challenge(self) -> Seal | None:
        """Return the seal that can decrypt a join challenge now, or None if unseal keys are needed first.

        Raises SealError.
        """
        if self.ha_only and self._unsealed_state is not None:
            try:
                return await self._unsealed_state.seal()
            except (StorageError, BarrierError) as error:
                raise SealError(str(error)) from None
        return None if self.seals.wanted is None else await self.seals.usable(self.seals.kind)

    async def _unseal_after_join(self, used: Seal) -> None:
        """Wait for the cluster's data after a successful join, and then unseal."""
        self.seal_config_cache.expect()
        while not self.seal_config_cache.stored:  # Applying log entries fires no event, so poll.
            await asyncio.sleep(POLL_INTERVAL_S)
        await unseal_after_join(
            self.storage, self.cluster, lambda: self._unsealed_state is None, lambda: self._open(used)
        )

    def _on_load_failed(self, reason: str, replaced: bool) -> None:
        state = self._unsealed_state
        self._trouble = reason
        if replaced:
            self._logger.warning(
                "the stored state is encrypted with different keys (%s): sealing; %s",
                reason,
                "unseal with the snapshot's keys after a restore, or with the new ones after a rekey"
                if self.seals.wanted is None
                else "auto-unseal needs the seal that the new state was sealed with",
            )
            if state is not None:
                self._kept_ca = state.ca  # The restored state holds another cluster's CA, so keep ours.
            self._start_auto_unseal()
        else:
            self._logger.error("cannot load the cluster's state, sealing: %s", reason)
        self._close()

    async def seal(self) -> None:
        """Seal the server (`sys/seal`), unless it is already sealed. A leader first transfers its leadership."""
        async with self._one_at_a_time:
            if self._unsealed_state is None:
                return
            if self._unsealing is not None:  # It may be waiting to retry, and would unseal the server again.
                self._unsealing.cancel()
                self._unsealing, self.unsealer.trouble = None, ""
            active = self.is_active()
            alone = self.cluster is not None and len(self.cluster.servers()) == 1
            if active and self.ha is not None and not alone:
                try:
                    await self.ha.transfer_leadership(timeout=_TRANSFER_TIMEOUT_S)
                except StorageError as error:
                    self._logger.warning("sealing without a handover of leadership: %s", error)
            self._close()

    def stop_joining(self) -> None:
        """Abort a join in progress, and notify the request that started it."""
        if self._joiner is not None:
            self._joiner.stop()

    async def shutdown(self) -> None:
        """Drop the keys from memory and stop all background tasks."""
        self.stop_joining()
        if self._unsealing is not None:
            self._unsealing.cancel()
        self.seal_config_cache.stop()
        self._close()
        await self.seals.close()

    def _close(self) -> None:
        state, self._unsealed_state = self._unsealed_state, None
        loader, self._loader = self._loader, None
        if loader is not None:
            loader.end()
        self.seal_health.stop()
        self.unsealer.shares.reset()
        if self.ha is not None:
            self.ha.set_eligible(False)
        if state is not None:
            state.close()
            self._logger.info("sealed")
        self._changed.set()

    # -- events

    def _on_event(self, event: Event) -> None:
        loader = self._loader
        if event is Event.LEADER_GAINED and loader is not None:
            loader.demand()  # Nothing cached in an earlier term may be used.
        elif event is Event.LEADER_LOST and loader is not None:
            loader.lost()
        elif event is Event.STATE_REPLACED:
            # Continue with the new keyring if possible. Otherwise seal, and report the new seal configuration.
            self.unsealer.shares.reset()
            self.seal_config_cache.replaced()
            if loader is not None:
                loader.demand(replaced=True)
        elif event is Event.REMOVED:
            self._removed = True
            if loader is not None:
                loader.lost()
            if self.ha is not None:
                self.ha.set_eligible(False)
            self._logger.warning("this server has been removed from its cluster")
        self._changed.set()
