# SPDX-License-Identifier: Apache-2.0
"""Management of a server's state files: log compaction, snapshot installation and restores.

Invariant: a file is deleted only after the record that makes it obsolete is durable, and never while it is being sent
(develop/architecture.md: restores; develop/consensus.md: B4, B9).
"""

from __future__ import annotations

import logging
import re

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.raft.snapshot_transfer import Receiver, Sender
from holdfast.consensus.raft.voting import FRUITLESS_PULLS, Voting
from holdfast.consensus.types import Snapshot
from holdfast.consensus.wal.resource_errors import is_shortage

logger = logging.getLogger("holdfast.raft")

# How long to keep a restore file that no entry refers to; the leader may be about to log one.
_UNCLAIMED_RESTORE_TTL_S = 600.0
_STATE_SHARE = 8  # the log may grow to the state's size divided by this before the next snapshot
_RETRY_DELAY_S = 10.0  # delay before retrying a failed snapshot
_FILE = re.compile(r"(snap|restore)-[0-9a-z-]{1,100}\.state")


class StateFiles(Voting):
    """The layer of a Raft server that manages snapshot and restore files."""

    def _compact(self) -> None:
        if self.saving or self._replacing or self.clock() < self._snapshot_after:
            return
        if self._suspect_files and self._needs_suspect_file():
            self._snapshot_wanted = True
        elif self.applied <= (self.snapshot.index if self.snapshot else self.log.first):
            return
        # Snapshot a large state less often. Otherwise each snapshot would write many times more data than was logged
        # since the last one.
        enough = max(self.timing.compact_bytes, self.snapshot.size // _STATE_SHARE if self.snapshot else 0)
        if not self._snapshot_wanted and self.log.bytes_since_snapshot < enough:
            return
        self.saving, self._snapshot_wanted = True, False
        index, configuration = self.history.at(self.applied)
        self.machine.begin_snapshot(self.applied, self.log.term_at(self.applied), configuration, index)

    def snapshot_saved(self, snapshot: Snapshot | None) -> None:
        """Compact the log after the state machine wrote a durable snapshot.

        If `snapshot` is None, the write failed and the log is kept.
        """
        self.saving = False
        if snapshot is None:
            self._snapshot_after = self.clock() + _RETRY_DELAY_S
            return
        if snapshot.index < self.log.first or not self._improves(snapshot):
            self._drop_file(snapshot.file)
            return
        # Keep more of the log while a follower receives a snapshot. A large transfer takes so long that, under load,
        # the follower would otherwise need another snapshot each time it finishes.
        installing = self.leadership is not None and self.leadership.installing(self.clock())
        keep = self.timing.keep_bytes * (4 if installing else 1)
        self.log.snapshot_saved(snapshot, keep)  # must be logged before the old file is deleted
        self._replace_snapshot(snapshot)
        self.history.compact(min(snapshot.index, self.log.first))
        self._drop_old_files()

    def _improves(self, snapshot: Snapshot) -> bool:
        """Return whether `snapshot` is later than the current one, or as late as one that may be damaged."""
        current = self.snapshot
        if current is None or snapshot.index > current.index:
            return True
        return snapshot.index == current.index and current.file in self._suspect_files

    def is_replacing(self) -> bool:
        """Return whether the state is being replaced or waits for a restore file, so that no snapshot can start."""
        return self._replacing

    def needed_state_files(self) -> list[Snapshot | t.RestoreFile]:
        """Return the snapshot and restore files that the next start would read from this server's disk.

        A restore file that has not arrived yet is left out, because the next start would also ask the others for it.
        """
        files: list[Snapshot | t.RestoreFile] = [self.snapshot] if self.snapshot else []
        for index, restore in self._logged_restores():
            if index <= self.applied or self._has(restore.file):
                files.append(restore)
        return files

    def _logged_restores(self) -> list[tuple[int, t.RestoreFile]]:
        """Return the index and file of each RESTORE entry after the snapshot."""
        covered = self.snapshot.index if self.snapshot else 0
        return [(index, restore) for index, restore in self.log.restores.items() if index > covered]

    def replace_state_file(self, name: str) -> None:
        """Stop relying on a snapshot or restore file that may be damaged.

        If its contents are in memory, a new snapshot takes its place. A restore file that has not been applied yet is
        deleted, so that it is requested from the other servers again.
        """
        unapplied = {restore.file for index, restore in self._logged_restores() if index > self.applied}
        if name not in unapplied:
            self._suspect_files.add(name)
            self._snapshot_after = float("-inf")
        elif self._restoring is None or self._restoring[2].file != name:
            self._remove(name)

    def _needs_suspect_file(self) -> bool:
        self._suspect_files &= {file.file for file in self.needed_state_files()}
        return bool(self._suspect_files)

    def send_chunks(self, peer: str, sender: Sender, now: float) -> None:
        """Send the chunks of a state file that are due. If the file cannot be read, have it replaced."""
        known_problem = sender.problem
        for chunk in sender.due(self.disk, now, self.timing):
            self.network.send(peer, chunk)
        if sender.problem and not known_problem:
            logger.error("state file not readable", extra={"fields": {"file": sender.file, "error": sender.problem}})
            if any(file.file == sender.file for file in self.needed_state_files()):
                self.on_damage(t.Damage(sender.file, sender.problem))
                self.replace_state_file(sender.file)

    def _serve_files(self, now: float) -> None:
        """Send the restore files that other servers have requested, and give up those that cannot be read."""
        for (peer, name), sender in list(self._serving.items()):
            self.send_chunks(peer, sender, now)
            if sender.problem:
                del self._serving[(peer, name)]

    def _replace_snapshot(self, snapshot: Snapshot) -> None:
        self._suspect_files.discard(snapshot.file)
        old, self.snapshot = self.snapshot, snapshot
        if old is not None and old.file != snapshot.file:
            self._drop_file(old.file)

    def _drop_old_files(self) -> None:
        pending = {restore.file for _, restore in self._logged_restores()}
        now = self.clock()
        distributing = self.leadership.restore.file if self.leadership and self.leadership.restore else None
        for name in self._names():
            if not name.startswith("restore-") or name in pending or name == distributing:
                self._unclaimed.pop(name, None)
            elif (
                name in self._restored_files or self._unclaimed.setdefault(name, now) <= now - _UNCLAIMED_RESTORE_TTL_S
            ):
                self._restored_files.discard(name)
                self._drop_file(name)
        self._drop_parts(self._receiver.part if self._receiver else "")

    def abandon_restore(self, name: str) -> None:
        """Delete a restore file that no log entry will ever refer to."""
        if self._has(name):
            self._drop_file(name)

    def _drop_parts(self, kept: str) -> None:
        """Delete all partially received snapshot and restore files except `kept`.

        A restart may have left them behind.
        """
        for name in self._names():
            if name.startswith("part-") and name != kept:
                self._remove(name)

    def _names(self) -> list[str]:
        """Return the names of the files in the Raft directory, for deleting obsolete ones.

        Return [] if a temporary shortage, such as of file descriptors, prevents the listing.
        """
        try:
            return self.disk.list()
        except OSError as error:
            if not is_shortage(error):
                raise
            return []

    def _remove(self, name: str) -> bool:
        """Delete a file if it exists. Return False to retry later, because some file systems need space to delete."""
        try:
            if self._has(name):
                self.disk.remove(name)
        except OSError as error:
            if not is_shortage(error):
                raise
            return False
        return True

    def _drop_file(self, name: str) -> None:
        """Schedule the deletion of a snapshot or restore file.

        It is deleted once the current write-ahead log records are on disk and it is not being sent to another server.
        """
        self._garbage = [g for g in self._garbage if g[1] != name]  # an older item would delete it too early
        self._garbage.append((self.log.wal.lsn, name))

    def _files_in_use(self) -> set[str]:
        names = {file for (_, file), sender in self._serving.items() if not sender.complete}
        if self.snapshot is not None:
            names.add(self.snapshot.file)  # equal states have equal names, so a received copy may be the current file
        if self._restoring is not None:
            names.add(self._restoring[2].file)
        return names | (self.leadership.files_in_use() if self.leadership else set())

    def _has(self, file: str) -> bool:
        return self.disk.exists(file)

    def _begin_restore(self) -> None:
        if self._restoring is not None and self._has(self._restoring[2].file):
            self._pulls = 0
            self.machine.begin_restore(*self._restoring)

    def loading(self) -> bool:
        """Return whether the key-value state is being replaced from a local snapshot or restore file."""
        return self._replacing and (self._restoring is None or self._has(self._restoring[2].file))

    def restored(self, index: int) -> None:
        """Finish a restore after the state machine has loaded the restore file."""
        assert self._restoring is not None
        self._restored_files.add(self._restoring[2].file)
        self._restoring, self._replacing = None, False
        if self.leadership is not None:
            self.leadership.end_restore()
        self._applied_entry(self.log.get(index), index)
        self.request_snapshot()

    def _pull(self, now: float) -> None:
        if now - self._pull_sent < self.timing.resend * 4 or self._restoring is None:
            return
        self._pull_sent = now
        restore = self._restoring[2]
        held = self._receiver.offset if self._receiver is not None and self._receiver.file == restore.file else 0
        self._pulls = self._pulls + 1 if held == self._pulled else 0
        self._pulled = held
        if self.leadership is not None and self._pulls > FRUITLESS_PULLS and self.leadership.transfer_target is None:
            # The other servers have applied and deleted the file. Let one of them lead, so that it can offer a
            # snapshot.
            self.leadership.begin_transfer(None, now, self.timing.quorum)
        for member in self.history.latest.members:
            if member.node_id != self.node_id:
                self.network.send(member.node_id, t.Pull(restore.file, restore.sha256, restore.size))

    def _on_pull(self, peer: str, m: t.Pull, now: float) -> None:
        is_usable = m.file not in self._suspect_files
        if _FILE.fullmatch(m.file) and m.file.startswith("restore-") and self._has(m.file) and is_usable:
            sender = self._serving.get((peer, m.file))
            if sender is None or sender.complete:
                self._serving[(peer, m.file)] = Sender(m.file, m.size, m.sha256)
        elif self.leadership is not None:
            self.leadership.offer_snapshot(peer)  # the file is gone because a snapshot covers the restore

    def _on_chunk(self, peer: str, m: t.Chunk, now: float) -> None:
        if not _FILE.fullmatch(m.file):
            return
        if self._has(m.file):
            self._garbage = [g for g in self._garbage if g[1] != m.file]  # the sender relies on this copy again
            self._restored_files.discard(m.file)
            self.network.send(peer, t.ChunkAck(m.file, m.size, True))
            return
        receiver = self._receiver
        if receiver is None or (receiver.file, receiver.sha256) != (m.file, m.sha256):
            wanted = self._restoring is not None and self._restoring[2].file == m.file
            if peer != self.leader_id and not wanted:
                return
            if receiver is not None and now - self._received_at < self.timing.quorum:
                return  # receive one file at a time; two transfers that displace each other would never finish
            receiver = Receiver(m.file, m.size, m.sha256, self.timing.sync_bytes)
            self._receiver = None  # its partial file is deleted next
            self._drop_parts(receiver.part)
            receiver.find(self.disk)
            held = self.disk.size(receiver.part) if receiver.resuming else 0
            if not self.has_space(0) or self.disk.free() + held < m.size:
                self.network.send(peer, t.ChunkAck(m.file, 0, False, True))
                return
            self._receiver, self._received_at = receiver, now
        if receiver.resuming:
            self._resume_for = peer
            return
        before = receiver.offset
        try:
            whole = receiver.take(self.disk, m) and receiver.finish(self.disk)
        except OSError as error:  # probably a full disk: free the space and let the sender retry
            logger.error("state file not received", extra={"fields": {"file": m.file, "error": error.strerror}})
            self._receiver = None
            for name in (receiver.part, receiver.file):  # the file may be renamed without the rename being durable
                self._remove(name)
            return
        if whole:
            self._receiver = None
            self.network.send(peer, t.ChunkAck(m.file, m.size, True))
            if self._restoring is not None and self._restoring[2].file == m.file:
                self._begin_restore()
            return
        if receiver.offset > before:
            self._received_at = now
        self.network.send(peer, t.ChunkAck(m.file, receiver.offset, False))

    def _resume_part(self) -> None:
        """Hash the next piece of a snapshot or restore file that was partly received before a restart.

        When all of it is hashed, tell the sender at which offset to resume.
        """
        receiver = self._receiver
        if receiver is None or not receiver.resuming:
            return
        self._received_at = self.clock()
        try:
            receiver.resume(self.disk)
        except OSError as error:
            logger.error("part file not readable", extra={"fields": {"file": receiver.part, "error": error.strerror}})
            self._receiver = None
            self._remove(receiver.part)
            return
        if not receiver.resuming:
            fields = {"file": receiver.file, "bytes": receiver.offset, "of": receiver.size}
            logger.info("transfer of a state file resumed", extra={"fields": fields})
            self.network.send(self._resume_for, t.ChunkAck(receiver.file, receiver.offset, False))

    def _on_chunk_ack(self, peer: str, m: t.ChunkAck, now: float) -> None:
        sender = self._serving.get((peer, m.file))
        if sender is not None:
            sender.on_ack(m, now)
            if sender.complete:
                del self._serving[(peer, m.file)]
        if self.leadership is not None:
            self.leadership.on_chunk_ack(peer, m, now)
            self.observer.state_changed()

    def _on_install(self, peer: str, m: t.Install, now: float) -> None:
        if not self._accept_leader(peer, m.term, now):
            self.network.send(peer, t.Ack(self.current_term, t.STALE, False, self.log.last, self.log.last))
            return
        snapshot = Snapshot.unpack(m.snapshot)
        if not _FILE.fullmatch(snapshot.file):
            raise ValueError("the leader's request to install a snapshot has an invalid file name")
        if not self.can_read(snapshot.configuration):
            return
        log = self.log
        if self._restoring is not None and not self._has(self._restoring[2].file):
            if snapshot.index <= log.last:
                self._adopt(peer, snapshot)
                return
        elif self._replacing:
            return
        known = snapshot.index <= self.commit or (
            log.first <= snapshot.index <= log.last and log.term_at(snapshot.index) == snapshot.term
        )
        if known:  # this log already matches the leader's up to the snapshot
            if snapshot.index > self.commit:
                self.raise_commit(snapshot.index)
            self._drop_file(snapshot.file)
        elif not self._has(snapshot.file):
            self.network.send(peer, t.ChunkAck(snapshot.file, 0, False))
            return
        else:
            self._replacing, self._restoring = True, None
            self._forget_callbacks(max(log.last, snapshot.index))
            log.reset(snapshot)  # must be logged before the old file is deleted
            self._replace_snapshot(snapshot)
            self.commit = snapshot.index
            self.history = membership.ConfigurationHistory(snapshot.configuration_index, snapshot.configuration)
            self._configuration_changed()
            self.machine.begin_install(snapshot)
        self._when_durable(peer, t.Ack(self.current_term, m.seq, True, snapshot.index, snapshot.index))

    def _adopt(self, peer: str, snapshot: Snapshot) -> None:
        """Load the leader's snapshot instead of applying a RESTORE entry whose file no server has any more.

        The snapshot already includes that restore. Log entries after the snapshot are kept.
        """
        log = self.log
        if not (self.applied < snapshot.index <= log.last and log.term_at(snapshot.index) == snapshot.term):
            return
        if not self._has(snapshot.file):
            self.network.send(peer, t.ChunkAck(snapshot.file, 0, False))
            return
        self._restoring = None
        self._forget_callbacks(snapshot.index)
        if snapshot.index > self.commit:
            self.raise_commit(snapshot.index)
        log.snapshot_saved(snapshot, self.timing.keep_bytes)
        self._replace_snapshot(snapshot)
        self.machine.begin_install(snapshot)

    def installed(self, snapshot: Snapshot) -> None:
        """Resume applying log entries after the state machine has loaded a snapshot that the leader sent."""
        self.applied = max(self.applied, snapshot.index)
        self._replacing = False
        self.observer.state_changed()
