# SPDX-License-Identifier: Apache-2.0
"""The leader's work during one term: replication, commit, quorum checks, reads, leadership transfer and file transfer.

A `Leadership` lives from the election to the end of the term. None of its state carries over to the next term (B6).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from holdfast.consensus.raft import quorum
from holdfast.consensus.raft.progress import Mode, Progress
from holdfast.consensus.raft.reads import Done, Lease, PendingReads
from holdfast.consensus.raft.snapshot_transfer import Sender
from holdfast.consensus.types import (
    Ack,
    Append,
    ChunkAck,
    Entry,
    Heartbeat,
    HeartbeatAck,
    Install,
    Member,
    Removed,
    RestoreFile,
    Role,
    Snapshot,
)

if TYPE_CHECKING:
    # `RaftState` creates and owns the `Leadership`, which needs its owner's class only for an annotation.
    from holdfast.consensus.raft.state import RaftState

# Per follower and step, to keep the event loop responsive. The responses trigger the next step.
_MAX_APPENDS_PER_STEP = 4


class Leadership:
    """The leader's state and duties for one term. Times are seconds on this server's clock."""

    def __init__(self, raft: RaftState, now: float) -> None:
        self.raft = raft
        self.term: int = raft.current_term
        self.since = now
        self.seq = 0
        self.noop_index = raft.log.last + 1  # pysyncobj appends the no-op next
        self.progress: dict[str, Progress] = {}
        self._members: dict[str, Member] = {}
        self.reads = PendingReads()
        # The voters that confirmed the last read round first. Together with this server they formed a quorum.
        self._fastest_voters: set[str] = set()
        # When the current read round began, or inf once all followers have been asked.
        self._asked_at = float("-inf")
        self.lease = Lease(raft.timing.lease)
        self.transfer_target: str | None = None
        self._transfer_until = 0.0
        self._transfer_named = False
        self._transfer_sent = float("-inf")
        self._disk_full_transfer_at = float("-inf")  # when a full disk last made this server try to transfer leadership
        self._snapshots: dict[str, tuple[Snapshot, Sender, float]] = {}
        self._restores: dict[tuple[str, str], Sender] = {}
        self.restore: RestoreFile | None = None
        self.sync_members(now)

    @property
    def ready(self) -> bool:
        """Return whether this leader may serve requests (Raft §8).

        It may once it has applied the empty entry (no-op) that it logged when it was elected, and so all earlier
        entries.
        """
        return bool(self.raft.applied >= self.noop_index)

    def sync_members(self, now: float) -> None:
        """Start or stop tracking followers after a configuration change."""
        raft = self.raft
        wanted = {m.node_id for m in raft.history.latest.members} - {raft.node_id}
        for gone in sorted(self.progress.keys() - wanted):
            del self.progress[gone]
            self._snapshots.pop(gone, None)
            for key in [k for k in self._restores if k[0] == gone]:
                del self._restores[key]
        for new in sorted(wanted - self.progress.keys()):
            self.progress[new] = Progress(raft.log.last, now)
        before, self._members = self._members, {m.node_id: m for m in raft.history.latest.members}
        for peer in sorted(self.progress.keys() & before.keys()):
            old, member = before[peer], self._members[peer]
            demoted = old.role is Role.VOTER and member.role is not Role.VOTER
            if demoted or old.address != member.address:  # it may have been wiped
                self.restart(peer, now)

    def restart(self, peer: str, now: float) -> None:
        """Reset the leader's record of what `peer` has replicated, because that server has rejoined under its old ID.

        Its earlier responses no longer count, including those still in flight.
        """
        self._next_seq(now)
        self.progress[peer] = Progress(self.raft.log.last, now)
        self.progress[peer].from_seq = self.seq
        self._snapshots.pop(peer, None)
        for (other, _), sender in self._restores.items():
            if other == peer:
                sender.complete = False
                sender.lost()

    # --- every step ---

    def has_quorum(self, now: float) -> bool:
        """Return whether a quorum has responded recently (check quorum, dissertation §6.2)."""
        limit = self.raft.timing.quorum
        alive = {peer for peer, p in self.progress.items() if now - p.acked_at < limit}
        return quorum.reached(self.raft.history.latest.voters, alive | {self.raft.node_id})

    def change_refusal(self, voters: frozenset[str], now: float) -> str | None:
        """Return why it is unsafe to change the set of voters to `voters` now, or None if it is safe.

        A quorum of the new voters must have responded recently (etcd's strict reconfiguration check). A change takes
        effect as soon as it is appended, so otherwise the leader would step down and no leader could be elected until a
        server returns.

        The change also must not break up a quorum of voters with free disk space. If there is no such quorum now, the
        change is allowed, because it may help to create one. A briefly silent voter still counts toward the present
        quorum.
        """
        raft, limit = self.raft, self.raft.timing.heartbeat * 3
        here = {peer for peer, p in self.progress.items() if p.reachable(now, limit)} | {raft.node_id}
        if not quorum.reached(voters, here):
            gone = ", ".join(sorted(voters - here))
            reach = f"only {len(voters & here)} of {len(voters)} voters would be reachable"
            return f"{reach}: bring {gone} back, or remove it first"
        roomy = {peer for peer, p in self.progress.items() if p.writable} | ({raft.node_id} if raft.roomy() else set())
        able = here & roomy
        if quorum.reached(voters, able) or not self.has_room(now, own=raft.roomy()):
            return None
        room = f"only {len(voters & able)} of {len(voters)} voters would have free disk space"
        return f"{room}: free some space on {', '.join(sorted(voters - able))}, or remove it first"

    def advance_commit(self) -> None:
        """Advance the commit index to the highest entry that is durable on a quorum."""
        raft = self.raft
        matched = {peer: p.match for peer, p in self.progress.items()}
        matched[raft.node_id] = raft.log.durable_index
        commit = quorum.commit_index(matched, raft.history.latest.voters, raft.commit, self.term, raft.log.term_at)
        if commit > raft.commit:
            before = raft.commit
            raft.raise_commit(commit)
            if before < raft.history.latest_index <= commit:
                self._tell_removed()

    def _tell_removed(self) -> None:
        latest = self.raft.history.latest
        for node_id in latest.removed:
            if latest.member(node_id) is None:
                self.raft.network.send(node_id, Removed(self.raft.history.latest_index, self.term))

    def replicate(self, now: float) -> None:
        """Send each follower the heartbeats, log entries and file chunks that are due at time `now`."""
        raft = self.raft
        self._begin_round(now)
        late = self.reads.round_seq is not None and now - self._asked_at >= raft.timing.patience
        if late:
            self._asked_at = float("inf")
        beat = False
        for peer, progress in self.progress.items():
            if late or now - progress.heartbeat_at >= raft.timing.heartbeat:
                if not beat:
                    self._next_seq(now)
                    beat = True
                self._send_heartbeat(peer, progress, now)
            if progress.mode is Mode.SNAPSHOT:
                self._send_snapshot(peer, progress, now)
            else:
                self._send_entries(peer, progress, now)
        for (peer, _), sender in self._restores.items():
            raft.send_chunks(peer, sender, now)
        if beat and not raft.roomy():
            self._make_way(now)
        self._pump_transfer(now)
        self.confirm_reads()

    def _send_heartbeat(self, peer: str, progress: Progress, now: float) -> None:
        progress.heartbeat_at = now
        self.raft.network.send(peer, Heartbeat(self.term, self.seq))

    def read(self, done: Done, now: float) -> None:
        """Call `done(True)` once a read is linearizable, or `done(False)` if leadership is lost first."""
        if self.may_read(now):
            self.reads.covered(self.raft.commit, done)
            self.reads.release(self.raft.applied)
        else:
            self.reads.add(done)
            self._begin_round(now)

    def _begin_round(self, now: float) -> None:
        """Send a round of heartbeats to confirm leadership for the waiting reads, unless one is in flight.

        Only the voters that responded fastest last time are asked at first. `replicate` asks all followers if that
        takes too long.
        """
        if not self.reads.wants_round or self.raft.commit < self.noop_index:
            return
        self._next_seq(now)
        self.reads.start(self.seq, self.raft.commit)
        self._asked_at = now
        enough = quorum.reached(self.raft.history.latest.voters, self._fastest_voters | {self.raft.node_id})
        for peer, progress in self.progress.items():
            if not enough or peer in self._fastest_voters:
                self._send_heartbeat(peer, progress, now)
        if enough and not self._fastest_voters:  # this is the only voter
            self.confirm_reads()

    def _next_seq(self, now: float) -> None:
        self.seq += 1
        self.lease.sent(self.seq, now)

    def may_read(self, now: float) -> bool:
        """Return whether the leader can serve a read without first confirming its leadership with heartbeats.

        It can if its lease is valid or it is the only member, provided that it has committed an entry in this term.
        """
        return (not self.progress or self.lease.valid(now)) and self.raft.commit >= self.noop_index

    def confirm_reads(self) -> None:
        """Let waiting reads proceed once a quorum has acknowledged the heartbeat that confirms leadership.

        Also extend the leader lease, during which reads need no such heartbeat.
        """
        if self.lease.duration:
            answered = {peer: p.acked_seq for peer, p in self.progress.items()}
            answered[self.raft.node_id] = self.seq
            self.lease.confirm(quorum.nth(self.raft.history.latest.voters, answered))
        needed = self.reads.round_seq
        if needed is not None:
            confirmed = {peer for peer, p in self.progress.items() if p.acked_seq >= needed}
            if quorum.reached(self.raft.history.latest.voters, confirmed | {self.raft.node_id}):
                self._fastest_voters = confirmed & self.raft.history.latest.voters
                self.reads.confirm()
        self.reads.release(self.raft.applied)

    def _send_entries(self, peer: str, progress: Progress, now: float) -> None:
        raft = self.raft
        log = raft.log
        for _ in range(_MAX_APPENDS_PER_STEP):
            if not progress.due(log.last, now, raft.timing):
                break
            if progress.next <= log.first:
                self._start_snapshot(peer, progress)
                return
            entries = log.slice(progress.next, raft.timing.max_batch) if progress.next <= log.last else []
            prev = progress.next - 1
            self._append(peer, progress, entries, now)
            progress.sent(prev + len(entries), now)
        if progress.commit_due(raft.commit, log.last, now, raft.timing):
            self._append(peer, progress, [], now)

    def _append(self, peer: str, progress: Progress, entries: list[Entry], now: float) -> None:
        raft, prev = self.raft, progress.next - 1
        raft.network.send(peer, Append(self.term, self.seq, prev, raft.log.term_at(prev), raft.commit, entries))
        progress.commit_sent = raft.commit
        progress.appended_at = now

    # --- files ---

    def _start_snapshot(self, peer: str, progress: Progress) -> None:
        snapshot = self.raft.snapshot
        if snapshot is None:
            self.raft.fail("the log was compacted but there is no snapshot to send")
            return
        progress.mode = Mode.SNAPSHOT
        current = self._snapshots.get(peer)
        if current is None or current[0] is not snapshot:
            sender = Sender(snapshot.file, snapshot.size, snapshot.sha256)
            self._snapshots[peer] = (snapshot, sender, float("-inf"))

    def offer_snapshot(self, peer: str) -> None:
        """Start sending the leader's latest snapshot to `peer`, even if its log is up to date."""
        progress = self.progress.get(peer)
        if progress is not None and self.raft.snapshot is not None and progress.mode is not Mode.SNAPSHOT:
            self._start_snapshot(peer, progress)

    def _send_snapshot(self, peer: str, progress: Progress, now: float) -> None:
        raft = self.raft
        if raft.snapshot is not self._snapshots[peer][0] and not self._snapshots[peer][1].begun:
            self._start_snapshot(peer, progress)  # the peer was offline, and there is a newer snapshot now
        snapshot, sender, asked = self._snapshots[peer]
        is_futile = sender.rejected or bool(sender.problem)
        if (sender.acked == 0 or is_futile) and snapshot is not raft.snapshot:  # nothing is lost by sending a newer one
            self._start_snapshot(peer, progress)
            return
        if sender.complete:
            if now - asked >= raft.timing.resend * 2:
                self._snapshots[peer] = (snapshot, sender, now)
                raft.network.send(peer, Install(self.term, self.seq, snapshot.pack()))
            return
        raft.send_chunks(peer, sender, now)

    def distribute(self, restore: RestoreFile) -> None:
        """Start copying the file of a snapshot restore from the leader to every other member."""
        self.restore = restore
        for peer in self.progress:
            self._restores[(peer, restore.file)] = Sender(restore.file, restore.size, restore.sha256)

    def restore_held(self) -> bool:
        """Return whether a quorum of voters has a verified, durable copy of the snapshot being restored."""
        if self.restore is None:
            return False
        name = self.restore.file
        holders = {peer for (peer, file), sender in self._restores.items() if file == name and sender.complete}
        return quorum.reached(self.raft.history.latest.voters, holders | {self.raft.node_id})

    def voters_without_space(self) -> list[str]:
        """Return the voters without disk space for the restore file, or [] if the others form a quorum."""
        voters = self.raft.history.latest.voters
        full = {peer for (peer, _), sender in self._restores.items() if sender.full} & voters
        return [] if quorum.reached(voters, voters - full) else sorted(full)

    def restore_progress(self) -> int:
        """Return how many bytes of the restore file have been copied to at least a quorum of servers."""
        acked = sorted((max(0, s.acked) for s in self._restores.values()), reverse=True)
        needed = quorum.majority(self.raft.history.latest.voters) - 1
        if needed == 0 or len(acked) < needed:
            return self.restore.size if self.restore and needed == 0 else 0
        return acked[needed - 1]

    def end_restore(self) -> None:
        """Stop distributing the restore file, whether or not the restore succeeded.

        A server that still lacks the file receives the next snapshot instead.
        """
        self.restore = None
        self._restores.clear()

    def installing(self, now: float) -> bool:
        """Return whether a responsive follower is receiving a snapshot, and so will need the log entries after it."""
        limit = self.raft.timing.quorum
        return any(now - self.progress[peer].acked_at < limit for peer in self._snapshots if peer in self.progress)

    def files_in_use(self) -> set[str]:
        """Return the names of the snapshot and restore files that the leader is sending to followers."""
        names = {file for _, file in self._restores}
        return names | {snapshot.file for snapshot, _, _ in self._snapshots.values()}

    # --- responses ---

    def on_ack(self, peer: str, ack: Ack, now: float) -> None:
        """Update a follower's replication progress from its response to an Append or Install message of this term."""
        progress = self.progress.get(peer)
        if progress is None or ack.seq < progress.from_seq:
            return
        progress.seen(now, min(ack.seq, self.seq))
        if ack.ok:
            if progress.mode is Mode.SNAPSHOT:
                snapshot = self._snapshots[peer][0]
                if ack.index < snapshot.index:
                    return
                del self._snapshots[peer]
            progress.on_match(min(ack.index, self.raft.log.last), now)
        elif ack.prev <= self.raft.log.last:  # no later index was ever sent
            progress.on_reject(ack.prev, ack.index)

    def on_heartbeat_ack(self, peer: str, ack: HeartbeatAck, now: float) -> None:
        """Record the health in a follower's heartbeat response, and release the reads that this confirms."""
        progress = self.progress.get(peer)
        if progress is None or ack.seq < progress.from_seq:
            return
        progress.seen(now, min(ack.seq, self.seq))
        progress.last_index, progress.last_term = ack.last_index, ack.last_term
        progress.eligible, progress.writable = ack.eligible, ack.writable
        progress.on_applied(ack.applied, self.raft.commit, now)
        progress.commit_sent = min(progress.commit_sent, ack.applied)  # the message with the commit index may be lost
        if self.reads.round_seq is not None:
            self.confirm_reads()
            self._begin_round(now)

    def on_chunk_ack(self, peer: str, ack: ChunkAck, now: float) -> None:
        """Handle a server's report of its progress in a file transfer."""
        current = self._snapshots.get(peer)
        if current is not None and current[1].file == ack.file:
            if ack.offset == 0 and current[1].acked > 0 and current[1].sent >= current[1].size:
                current[1].rejected = True  # so this copy may be damaged
                self.raft.replace_state_file(ack.file)
            current[1].on_ack(ack, now)
            if not ack.complete and current[1].complete:
                current[1].complete = False  # it lost the file again
        sender = self._restores.get((peer, ack.file))
        if sender is not None:
            sender.on_ack(ack, now)

    def lost_connection(self, peer: str, now: float) -> None:
        """Treat everything in flight to `peer` as lost, because its connection broke."""
        progress = self.progress.get(peer)
        if progress is not None:
            progress.lost(now)
        if peer in self._snapshots:
            self._snapshots[peer][1].lost()
        for (other, _), sender in self._restores.items():
            if other == peer:
                sender.lost()

    # --- transfer ---

    def begin_transfer(self, target: str | None, now: float, timeout: float) -> str | None:
        """Stop accepting proposals, and transfer leadership once the target has caught up.

        Return the target, or None if no server can take over. A target that stops responding is abandoned (dissertation
        §3.10). Another one is then chosen, unless the caller named the target.
        """
        self._transfer_until = now + timeout
        self._transfer_named = target is not None
        self._aim(target, now)
        return self.transfer_target

    def has_room(self, now: float, own: bool = True) -> bool:
        """Return whether a quorum of responsive voters has disk space for client writes.

        The leader counts toward that quorum only if `own` is True.
        """
        limit = self.raft.timing.quorum
        roomy = {peer for peer, p in self.progress.items() if p.writable and now - p.acked_at < limit}
        return quorum.reached(self.raft.history.latest.voters, roomy | ({self.raft.node_id} if own else set()))

    def lacks_room(self, now: float) -> bool:
        """Return whether full disks prevent a quorum from accepting client writes.

        Silence alone does not count as a full disk. After all hosts were paused, for example, no follower has responded
        recently although all have space.
        """
        return self.has_quorum(now) and not self.has_room(now)

    def _make_way(self, now: float) -> None:
        """Transfer leadership because this server's disk is full, provided that a quorum has free space."""
        if self.transfer_target is not None or now - self._disk_full_transfer_at < self.raft.timing.quorum * 10:
            return
        if (
            self.ready
            and self.has_room(now, own=False)
            and any(p.eligible and p.writable for p in self.progress.values())
        ):
            self._disk_full_transfer_at = now
            self.begin_transfer(None, now, self.raft.timing.quorum)

    def _aim(self, target: str | None, now: float) -> None:
        # A server that waits for a state prefers a target that has it, even if that target lags in the log.
        state_first = self.raft.applied < self.raft.commit
        candidates = [
            (p.writable, (p.applied, p.match) if state_first else (p.match, p.applied), self.raft.random.random(), peer)
            for peer, p in self.progress.items()
            if (member := self.raft.history.latest.member(peer)) is not None
            and member.role is Role.VOTER
            and p.eligible
            and p.answered
            and now - p.acked_at < self.raft.timing.quorum
            and (target is None or peer == target)
        ]
        self.transfer_target = max(candidates)[3] if candidates else None
        self._transfer_sent = float("-inf")

    def _pump_transfer(self, now: float) -> None:
        target = self.transfer_target
        if target is None:
            return
        progress = self.progress.get(target)
        if progress is None or now >= self._transfer_until:
            self.transfer_target = None
            return
        if now - progress.acked_at >= self.raft.timing.quorum:
            self.transfer_target = None
            if not self._transfer_named:
                self._aim(None, now)
            return
        raft = self.raft
        if progress.match == raft.log.last and now - self._transfer_sent >= raft.timing.resend * 2:
            self._transfer_sent = now
            self.lease.end()
            raft.stock_match[raft.peer(target)] = progress.match
            raft.transfer_to(target)

    def end(self) -> None:
        """Fail the pending reads, because this server is no longer the leader."""
        self.reads.fail()
