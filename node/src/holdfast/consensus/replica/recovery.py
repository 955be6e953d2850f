# SPDX-License-Identifier: Apache-2.0
"""Recovery from quorum loss: the change to a stopped server's write-ahead log that makes it the only voter.

The change uses only record types of the oldest data format, so it also works during an unfinished upgrade.
"""

from __future__ import annotations

import hashlib
from dataclasses import replace

import msgpack

from holdfast.consensus import types as t
from holdfast.consensus.interfaces import Disk
from holdfast.consensus.raft import incarnation, membership
from holdfast.consensus.wal import replay

_READ_BYTES = 4 * 1024 * 1024  # bytes of a state file that are hashed at a time
_ELSEWHERE = "recover another server, or restore a snapshot into a new cluster"


def examine(disk: Disk) -> tuple[t.Recovered, t.Configuration]:
    """Return the contents of the log and its latest cluster configuration, without changing anything.

    Raises WalError if a cluster could not continue from this server's data alone.
    """
    log = replay.read(disk)
    configuration = log.last_configuration()
    if configuration is None or not configuration.members:
        raise t.WalError(
            f"the Raft log lists no members, because this server never received the cluster's data: {_ELSEWHERE}"
        )
    snapshot = log.snapshot
    if snapshot is not None and not _intact(disk, snapshot.file, snapshot.sha256):
        raise t.WalError(f"the snapshot file {snapshot.file} is missing or damaged: {_ELSEWHERE}")
    for entry in log.entries[1:]:
        if entry.command[0] == t.RESTORE and (snapshot is None or entry.index > snapshot.index):
            file, sha256, _size = msgpack.unpackb(entry.command[1:])
            if not _intact(disk, file, sha256):
                raise t.WalError(
                    f"Raft log entry {entry.index} restores a snapshot from the file {file}, which is missing or "
                    f"damaged on this server: {_ELSEWHERE}"
                )
    return log, configuration


def _intact(disk: Disk, name: str, sha256: str) -> bool:
    """Return whether the file exists and has this SHA-256."""
    if not disk.exists(name):
        return False
    digest = hashlib.sha256()
    for offset in range(0, disk.size(name), _READ_BYTES):
        digest.update(disk.read(name, offset, _READ_BYTES))
    return digest.hexdigest() == sha256


def make_only_voter(disk: Disk, segment_size: int, address: str, key: str) -> None:
    """Begin a new incarnation of the cluster, in which this server is the only member and all others are removed.

    `address` is its cluster address and `key` the fingerprint of its certificate's key. The whole log becomes
    committed, because the old leader may have acknowledged entries that this server does not know to be committed.
    After a power loss, the change is either complete or absent. Raises WalError like `examine`, and OSError.
    """
    log, old = examine(disk)
    term, index = incarnation.next_start(log.term), log.entries[-1].index + 1
    own = old.member(log.node_id)
    if own is None or own.key != key:  # it was removed, or the log ends before the entry that added it
        own = t.Member(log.node_id, address, t.Role.VOTER, old.format, key, since=index)
    new = old
    for member in old.members:
        new = membership.remove(new, member.node_id)
    new = membership.add(new, replace(own, address=address, role=t.Role.VOTER))
    wal, _ = replay.recover(disk, segment_size)
    wal.meta(term, None)
    wal.entry(t.Entry(bytes([t.MEMBERSHIP]) + new.pack(), index, term))
    wal.commit(index)
    batch = wal.take()
    # The header of a new segment replaces what the old cluster has told this server.
    batch.head.removed, batch.head.leader_commit = False, index
    wal.write_atomically(batch)
