# SPDX-License-Identifier: Apache-2.0
"""The state that all layers of a Raft server share, and their common transitions: follow, fail, commit and apply."""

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
    """The base class of `Raft`.

    While `eligible` is False, the server is sealed. It replicates and votes but never campaigns
    (develop/architecture.md: sealed servers).
    """

    log: RaftLog
    reads: int = FORMAT  # the highest data format that this version can read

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
        # Set exactly while this server is the leader. Each term has its own object.
        self.leadership: Leadership | None = None
        # Notified in the middle of a transition, so it must only record the event.
        self.observer = observer
        # Monotonic seconds. This is Raft's only source of time.
        self.clock = clock
        use_clock(clock)
        super().__init__(node_id, log, self._on_state)
        self.node_id = node_id
        # Messages may be lost, delayed or duplicated.
        self.network = network
        # The state machine. It applies entries in order, and writes and loads its files in the background.
        self.machine = machine
        # The directory of the state files. The write-ahead log (WAL) accesses the disk separately.
        self.disk = disk
        self.timing = timing
        # Once True, it stays True. Nothing more may be acknowledged, and steps and messages are ignored.
        self.stopped = False
        # Whether this server is unsealed and so may campaign. The layers above set it.
        self.eligible = False
        # The fingerprint of this server's key (`Member.key`), or "" if unknown. The layers above set it.
        self.key = ""
        # Whether this server was removed from its cluster. Once True, it stays True, and it is stored in the WAL.
        self.removed = recovered.removed
        # The newest durable snapshot named in the WAL, or None. Its index never decreases, and its file exists.
        self.snapshot = recovered.snapshot
        # Returns whether that many more bytes may be logged.
        self.has_space: Callable[[int], bool] = lambda _size: True
        # Returns whether the disk has space for client writes. The last free bytes are kept for deletions.
        self.roomy: Callable[[], bool] = lambda: True
        # Unix time. The leader sends it to followers, so that anything that expires does so on all servers.
        self.wall_clock: Callable[[], float] = lambda: 0.0
        # The Unix time last received from the leader.
        self.leader_time = 0.0
        # After `step_down`, this server does not campaign until this time, so that another one can win.
        self.hold_off_until = float("-inf")
        # The known leader of the current term, which may be this server, or None.
        self.leader_id: str | None = None
        snapshot = recovered.snapshot
        base = snapshot.configuration if snapshot else Configuration(recovered.cluster_id, ())
        # The configurations in the log. The latest is in effect whether or not it is committed. At most one is
        # uncommitted.
        self.history = membership.ConfigurationHistory(snapshot.configuration_index if snapshot else 0, base)
        for entry in recovered.entries[1:]:
            if entry.command[0] == t.MEMBERSHIP:
                self.history.append(entry.index, Configuration.unpack(entry.command[1:]))
        # Index of the last applied entry. It never exceeds `commit` and never decreases.
        self.applied = snapshot.index if snapshot else 1
        # Everything up to this index is committed and is never truncated. It never decreases.
        self.commit = max(recovered.commit, self.applied)
        self.random = random
        # The election timer and the votes of the current campaign.
        self.election = Election(clock(), timing.election, random)
        # Pending reads while this server is a follower.
        self.questions = ReadIndexRequests(random)
        # (index, term) of the last `Removed` message until it is accepted or refuted, otherwise (0, 0).
        self._removal_said = (0, 0)
        # While the state is being replaced, nothing is applied and no snapshot starts. `restored` or `installed` clears
        # this.
        self._replacing = False
        # True while a snapshot is being written, until `snapshot_saved`. Only one is written at a time.
        self.saving = False
        # Write a snapshot at the next opportunity, regardless of the log's size.
        self._snapshot_wanted = False
        # State files that may be damaged. Snapshots are written until the next start needs none of them.
        self._suspect_files: set[str] = set()
        # Called when a state file cannot be read for sending, so it must only record that. The layers above set it.
        self.on_damage: Callable[[t.Damage], None] = lambda _damage: None
        # Earliest time to retry after a failed snapshot.
        self._snapshot_after = float("-inf")
        # Index, term and file of the RESTORE entry that is applied next. While this is set, `_replacing` is True.
        self._restoring: tuple[int, int, t.RestoreFile] | None = None
        # When that file was last requested from the other servers.
        self._pull_sent = float("-inf")
        # How many requests were sent since its transfer last made progress.
        self._pulls = 0
        # How many bytes of it had arrived at the last request.
        self._pulled = 0
        # Restore files that no entry refers to, and when that was first noticed.
        self._unclaimed: dict[str, float] = {}
        # Restore files that have been applied. They are deleted with the next snapshot.
        self._restored_files: set[str] = set()
        # The single file being received, and when its transfer last made progress.
        self._receiver: Receiver | None = None
        self._received_at = float("-inf")
        # The server to tell how much of that file a previous process had received.
        self._resume_for = ""
        # (server, file) -> transfer of a restore file that a server requested. Followers serve these too.
        self._serving: dict[tuple[str, str], Sender] = {}
        # (lsn, server, message, term), ordered by lsn. Each message is sent once the WAL is durable up to its lsn. A
        # message of None stands for this server's own vote.
        self._outbox: deque[tuple[int, str, Message | None, int]] = deque()
        # (lsn, file), one per file. The file is deleted once the WAL is durable up to lsn and the file is unused.
        self._garbage: list[tuple[int, str]] = []
        # Whether pysyncobj granted the vote request that is being handled.
        self._vote_given = False

    @staticmethod
    def peer(node_id: str) -> Any:
        """Return the node object with which pysyncobj identifies the server `node_id`."""
        return Peer(node_id)

    @property
    def is_leader(self) -> bool:
        """Return whether this server is the leader, even if it has not yet applied the entries of earlier terms."""
        return self.leadership is not None

    def fail(self, reason: str) -> None:
        """Stop permanently, because this server can no longer keep Raft's guarantees."""
        self.stopped = True
        self.observer.fatal(reason)

    def can_read(self, configuration: Configuration) -> bool:
        """Return whether this holdfast version can read the cluster's data format, as set in `configuration`.

        If not, stop the server.
        """
        if configuration.format > self.reads:
            self.fail(str(NewerFormatError(configuration.format, self.reads)))
        return configuration.format <= self.reads

    def raise_commit(self, index: int) -> None:
        """Advance the commit index to `index`, in memory and in the log."""
        self.commit = index
        self.log.setRaftCommitIndex(index)

    def request_snapshot(self) -> None:
        """Write a snapshot at the next opportunity, whatever the size of the log."""
        self._snapshot_wanted = True

    def replace_state_file(self, name: str) -> None:
        """Stop relying on a snapshot or restore file that may be damaged. See `StateFiles`."""
        raise NotImplementedError

    def send_chunks(self, peer: str, sender: Sender, now: float) -> None:
        """Send the chunks of a state file that are due. See `StateFiles`."""
        raise NotImplementedError

    def resign(self) -> None:
        """Become a follower with no known leader."""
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
            # The election deadline passed long ago. Reset it, because the next leader may still be waiting for its disk
            # before it requests votes.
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
        # Never call this because of an entry in the server's own log. A leader sends nothing to a server outside its
        # configuration, so a server that applies its own removal has since been added again and is catching up.
        if not self.removed:
            self.removed = True
            self.log.wal.mark_removed()
            if self.state != FOLLOWER:
                self.set_state(FOLLOWER)
            self.observer.was_removed()

    def _abandon_callbacks(self, start: int) -> None:
        """Report an unknown outcome for the proposals from index `start` on, which are being truncated.

        Another server may still hold them, win an election and commit them.
        """
        for index in [i for i in self.callbacks if i >= start]:
            for _, callback in self.callbacks.pop(index):
                callback(None, UNKNOWN)

    def _forget_callbacks(self, index: int) -> None:
        """Tell the callers waiting for log entries up to `index` that the outcome is unknown.

        A snapshot has replaced those entries.
        """
        for position in [i for i in self.callbacks if i <= index]:
            for _, callback in self.callbacks.pop(position):
                callback(None, UNKNOWN)
