# SPDX-License-Identifier: Apache-2.0
"""The asyncio interface of the Raft layer: proposals, linearizable reads, membership, leadership transfer and restore.

Self-contained parts are in proposals.py, peer_health.py and wal/disk_space.py. Every wait for a pysyncobj callback has
its own timeout, because the callback may never fire. Loading at startup has no timeout, and copying a restore file
continues for as long as it makes progress.
"""

from __future__ import annotations

import asyncio
import logging
import os
import random
import re
import socket
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership, quorum
from holdfast.consensus.raft.log import RaftLog
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.replica import admission, memory_limit
from holdfast.consensus.replica import restore as replica_restore
from holdfast.consensus.replica.bootstrap import SEGMENT
from holdfast.consensus.replica.deadlines import Deadlines
from holdfast.consensus.replica.driver import Driver
from holdfast.consensus.replica.fsm import StateMachine
from holdfast.consensus.replica.peer_health import PeerHealth
from holdfast.consensus.replica.proposals import Proposals
from holdfast.consensus.replica.restore import Progress
from holdfast.consensus.replica.stored_files import StoredFiles
from holdfast.consensus.replica.verifier import Verifier
from holdfast.consensus.transport import certificates, clone_guard, transport
from holdfast.consensus.transport import credentials as transport_credentials
from holdfast.consensus.transport.hello import Hello
from holdfast.consensus.transport.stream_client import Pool
from holdfast.consensus.transport.stream_server import StreamServer
from holdfast.consensus.types import Configuration, Member, NotLeaderError, Role, Timing
from holdfast.consensus.wal import replay
from holdfast.consensus.wal.disk import FileDisk
from holdfast.consensus.wal.disk_space import DiskSpace
from holdfast.consensus.wal.repair_hints import damage_message, read_failure_message
from holdfast.consensus.wal.resource_errors import RESERVE
from holdfast.eventloop import clock
from holdfast.state.files import StateFileError
from holdfast.state.leaves import Frozen

log = logging.getLogger("holdfast.raft")

_READ_TIMEOUT = 10.0
_FOLLOWER_READ_TIMEOUT_S = 1.0  # time for a follower to get a read index and apply up to it
_RECORD_OVERHEAD_BYTES = 16  # approximate bytes per record in a state file in addition to its key and value
_MIN_RECLAIM_BYTES = 4 * 1024 * 1024  # bytes that a snapshot must free to be written early
_GENERATED_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


@dataclass(frozen=True, slots=True)
class Addresses:
    """The addresses, version and seals that this server advertises to its peers.

    `advertise` is its cluster address as host:port. For `seals`, see `ServerHealth`.
    """

    advertise: str
    api_addr: str
    version: str
    seals: tuple[str, ...] = ()


class Replica:
    """A running Raft server and its data directory.

    It calls `changed()` when leadership or membership may have changed.
    """

    def __init__(
        self,
        path: Path,
        node_id: str,
        addresses: Addresses,
        timing: Timing,
        fatal: Callable[[str], None],
        kept: tuple[str, ...] = (),
        node_id_file: str = "",
    ) -> None:
        """Open the data directory, raising WalError if it is unusable.

        `kept` holds the prefixes of the keys that stay readable while the state is being replaced. `node_id_file` is
        the file in `path` that `node_id` comes from, or "" if it is configured.
        """
        if not (path / "raft").is_dir():
            raise _damaged(
                f"{path / 'identity'} says that this server has data, but the directory {path / 'raft'} is missing: "
                "restore it"
            )
        self._path = path
        self._node_id_file = node_id_file
        self.node_id = node_id
        self.disk = FileDisk(path / "raft")
        self._addresses = addresses
        self._timing = timing
        self._on_fatal = fatal
        self.changed: Callable[[], None] = lambda: None
        self.replaced: Callable[[], None] = lambda: None
        self.was_removed_callback: Callable[[], None] = lambda: None
        self._identity = path / "identity"
        self._credentials = transport_credentials.load(self._identity)
        self._changes = self._running = False
        self._reads = Deadlines(_READ_TIMEOUT, _no_quorum)
        self._questions = Deadlines(_FOLLOWER_READ_TIMEOUT_S, _no_answer)
        self._kept = kept
        stat = os.stat(self.disk.path)
        self._directory = (stat.st_dev, stat.st_ino)
        self.certificates: certificates.Certificates
        self.raft: Raft
        self.machine: StateMachine
        self.driver: Driver
        self.transport: transport.Transport
        self.has_space: DiskSpace
        self.proposals: Proposals
        self.watch: PeerHealth
        self.verifier: Verifier

    # --- lifecycle ---

    async def start(self, sockets: list[socket.socket]) -> None:
        """Recover from disk and start serving on `sockets`. On WalError or OSError, nothing is left running."""
        try:
            await self._start(sockets)
        except BaseException:
            await self.stop()
            raise

    async def _start(self, sockets: list[socket.socket]) -> None:
        credentials = self._credentials
        if credentials is None:
            raise _damaged(
                f"there is a Raft write-ahead log in {self.disk.path}, but "
                f"{self._identity / transport_credentials.NAME} is missing: restore it"
            )
        if credentials.node_id != self.node_id:
            _check_same_server(await asyncio.to_thread(replay.read, self.disk), credentials)
            raise self._other_node_id(credentials.node_id)
        journal, recovered = await asyncio.to_thread(replay.recover, self.disk, SEGMENT)
        await asyncio.to_thread(journal.keep_reserve)
        for warning in recovered.warnings:
            log.warning("write-ahead log recovered", extra={"fields": {"detail": warning}})
        _check_same_server(recovered, credentials)
        self.machine = StateMachine(self.disk, self.fatal, lambda: self.replaced(), self._kept)
        kept = {recovered.snapshot.file} if recovered.snapshot else set()
        for name in self.disk.list():
            if name.startswith(("tmp-", "new-")) or (name.startswith("snap-") and name not in kept):
                self.disk.remove(name)
        if recovered.snapshot is not None:
            try:
                await asyncio.to_thread(self.machine.load, recovered.snapshot)
            except OSError as error:
                raise t.WalError(read_failure_message(f"the snapshot {recovered.snapshot.file}", error)) from None
            except StateFileError as error:
                raise _damaged(f"the snapshot cannot be loaded: {error}") from None
        hello = Hello(
            self.node_id,
            credentials.cluster_id,
            self._addresses.advertise,
            self._addresses.api_addr,
            self._addresses.version,
            life=clone_guard.PROCESS,
            seals=self._addresses.seals,
        )
        self.transport = transport.Transport(
            hello,
            certificates.contexts(credentials),
            lambda peer, message: self.driver.receive(peer, message),
            self._connected,
            self._lost,
            lambda peer, key, since, term: admission.refusal(self.raft, peer, key, since, term),
        )
        self.certificates = certificates.Certificates(self._identity, credentials, self.transport)
        self.raft = Raft(
            self.node_id,
            RaftLog(journal, recovered),
            recovered,
            clock=clock.now,
            random=random.Random(),
            network=self.transport,
            machine=self.machine,
            disk=self.disk,
            observer=self,
            timing=self._timing,
        )
        self.has_space = DiskSpace(
            self.disk,
            self.raft.log.wal.capacity,
            self._next_snapshot,
            self._majority_has_room,
            self._state_fits,
            lambda: self.disk.exists(RESERVE) and not self.machine.outgrown,
        )
        self.raft.has_space, self.raft.roomy = self.has_space.last, self._roomy
        self.raft.wall_clock = time.time
        self.raft.key = credentials.key_fingerprint()
        self.machine.raft = self.raft
        self.driver = Driver(self.raft, self._after_step)
        self.machine.post = self.driver.post
        self.proposals = Proposals(self.raft, self.driver.post)
        self.watch = PeerHealth(self.raft, self.transport)
        constant_files = {name: (self._path / name).read_bytes() for name in [self._node_id_file] if name}
        files = StoredFiles(self._path, self.disk, self.driver, self.machine, self.certificates, constant_files)
        self.verifier = Verifier(files)
        self.raft.on_damage = self.verifier.report
        self._follow_configuration()
        self.transport.start(sockets)
        self._running = True
        self.driver.start()
        self.raft.step()  # apply the known committed entries before the state is read
        while (self.raft.unapplied() or self.raft.loading()) and not self.raft.stopped:
            await asyncio.sleep(0.005)
        self.verifier.start()

    def _other_node_id(self, stored_id: str) -> t.WalError:
        """Return the error for intact data that belongs to another node ID than this server's."""
        mismatch = f"the data directory belongs to server {stored_id}, not to {self.node_id}"
        if self._node_id_file and _GENERATED_ID.fullmatch(stored_id):  # otherwise the setting node_id was removed
            return _damaged(f"{mismatch}: write {stored_id} into {self._path / self._node_id_file}")
        return t.WalError(f"{mismatch}: set node_id to {stored_id}, or use another path")

    async def stop(self) -> None:
        """Flush the log, close all connections and close the files."""
        if self._running:
            await self.verifier.stop()
            await self.driver.stop()
            await self.machine.stop()
            await self.transport.stop()
        self._running = False
        self.disk.close()

    def fatal(self, reason: str) -> None:
        """Stop Raft permanently and report the reason. Nothing more may be acknowledged."""
        self.raft.stopped = True
        log.critical("Raft has stopped", extra={"fields": {"reason": reason}})
        self._on_fatal(reason)

    # --- Raft's observer ---

    def state_changed(self) -> None:
        """Note that the leader, term or configuration changed, so that `changed` is called after this Raft step."""
        self._changes = True

    def was_removed(self) -> None:
        """Log and report that this server was removed from the cluster."""
        log.warning("this server was removed from its cluster")
        self._changes = True
        self.was_removed_callback()

    def _after_step(self) -> None:
        self.has_space.stepped()
        if self._changes:
            self._changes = False
            self._follow_configuration()
            self.changed()

    def _follow_configuration(self) -> None:
        self.transport.hello = replace(self.transport.hello, term=admission.announced_term(self.raft))
        if self.raft.removed:
            self.transport.addresses = {}
            return
        latest = self.raft.history.latest
        own = latest.member(self.node_id)
        if own is not None and own.since != self.transport.hello.since:
            self.transport.hello = replace(self.transport.hello, since=own.since)
        known = {m.node_id: m.address for m in latest.members}
        self.transport.addresses = known or dict(self._credentials.addresses if self._credentials else {})

    def _next_snapshot(self) -> int:
        """Return the estimated size in bytes of a snapshot of the current state, or 0 while one is being written."""
        return 0 if self.raft.saving else self.machine.state.size + _RECORD_OVERHEAD_BYTES * len(self.machine.state)

    def _state_fits(self) -> bool:
        return memory_limit.fits(self.machine.state.size, len(self.machine.state))

    def _majority_has_room(self) -> bool:
        """Return whether a quorum has space for client writes. On a follower this is always True."""
        return self.raft.leadership is None or not self.raft.leadership.lacks_room(clock.now())

    def _roomy(self) -> bool:
        """Return whether this server can accept writes.

        A leader that is out of file descriptors still counts as writable and so stays leader, because as a standby it
        could not forward requests either.
        """
        return self.has_space.roomy() and (self.raft.is_leader or not self.raft.log.wal.lacking)

    def _connected(self, _peer: str) -> None:
        self._changes = True

    def _lost(self, peer: str) -> None:
        self.raft.disconnected(peer)

    def check_directory(self) -> None:
        """Check the data directory. Call this a few times per second.

        If the directory has disappeared or was replaced, Raft stops, because its writes would be lost. If space is low,
        a snapshot is requested when that would free enough.
        """
        try:
            stat = os.stat(self.disk.path)
        except OSError as error:
            self.fatal(f"the Raft directory {self.disk.path} can no longer be read: {error.strerror}")
            return
        if (stat.st_dev, stat.st_ino) != self._directory:
            self.fatal(f"the Raft directory {self.disk.path} was replaced under the running server")
        if not self.has_space.roomy():
            snapshot = self.raft.snapshot
            there = max(0, self.raft.log.bytes - self._timing.keep_bytes) + (
                snapshot.size if snapshot is not None else 0
            )
            if there - self._next_snapshot() > max(
                _MIN_RECLAIM_BYTES, there // 10
            ):  # much of the data on disk has since been deleted
                self.raft.request_snapshot()

    # --- status ---

    @property
    def leads(self) -> bool:
        """Return whether this server is the leader and its state is up to date."""
        raft = self.raft
        leading = raft.leadership
        return leading is not None and bool(raft.applied >= leading.noop_index)  # `ready`, inlined for speed

    @property
    def is_elected(self) -> bool:
        """Return whether this server is the leader, even if its state is not up to date yet."""
        return self.raft.is_leader

    @property
    def lacking(self) -> str:
        """Return the error text of a resource shortage that blocks writes, such as "Too many open files", or "".

        A full disk is not reported here. Neither is a shortage on a leader whose followers can commit without it.
        """
        journal, leading = self.raft.log.wal, self.raft.leadership
        if not journal.lacking or journal.full or (leading is not None and leading.has_room(clock.now(), own=False)):
            return ""
        return journal.lacking

    @property
    def term(self) -> int:
        """Return the current Raft election term."""
        return self.raft.current_term

    @property
    def commit_index(self) -> int:
        """Return the highest index that this server knows to be committed."""
        return self.raft.commit

    @property
    def applied_index(self) -> int:
        """Return the index of the last Raft log entry that this server has applied."""
        return self.raft.applied

    @property
    def written(self) -> int:
        """Return the index of the last applied log entry that wrote a key under a tracked prefix.

        The prefixes are the constructor's `kept`.
        """
        return self.machine.state.written

    @property
    def removed(self) -> bool:
        """Return whether this server was removed from its cluster."""
        return self.raft.removed

    @property
    def replacing(self) -> bool:
        """Return whether a snapshot is being loaded in place of the key-value state.

        The state cannot be read until then.
        """
        return self.machine.replacing

    async def whole(self) -> None:
        """Wait up to a second for a snapshot or restore file to finish loading. Raises ReplacingError on timeout."""
        await self.machine.whole()

    def on_request(self, serve: Callable[[str, bytes], Awaitable[bytes]]) -> None:
        """Register `serve(peer, body)` as the handler for requests from other servers."""
        self.transport.on_request = serve

    async def request(self, peer: str, body: bytes, timeout: float = transport.REQUEST_TIMEOUT) -> bytes:
        """Send a request to `peer` and return its response within `timeout` seconds. Raises TransportError."""
        return await self.transport.request(peer, body, timeout)

    def give_up(self, peer: str, why: str, moment: float = 0.0) -> None:
        """Fail the outstanding requests to `peer` with TransportError, unless it responds within `moment` seconds."""
        self.transport.give_up(peer, why, moment)

    def pool(self, peer: str) -> Pool:
        """Return a new pool of connections to `peer` for streamed requests."""
        return self.transport.pool(peer)

    def serve_streams(self, server: StreamServer) -> None:
        """Register `server` as the handler for streamed requests from other servers."""
        self.transport.streams = server

    @property
    def leader_silent(self) -> bool:
        """Return whether this server is a follower whose leader has stopped sending messages."""
        return not self.raft.is_leader and self.raft.election.silent(clock.now())

    def majority_connected(self) -> bool:
        """Return whether this server and the voters connected to it form a quorum."""
        voters = self.configuration.voters
        return quorum.reached(voters, {v for v in voters if v == self.node_id or self.transport.connected(v)})

    async def flushed(self) -> None:
        """Wait until all write-ahead log records so far, including the commit index, are on disk."""
        await self.driver.flushed()

    @property
    def leader_id(self) -> str | None:
        """Return the ID of the leader, or None if it is unknown."""
        return self.raft.leader_id

    @property
    def configuration(self) -> Configuration:
        """Return the cluster configuration in effect."""
        return self.raft.history.latest

    @property
    def configuration_index(self) -> int:
        """Return the log index of the configuration in effect."""
        return self.raft.history.latest_index

    @property
    def cluster_id(self) -> str:
        """Return the cluster's UUID."""
        return self.transport.hello.cluster_id

    def wrote(self, key: str) -> bool:
        """Return whether the storage key `key` exists, or may be written by a Raft log entry that mentions it."""
        known = self.machine.state.get(key) is not None
        return known or any(key.encode() in entry.command for entry in self.raft.log[0:])

    def figures(self) -> dict[str, Any]:
        """Return Raft statistics for logs and metrics."""
        raft = self.raft
        return {
            "term": raft.current_term,
            "state": ("follower", "candidate", "leader")[raft.state],
            "last_index": raft.log.last,
            "commit_index": raft.commit,
            "applied_index": raft.applied,
            "log_bytes": raft.log.bytes,
            "keys": len(self.machine.state),
            "state_bytes": self.machine.state.size,
        }

    def freeze(self) -> tuple[Frozen, int, int, int]:
        """Return a point-in-time view of the key-value state for a snapshot.

        It comes with its log index, its term, and the log index of the cluster configuration at that point.

        Pass the view to `fsm.release` afterwards. Raises ReplacingError.
        """
        raft = self.raft
        index, _ = raft.history.at(raft.applied)
        return self.machine.freeze(), raft.applied, raft.log.term_at(raft.applied), index

    # --- membership ---

    async def add(self, member: Member) -> None:
        """Add `member` to the cluster as a learner or non-voter, replacing any member with the same ID.

        The leader forgets which log entries that ID had acknowledged. The change is committed when this returns. A
        wiped server must not start Raft again before that.
        """
        if not await self.proposals.change(lambda old: membership.add(old, self._dated(old, member))):
            await self.read_barrier()  # nothing changed, but confirm that this server is still the leader
        self.transport.drop(member.node_id)  # discard messages in flight from before it was wiped
        if self.raft.leadership is not None:
            self.raft.leadership.restart(member.node_id, clock.now())

    def _dated(self, old: Configuration, member: Member) -> Member:
        """Return `member` with `since`, the log index at which it joins, filled in.

        A member that is already listed with the same ID and certificate key keeps its old index.
        """
        known = old.member(member.node_id)
        same = known is not None and known.key == member.key
        return replace(member, since=known.since if known is not None and same else self.raft.log.last + 1)

    async def remove(self, node_id: str) -> bool:
        """Remove a server. Return False if the configuration is unchanged. Raises like `Proposals.change`."""
        return await self.proposals.change(lambda old: membership.remove(old, node_id))

    async def set_role(self, node_id: str, role: Role) -> bool:
        """Set a server's role. Return False if it already has that role. Raises like `Proposals.change`."""
        return await self.proposals.change(lambda old: membership.with_role(old, node_id, role))

    async def set_format(self, node_id: str, reads: int) -> bool:
        """Record the highest data format that a server can read. Raises like `Proposals.change`."""
        return await self.proposals.change(lambda old: membership.with_format(old, node_id, reads))

    async def trust(self, ca: tuple[str, ...]) -> bool:
        """Set the CA certificates (PEM) that all servers trust.

        Return False if they are unchanged. Raises like `Proposals.change`.
        """
        return await self.proposals.change(lambda old: replace(old, ca=ca))

    async def finish_upgrade(self, limit: int | None = None) -> bool:
        """Raise the cluster's data format to the highest that all members can read, or at most to `limit`.

        Return False if it is unchanged. Raises like `Proposals.change`.
        """
        return await self.proposals.change(lambda old: membership.finished(old, limit))

    async def set_address(self, node_id: str, address: str) -> bool:
        """Change a server's address. Raises like `Proposals.change`."""
        return await self.proposals.change(lambda old: membership.with_address(old, node_id, address))

    # --- reads ---

    async def read_barrier(self) -> None:
        """Wait until a read of the leader's state is linearizable (ReadIndex). Raises NotLeaderError."""
        future: asyncio.Future[bool] = self._reads.future()
        self.raft.read_index(lambda ok: None if future.done() else future.set_result(ok))
        if not await future:
            raise _no_quorum()

    @property
    def leader_connected(self) -> bool:
        """Return whether this follower has a connection to the leader."""
        leader = self.raft.leader_id
        return leader is not None and self.transport.connected(leader)

    async def ask_index(self) -> float:
        """Wait until a read on this follower is linearizable. Raises NotLeaderError.

        Return the number of seconds by which the leader's wall clock is ahead of this server's.
        """
        future: asyncio.Future[bool] = self._questions.future()
        self.raft.ask_index(lambda ok: None if future.done() else future.set_result(ok))
        if not await future:
            raise _no_answer()
        return self.raft.leader_time - time.time()

    # --- leadership ---

    async def transfer(self, to: str | None, timeout: float) -> None:
        """Transfer leadership to `to`, or to the best candidate if it is None.

        Raises NotLeaderError or RefusedError.
        """
        leading = self.raft.leadership
        if leading is None:
            raise NotLeaderError("this server is not the leader")
        target = leading.begin_transfer(to, clock.now(), timeout)
        if target is None:
            who = f"server {to} cannot" if to else "no other voter can"
            raise t.RefusedError(
                f"{who} take over now as leader: the new leader must be an unsealed voter that is connected and caught "
                "up"
            )
        self.driver.post()
        deadline = time.monotonic() + timeout
        while self.raft.leadership is leading:
            if time.monotonic() >= deadline or leading.transfer_target is None:
                leading.transfer_target = None
                raise t.RefusedError(f"server {target} did not take over as leader")
            await asyncio.sleep(0.005)
        while self.raft.leader_id is None and time.monotonic() < deadline:
            await asyncio.sleep(0.005)

    def resign(self) -> None:
        """Step down at once, without choosing a successor."""
        if self.raft.leadership is not None:
            self.raft.resign()
            self.driver.post()

    def set_eligible(self, eligible: bool) -> None:
        """Set whether this server may campaign for leadership."""
        if eligible and not self.raft.eligible:
            self.raft.election.soon(clock.now())
        self.raft.eligible = eligible
        self.driver.post()

    def campaign(self) -> None:
        """Start an election now. The only voter of a cluster becomes leader at once."""
        self.raft.campaign_now()
        self.driver.post()

    def hold_off(self, seconds: float) -> None:
        """Keep this server from starting an election for `seconds`, so that another server can become leader."""
        self.raft.hold_off_until = clock.now() + seconds

    async def restore(self, name: str, sha256: str, size: int, progress: Progress) -> int:
        """Replace the state on all servers with the file `name`, and return the index of the RESTORE entry.

        Raises like `restore.restore`.
        """
        file = t.RestoreFile(name, sha256, size)
        return await replica_restore.restore(self.raft, self.proposals, self.driver, file, progress)


def _damaged(finding: str) -> t.WalError:
    return t.WalError(damage_message(finding))


def _check_same_server(recovered: t.Recovered, credentials: transport_credentials.Credentials) -> None:
    """Raise WalError unless the write-ahead log and the identity files belong to the same server and cluster."""
    if (recovered.cluster_id, recovered.node_id) != (credentials.cluster_id, credentials.node_id):
        raise _damaged(
            f"the Raft write-ahead log belongs to server {recovered.node_id} of cluster {recovered.cluster_id}, "
            f"but the identity files ({transport_credentials.NAME}) belong to {credentials.node_id} of "
            f"{credentials.cluster_id}: restore the data directory as it was"
        )


def _no_answer() -> Exception:
    return NotLeaderError("this server could not confirm in time that it has caught up with the leader")


def _no_quorum() -> Exception:
    return NotLeaderError("this server is not the leader, or has lost its quorum")
