# SPDX-License-Identifier: Apache-2.0
"""One simulated server: the real `Raft`, write-ahead log and recovery on a simulated clock, disk and state machine."""

from __future__ import annotations

import contextlib
import hashlib
import random
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

import msgpack

from holdfast.consensus.raft.log import RaftLog
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.transport import codec
from holdfast.consensus.types import (
    FORMAT,
    KINDS,
    MEMBERSHIP,
    REGULAR,
    Configuration,
    Entry,
    Message,
    RestoreFile,
    Snapshot,
    WalError,
)
from holdfast.consensus.wal import replay, writer
from holdfast.consensus.wal.resource_errors import ResourceExhaustedError
from tests.sim.checks import Violation
from tests.sim.disk import PowerLoss, SimDisk
from tests.sim.promises import Promises
from tests.sim.witness import Witness

if TYPE_CHECKING:
    from tests.sim.world import World

SEGMENT = 8 * 1024  # so small that segments are begun, dropped and used again all the time
RESERVE = 1000  # disk bytes that log entries may not use
KEPT = 3000  # disk bytes reserved for deletions
NOTE = 5  # a kind of entry that only the simulated newer version knows
NEWER = FORMAT + 1  # ... and the format that brings it


class NewerRaft(Raft):
    """The next version of the server: it knows one more kind of entry."""

    reads = NEWER
    kinds: Mapping[int, int] = {**KINDS, NOTE: NEWER}


class SimMachine:
    """A state machine that maps each key to the number of its last write.

    Slow work completes after a simulated delay.
    """

    def __init__(self, node: Node) -> None:
        self.node = node
        self.state: dict[str, int] = {}

    def apply(self, index: int, term: int, payload: bytes) -> object:
        """Apply a write. Return (index, True), or (index, False) if a check-and-set found a different value."""
        key, value, expected, _ = msgpack.unpackb(payload)
        if expected is not None and self.state.get(key, 0) != expected:
            return index, False
        self.node.world.checks.effect(value)
        self.state[key] = value
        return index, True

    def _later(self, action: Callable[[], None]) -> None:
        self.node.later(self.node.rng.uniform(0.001, self.node.world.slowest), action)

    def write(self, prefix: str, state: dict[str, int]) -> tuple[str, int, str]:
        """Write a durable state file and return (name, size, sha256). On OSError, no file is left."""
        data = msgpack.packb(sorted(state.items()))
        sha = hashlib.sha256(data).hexdigest()
        name = f"{prefix}-{sha[:16]}.state"
        disk = self.node.disk
        try:
            disk.create("tmp-" + name, 0)
            disk.write("tmp-" + name, 0, data)
            disk.sync("tmp-" + name)
            disk.rename("tmp-" + name, name)
            disk.sync_dir()
        except OSError:
            disk.remove("tmp-" + name)
            raise
        return name, len(data), sha

    def begin_snapshot(self, index: int, term: int, configuration: Configuration, configuration_index: int) -> None:
        state = dict(self.state)

        def save() -> None:
            try:
                name, size, sha = self.write(f"snap-{index}-{term}", state)
            except OSError:
                self.node.raft.snapshot_saved(None)
                return
            self.node.raft.snapshot_saved(Snapshot(index, term, name, size, sha, configuration, configuration_index))

        self._later(save)

    def load(self, name: str, sha: str) -> dict[str, int]:
        """Return the state in a file. Raise WalError if the file is damaged."""
        data = self.node.disk.read(name)
        if hashlib.sha256(data).hexdigest() != sha:
            if name in self.node.rotten:
                raise WalError(f"{name} is damaged; wipe this server and join it again")
            raise Violation(f"{self.node.id} loads a state file that is not what was sent: {name}")
        return dict(msgpack.unpackb(data))

    def _replace(self, name: str, sha: str, done: Callable[[], None]) -> None:
        try:
            self.state = self.load(name, sha)
        except WalError as error:
            self.node.raft.fail(str(error))
            return
        done()

    def begin_install(self, snapshot: Snapshot) -> None:
        self._later(lambda: self._replace(snapshot.file, snapshot.sha256, lambda: self.node.raft.installed(snapshot)))

    def begin_restore(self, index: int, term: int, restore: RestoreFile) -> None:
        self._later(lambda: self._replace(restore.file, restore.sha256, lambda: self.node.raft.restored(index)))


class Node:
    """A simulated server. Only its disk survives a crash."""

    def __init__(self, world: World, node_id: str) -> None:
        self.world = world
        self.id = node_id
        self.rng = random.Random(world.rng.random())
        self.disk = SimDisk(random.Random(world.rng.random()))
        self.up = False
        self.paused = False
        self.sealed = False
        self.lost = ""  # why it does not start any more: it must be wiped and join again
        self.rotten: set[str] = set()  # files that this test has damaged
        self.newer = False  # runs the next version
        self.generation = 0
        self.life = 1  # incremented by each wipe
        self.rate = 1.0
        self.offset = 0.0
        self.raft: Any = None
        self.machine: Any = None
        self.flush_delay = 0.002
        self.promises = Promises(self)
        self.witness: Any = None
        self._batch: writer.Batch | None = None  # on its way to the disk
        self._led: Any = None
        self._backlog: list[tuple[bool, Callable[[], None]]] = []  # (from the network?, what)
        self._errors = 0
        self._room_at = float("-inf")
        self._room_left = 0

    def clock(self) -> float:
        return self.world.now * self.rate + self.offset

    def bootstrap(self, configuration: Configuration | None, cluster_id: str) -> None:
        """Create a new write-ahead log, for a founding server (with `configuration`) or a joining one."""
        first = [Entry(bytes([MEMBERSHIP]) + configuration.pack(), 2, 1)] if configuration else []
        writer.create(self.disk, cluster_id, self.id, SEGMENT, first, 1 if first else 0)

    def wipe(self) -> None:
        """Replace the disk with an empty one and start a new life."""
        assert not self.up
        self.life += 1
        self.disk = SimDisk(random.Random(self.rng.random()))
        self.promises = Promises(self)
        self.rotten, self.lost, self._errors = set(), "wiped, and not yet a member again", 0
        self.bootstrap(None, "cluster")

    def start(self) -> None:
        """Recover and run. A WalError is allowed only if this test has damaged the disk."""
        try:
            self._start()
        except WalError as error:
            if not self.rotten:
                raise
            named = [name for name in self.rotten if name in str(error)]
            where = ("offset ", "is missing")
            if not named or ("wal-" in named[0] and not any(word in str(error) for word in where)):
                raise Violation(f"{self.id} does not start, but does not say what is damaged: {error}") from error
            self.up, self.lost = False, str(error)
        except OSError:  # an injected error
            self.up = False
            self.world.on_stopped(self)
        except PowerLoss:
            self.up = False
            self.disk.power_loss()
            self.world.on_stopped(self)

    def _start(self) -> None:
        self.generation += 1
        self.up, self.paused, self._batch, self._backlog = True, False, None, []
        self._errors = self.disk.errors
        log, recovered = replay.recover(self.disk, SEGMENT, NEWER if self.newer else FORMAT)
        self.promises.started(recovered)
        for name in self.disk.list():
            if name.startswith("tmp-"):
                self.disk.remove(name)
        self.machine = SimMachine(self)
        if recovered.snapshot:
            self.machine.state = self.machine.load(recovered.snapshot.file, recovered.snapshot.sha256)
        self.raft = (NewerRaft if self.newer else Raft)(
            self.id,
            RaftLog(log, recovered),
            recovered,
            clock=self.clock,
            random=self.rng,
            network=_Port(self),
            machine=_Watch(self),
            disk=self.disk,
            observer=_Watch(self),
            timing=self.world.timing_of(self.id),
        )
        self._watch(self.raft, log=self.raft.log)
        self.promises.watch(self.raft)
        self.witness = Witness(self)
        self.raft.eligible, self.raft.key = not self.sealed, f"{self.id}/{self.life}"
        self.raft.has_space, self.raft.roomy = self.has_space, self.roomy
        self._room_at = float("-inf")
        self._tick(self.generation)

    def _watch(self, raft: Any, log: Any) -> None:
        """Report every appended, truncated or applied entry to the checks. `_Watch.apply` reports client writes."""
        checks = self.world.checks
        add, cut, applied = log.add, log.deleteEntriesFrom, raft._applied_entry

        def watched_add(command: bytes, index: int, term: int) -> None:
            checks.appended(self, log[-1].term, Entry(command, index, term))
            add(command, index, term)

        def watched_cut(position: int) -> None:
            checks.cut(self, log.first + position)
            cut(position)

        def watched_applied(entry: Entry, result: object) -> None:
            if entry.command[0] != REGULAR:
                checks.applied(self, entry)
            applied(entry, result)

        log.add, log.deleteEntriesFrom, raft._applied_entry = watched_add, watched_cut, watched_applied

    def has_space(self, size: int) -> bool:
        """Mimic `DiskSpace.last`: poll the disk twice a second and subtract what was granted in between."""
        if self.disk.capacity > 1 << 30:
            return True
        if self.clock() - self._room_at > 0.5:
            self._room_at = self.clock()
            spare = self.disk.free() - RESERVE
            self._room_left = self.raft.log.wal.capacity(spare) if spare >= 0 else 0
        if size == 0:
            return self._room_left > 0
        if size + 256 > self._room_left:
            return False
        self._room_left -= size + 256
        return True

    def connected(self, peer: str) -> None:
        """Tell a newly connected `peer` if it was removed, as `Transport` does."""

        def tell() -> None:
            removal = self.raft.removal_of(peer)
            if removal is not None:
                self.raft.network.send(peer, removal)

        self.run(tell)

    def roomy(self) -> bool:
        """Mimic `DiskSpace.roomy`: return whether clients may write with space to spare."""
        return self.has_space(0) and (self.disk.capacity > 1 << 30 or self._room_left > KEPT)

    def _tick(self, generation: int) -> None:
        if self.generation == generation and self.up:
            self.run(_nothing)
            # Step as the driver does. A server that only waits for its election timeout needs half as many steps.
            waits = self.raft.leadership is None and self.raft.election.deadline - self.clock() > 0.025
            pause = 0.02 if waits else 0.01
            self.world.at(self.world.now + pause, lambda: self._tick(generation))

    def later(self, delay: float, action: Callable[[], None]) -> None:
        """Run `action` on this server's event loop after `delay`, unless the server stops first."""
        generation = self.generation
        self.world.at(
            self.world.now + delay, lambda: self.run(action) if self.up and self.generation == generation else None
        )

    def run(self, action: Callable[[], None], message: bool = False) -> None:
        """Run `action` on this server's event loop, then step and flush."""
        if not self.up:
            return
        if self.paused:
            self._backlog.append((message, action))
            return
        raft = self.raft
        try:
            action()
            raft.step()
            if raft.leadership is not None and raft.leadership is not self._led:
                self._led = raft.leadership
                self.world.checks.leader(raft.current_term, self)
                self.promises.elected()
                self.world.on_leader(self)
            self._led = raft.leadership
            self.witness.stepped()
            if action is _nothing and raft.leadership is not None:
                self.witness.ticked()
            if self._batch is None and not raft.stopped and (raft.log.wal.pending or raft.log.commit_unlogged):
                batch = self._batch = raft.log.take()
                self.later(self.rng.expovariate(1 / self.flush_delay), lambda: self._flushed(batch))
        except PowerLoss:
            self.crash(interrupted=True)
            return
        if raft.stopped and self.up:
            self.kill(interrupted=True)
            self.world.on_stopped(self)

    def _flushed(self, batch: writer.Batch) -> None:
        """Write the batch and report completion, as `Driver` does."""
        try:
            if not self.raft.log.wal.try_write(batch):
                self.later(0.1, lambda: self._flushed(batch))
                return
            if batch.lsn % 7 == 0:  # in the driver, when nothing else is written
                with contextlib.suppress(ResourceExhaustedError):
                    self.raft.log.wal.note_end()
        except OSError as error:
            self._batch = None
            self.raft.fail(f"the Raft write-ahead log cannot be written: {error.strerror}")
            return
        self._batch = None
        self.raft.durable(batch.lsn)
        self.raft.log.wal.prepare()

    def kill(self, interrupted: bool = False) -> None:
        """Kill the process, possibly during a flush. Its writes stay in the page cache.

        `interrupted` means that a flush was just interrupted.
        """
        if not self.up:
            return
        self.up = False
        log = self.raft.log
        batch = self._batch or (log.take() if log.wal.pending else None)
        if batch is not None and not interrupted:
            self.disk.crash_after = self.rng.randint(0, 3)
            with contextlib.suppress(PowerLoss, OSError):
                log.wal.write(batch)
        self.disk.crash_after = None

    def crash(self, interrupted: bool = False) -> None:
        """Cut the power. A running flush is partly written, and unsynced data may be lost."""
        self.kill(interrupted)
        self.disk.power_loss()

    def resume(self) -> None:
        """Resume a paused server and deliver everything that arrived meanwhile."""
        self.paused = False
        backlog, self._backlog = self._backlog, []
        for message, action in backlog:
            self.run(action, message)

    def sleep_through(self) -> None:
        """Drop the messages queued for a paused server, as if its connections had broken."""
        self._backlog = [item for item in self._backlog if not item[0]]


def _nothing() -> None:
    """Do nothing, so that `run` only steps the server."""


class _Port:
    """The Network port of one server."""

    def __init__(self, node: Node) -> None:
        self.node = node

    def send(self, peer: str, message: Message) -> None:
        if self.node.witness is not None:
            self.node.witness.sends(peer, message)
        self.node.world.send(self.node.id, peer, message, codec.encode(message))


class _Watch:
    """Machine and Observer of one server, with the checks in between."""

    def __init__(self, node: Node) -> None:
        self.node = node

    def __getattr__(self, name: str) -> Any:
        return getattr(self.node.machine, name)

    def apply(self, index: int, term: int, payload: bytes) -> object:
        self.node.world.checks.applied(self.node, Entry(bytes([REGULAR]) + payload, index, term))
        return self.node.machine.apply(index, term, payload)

    def state_changed(self) -> None:
        if self.node.witness is not None:
            self.node.witness.told = True

    def was_removed(self) -> None:
        node = self.node
        node.witness.told = True
        node.world.removed.add(node.id)
        if node.world.facts.member(node.id) and not node.witness.fenced:
            raise Violation(f"{node.id} takes itself for removed, and is a member")

    def fatal(self, reason: str) -> None:
        """Check that the server is stopping because of a disk fault, the only permitted reason."""
        node = self.node
        if node.disk.errors == node._errors and not any(name in reason for name in node.rotten):
            raise Violation(node.world.checks.broken or f"{node.id} stops: {reason}")
