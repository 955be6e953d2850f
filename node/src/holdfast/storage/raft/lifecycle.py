# SPDX-License-Identifier: Apache-2.0
"""The lifecycle of a Raft server: starting, stopping, forming or joining a cluster, and notifying listeners."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import shutil
import socket
from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol

from holdfast.consensus import types as t
from holdfast.consensus.replica import bootstrap as replica_bootstrap
from holdfast.consensus.replica.replica import Addresses, Replica
from holdfast.consensus.transport import accept
from holdfast.consensus.transport import credentials as identity_files
from holdfast.consensus.wal import writer
from holdfast.consensus.wal.disk import FileDisk
from holdfast.consensus.wal.repair_hints import damage_message
from holdfast.consensus.wal.resource_errors import is_disk_full
from holdfast.storage.raft.settings import RaftSettings
from holdfast.storage.types import Event, Identity, NotLeader, Server, StorageError

log = logging.getLogger("holdfast.storage.raft")


def exit_now(reason: str) -> None:
    """Exit the process at once, so that nothing more is acknowledged."""
    logging.shutdown()
    os._exit(70)


async def _nothing(_: Replica) -> None:
    """Do nothing. This is the default for `RaftLifecycle.periodic`."""


async def _refuse(_peer: str, _body: bytes) -> bytes:
    raise NotLeader("this server does not accept requests from other servers")


class ReplicaListener(Protocol):
    """A component that is notified when this server's Raft replica starts, changes or stops."""

    def attach(self, replica: Replica) -> None:
        """Start using `replica`, this server's Raft instance, which has just started."""

    def detach(self) -> None:
        """Stop using the replica, which is about to stop."""

    def changed(self) -> None:
        """Handle a possible change of leadership or membership."""

    def tick(self) -> None:
        """Do this component's periodic work. This is called a few times per second while Raft runs."""


class RaftLifecycle:
    """The owner of this server's `replica`, which is None until the server is in a cluster.

    `serve` handles requests from other servers. `periodic` is called a few times per second while Raft runs.
    """

    def __init__(self, settings: RaftSettings, on_fatal: Callable[[str], None]) -> None:
        self.settings = settings
        self.replica: Replica | None = None
        self.eligible = False
        self.serve: Callable[[str, bytes], Awaitable[bytes]] = _refuse
        self.periodic: Callable[[Replica], Awaitable[None]] = _nothing
        self._on_fatal = on_fatal
        self._replica_listeners: list[ReplicaListener] = []
        self._listeners: list[Callable[[Event], None]] = []
        self._sockets: list[socket.socket] = []  # the cluster port's sockets, held until Raft starts
        self._task: asyncio.Task[None] | None = None
        self._led = False
        self._configuration_index = -1

    def need(self) -> Replica:
        """Return this server's running Raft instance. Raises NotLeader if this server is not in a cluster."""
        if self.replica is None:
            raise NotLeader("this server is not a member of a cluster yet")
        return self.replica

    def has_state(self) -> bool:
        """Return whether this server has, or should have, a Raft write-ahead log."""
        if self.replica is not None:
            return True
        stands = identity_files.is_confirmed(self.settings.path / "identity")
        folder = self.settings.path / "raft"
        return stands or (stands is None and folder.is_dir() and writer.exists(FileDisk(folder)))

    @property
    def leads(self) -> bool:
        """Return whether this server is the leader and its state is up to date."""
        return self.replica is not None and self.replica.leads

    def add_replica_listener(self, listener: ReplicaListener) -> None:
        """Register a listener to be notified when the Raft replica starts, changes or stops."""
        self._replica_listeners.append(listener)

    # -- events

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        """Register `listener` for all future events. See `HighAvailability.subscribe`."""
        self._listeners.append(listener)

    def emit(self, event: Event) -> None:
        """Send `event` to all subscribers."""
        for listener in list(self._listeners):
            listener(event)

    def changed(self) -> None:
        """Notify the listeners, and emit events if leadership or the configuration has changed."""
        running = self.replica
        if running is None:
            return
        for listener in self._replica_listeners:
            listener.changed()
        leads = running.leads
        if leads != self._led:
            self._led = leads
            log.info("leadership", extra={"fields": {"leads": leads, "term": running.term}})
            self.emit(Event.LEADER_GAINED if leads else Event.LEADER_LOST)
        index = running.configuration_index
        if index != self._configuration_index:
            self._configuration_index = index
            self.emit(Event.CONFIGURATION)

    # -- start, stop, bootstrap, join

    async def start(self) -> None:
        """Recover from disk and start Raft. A new server only binds its cluster port. Raises StorageError."""
        folder = self.settings.path / "raft"
        if folder.exists() and not folder.is_dir():
            finding = f"{folder} is not a directory: restore the data directory as it was, or choose another path"
            raise StorageError(damage_message(finding))
        if await asyncio.to_thread(os.path.exists, folder / "peers.json"):
            log.warning(
                "peers.json has no effect: to recover from quorum loss, stop the server and run "
                "`holdfast operator raft recover`",
                extra={"fields": {"file": str(folder / "peers.json")}},
            )
        if self.has_state():
            await self._run()
        else:  # bind now, so that a port conflict does not surface in the middle of a join
            self._sockets = await self._listen()

    async def _listen(self) -> list[socket.socket]:
        sockets: list[socket.socket] = []
        for host, port in dict.fromkeys(self.settings.cluster_listen):
            try:
                sockets += await asyncio.to_thread(accept.listening, host, port)
            except OSError as error:
                for item in sockets:
                    item.close()
                where = f"{host}:{port}" if ":" not in host else f"[{host}]:{port}"
                reason = error.strerror or str(error)
                raise StorageError(
                    f"cannot listen on the cluster address {where}: {reason}; free it, or set cluster_address"
                ) from None
        return sockets

    def _close_sockets(self) -> None:
        for item in self._sockets:
            item.close()
        self._sockets = []

    async def stop(self) -> None:
        """Flush the log, stop Raft and close the cluster port."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
            self._task = None
        self._close_sockets()
        if self.replica is not None:
            for listener in self._replica_listeners:
                listener.detach()
            await self.replica.stop()
            self.replica = None

    async def _run(self) -> None:
        settings = self.settings
        try:
            new = Replica(
                settings.path,
                settings.node_id,
                Addresses(settings.cluster_addr, settings.api_addr, settings.version, settings.seals),
                t.Timing(lease_reads=settings.lease_reads).scaled(max(1.0, float(settings.performance_multiplier))),
                self._on_fatal,
                settings.kept,
                settings.node_id_file,
            )
            new.changed = self.changed
            new.replaced = lambda: self.emit(Event.STATE_REPLACED)
            new.was_removed_callback = lambda: self.emit(Event.REMOVED)
            sockets, self._sockets = self._sockets or await self._listen(), []
            try:
                await new.start(sockets)
            except BaseException:
                for item in sockets:
                    item.close()
                raise
        except t.ConsensusError as error:
            raise StorageError(str(error)) from None
        except OSError as error:
            named = f"{error.filename}: " if error.filename else ""
            remedy = f"; make room in {settings.path} and start the server again" if is_disk_full(error) else ""
            raise StorageError(f"Raft cannot start: {named}{error.strerror or error}{remedy}") from None
        self.replica = new
        for listener in self._replica_listeners:
            listener.attach(new)
        new.on_request(self.serve)
        new.set_eligible(self.eligible)
        self.changed()
        self._task = asyncio.create_task(self._tend())

    async def _tend(self) -> None:
        while True:
            await asyncio.sleep(self.settings.autopilot_update_interval)
            if self.replica is not None:
                self.replica.check_directory()
                for listener in self._replica_listeners:
                    listener.tick()
                await self.periodic(self.replica)

    async def bootstrap(self, identity: Identity) -> None:
        """Form a new cluster with this server as leader, replacing the remains of an unfinished initialisation."""
        if self.has_state():
            if not self._unfinished():
                raise StorageError("cluster already has state")
            await self.stop()
            identity_files.revoke(self.settings.path / "identity")
            shutil.rmtree(self.settings.path / "raft")
        settings = self.settings
        configuration = replica_bootstrap.new_configuration(
            identity.cluster_id, settings.node_id, settings.cluster_addr, identity.ca_pem, identity.cert_pem
        )
        await self._found(identity, {settings.node_id: settings.cluster_addr}, configuration)
        running = self.need()
        self.eligible = True
        running.set_eligible(True)
        running.campaign()
        async with asyncio.timeout(15):
            while not running.leads:
                await asyncio.sleep(0.005)

    def _unfinished(self) -> bool:
        running, key = self.replica, self.settings.first_key
        if running is None or not key:
            return False
        alone = [member.node_id for member in running.configuration.members] == [self.settings.node_id]
        return alone and not running.wrote(key)

    async def join(self, identity: Identity, servers: Sequence[Server]) -> None:
        """Start as a learner of an existing cluster, using the identity and servers from the leader's response."""
        if self.has_state():
            raise StorageError("this server already has Raft state, so it cannot join a cluster")
        await self._found(identity, {s.node_id: s.address for s in servers}, None)

    async def _found(
        self, identity: Identity, addresses: dict[str, str], configuration: t.Configuration | None
    ) -> None:
        """Write the initial Raft state and start Raft. On failure, remove the state so that the caller can retry."""
        try:
            await self._create(identity, addresses, configuration)
            await self._run()
        except StorageError:
            # Raft never ran, so nothing was acknowledged and the state can be deleted.
            with contextlib.suppress(OSError):
                identity_files.revoke(self.settings.path / "identity")
                await asyncio.to_thread(shutil.rmtree, self.settings.path / "raft", ignore_errors=True)
                identity_files.discard(self.settings.path / "identity")
            with contextlib.suppress(StorageError):
                self._sockets = self._sockets or await self._listen()
            raise

    async def _create(
        self, identity: Identity, addresses: dict[str, str], configuration: t.Configuration | None
    ) -> None:
        path = self.settings.path

        def write() -> None:
            identity_files.save(
                path / "identity",
                identity.cluster_id,
                self.settings.node_id,
                identity.ca_pem,
                identity.cert_pem,
                identity.key_pem,
                addresses,
            )
            replica_bootstrap.create(path, self.settings.node_id, identity.cluster_id, configuration)
            identity_files.confirm(path / "identity")

        try:
            await asyncio.to_thread(write)
        except OSError as error:
            raise StorageError(f"cannot write the Raft state below {path}: {error.strerror}") from None
