# SPDX-License-Identifier: Apache-2.0
"""The Raft log: entries in memory, with every change recorded in the write-ahead log (WAL).

`RaftLog` implements pysyncobj's Journal interface (the camelCase methods) on top of `Wal`. Position 0 holds a sentinel:
the last entry that a snapshot covers, or index 1 in a new cluster. Nothing here waits for the disk. `take` returns a
batch to flush, and the caller reports with `durable(lsn)` when that batch is on disk.
"""

from __future__ import annotations

from collections import deque
from typing import overload

import msgpack

from holdfast.consensus.raft.pysyncobj_adapter import JournalBase
from holdfast.consensus.types import RESTORE, Entry, Recovered, RestoreFile, Snapshot
from holdfast.consensus.wal.writer import Batch, Wal


class RaftLog(JournalBase):
    """The log of one server."""

    def __init__(self, wal: Wal, recovered: Recovered) -> None:
        self.wal = wal
        self._entries: list[Entry] = recovered.entries
        self._term = recovered.term
        self._voted_for = recovered.voted_for
        self._commit = recovered.commit
        self._commit_logged = recovered.commit
        self.leader_commit = self._leader_commit_logged = recovered.leader_commit
        self.bytes = sum(len(entry.command) for entry in self._entries)
        self.bytes_since_snapshot = self.bytes
        self.durable_index = self._entries[-1].index
        self.durable_lsn = wal.lsn
        self._flushes: deque[list[int]] = deque()  # [lsn, last index] of each batch in flight
        self._rewrite_wanted = False
        # The RESTORE entries that were ever in this log, some of which have since been truncated or compacted.
        self._restore_entries = [entry for entry in self._entries if entry.command[0] == RESTORE]

    # --- pysyncobj's interface ---

    def add(self, command: bytes, idx: int, term: int) -> None:
        """Append one entry to the Raft log, and buffer it for writing to disk."""
        entry = Entry(command, idx, term)
        self._entries.append(entry)
        self.wal.entry(entry)
        if command[0] == RESTORE:
            self._restore_entries.append(entry)
        self.bytes += len(command)
        self.bytes_since_snapshot += len(command)

    def clear(self) -> None:
        """Raise AssertionError, because only `reset` may replace the log."""
        raise AssertionError("clear() must never be called on the Raft log; only reset() may replace it")

    def deleteEntriesFrom(self, entryFrom: int) -> None:
        """Truncate the log from position `entryFrom` on."""
        gone = self._entries[entryFrom:]
        if not gone:
            return
        del self._entries[entryFrom:]
        last = self._entries[-1]
        self.wal.cut(gone[0].index, last.term)
        self.durable_index = min(self.durable_index, last.index)
        for flush in self._flushes:
            flush[1] = min(flush[1], last.index)
        size = sum(len(entry.command) for entry in gone)
        self.bytes -= size
        self.bytes_since_snapshot = max(0, self.bytes_since_snapshot - size)

    def deleteEntriesTo(self, entryTo: int) -> None:
        """Drop the entries before position `entryTo` from memory, but not from disk. That entry becomes the first."""
        self.bytes -= sum(len(entry.command) for entry in self._entries[:entryTo])
        del self._entries[:entryTo]

    def __len__(self) -> int:
        return len(self._entries)

    @overload
    def __getitem__(self, item: int) -> Entry: ...

    @overload
    def __getitem__(self, item: slice) -> list[Entry]: ...

    def __getitem__(self, item: int | slice) -> Entry | list[Entry]:
        return self._entries[item]

    def setRaftCommitIndex(self, raftCommitIndex: int) -> None:
        """Set the commit index. It is written to disk with the next flush."""
        self._commit = raftCommitIndex

    def getRaftCommitIndex(self) -> int:
        """Return the commit index that was last set or recovered."""
        return self._commit

    def setCurrentTerm(self, term: int, votedForNodeId: str | None) -> None:
        """Store the current election term and the server that this server voted for in it."""
        if (term, votedForNodeId) != (self._term, self._voted_for):
            self._term, self._voted_for = term, votedForNodeId
            self.wal.meta(term, votedForNodeId)

    def getCurrentTerm(self) -> int:
        """Return the current election term, as stored in the log."""
        return self._term

    def getVotedForNodeId(self) -> str | None:
        """Return the ID of the server that this server voted for in the current term, or None."""
        return self._voted_for

    def onOneSecondTimer(self) -> None:
        """Do nothing. pysyncobj requires this timer hook of a Raft log, but this log has no periodic work."""

    def _destroy(self) -> None:
        """Do nothing. pysyncobj calls this to close the Raft log, but the log's files are closed by its `Disk`."""

    # --- holdfast's additions ---

    @property
    def first(self) -> int:
        """Return the index of the log's first entry, a placeholder for the entries that a snapshot has replaced."""
        return self._entries[0].index

    @property
    def last(self) -> int:
        """Return the index of the newest entry in the Raft log."""
        return self._entries[-1].index

    @property
    def restores(self) -> dict[int, RestoreFile]:
        """Return the files of the log's RESTORE entries by index, without going through the whole log."""
        return {
            entry.index: RestoreFile(*msgpack.unpackb(entry.command[1:]))
            for entry in self._restore_entries
            if self.first < entry.index <= self.last and self.get(entry.index) is entry
        }

    def term_at(self, index: int) -> int:
        """Return the election term of the Raft log entry at `index`, which must be between `first` and `last`."""
        return self._entries[index - self._entries[0].index].term

    def get(self, index: int) -> Entry:
        """Return the Raft log entry at `index`, which must be between `first` and `last`."""
        return self._entries[index - self._entries[0].index]

    def slice(self, start: int, max_bytes: int) -> list[Entry]:
        """Return as many entries from index `start` on as fit in `max_bytes`, but at least one if there is any."""
        position = start - self._entries[0].index
        taken, size = position, 0
        while taken < len(self._entries):
            size += len(self._entries[taken].command)
            if size > max_bytes and taken > position:
                break
            taken += 1
        return self._entries[position:taken]

    def reset(self, snapshot: Snapshot) -> None:
        """Replace the whole log with an installed snapshot."""
        self._entries = [Entry(b"\x01", snapshot.index, snapshot.term)]
        self.bytes = self.bytes_since_snapshot = 0
        self.durable_index = snapshot.index
        for flush in self._flushes:
            flush[1] = min(flush[1], snapshot.index)
        self._commit = self._commit_logged = max(self._commit, snapshot.index)
        self.wal.reset(snapshot)

    def snapshot_saved(self, snapshot: Snapshot, keep_bytes: int) -> None:
        """Discard the entries that a durable snapshot covers, but keep the last `keep_bytes` for lagging servers."""
        position = snapshot.index - self.first
        kept = 0
        while position > 0 and kept + len(self._entries[position].command) <= keep_bytes:
            kept += len(self._entries[position].command)
            position -= 1
        self.bytes_since_snapshot = sum(len(e.command) for e in self._entries[snapshot.index - self.first + 1 :])
        if position > 0:
            self.deleteEntriesTo(position)
        self.wal.snap(snapshot, self.first + 1)

    @property
    def commit_unlogged(self) -> bool:
        """Return whether the commit index has advanced since it was last written to the WAL."""
        return self._commit > self._commit_logged

    def request_rewrite(self) -> int:
        """Have the next flush replace the files of the write-ahead log from memory, and return its log sequence number.

        Once that is durable, `wal.rewrite_error` tells whether it worked.
        """
        self._rewrite_wanted = True
        return self.wal.meta(self._term, self._voted_for)  # any record starts a flush

    def take(self) -> Batch:
        """Remove and return the buffered write-ahead log records, as one batch to write to disk."""
        if self.commit_unlogged:
            self._commit_logged = self._commit
            self.wal.commit(self._commit)
        if self.leader_commit > max(
            self.last, self._leader_commit_logged
        ):  # only a commit index beyond the end of this log needs a record
            self._leader_commit_logged = self.leader_commit
            self.wal.leader_commit(self.leader_commit)
        batch = self.wal.take()
        if self._rewrite_wanted:
            self._rewrite_wanted = False
            batch.rewrite = self.wal.whole_log(self._entries[:])
        self._flushes.append([batch.lsn, self.last])
        return batch

    def durable(self, lsn: int) -> None:
        """Record that the write-ahead log is on disk up to the log sequence number `lsn`."""
        while self._flushes and self._flushes[0][0] <= lsn:
            self.durable_index = max(self.durable_index, self._flushes.popleft()[1])
        self.durable_lsn = max(self.durable_lsn, lsn)
