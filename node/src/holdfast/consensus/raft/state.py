# SPDX-License-Identifier: Apache-2.0
"""The state every part of a Raft server shares, and the few moves they all make: follow, fail, raise commit, apply."""

from __future__ import annotations

import queue
from collections import deque
from collections.abc import Callable
from typing import Any

from holdfast.consensus import types as t
from holdfast.consensus.interfaces import Clock, Disk, Machine, Network, Observer, Random
from holdfast.consensus.raft import membership
from holdfast.consensus.raft.election import Election
from holdfast.consensus.raft.leader import Leadership
from holdfast.consensus.raft.log import RaftLog
from holdfast.consensus.raft.pysyncobj_adapter import (
    CANDIDATE,
    DISCARDED,
    FOLLOWER,
    LEADER,
    SUCCESS,
    Peer,
    SyncObjAdapter,
    use_clock,
)
from holdfast.consensus.raft.reads import ReadIndexRequests
from holdfast.consensus.raft.snapshot_transfer import Receiver, Sender
from holdfast.consensus.types import FORMAT, Configuration, Message, NewerFormatError, Recovered, Timing

UNKNOWN = 7  # pysyncobj's FAIL_REASON.UNKNOWN_OUTCOME
Callback = Callable[[Any, int], None]


class RaftState(SyncObjAdapter):
    """Base of `Raft`. `eligible` False (sealed): it replicates and votes but never campaigns (architecture.md: sealed servers)."""

    log: RaftLog
    reads: int = FORMAT  # the highest format that this version reads

    def __init__(
        self,
        node_id: str,
        log: RaftLog,
        recovered: Recovered,
        *,
        clock: Clock,
        random: Random,
        network: Network,
        machine: Machine,
        disk: Disk,
        observer: Observer,
        timing: Timing,
    ) -> None:
        # There exactly while this server leads; one object per term.
        self.leadership: Leadership | None = None
        # Told what happens, in the middle of a move: it only takes notes.
        self.observer = observer
        # Seconds, never going back; the only time there is.
        self.clock = clock
        use_clock(clock)
        super().__init__(node_id, log, self._on_state)
        self.node_id = node_id
        # Where messages go; sending may lose them, delay them and repeat them.
        self.network = network
        # The state: applies entries in order, writes and loads its files in the background.
        self.machine = machine
        # Where state files are. The journal has its own way to the disk.
        self.disk = disk
        self.timing = timing
        # True: nothing may be promised any more. Never False again; steps and messages do nothing then.
        self.stopped = False
        # Whether it may campaign: it is unsealed (set by the layers above).
        self.eligible = False
        # This server was removed from its cluster. Never False again; kept in the journal.
        self.removed = recovered.removed
        # The newest durable snapshot, which the journal names; its index only grows, and its file is here. None: none yet.
        self.snapshot = recovered.snapshot
        # Whether that many bytes more may be logged.
        self.has_space: Callable[[int], bool] = lambda _size: True
        # Whether the disk has room for what clients write; below that the last of it is left for deletions.
        self.roomy: Callable[[], bool] = lambda: True
        # Unix seconds, told to servers that follow: what ends at some time has to end everywhere.
        self.wall_clock: Callable[[], float] = lambda: 0.0
        # ... and what the leader has told last.
        self.leader_time = 0.0
        # Not to campaign before, while others may (after `step_down`).
        self.hold_off_until = float("-inf")
        # The leader of the current term as far as known, this server too; None: nobody is known.
        self.leader_id: str | None = None
        snapshot = recovered.snapshot
        base = snapshot.configuration if snapshot else Configuration(recovered.cluster_id, ())
        # The configurations of the log, the latest of which is in force, committed or not; at most one is uncommitted.
        self.history = membership.ConfigurationHistory(snapshot.configuration_index if snapshot else 0, base)
        for entry in recovered.entries[1:]:
            if entry.command[0] == t.MEMBERSHIP:
                self.history.append(entry.index, Configuration.unpack(entry.command[1:]))
        # The last entry that the state shows; at most `commit`, and never shrinks.
        self.applied = snapshot.index if snapshot else 1
        # Everything up to here is committed; never shrinks, and no entry up to here is ever cut.
        self.commit = max(recovered.commit, self.applied)
        self.random = random
        # The election clock and the votes of this candidacy.
        self.election = Election(clock(), timing.election, random)
        # Reads of this server while it follows.
        self.questions = ReadIndexRequests(random)
        # (index, term) of the last `Removed`, until it is believed or refuted; (0, 0): none.
        self._removal_said = (0, 0)
        # The state is being replaced: nothing is applied and no snapshot begins until `restored` or `installed`.
        self._replacing = False
        # A snapshot is being written; one at a time, until `snapshot_saved`.
        self.saving = False
        # Write one at the next opportunity, whatever the size of the log.
        self._snapshot_wanted = False
        # Not before: the last one could not be written.
        self._snapshot_after = float("-inf")
        # Index, term and file of the RESTORE entry that is next to be applied. Where it is there, `_replacing` is True.
        self._restoring: tuple[int, int, t.RestoreFile] | None = None
        # When the other servers were asked for that file last.
        self._pull_sent = float("-inf")
        # How often, since some of it came last.
        self._pulls = 0
        # Bytes of it that were here at that time.
        self._pulled = 0
        # Restore files that no entry names, and since when that is known.
        self._unclaimed: dict[str, float] = {}
        # Restore files that have been applied: they go with the next snapshot.
        self._restored_files: set[str] = set()
        # The one file that is being received, and when some of it came last.
        self._receiver: Receiver | None = None
        self._received_at = float("-inf")
        # The server to tell how much of that file an earlier process had received.
        self._resume_for = ""
        # (server, file) to what is sent of restore files that were asked for, by a leader or not.
        self._serving: dict[tuple[str, str], Sender] = {}
        # (lsn, server, message, term) in the order of lsn: sent once the journal is durable up to it. No message: one's own vote.
        self._outbox: deque[tuple[int, str, Message | None, int]] = deque()
        # (lsn, file), one per file: removed once the journal is durable up to lsn and nobody uses the file.
        self._garbage: list[tuple[int, str]] = []
        # Whether stock code has granted the vote request that is being handled.
        self._vote_given = False

    @staticmethod
    def peer(node_id: str) -> Any:
        """pysyncobj's object for a server."""
        return Peer(node_id)

    @property
    def is_leader(self) -> bool:
        """True while this server leads (it may still be catching up, see `Leadership.ready`)."""
        return self.leadership is not None

    def fail(self, reason: str) -> None:
        """Stop for good: something happened after which no promise can be kept."""
        self.stopped = True
        self.observer.fatal(reason)

    def can_read(self, configuration: Configuration) -> bool:
        """False, and this server stops, when the cluster writes a format that this version does not read."""
        if configuration.format > self.reads:
            self.fail(str(NewerFormatError(configuration.format, self.reads)))
        return configuration.format <= self.reads

    def raise_commit(self, index: int) -> None:
        """Everything up to `index` is committed."""
        self.commit = index
        self.log.setRaftCommitIndex(index)

    def request_snapshot(self) -> None:
        """Write a snapshot at the next opportunity, whatever the size of the log."""
        self._snapshot_wanted = True

    def resign(self) -> None:
        """Follow from now on, without a leader."""
        self._follow(self.current_term, None)
        self.election.forget_leader()
        self.election.reset(self.clock())

    def _when_durable(self, peer: str, message: Message | None) -> None:
        lsn = self.log.wal.lsn
        if lsn <= self.log.durable_lsn and not self._outbox and message is not None:
            self.network.send(peer, message)
        else:
            self._outbox.append((lsn, peer, message, self.current_term))

    def _follow(self, term: int, leader: str | None) -> None:
        if term > self.current_term:
            self.set_term(term, None)
        if self.state != FOLLOWER:
            self.set_state(FOLLOWER)
        if leader != self.leader_id or leader is None:
            self.leader_id = leader
            self.stock_leader = Peer(leader) if leader else None
            self.observer.state_changed()

    def _on_state(self, old: int, new: int) -> None:
        if old == LEADER and self.leadership is not None:
            ended, self.leadership = self.leadership, None
            self.leader_id = None
            ended.end()
            self._drop_queue()
            # Its own deadline ran out long ago. The next leader may still be waiting for its disk before it asks for votes.
            self.election.reset(self.clock())
        if new == LEADER:
            self.leader_id = self.node_id
            self.leadership = Leadership(self, self.clock())
        elif new == CANDIDATE:
            self.leader_id = None
        self.observer.state_changed()

    def _drop_queue(self) -> None:
        while True:
            try:
                _, callback = self.queue.get_nowait()
            except queue.Empty:
                return
            if callback is not None:
                callback(None, DISCARDED)

    def _configuration_changed(self) -> None:
        latest = self.history.latest
        voters = latest.voters
        self.other_voters = {Peer(v) for v in voters if v != self.node_id}
        self.other_non_voters = {
            Peer(m.node_id) for m in latest.members if m.node_id not in voters and m.node_id != self.node_id
        }
        if self.leadership is not None:
            self.leadership.sync_members(self.clock())
        self.observer.state_changed()

    def _applied_entry(self, entry: t.Entry, result: Any) -> None:
        self.applied = entry.index
        for term, callback in self.callbacks.pop(entry.index, ()):
            callback(result, SUCCESS if term == entry.term else DISCARDED)
        leading = self.leadership
        if leading is not None and entry.index == leading.noop_index:
            self.observer.state_changed()

    def _mark_removed(self) -> None:
        # Never because of an entry of one's own log: a leader sends nothing to a server that its configuration lacks, so a server
        # that applies its own removal has been added again since and is catching up.
        if not self.removed:
            self.removed = True
            self.log.wal.mark_removed()
            if self.state != FOLLOWER:
                self.set_state(FOLLOWER)
            self.observer.was_removed()

    def _abandon_callbacks(self, start: int) -> None:
        """Proposals from `start` on were cut here. Another server may still hold them, win an election and commit them."""
        for index in [i for i in self.callbacks if i >= start]:
            for _, callback in self.callbacks.pop(index):
                callback(None, UNKNOWN)

    def _forget_callbacks(self, index: int) -> None:
        """Whether proposals up to `index` took effect is not known here: a snapshot covers them."""
        for position in [i for i in self.callbacks if i <= index]:
            for _, callback in self.callbacks.pop(position):
                callback(None, UNKNOWN)
