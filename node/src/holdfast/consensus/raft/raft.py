# SPDX-License-Identifier: Apache-2.0
"""The Raft algorithm of one server, which processes steps and messages and sends the responses.

Production (driver.py) and the simulator drive it through the same calls: `step`, `receive`, `propose` or
`propose_change`, `read_index` or `ask_index`, and `durable`. It never blocks, opens nothing, and reads the time only
from its injected clock.

Invariant: nothing that implies durability is sent or counted until the write-ahead log (WAL) reports the record as
durable (`_when_durable`, B12). This covers acknowledgements, votes, vote requests, the server's own vote and its own
copy of an entry.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from typing import Any

import msgpack

from holdfast.consensus import types as t
from holdfast.consensus.raft import incarnation, log_match, membership, quorum
from holdfast.consensus.raft.pysyncobj_adapter import CANDIDATE, use_clock
from holdfast.consensus.raft.snapshots import StateFiles
from holdfast.consensus.raft.state import Callback
from holdfast.consensus.types import Configuration, Message, NotLeaderError
from holdfast.consensus.wal.writer import ENTRY_EXTRA

logger = logging.getLogger("holdfast.raft")

MAX_TERM_JUMP = 1 << 32  # elections never advance this far; accepting such a jump could exhaust the term numbers
_APPLY_BYTES_PER_STEP = 4 * 1024 * 1024  # bytes of entries applied per step, so that the event loop stays responsive
_ENTRY_COST_BYTES = 4096  # bytes charged per entry in addition to its size


class Raft(StateFiles):
    """A Raft server. It is built in layers: `RaftState`, `Voting`, `StateFiles` and this class."""

    # The entry types that this version can apply, each mapped to the format that introduced it.
    kinds: Mapping[int, int] = t.KINDS

    def __init__(self, *args: Any, **ports: Any) -> None:
        super().__init__(*args, **ports)
        # The handler for each message type. Every type that codec.py decodes has one.
        self._handlers: dict[type[Any], Callable[[str, Any, float], None]] = {
            t.Append: self._on_append,
            t.Heartbeat: self._on_heartbeat,
            t.Ack: self._on_ack,
            t.HeartbeatAck: self._on_heartbeat_ack,
            t.PreVote: self._on_pre_vote,
            t.PreVoteReply: self._on_pre_vote_reply,
            t.Vote: self._on_vote,
            t.VoteReply: self._on_vote_reply,
            t.ReadIndex: self._on_read_index,
            t.ReadIndexReply: self._on_read_index_reply,
            t.TimeoutNow: self._on_timeout_now,
            t.Chunk: self._on_chunk,
            t.ChunkAck: self._on_chunk_ack,
            t.Install: self._on_install,
            t.Pull: self._on_pull,
            t.Removed: self._on_removed,
        }
        self._configuration_changed()

    def step(self) -> None:
        """Do the Raft work that is due: elections, commits, applying entries, replication and log compaction.

        Call this after every other method, and every few milliseconds.
        """
        if self.stopped:
            return
        use_clock(self.clock)
        now = self.clock()
        leading = self.leadership
        if leading is not None and not leading.has_quorum(now):
            self.resign()
        if self.leadership is None and self.election.expired(now):
            self._campaign(now)
        if self.leadership is not None:
            self.drain_commands()
            self.leadership.advance_commit()
            self._leave_office(now)
        self._apply()
        if not self.questions.idle:
            self._ask(now)
        if self.leadership is not None:
            self.leadership.replicate(now)
        if self._serving:
            self._serve_files(now)
        if self._removal_said[0]:
            self._believe_removal(not self.election.sticky(now))
        if self._restoring is not None and not self._has(self._restoring[2].file):
            self._pull(now)
        self._resume_part()
        self._compact()

    def _leave_office(self, now: float) -> None:
        """Transfer leadership or resign once the change that removed this leader's vote is committed.

        See dissertation §4.2.2.
        """
        leading, history = self.leadership, self.history
        if leading is None or self.node_id in history.latest.voters or history.latest_index > self.commit:
            return
        if leading.transfer_target is None and leading.begin_transfer(None, now, self.timing.quorum) is None:
            self.resign()

    def receive(self, peer: str, message: Message) -> None:
        """Handle one message from an authenticated server."""
        if self.stopped or self.removed:
            return
        use_clock(self.clock)
        removal = self.removal_of(peer)
        if removal is not None:
            if not isinstance(
                message, t.Removed
            ):  # two servers that each consider the other removed would otherwise reply forever
                self.network.send(peer, removal)
            return
        term, own = getattr(message, "term", 0), self.current_term
        if term > own + MAX_TERM_JUMP:
            raise ValueError(f"a Raft message's term {term} is implausibly far ahead of the current term {own}")
        if term != own:  # rarely true, which saves two calls per message
            if incarnation.precedes(own, term):
                self._fence(peer, term)
                return
            if incarnation.precedes(term, own):
                if not isinstance(message, t.Removed):
                    self.network.send(peer, self.recovery_notice())
                return
        self._handlers[type(message)](peer, message, self.clock())

    def recovery_notice(self) -> t.Removed:
        """Return the message that fences a server of an earlier incarnation. Other servers ignore it."""
        return t.Removed(0, self.current_term)

    def _fence(self, peer: str, term: int) -> None:
        """Leave the cluster for good, because `peer` has shown that it was recovered without this server.

        Nothing more is acknowledged, not even what is already committed: the recovered cluster may not have it.
        """
        logger.error(
            "the cluster was recovered from quorum loss without this server: move its data aside and join it again",
            extra={"fields": {"peer": peer, "term": term}},
        )
        # Log the removal before the term. If a power loss kept only the term, this server would pass for a member of
        # the new incarnation. The term is stored so that a recovery from this server's data supersedes that
        # incarnation.
        self._mark_removed()
        self._follow(term, None)
        self._outbox.clear()
        self._abandon_callbacks(0)

    def propose(self, command: bytes, callback: Callback) -> None:
        """Append a command, which is a type byte followed by a payload.

        `callback(result, reason)` is called once the command is applied, is discarded, or its outcome can no longer be
        known. Raises NotLeaderError if this server is not the leader or is transferring leadership, and RefusedError if
        the cluster's data format does not allow this entry type yet.
        """
        if self.leadership is None or self.stopped or self.leadership.transfer_target is not None:
            raise NotLeaderError("this server is not the leader")
        if self.kinds[command[0]] > self.history.latest.format:
            raise t.RefusedError(
                f"this operation needs format {self.kinds[command[0]]} of the stored data, and the cluster still uses "
                f"format {self.history.latest.format}: install the same version on every server and finish the upgrade"
            )
        self._applyCommand(command, callback)

    def propose_change(self, change: Callable[[Configuration], Configuration], callback: Callback) -> bool:
        """Append the configuration `change(latest)`. Return False if it is already in effect and committed.

        Raises NotLeaderError, or RefusedError if another change is in progress or this change is not allowed.
        """
        if self.leadership is None:
            raise NotLeaderError("this server is not the leader")
        latest = self.history.latest
        new = change(latest)
        # Refuse even if the pending change is the same one. A caller that is told "already done" may wipe or start a
        # server on that basis.
        if self._change_waits():
            raise t.RefusedError(
                "another change to the cluster's Raft configuration (its membership) is under way: try again in a "
                "moment",
                passing=True,
            )
        if new == latest:
            return False
        error = membership.change_error(latest, new, self.node_id)
        if error:
            raise t.RefusedError(error)
        missing = self.leadership.change_refusal(new.voters, self.clock()) if new.voters != latest.voters else None
        if missing:
            raise t.RefusedError(missing, passing=True)
        self.propose(bytes([t.MEMBERSHIP]) + new.pack(), callback)
        return True

    def read_index(self, done: Callable[[bool], None]) -> None:
        """Call `done(True)` once a read of the local state is linearizable, or `done(False)` if leadership is lost."""
        if self.leadership is None:
            done(False)
        else:
            self.leadership.read(done, self.clock())

    def ask_index(self, done: Callable[[bool], None]) -> None:
        """Call `done(True)` once a read on this follower is linearizable.

        Call `done(False)` if the leader does not confirm that.
        """
        self.questions.add(done)
        self._ask(self.clock())

    def _ask(self, now: float) -> None:
        """Advance a follower's pending linearizable reads.

        Reads proceed once this server has applied the commit index that the leader reported for them (their read
        index). For reads that have none yet, it is requested from the leader. All reads fail if this server has no
        working leader or cannot serve reads now.

        The request also tells the leader that this follower has not voted for another server since that leader was
        elected (`_on_read_index`).
        """
        questions, leader = self.questions, self.leader_id
        if leader is None or leader == self.node_id or self._replacing or self.removed or self.election.silent(now):
            questions.fail()
            return
        questions.release(self.applied)
        questions.repeat(now, self.timing.resend)
        if questions.wants_round:
            self.network.send(leader, t.ReadIndex(questions.ask(now)))

    def durable(self, lsn: int) -> None:
        """Record that the WAL is on disk up to `lsn`, and send the messages that were waiting for it."""
        if self.stopped:
            return
        use_clock(self.clock)
        self.log.durable(lsn)
        while self._outbox and self._outbox[0][0] <= lsn:
            _, peer, message, term = self._outbox.popleft()
            if message is not None:
                self.network.send(peer, message)
            elif self.state == CANDIDATE and self.current_term == term:
                self._count_vote(self.node_id)
        for item in [g for g in self._garbage if g[0] <= lsn and g[1] not in self._files_in_use()]:
            if self._remove(item[1]):
                self._garbage.remove(item)

    def removal_of(self, peer: str) -> t.Removed | None:
        """Return the `Removed` message for `peer` if a committed configuration removed it, otherwise None.

        A server that is still catching up on an earlier incarnation ignores its removals, because `peer` may have
        joined again since and would take the message for one from that incarnation.
        """
        index, committed = self.history.at(self.commit)
        if peer in committed.removed and committed.member(peer) is None and self.history.latest.member(peer) is None:
            term = self.log.term_at(self.commit)
            return None if incarnation.precedes(term, self.current_term) else t.Removed(index, term)
        return None

    def disconnected(self, peer: str) -> None:
        """Handle a broken connection to `peer`. Messages in flight may be lost."""
        now = self.clock()
        if self.leadership is not None:
            self.leadership.lost_connection(peer, now)
        elif peer == self.leader_id:  # the leader may have died; if not, its next heartbeat resets the timer
            self.election.soon(now)
        for (other, _), sender in self._serving.items():
            if other == peer:
                sender.lost()

    def on_parse_configuration(self, command: bytes) -> Configuration | None:
        """Return the configuration in `command`, or None for any other type of command."""
        return Configuration.unpack(command[1:]) if command[0] == t.MEMBERSHIP else None

    def on_configuration_proposed(self, request: Configuration) -> bool:
        """Put a proposed cluster configuration into effect just before pysyncobj appends it to the log.

        Return False to reject it.
        """
        if self._change_waits() or membership.change_error(self.history.latest, request, self.node_id):
            return False
        self.history.append(self.log.last + 1, request)
        self._configuration_changed()
        return True

    def _change_waits(self) -> bool:
        """Return whether a configuration change must wait.

        It must wait until this term's no-op and the previous configuration are committed (B5; the 2015 correction to
        §4.1).
        """
        leading = self.leadership
        return leading is None or self.commit < leading.noop_index or self.history.latest_index > self.commit

    def _on_append(self, peer: str, m: t.Append, now: float) -> None:
        if not self._accept_leader(peer, m.term, now):
            self.network.send(peer, t.Ack(self.current_term, t.STALE, False, self.log.last, m.prev_index))
            return
        self.log.leader_commit = max(self.log.leader_commit, m.commit)
        if m.entries and not self.has_space(sum(len(e.command) + ENTRY_EXTRA for e in m.entries)):
            return
        log = self.log
        try:
            found = log_match.reconcile(
                log.first, log.last, self.commit, log.term_at, m.prev_index, m.prev_term, m.entries
            )
        except AssertionError as error:
            self.fail(str(error))
            return
        if isinstance(found, log_match.Reject):
            self.network.send(peer, t.Ack(self.current_term, m.seq, False, found.hint, m.prev_index))
            return
        configurations = {  # parse first, so that an unreadable configuration leaves the log unchanged
            e.index: Configuration.unpack(e.command[1:]) for e in found.new if e.command[0] == t.MEMBERSHIP
        }
        if any(not self.can_read(configuration) for configuration in configurations.values()):
            return
        changed = False
        if found.cut is not None:
            self._abandon_callbacks(found.cut)
            log.deleteEntriesFrom(found.cut - log.first)
            changed = self.history.cut(found.cut)
        for entry in found.new:
            log.add(entry.command, entry.index, entry.term)
            if entry.index in configurations:
                self.history.append(entry.index, configurations[entry.index])
                changed = True
        if changed:
            self._configuration_changed()
        if min(m.commit, found.verified) > self.commit:
            self.raise_commit(min(m.commit, found.verified))
        self._when_durable(peer, t.Ack(self.current_term, m.seq, True, found.verified, m.prev_index))

    def _on_heartbeat(self, peer: str, m: t.Heartbeat, now: float) -> None:
        seq = m.seq if self._accept_leader(peer, m.term, now) else t.STALE
        last = self.log.last
        last_term, writable = self.log.term_at(last), self.roomy()
        ack = t.HeartbeatAck(self.current_term, seq, last, last_term, self.applied, self.eligible, writable)
        self.network.send(peer, ack)

    def _on_read_index(self, peer: str, m: t.ReadIndex, now: float) -> None:
        """Respond to a follower's request for a read index.

        If the leader and that follower form a quorum, no heartbeat round is needed: no other leader can have been
        elected before the request was sent.
        """

        def answer(ok: bool) -> None:
            index, now = self.commit if ok else 0, int(self.wall_clock() * 1000)
            self.network.send(peer, t.ReadIndexReply(m.number, index, self.log.term_at(index) if ok else 0, now))

        leading = self.leadership
        if (
            leading is not None
            and self.commit >= leading.noop_index
            and quorum.reached(self.history.latest.voters, {self.node_id, peer})
        ):
            answer(True)
        else:
            self.read_index(answer)

    def _on_read_index_reply(self, peer: str, m: t.ReadIndexReply, now: float) -> None:
        if m.number != self.questions.round_seq:
            return
        if m.index == 0:
            self.questions.fail()
            return
        self.leader_time = m.time / 1000
        # Logs that share an entry are equal up to that entry, so this is as safe as receiving the commit index in an
        # append.
        if self.commit < m.index <= self.log.last and self.log.term_at(m.index) == m.index_term:
            self.raise_commit(m.index)
        self.questions.confirm(m.index)
        self._ask(now)

    def _on_ack(self, peer: str, m: t.Ack, now: float) -> None:
        if m.term > self.current_term:
            self._follow(m.term, None)
        elif self.leadership is not None and m.term == self.current_term:
            self.leadership.on_ack(peer, m, now)

    def _on_heartbeat_ack(self, peer: str, m: t.HeartbeatAck, now: float) -> None:
        if m.term > self.current_term:
            self._follow(m.term, None)
        elif self.leadership is not None and m.term == self.current_term:
            self.leadership.on_heartbeat_ack(peer, m, now)

    def unapplied(self) -> bool:
        """Return whether committed log entries are waiting for the next `step` to apply them to the key-value state."""
        return bool(self.applied < self.commit) and not self._replacing

    def _apply(self) -> None:
        left = _APPLY_BYTES_PER_STEP
        while self.unapplied() and left > 0:
            entry = self.log.get(self.applied + 1)
            left -= len(entry.command) + _ENTRY_COST_BYTES
            kind, result = entry.command[0], None
            if kind == t.REGULAR:
                try:
                    result = self.machine.apply(entry.index, entry.term, entry.command[1:])
                except Exception as error:  # an entry must never be skipped, so stop the server
                    self.fail(f"Raft log entry {entry.index} cannot be applied: {type(error).__name__}")
                    return
            elif kind == t.RESTORE:
                file, sha256, size = msgpack.unpackb(entry.command[1:])
                self._replacing, self._pulls = True, 0
                self._restoring = (entry.index, entry.term, t.RestoreFile(file, sha256, size))
                self._begin_restore()
                return
            elif kind not in self.kinds:
                self.fail(
                    f"entry {entry.index} is of kind {kind}, which this version does not know: install a newer one"
                )
                return
            self._applied_entry(entry, result)

    def _on_removed(self, peer: str, m: t.Removed, now: float) -> None:
        if m.index == 0:  # a recovery notice, meant for an earlier holder of this node ID
            return
        leading = self.leadership
        if leading is not None:
            # A member that lags too far to know that this leader was added again rejects it, because removal revokes
            # access. Another leader must bring that member up to date. Any will do, but transfer slowly in case it
            # rejects them all.
            lags = self.history.latest.member(peer) is not None and m.index <= self.commit
            if lags and leading.transfer_target is None and now - leading.since >= self.timing.quorum:
                leading.begin_transfer(None, now, self.timing.quorum)
            return
        self._removal_said = max(self._removal_said, (m.index, m.term))
        self._believe_removal(peer == self.leader_id or not self.election.sticky(now))

    def _believe_removal(self, trusted: bool) -> None:
        """Mark this server as removed if a peer has said so, unless this server knows of a later change.

        Only a former member can have been removed. While a leader is in contact, a notice from another member is
        deferred, because it may date from before this server was wiped and added again under the same ID. The notice is
        ignored if a leader that has committed the removal still replicates to this server, because that leader has
        added it again.
        """
        (index, term), latest = self._removal_said, self.history.latest
        if index == 0 or not trusted or self.leadership is not None:
            return
        self._removal_said = (0, 0)
        # If this server is listed in `removed`, the entry that adds it again has not arrived yet.
        member = latest.member(self.node_id) is not None or self.node_id in latest.removed
        # A later configuration in this log is either that entry, or an uncommitted entry from a leader before the
        # removal.
        own = self.history.latest_index
        added_since = own >= index and self.log.term_at(max(own, self.log.first)) >= term
        if member and index > self.log.leader_commit and not added_since:
            self._mark_removed()
