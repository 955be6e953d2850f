# SPDX-License-Identifier: Apache-2.0
"""The node's state machine: uninitialised, joining, sealed, standby, active (reference/api.md: Status;
architecture.md: sealed servers)."""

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
from holdfast.core.audit.table import check_format
from holdfast.core.errors import removed, sealed, translate
from holdfast.core.lifecycle import ha_storage, initialize
from holdfast.core.lifecycle.loader import Loader
from holdfast.core.lifecycle.serving import TAKEOVER, ServingState
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.metrics import Metrics
from holdfast.core.paths import Paths
from holdfast.core.seal.config_cache import SealConfigCache
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.core.seal.health import SealHealth
from holdfast.core.seal.shares import check_length, parse_share
from holdfast.core.seal.unseal import POLL, Unsealer, leader_known, open_arriving, open_keyring
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits
from holdfast.remote import client as remote_client
from holdfast.seals.types import Seal, SealConfig, SealError
from holdfast.snapshot.restore import Restorer
from holdfast.storage.types import Backend, Event, StorageError, TakenOver

_TRANSFER = 3.0  # seconds that sealing a leader, and with it an unseal, waits for the handover


class HoldfastCore(ServingState):
    """The state of one server on a storage backend."""

    def __init__(
        self,
        storage: Backend,
        *,
        version: str,
        cluster_name: str,
        api_addr: str,
        logger: logging.Logger,
        paths: Paths,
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
        self._paths = paths
        self._unsealing: asyncio.Task[None] | None = None
        cluster = self.cluster
        self.ha_only = storage.shared and cluster is not None
        self.restorer: Restorer | None = None  # where there are snapshots
        self.version = version
        self.seal_health = SealHealth(storage, self.seals, logger)
        self.metrics = Metrics(self, self.seal_health, self.initialized, version, logger)
        self._cluster_name = cluster_name
        self.api_addr = api_addr
        self._logger = logger
        self.known = SealConfigCache(storage, logger)
        self.opener = Unsealer(storage, self.seals, self.known, logger)
        self._kept_ca: ClusterCa | None = None
        self._one_at_a_time = asyncio.Lock()  # init, unseal, seal and join exclude each other
        self._changed = asyncio.Event()
        self._trouble = ""  # why the state could not be loaded
        self._joiner: Joiner | None = None
        if cluster is not None:
            entered = lambda: self.opener.shares.progress > 0  # noqa: E731
            self._joiner = Joiner(
                cluster, self.seals.kind, self.may_join, self._challenged, self._arrive, entered, logger
            )
        storage.on_replaced(lambda: self._on_event(Event.STATE_REPLACED))
        if self.ha is not None:
            self.ha.set_eligible(False)
            self.ha.subscribe(self._on_event)

    async def start(self) -> None:
        """Learn what is stored; call it once, before the first request. Raises StorageError."""
        await self.known.load()
        expected = self.storage.shared or (self.cluster is not None and self.cluster.has_state())
        if expected and not self.known.stored:  # another server may initialise what they share
            self.known.expect()
        if self.cluster is not None and not self.cluster.has_state():
            remote_client.prepare()
        self._keep_unsealing()

    # -- requests

    def change_limits(self, default: float, longest: float) -> None:
        """Other lease times (seconds) count from now on."""
        self._limits.default, self._limits.longest = default, longest
        if self._unsealed_state is not None:
            self._unsealed_state.mounts.renew_leases()

    def translate(self, error: Exception) -> Exception:
        """The client's view of an error: ApiError or StandbyError; what nobody expected comes back unchanged."""
        if isinstance(error, BarrierError):
            return self._broken(error)
        if isinstance(error, TakenOver) and self._unsealed_state is not None:
            self._logger.error("sealing: %s", error)
            self._close()
        return translate(error)

    def _broken(self, error: BarrierError) -> ApiError:
        if self._unsealed_state is None:  # sealed while the request was under way
            return sealed()
        if self._loader is not None and not self._loader.current():
            return ApiError(503, "the data was replaced by a restore while the request was under way; try again")
        if self._loader is not None and isinstance(error, KeysReplaced):
            self._loader.demand()
            return ApiError(503, "the keys of the cluster were replaced while this server was away; try again")
        self._logger.error("stored data cannot be decrypted: %s", error)
        return ApiError(500, f"stored data cannot be decrypted: {error}")

    # -- state

    def initialized(self) -> bool:
        """Whether there is a cluster's data here, or a join is under way."""
        if self.joining() or self.known.stored:
            return True
        return self.cluster is not None and self.cluster.has_state() and not self._unfinished()

    def _unfinished(self) -> bool:
        """A first server whose init was cut off between forming the cluster and storing its first state."""
        cluster = self.cluster
        if cluster is None or not cluster.has_state() or self._removed:
            return False
        alone = [server.node_id for server in cluster.servers()] == [cluster.node_id]
        return alone and not self.known.stored and not (self._joiner is not None and self._joiner.begun)

    def joining(self) -> str:
        """Between a join and its last share the address whose challenge is held; "" else."""
        challenge = self._joiner.challenge if self._joiner is not None else None
        return challenge.client.address if challenge is not None else ""

    def seal_config(self) -> SealConfig | None:
        """The stored seal configuration, or that of the cluster that is being joined."""
        if self.known.stored or self._joiner is None:
            return self.known.config
        return self._joiner.config

    # -- init

    async def initialize(self, params: dict[str, Any], *, root_token: str = "", dev: bool = False) -> dict[str, Any]:
        """`sys/init`. The keys are returned only when everything is durable; the node is sealed again then."""
        config, recovery = initialize.parse_params(params, self.seals.kind)
        if self._joiner is not None:
            self._joiner.interrupt("this server is being initialised")
        async with self._one_at_a_time:
            await self.known.load()
            if self.initialized():
                raise ApiError(400, "Vault is already initialized")
            if self._unfinished():
                raise await initialize.cut_off(self.storage)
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
            finally:  # whatever became of it
                with contextlib.suppress(StorageError):
                    await self.known.load()
            if recovery is not None:
                with contextlib.suppress(ApiError, SealError):  # it is tried again, and its caller must have the keys
                    await self._open(await self.seals.usable(config.type))
        if self.ha is not None:
            await leader_known(self.ha, self._changed, lambda: self._unsealed_state is not None)
        return answer

    # -- unseal and seal

    def _keep_unsealing(self) -> None:
        """With auto-unseal: as soon as there is something to unseal, and the seal can be used."""

        async def attempt() -> bool:
            if self._unsealed_state is None and self.known.stored and not self._removed:
                async with self._one_at_a_time:
                    if self._unsealed_state is None and (used := await self.opener.by_itself()) is not None:
                        await self._open(used)
            return self._unsealed_state is not None

        if self.seals.wanted is not None and (self._unsealing is None or self._unsealing.done()):
            self._unsealing = asyncio.get_running_loop().create_task(self.opener.keep_trying(attempt))

    async def unseal(self, params: dict[str, Any]) -> None:
        """`sys/unseal`: one share, or `reset`. Raises ApiError 400 for unusable input and wrong shares."""
        reset, migrate = params.get("reset"), bool(params.get("migrate"))
        share = None if reset else parse_share(params)
        if self._joiner is not None:
            self._joiner.interrupt("this server is being unsealed")
        async with self._one_at_a_time:
            if share is None:
                if self._unsealed_state is not None:
                    raise ApiError(400, "vault is unsealed")
                self.opener.shares.reset()
                if self._joiner is not None:
                    self._joiner.drop()
                return
            if self._unsealed_state is not None:
                return
            await self.known.load()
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
            return  # the shares were right; the cluster's data is on its way
        config = self.seal_config()
        if config is None:
            raise ApiError(503, "the cluster's seal configuration has not arrived here yet; try again")
        self.opener.check_migration(self.cluster, migrate)
        used = await self.opener.add(share, config)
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
        """From a usable seal to an unsealed node. Raises ApiError and SealAway; the node stays sealed then."""
        self._trouble = ""
        check_format(self.cluster, self.audit.settings)
        keyring = await open_keyring(self.storage, used)
        state = UnsealedState(
            self.storage,
            self.cluster,
            keyring,
            used,
            self.seals,
            self._paths,
            self.audit,
            logger=self._logger,
            api_addr=self.api_addr if self.ha_only else "",
            limits=self._limits,
            lockouts=self._lockouts,
            ha=self.ha,
            migrate=migrate,
        )
        state.ca, self._kept_ca = self._kept_ca, None
        self._unsealed_state = state
        self._loader = loader = Loader(state, self.ha, self._not_loaded)
        loader.demand()
        loaded = await loader.wait(TAKEOVER)
        if self._unsealed_state is not state:
            raise ApiError(500, f"the stored state cannot be loaded: {self._trouble}") if self._trouble else sealed()
        if not loaded:
            self._close()
            why = loader.trouble or "it did not answer in time; try again"
            raise ApiError(503, f"the storage cannot be read, so the node stays sealed: {why}")
        self._logger.info("unsealed")
        self.opener.trouble = ""
        self.seal_health.start()
        if self.ha is not None:
            self.ha.set_eligible(True)

    def may_join(self) -> bool:
        """Whether this server has neither data nor an init under way."""
        joined = self.cluster is None or self.cluster.has_state()
        if self.ha_only:
            return self._unsealed_state is not None and not (self._removed or joined)
        return not (self._one_at_a_time.locked() or self._removed or self.known.stored or joined)

    async def join(self, params: dict[str, Any]) -> dict[str, Any]:
        """`sys/storage/raft/join`: phase one. A server that has data already asks nobody.

        Raises ApiError 400 or 500 with the address and the reason.
        """
        parsed, cluster, joiner = parse(params), self.cluster, self._joiner
        if cluster is None or joiner is None:
            raise ApiError(500, "raft backend not in use")
        wipe = initialize.wipe(self.storage, "join again")
        if self._removed:
            raise ApiError(400, f"this server has been removed from its cluster: {wipe}")
        if cluster.has_state() and not self._unfinished():
            return {"joined": True}
        await self.known.load()  # storage may be slow: not under the lock, for which a seal would wait
        async with self._one_at_a_time:
            if self._unfinished():
                raise ApiError(400, f"an initialisation of this server was cut off: {wipe}")
            if cluster.has_state() or (self.known.stored and not self.ha_only):
                return {"joined": True}
            if self.ha_only:
                parsed = await ha_storage.with_leader(self._unsealed_state, parsed, stored=self.known.stored)
        # From here on without the lock: whatever is at the address, init, unseal and seal do not wait for it.
        return {"joined": await joiner.join(parsed)}

    async def bootstrap(self) -> None:
        """`sys/storage/raft/bootstrap`: form the Raft cluster of servers whose values are in another storage. Raises ApiError."""
        if self.cluster is None:
            raise ApiError(500, "raft backend not in use")
        async with self._one_at_a_time:
            await ha_storage.bootstrap(self.storage, self._unsealed_state)

    def join_status(self) -> dict[str, Any]:
        """`sys/storage/raft/join-status`: what may be told to anybody of a join that is under way."""
        return self._joiner.status() if self._joiner is not None else NOT_PENDING

    def keep_joining(self, candidates: Sequence[JoinParams]) -> None:
        """From the start of the process on: join one of `candidates` as soon as one can be joined (`retry_join`)."""
        if self._joiner is not None and candidates:
            self._joiner.keep_trying(candidates)

    async def _challenged(self) -> Seal | None:
        """A challenge is here: what answers it at once, None when that waits for shares. Raises SealError."""
        if self.ha_only and self._unsealed_state is not None:
            try:
                return await self._unsealed_state.seal()
            except (StorageError, BarrierError) as error:
                raise SealError(str(error)) from None
        return None if self.seals.wanted is None else await self.seals.usable(self.seals.kind)

    async def _arrive(self, used: Seal) -> None:
        """A join was answered: unseal as soon as the cluster's data is here."""
        self.known.expect()
        while not self.known.stored:  # applied entries are no event, so look now and then
            await asyncio.sleep(POLL)
        await open_arriving(self.storage, self.cluster, lambda: self._unsealed_state is None, lambda: self._open(used))

    def _not_loaded(self, reason: str, replaced: bool) -> None:
        state = self._unsealed_state
        self._trouble = reason
        if replaced:
            self._logger.warning(
                "the stored state has other keys (%s): sealing; %s",
                reason,
                "unseal with the snapshot's keys after a restore, or with the new ones after a rekey"
                if self.seals.wanted is None
                else "what it was sealed with opens it",
            )
            if state is not None:
                self._kept_ca = state.ca  # the restored state holds another cluster's; ours must survive
            self._keep_unsealing()
        else:
            self._logger.error("cannot load the cluster's state, sealing: %s", reason)
        self._close()

    async def seal(self) -> None:
        """`sys/seal`: a leader hands leadership over first. Nothing happens when it is sealed already."""
        async with self._one_at_a_time:
            if self._unsealed_state is None:
                return
            active = self.is_active()
            alone = self.cluster is not None and len(self.cluster.servers()) == 1
            if active and self.ha is not None and not alone:
                try:
                    await self.ha.transfer_leadership(timeout=_TRANSFER)
                except StorageError as error:
                    self._logger.warning("sealing without a handover of leadership: %s", error)
            self._close()

    def stop_joining(self) -> None:
        """Give up a join that is under way; its caller is told."""
        if self._joiner is not None:
            self._joiner.stop()

    async def shutdown(self) -> None:
        """Drop the keys and end background work."""
        self.stop_joining()
        if self._unsealing is not None:
            self._unsealing.cancel()
        self.known.stop()
        self._close()
        await self.seals.close()

    def _close(self) -> None:
        state, self._unsealed_state = self._unsealed_state, None
        loader, self._loader = self._loader, None
        if loader is not None:
            loader.end()
        self.seal_health.stop()
        self.opener.shares.reset()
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
            loader.demand()  # nothing cached from an earlier term may be used
        elif event is Event.LEADER_LOST and loader is not None:
            loader.lost()
        elif event is Event.STATE_REPLACED:
            # Go on with the new keyring, or seal under the new seal configuration.
            self.opener.shares.reset()
            self.known.replaced()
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
