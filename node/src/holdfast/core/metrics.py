# SPDX-License-Identifier: Apache-2.0
"""Metrics about the server's state: seal, leadership, Raft, tokens and snapshots.

They are collected at scrape time, without contacting other servers.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import math
import socket
import time
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from itertools import chain
from typing import Any, Protocol, runtime_checkable

from cryptography import x509

from holdfast.auth.cert.paths import Cert
from holdfast.auth.token.records import ID_PREFIX
from holdfast.barrier.keyring import BarrierError
from holdfast.core.lifecycle.serving import ServingState
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.seal.health import SealHealth
from holdfast.identity import records as identity
from holdfast.logical.response import ApiError
from holdfast.storage.types import AutopilotState, Event, RaftMembership, StorageError, Verification
from holdfast.telemetry.metrics import Family, Kind, Labels, Tally, Telemetry, add, gauge
from holdfast.telemetry.metrics_formats import Scrape

# Holds {"time": Unix time} for the last snapshot that a client downloaded completely.
LAST_SNAPSHOT_KEY = "sys/metrics/snapshot"
_WRITE_TIMEOUT_S = 2.0  # Seconds that a finished download waits for that record to be written.
# Seconds that a scrape waits for the token count. If counting takes longer, a later scrape reports it.
_COUNT_TIMEOUT_S = 0.5
_COUNTED = {
    "vault.token.count": ("tokens", ID_PREFIX),
    "vault.identity.entity.count": ("entities", identity.PREFIX + identity.record_key("entity")),
}


@runtime_checkable
class _InMemory(Protocol):
    """A storage backend that can report its size."""

    def figures(self) -> dict[str, Any]: ...


class Metrics:
    """The metrics of one server.

    `sources` holds callbacks, called with the cluster name, that add metrics from higher layers.
    """

    def __init__(
        self,
        core: ServingState,
        seal_health: SealHealth,
        initialized: Callable[[], bool],
        version: str,
        logger: logging.Logger,
    ) -> None:
        self._seal_health = seal_health
        self._initialized = initialized
        self._version = version
        self.settings = Telemetry()
        self.sources: list[Callable[[str], Iterable[Family]]] = []
        self.one_at_a_time = asyncio.Lock()  # Serialises scrapes, because each may use megabytes of memory.
        self._core = core
        self._logger = logger
        self._gained, self._lost = Tally(), Tally()
        self._repairs = Tally()
        self._since: float | None = None  # When this server became the leader.
        self._counts: dict[str, int] = {}
        self._counted = -math.inf
        self._counting: asyncio.Task[None] | None = None
        if core.ha is not None:
            core.ha.subscribe(self._on_event)

    def _on_event(self, event: Event) -> None:
        now = time.perf_counter()
        if event is Event.LEADER_GAINED:
            self._since = now
            add((self._gained,), now)
        elif event is Event.LEADER_LOST and self._since is not None:
            add((self._lost,), now, (now - self._since) * 1000)
            self._since = None
        if event is not Event.CONFIGURATION:
            self._counts, self._counted = {}, -math.inf

    async def snapshot_saved(self, taken: float) -> None:
        """Record that a client has completely downloaded the snapshot that was taken at the time `taken`.

        The record is stored, so every server can report it, even after a restart. Failures are only logged: the
        snapshot is valid without the record, and is needed most when the storage cannot be written.
        """
        try:
            async with asyncio.timeout(_WRITE_TIMEOUT_S):
                record = json.dumps({"time": int(taken)}).encode()
                await self._core.unsealed().barrier.transaction({}, {LAST_SNAPSHOT_KEY: record})
        except (ApiError, BarrierError, StorageError, TimeoutError) as error:
            reason = str(error) or "the storage did not respond in time"
            self._logger.warning("a snapshot was saved, but metrics may not show it: %s", reason)

    async def scrape(self) -> Scrape:
        """Collect all metrics. A sealed server reports only the facts that `sys/health` shows without a token."""
        core, settings = self._core, self.settings
        stored = [] if core.unsealed_state is None else [family async for family in self._stored(core.unsealed_state)]
        opened = core.unsealed_state
        if opened is None:
            return Scrape(list(self._health("")), settings.metrics_prefix, {}, process=False)
        own = [*self._health(opened.name), *self._seal(), *self._leadership(), *self._storage(opened.name), *stored]
        labels = {"host": socket.gethostname()} if settings.enable_hostname_label else {}
        families = chain(own, *(source(opened.name) for source in self.sources))
        return Scrape(families, settings.metrics_prefix, labels, process=True)

    def _health(self, cluster: str) -> Iterator[Family]:
        core = self._core
        yield gauge("vault.core.unsealed", "1 when this server is unsealed.", not core.sealed(), cluster=cluster)
        yield gauge("vault.core.active", "1 when this server is the active node.", core.is_active(), cluster=cluster)
        yield gauge("holdfast.initialized", "1 when this server is initialised.", self._initialized())
        yield gauge("holdfast.build_info", "The version of this server.", 1, version=self._version)

    def _seal(self) -> Iterator[Family]:
        seconds = self._seal_health.failing_for
        text = "Milliseconds since the auto-unseal seal began to fail its health check, or 0."
        yield gauge("vault.seal.unreachable.time", text, 0 if seconds is None else math.ceil(1000 * seconds))

    def _leadership(self) -> Iterator[Family]:
        core = self._core
        known = core.ha is None or (core.ha.leader() is not None and not core.removed())
        yield gauge("holdfast.leader_known", "1 when this server knows the leader.", known)
        if core.ha is not None:
            text = "Milliseconds that this server had been the leader when it lost leadership."
            yield Family("vault.core.leadership_lost", Kind.SUMMARY, text, [({}, self._lost)])
        if core.cluster is not None:
            text = "How often this server has become the leader."
            yield Family("vault.raft.state.leader", Kind.COUNTER, text, [({}, self._gained)])

    def _storage(self, cluster: str) -> Iterator[Family]:
        core, storage, raft = self._core, self._core.storage, self._core.cluster
        if raft is not None and core.ha is not None and raft.has_state():
            yield from _raft(raft, core.ha.term, cluster)
            yield from self._verification(raft.verification())
            if (state := raft.autopilot_state()) is not None:
                led = time.perf_counter() - (self._since or time.perf_counter())
                yield from _autopilot(state, raft.applied_index, led)
        if isinstance(storage, _InMemory) and (size := storage.figures()):
            yield gauge("holdfast.storage.keys", "Number of stored keys.", size["keys"])
            yield gauge("holdfast.storage.size_bytes", "Size of keys and values, all in memory.", size["state_bytes"])
        if storage.snapshots is not None:
            with contextlib.suppress(OSError, StorageError):
                text = "Free bytes on the data disk, minus the reserve."
                yield gauge("holdfast.storage.free_bytes", text, max(storage.snapshots.spare(), 0))

    def _verification(self, verification: Verification) -> Iterator[Family]:
        text = "Files that the last check found damaged and could not repair."
        yield gauge("holdfast.storage.damaged_files", text, verification.damaged_files)
        while self._repairs.count < verification.repairs:
            add((self._repairs,), time.perf_counter())
        text = "How often this server has repaired its damaged files."
        yield Family("holdfast.storage.repairs_total", Kind.COUNTER, text, [({}, self._repairs)])

    async def _stored(self, opened: UnsealedState) -> AsyncIterator[Family]:
        """Yield the metrics that require a storage read, skipping any that cannot be read now."""
        if self._core.storage.snapshots is not None:
            with contextlib.suppress(BarrierError, StorageError, ValueError, LookupError, TypeError):
                item = await opened.barrier.get(LAST_SNAPSHOT_KEY)
                taken = float(json.loads(item.value)["time"]) if item else 0
                text = "Unix time of the last snapshot that a client downloaded completely, or 0."
                yield gauge("holdfast.snapshot.saved_timestamp_seconds", text, taken)
        if self._core.is_active() and (next_updates := await _crl_next_updates(opened)):
            text = "Unix time from which a CRL for certificate logins is out of date, or 0 if that is unknown."
            yield Family("holdfast.login_crl.next_update_timestamp_seconds", Kind.GAUGE, text, next_updates)
        period = self.settings.usage_gauge_period
        if period and self._core.is_active():
            if time.monotonic() - self._counted >= period and (self._counting is None or self._counting.done()):
                self._counted = time.monotonic()
                self._counting = asyncio.create_task(self._count())
                await asyncio.wait([self._counting], timeout=_COUNT_TIMEOUT_S)
            for name, count in self._counts.items():
                text = f"Number of stored {_COUNTED[name][0]}."
                yield gauge(name, text, count, cluster=opened.name, namespace="root")

    async def _count(self) -> None:
        try:
            scan = self._core.storage.scan
            self._counts = {
                name: sum([len(page) async for page in scan(prefix)]) for name, (_, prefix) in _COUNTED.items()
            }
        except StorageError:
            self._counts, self._counted = {}, -math.inf


async def _crl_next_updates(opened: UnsealedState) -> list[tuple[Labels, float]]:
    """Return a series for each CRL of the cert auth methods that can be read now."""
    series: list[tuple[Labels, float]] = []
    for mount in list(opened.mounts.all()):
        if isinstance(mount.engine, Cert):
            with contextlib.suppress(ApiError, BarrierError, StorageError):
                for name, next_update in (await mount.engine.crl_next_updates()).items():
                    series.append(({"mount": mount.entry.prefix, "crl": name}, next_update))
    return series


def _raft(raft: RaftMembership, term: int, cluster: str) -> Iterator[Family]:
    committed, applied = raft.commit_index, raft.applied_index
    for name, text, value in (
        ("term", "The current Raft term.", term),
        ("commit_index", "Index of the last log entry that this server knows to be committed.", committed),
        ("applied_index", "Index of the last log entry that this server has applied.", applied),
        ("fsm_pending", "Committed log entries that this server has not applied yet.", max(committed - applied, 0)),
    ):
        yield gauge(f"vault.raft_storage.stats.{name}", text, value, cluster=cluster, peer_id=raft.node_id)
    yield gauge("vault.raft.peers", "Members of the cluster.", len(raft.servers()))
    if (end := earliest_expiry(raft.ca_pem().encode())) is not None:
        yield gauge(
            "holdfast.cluster_ca.expiry_timestamp_seconds", "Unix time when the cluster port's CA expires.", end
        )


def _autopilot(state: AutopilotState, applied: int, led: float) -> Iterator[Family]:
    """Yield the autopilot metrics, which only the leader has.

    `led` is the number of seconds since this server became leader. It is reported as the heartbeat age of a follower
    that has never made contact.
    """
    yield gauge("vault.autopilot.healthy", "1 when all members are healthy.", state.healthy)
    yield gauge(
        "vault.autopilot.failure_tolerance",
        "Number of voters that can fail while an unsealed one can still be elected.",
        state.failure_tolerance,
    )
    healthy = [({"node_id": server.node_id}, server.healthy) for server in state.servers]
    yield Family("vault.autopilot.node.healthy", Kind.GAUGE, "1 when the member is healthy.", healthy)
    others = [({"peer_id": server.node_id}, server) for server in state.servers if server.node_id != state.leader]
    if others:
        yield Family(
            "vault.raft_storage.follower.applied_index_delta",
            Kind.GAUGE,
            "Entries that the leader has applied and the follower does not have.",
            [(labels, max(applied - server.last_index, 0)) for labels, server in others],
        )
        yield Family(
            "vault.raft_storage.follower.last_heartbeat_ms",
            Kind.GAUGE,
            "Milliseconds since the leader last heard from the follower.",
            [(labels, round(1000 * (led if s.last_contact is None else s.last_contact))) for labels, s in others],
        )


def earliest_expiry(pem: bytes) -> float | None:
    """Return the earliest expiry of the certificates in `pem` as a Unix time, or None if they cannot be parsed."""
    try:
        return min(one.not_valid_after_utc.timestamp() for one in x509.load_pem_x509_certificates(pem))
    except (ValueError, x509.InvalidVersion):
        return None
