# SPDX-License-Identifier: Apache-2.0
"""The data types of the Raft layer: entries, configurations, snapshots and the messages between servers.

Messages are named tuples, which are immutable and cheap to build and encode. Terms, indexes and offsets are integers.
Every log starts with a sentinel at index 1, so the first real entry has index 2.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from enum import IntEnum
from typing import Any, Literal, NamedTuple

import msgpack

# One format number covers all wire and disk formats (docs/decisions/0014).
BASE = 2  # the oldest format of stored data
OLDEST_PEER = 7  # the format that every server must be able to read; older data is raised to it
FORMAT = 7  # the highest format that this version can read; a new cluster writes it


class ConsensusError(Exception):
    """The base class of Raft errors. The message is suitable for showing to users."""


class NotLeaderError(ConsensusError):
    """A proposal that was not appended, because this server is not the leader."""


class UnknownOutcomeError(ConsensusError):
    """A proposal that may or may not be committed: it was appended, but leadership was lost before confirmation."""


class RefusedError(ConsensusError):
    """A configuration change that is impossible or unsafe now. If `passing` is True, a retry may soon succeed."""

    def __init__(self, reason: str, *, passing: bool = False) -> None:
        super().__init__(reason)
        self.passing = passing


class NoSpaceError(ConsensusError):
    """A failure because too many servers lack disk space. The message names them, and nothing was changed."""


class WalError(ConsensusError):
    """An unusable write-ahead log or snapshot on disk. The message names the file, the offset and the remedy."""


class NewerFormatError(WalError):
    """Data in a newer format than this version can read. Nothing was changed."""

    def __init__(self, format: int, reads: int) -> None:
        super().__init__(
            f"the data of this cluster are in format {format}, and this version reads formats up to {reads}: "
            "install the version that the other servers run; nothing was changed"
        )


class CorruptionError(ConsensusError):
    """Lost or damaged data on disk.

    The message names the file and offset. The caller adds the error code and the advice (wal/repair_hints.py).
    """


class Role(IntEnum):
    """A member's voting status. A LEARNER is promoted automatically once it has caught up; a NON_VOTER is not."""

    VOTER = 0
    LEARNER = 1
    NON_VOTER = 2


@dataclass(frozen=True, slots=True)
class Member:
    """One server in a cluster configuration.

    - `address`: its cluster address, as host:port.
    - `format`: the highest data format that it can read.
    - `key`: the fingerprint of its certificate's key (consensus/transport/hello.py), or "" if unknown.
    - `since`: the log index at which it was added.
    - `more`: extra fields that a newer version stored, which are preserved.

    Another machine can reuse a node ID. Only `key` and `since` tell the two apart.
    """

    node_id: str
    address: str
    role: Role
    format: int = BASE
    key: str = ""
    since: int = 0
    more: tuple[Any, ...] = ()

    def pack(self) -> list[Any]:
        """Return the member's fields as a list, for storing in an encoded cluster configuration."""
        beside = [self.key, self.since, *self.more] if self.key or self.more else []
        return [self.node_id, self.address, int(self.role), self.format, *beside]

    @staticmethod
    def unpack(fields: list[Any]) -> Member:
        """Build a member from the result of `pack`. Raises TypeError, ValueError or LookupError."""
        node_id, address, role, reads, *beside = fields
        key, since, *more = beside or ("", 0)
        if not all(isinstance(text, str) for text in (node_id, address, key)) or {type(reads), type(since)} != {int}:
            raise TypeError("a field of the cluster configuration has the wrong type")
        return Member(node_id, address, Role(role), reads, key, since, tuple(more))


@dataclass(frozen=True, slots=True)
class Configuration:
    """The membership of the cluster.

    - `ca`: the trusted CA certificates (PEM).
    - `removed`: the IDs of removed servers.
    - `format`: the highest data format that may be written. Every member can read it.
    - `more`: extra fields that a newer version stored, which are preserved.
    """

    cluster_id: str
    members: tuple[Member, ...]
    ca: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()
    format: int = BASE
    more: tuple[Any, ...] = ()
    voters: frozenset[str] = field(init=False, compare=False, repr=False)  # ids of all voters

    def __post_init__(self) -> None:
        object.__setattr__(self, "voters", frozenset(m.node_id for m in self.members if m.role is Role.VOTER))

    def member(self, node_id: str) -> Member | None:
        """Return the member with this ID, or None."""
        return next((m for m in self.members if m.node_id == node_id), None)

    def pack(self) -> bytes:
        """Return the encoded form that is stored in the log and in snapshots."""
        members = [member.pack() for member in self.members]
        packed: bytes = msgpack.packb(
            [self.cluster_id, members, list(self.ca), list(self.removed), self.format, *self.more]
        )
        return packed

    @staticmethod
    def unpack(data: bytes) -> Configuration:
        """Decode the result of `pack`. Raises ValueError for anything else."""
        try:
            cluster_id, members, ca, removed, number, *more = msgpack.unpackb(data)
            if not all(isinstance(text, str) for text in (cluster_id, *ca, *removed)) or type(number) is not int:
                raise TypeError("a field of the cluster configuration has the wrong type")
            return Configuration(
                cluster_id,
                tuple(Member.unpack(member) for member in members),
                tuple(ca),
                tuple(removed),
                number,
                tuple(more),
            )
        except (TypeError, ValueError, LookupError, msgpack.UnpackException) as error:
            raise ValueError(f"the cluster configuration cannot be decoded: {error}") from None


class Entry(NamedTuple):
    """One log entry. `command` is a type byte and a payload; the order of fields is pysyncobj's."""

    command: bytes
    index: int  # type: ignore[assignment]
    term: int


REGULAR, NO_OP, MEMBERSHIP = 0, 1, 2  # pysyncobj's command types
RESTORE = 4  # holdfast's own type; it names a state file that replaces the state (develop/architecture.md: restores)
KINDS = dict.fromkeys((REGULAR, NO_OP, MEMBERSHIP, RESTORE), BASE)  # entry type -> the format that introduced it


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A state file on this server's disk that covers the log up to and including `index`, an entry from `term`."""

    index: int
    term: int
    file: str
    size: int
    sha256: str
    configuration: Configuration
    configuration_index: int

    def pack(self) -> list[Any]:
        """Return the snapshot's metadata as a list that msgpack can encode."""
        return [
            self.index,
            self.term,
            self.file,
            self.size,
            self.sha256,
            self.configuration.pack(),
            self.configuration_index,
        ]

    @staticmethod
    def unpack(fields: list[Any]) -> Snapshot:
        """Build a snapshot from the result of `pack`. Raises ValueError."""
        try:
            index, term, file, size, sha256, configuration, configuration_index, *_ = fields
        except (TypeError, ValueError) as error:
            raise ValueError(f"the snapshot's metadata cannot be decoded: {error}") from None
        ok = all(isinstance(n, int) for n in (index, term, size, configuration_index))
        if not (ok and isinstance(file, str) and isinstance(sha256, str) and isinstance(configuration, bytes)):
            raise ValueError("the snapshot's metadata has a field of the wrong type")
        return Snapshot(
            index,
            term,
            file,
            size,
            sha256,
            Configuration.unpack(configuration),
            configuration_index,
        )


@dataclass(frozen=True, slots=True)
class RestoreFile:
    """The name, SHA-256 and size of the file with which a snapshot restore replaces the state on all servers."""

    file: str
    sha256: str
    size: int


class Damage(NamedTuple):
    """A stored file that does not hold what it should, and what is wrong with it."""

    file: str
    problem: str


@dataclass(frozen=True, slots=True)
class Verification:
    """The last finished check of a server's own files (docs/reference/api.md: Verification of stored files).

    `damage` is what the check found, and `damaged_files` is how many files were still damaged after the repair.
    """

    state: Literal["unchecked", "intact", "repaired", "damaged"] = "unchecked"
    current: bool = False
    running: bool = False
    age: float | None = None
    bytes_read: int = 0
    damage: tuple[Damage, ...] = ()
    damaged_files: int = 0
    repair_error: str = ""
    repairs: int = 0


@dataclass(slots=True)
class Timing:
    """Raft's timeouts, in seconds, and size limits.

    `election` is the minimum election timeout. Each actual timeout is drawn from [election, 2·election].
    """

    heartbeat: float = 0.05
    election: float = 0.4
    quorum: float = 0.8  # a leader steps down after this long without a quorum
    patience: float = 0.005  # how long reads wait for the fastest voters before all followers are asked
    resend: float = 0.15  # an unanswered probe, append or chunk is repeated after this
    max_batch: int = 512 * 1024  # bytes of entries in one append
    commit_delay: float = 0.005  # how long the commit index waits for an append before it is sent alone
    max_inflight: int = 32  # appends in flight to one server
    chunk: int = 256 * 1024
    chunk_window: int = 8
    sync_bytes: int = 4 * 1024 * 1024  # sync interval of an incoming state file; one long sync would block the loop
    compact_bytes: int = 48 * 1024 * 1024  # log size that triggers a snapshot (develop/architecture.md: compaction)
    keep_bytes: int = 16 * 1024 * 1024  # log bytes kept after a snapshot for lagging servers
    lease_reads: bool = False  # reads rely on clocks instead of asking a quorum (consensus/raft/reads.py)
    sticky: float = 0.4  # `election` at the lowest performance_multiplier; a lease must be safe for every server

    @property
    def lease(self) -> float:
        """Return the duration of a leader lease, or 0 if leases are disabled.

        It is three quarters of the minimum election timeout, to allow for clock drift.
        """
        return min(self.election, self.sticky) * 0.75 if self.lease_reads else 0.0

    def scaled(self, multiplier: float) -> Timing:
        """Return a copy with the timeouts scaled by this server's performance_multiplier, which is at least 1."""
        return replace(
            self,
            heartbeat=self.heartbeat * multiplier,
            election=self.election * multiplier,
            quorum=self.quorum * multiplier,
            resend=self.resend * multiplier,
        )


# --- messages -------------------------------------------------------------------------------------------------------


# The sequence number in a response to a message from an older term. Such a response only announces the newer term. If
# it echoed the old number, a re-elected leader would mistake that for one of its current numbers, which start at 1.
STALE = 0


class Append(NamedTuple):
    """The leader's request to append entries after (prev_index, prev_term).

    `seq` is the leader's sequence number, which increases during a term.
    """

    term: int
    seq: int
    prev_index: int
    prev_term: int
    commit: int
    entries: list[Entry]


class Heartbeat(NamedTuple):
    """The leader's heartbeat. It says nothing about the log, so it can never advance the commit index."""

    term: int
    seq: int


class Ack(NamedTuple):
    """The response to Append.

    If `ok` is True, the log is durable and matches the leader's up to `index`. Otherwise the leader should retry with
    the entries after `index`.
    """

    term: int
    seq: int
    ok: bool
    index: int  # type: ignore[assignment]
    prev: int


class HeartbeatAck(NamedTuple):
    """The response to Heartbeat, with the health data that autopilot needs.

    `eligible` means that the server is unsealed and may lead. `writable` means that its disk has free space.
    """

    term: int
    seq: int
    last_index: int
    last_term: int
    applied: int
    eligible: bool
    writable: bool


class PreVote(NamedTuple):
    """A request that asks whether the receiver would vote for the sender in `term` (dissertation §9.6)."""

    term: int
    last_index: int
    last_term: int


class PreVoteReply(NamedTuple):
    """The response to PreVote. `term` is the responder's own, so that a sender with an older term learns it."""

    term: int
    proposed: int
    granted: bool


class Vote(NamedTuple):
    """Raft's RequestVote message.

    If `transfer` is True, the leader requested this election, so stickiness does not apply (dissertation §4.2.3).
    """

    term: int
    last_index: int
    last_term: int
    transfer: bool


class VoteReply(NamedTuple):
    """The response to Vote. A granted vote is sent only once it is durable."""

    term: int
    granted: bool


class ReadIndex(NamedTuple):
    """A follower's request for the leader's read index. `number` is unique among this follower's requests."""

    number: int


class ReadIndexReply(NamedTuple):
    """The response to ReadIndex.

    Every write acknowledged before the request is at or below `index`, an entry from `index_term`. An index of 0 means
    that the responder is not the leader. `time` is its wall clock in milliseconds, which Raft itself never relies on.
    """

    number: int
    index: int  # type: ignore[assignment]
    index_term: int
    time: int


class TimeoutNow(NamedTuple):
    """The leader's instruction to the target of a leadership transfer to start an election at once."""

    term: int


class Chunk(NamedTuple):
    """A piece of a state file. A chunk with empty `data` asks for the receiver's offset."""

    file: str
    size: int
    sha256: str
    offset: int
    data: bytes
    crc: int


class ChunkAck(NamedTuple):
    """The response to Chunk, stating that the receiver holds `offset` bytes.

    `complete` means that the file is verified and durable. `full` means that the receiver has no disk space for it.
    """

    file: str
    offset: int
    complete: bool
    full: bool = False


class Install(NamedTuple):
    """The leader's instruction to replace the log and state with a snapshot whose file the follower has received.

    `snapshot` is the result of `Snapshot.pack`.
    """

    term: int
    seq: int
    snapshot: list[Any]


class Pull(NamedTuple):
    """A request for a restore file, from a server that must apply a RESTORE entry but lacks the file."""

    file: str
    sha256: str
    size: int


class Removed(NamedTuple):
    """A notice to a server that the committed configuration at `index` removed it.

    `term` is the term of the newest entry that the sender knows to be committed. With an `index` of 0, it is the
    sender's current term, and the notice concerns only a server of an earlier incarnation (raft/incarnation.py).
    """

    index: int  # type: ignore[assignment]
    term: int


Message = (
    Append
    | Heartbeat
    | Ack
    | HeartbeatAck
    | PreVote
    | PreVoteReply
    | Vote
    | VoteReply
    | ReadIndex
    | ReadIndexReply
    | TimeoutNow
    | Chunk
    | ChunkAck
    | Install
    | Pull
    | Removed
)


@dataclass(slots=True)
class Recovered:
    """The state recovered from the write-ahead log after a restart. `entries[0]` is the log's sentinel."""

    entries: list[Entry]
    term: int = 0
    voted_for: str | None = None
    commit: int = 1
    snapshot: Snapshot | None = None
    removed: bool = False
    leader_commit: int = 1  # the highest recorded commit index that a leader sent to this server as a member
    cluster_id: str = ""
    node_id: str = ""
    warnings: list[str] = field(default_factory=list)

    def last_configuration(self) -> Configuration | None:
        """Return the newest cluster configuration in the log or its snapshot, or None."""
        for entry in reversed(self.entries[1:]):
            if entry.command[:1] == bytes([MEMBERSHIP]):
                return Configuration.unpack(entry.command[1:])
        return self.snapshot.configuration if self.snapshot is not None else None
