# SPDX-License-Identifier: Apache-2.0
"""What the layers above see of storage: a flat, ordered map of ciphertext, and the roles of the backend behind it.

`Storage` is what everybody needs; `HighAvailability`, `RaftMembership` and `Snapshots` are what a backend may offer beside it
(`Backend`). Nothing here knows HTTP, tokens or plaintext.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple, NewType, Protocol

from holdfast.consensus.transport.streams import BufferedBody as BufferedBody  # a Body that is in memory already
from holdfast.consensus.transport.streams import close as close  # of a Body that is not read to its end

PAGE = 1000  # keys in one page of a scan, at most


class StorageError(Exception):
    """A storage call failed and nothing was changed (except for `OutcomeUnknown`). The text is fit for a user."""


class NotLeader(StorageError):
    """This node is not the leader (any more); nothing was written."""


class ForwardingUnsupported(StorageError):
    """Servers of this kind do not talk to each other: the client has to ask the leader itself. Nothing was sent."""


class OutcomeUnknown(StorageError):
    """The write may or may not have been committed (leadership was lost, or a time-out). Never retry it silently."""


class PreconditionFailed(StorageError):
    """A precondition did not hold when the entry was applied; nothing was written. The text is not for clients."""

    def __init__(self, key: str) -> None:
        super().__init__(f"the value at {key} has changed")
        self.key = key


class EntryTooLarge(StorageError):
    """The batch exceeds max_entry_size, or a key exceeds 32,768 bytes."""


class NoSpace(StorageError):
    """The disk's free-space reserve is used up; writes are refused until there is room."""


class Unavailable(StorageError):
    """The data cannot be read or written for a moment: a restore or a snapshot is taking its place. Nothing was changed."""


class TakenOver(Unavailable):
    """Another process writes to this storage now; this one never does again. Nothing was changed."""


class MembershipRefused(StorageError):
    """A configuration change is not possible or not safe now (unknown id, last voter, another change in flight)."""


Version = NewType("Version", object)
"""What a read says of a stored value, and a precondition expects of it. Only equality means anything: two versions of one key are
equal when nothing has been written to it in between. What it is made of is the backend's own affair (Raft: a log index)."""

ABSENT: Final = Version(None)
"""The version of a key that is not there."""


class Item(NamedTuple):
    """A stored value and its version. (A tuple, for there is one for every read: a dataclass costs three times as much.)"""

    value: bytes
    version: Version


as_item: Final[Callable[[tuple[bytes, object]], Item]] = partial(tuple.__new__, Item)
"""An `Item` of a value and its version; a third of the cost of the class's own call, on the way of every read."""


class Storage(Protocol):
    """A physical backend: an ordered map of keys (slash-separated paths without a leading slash) to ciphertext.

    Reads show what is applied here; after `read_barrier` they show at least all that was acknowledged before it. Two reads of one
    request see one state only where nothing suspends in between: Raft and inmem answer from memory without suspending
    (`steady`), another backend may suspend at every call. So a decision on what was read names it in the preconditions of the
    transaction, absent keys too, and a reader of keys that belong together checks afterwards that they still do, unless the
    storage is steady.
    """

    @property
    def storage_type(self) -> str:
        """The name in `seal-status.storage_type`: "raft", "inmem", …"""

    @property
    def steady(self) -> bool:
        """True: `get` never suspends, so what is read by it without waiting for anything else is of one state."""

    @property
    def value_limit(self) -> int:
        """The most bytes that a value may have, 0 where there is no limit."""

    async def get(self, key: str) -> Item | None:
        """The value at `key`, or None. Raises Unavailable or StorageError."""

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Every key that starts with `prefix`, in full and sorted, in pages of at most PAGE keys; only those after the key `after`.

        What is written between two pages may or may not be seen. Raises Unavailable or StorageError at any page.
        """

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Sorted immediate children below `prefix` (which is "" or ends in "/"); folders end in "/".

        Only those after `after`, and at most `limit` of them (0: all). Of more than PAGE, what is written meanwhile may or may not
        be seen. Raises Unavailable or StorageError.
        """

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Store `puts` and remove `deletes` (absent is fine) at once; returns the version that the key of `puts` has now.

        Where `puts` has several keys the version is that of no particular one.

        `preconditions` maps keys to the versions that they must have at that moment (ABSENT: none). No key is in both `puts` and
        `deletes`. Raises PreconditionFailed, NotLeader, OutcomeUnknown, EntryTooLarge, NoSpace, Unavailable or StorageError.
        """

    async def read_barrier(self) -> None:
        """Return once every write acknowledged before this call is visible here (Raft: ReadIndex). Raises NotLeader.

        Without high availability the first call makes this process the one that writes; TakenOver is raised from the moment
        on when another one has taken its place.
        """


@dataclass(frozen=True, slots=True)
class Server:
    """One entry of the replicated configuration. `address` is the cluster address host:port.

    `voter` is the suffrage now; `permanent_non_voter` means it is never promoted by itself (OpenBao's non-voter). `reads`: the
    highest format of data that it reads.
    """

    node_id: str
    address: str
    voter: bool
    leader: bool = False
    permanent_non_voter: bool = False
    reads: int = 0


@dataclass(frozen=True, slots=True)
class Leader:
    """The leader this node knows of. `api_addr` is its advertised API URL ("" while unknown); `address` "": no cluster port."""

    node_id: str
    address: str
    api_addr: str


@dataclass(frozen=True, slots=True)
class Identity:
    """A node's credentials on the cluster port (architecture.md: cluster port). PEM; the key stays on this disk, 0600."""

    cluster_id: str
    node_id: str
    ca_pem: str
    cert_pem: str
    key_pem: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class ServerHealth:
    """What the leader knows of a server; times in seconds. `stable_since` is Unix time; `last_contact` is None for never."""

    node_id: str
    address: str
    alive: bool
    healthy: bool
    last_contact: float | None
    last_term: int
    last_index: int
    stable_since: float
    status: str  # leader | voter | non-voter
    node_type: str  # voter | non-voter (the latter only for permanent non-voters)
    version: str
    sealed: bool
    api_addr: str = ""
    connected: bool = False  # to the cluster port, with its certificate
    seals: tuple[str, ...] = ()  # names of the seal keys that it has, as it said when it connected last


@dataclass(frozen=True, slots=True)
class AutopilotState:
    """The leader's view of cluster health (reference/api.md: Autopilot)."""

    healthy: bool
    failure_tolerance: int
    leader: str
    servers: tuple[ServerHealth, ...]


@dataclass(frozen=True, slots=True)
class AutopilotConfig:
    """Autopilot settings; durations in seconds (reference/api.md: Autopilot)."""

    cleanup_dead_servers: bool = False
    last_contact_threshold: float = 10.0
    dead_server_last_contact_threshold: float = 86400.0
    max_trailing_logs: int = 1000
    min_quorum: int = 0
    server_stabilization_time: float = 10.0


class Event(Enum):
    """What a cluster listener is told. Listeners run on the event loop, in order, and must not block."""

    LEADER_GAINED = "leader_gained"  # this node leads and its own term's no-op is applied
    LEADER_LOST = "leader_lost"
    STATE_REPLACED = "state_replaced"  # a restore or an installed snapshot has replaced the whole state
    REMOVED = "removed"  # this server is no longer in the configuration
    CONFIGURATION = "configuration"  # the configuration changed


Body = AsyncIterator[bytes]
ForwardHandler = Callable[[bytes, Body], Awaitable[tuple[bytes, Body]]]


class SnapshotSource(Protocol):
    """A consistent copy of the state at one index, for the snapshot archive. `close()` frees it."""

    index: int
    term: int
    servers: tuple[Server, ...]
    configuration_index: int

    def entries(self) -> Iterator[tuple[str, bytes]]:
        """Every key in byte order with its stored value; may be iterated more than once and from a worker thread."""

    def close(self) -> None: ...


class HighAvailability(Protocol):
    """Which of several nodes serves requests, and how the others reach it. Everything runs on the node's one event loop."""

    node_id: str

    def is_leader(self) -> bool:
        """True when this node leads and its state is complete (it may serve requests)."""

    def leader(self) -> Leader | None:
        """The leader as known here."""

    @property
    def term(self) -> int:
        """Grows with every change of leadership."""

    def set_eligible(self, eligible: bool) -> None:
        """Whether this node may lead: True once it is unsealed (architecture.md: sealed servers)."""

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        """Hand leadership to `to`, or to the most up-to-date unsealed voter. Raises StorageError when nobody took it."""

    def can_elect(self) -> bool:
        """Whether there are enough servers here for one of them to lead soon."""

    async def step_down(self) -> None:
        """Transfer when possible, else become a follower; do not campaign again for 10 s while others may."""

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        """Have `listener` told of every event from now on."""

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        """Have the leader's handler answer `head` (at most 128 KiB) and `body`; head and body of its answer.

        The answer is of use for `time_left` seconds (None: no limit). Its body is read to its end or closed (`aclose`). Raises
        NotLeader when there is no reachable leader or it has done nothing, OutcomeUnknown when the leader was asked but the
        answer will not come: it has been replaced, is silent, or the time is over. Once there is a head, the body raises that.
        What `body` raises ends the request and is raised too. Raises NotCarried where this never works.
        """

    def on_forward(self, handler: ForwardHandler) -> None:
        """What answers on the leader. It raises NotLeader when it has done nothing; it is cancelled when nobody waits any more."""

    @property
    def revision(self) -> int | None:
        """Where this server may answer reads although it does not lead, each after a `standby_read_barrier`: a number that changes
        whenever one of the keys is written that servers keep in memory (`BackendContext.kept`). None: only the leader answers."""

    async def standby_read_barrier(self) -> float:
        """`read_barrier` for a server that does not lead: it asks the leader, then catches up. By how many seconds the leader's wall
        clock is ahead, as far as it says. Raises NotLeader within 1 s, and Unavailable when the state of this server is being
        replaced for so long."""


@dataclass(frozen=True, slots=True)
class CertificateFingerprints:
    """What a server has on the cluster port: SHA-256 (hexadecimal) of the CAs that it trusts, and of the one that has signed its
    certificate."""

    trusted: tuple[str, ...]
    issuer: str


class PortCertificates(Protocol):
    """The certificates with which the servers of a Raft cluster know each other (architecture.md: cluster port)."""

    def trusted(self) -> tuple[str, ...]:
        """The CA certificates (PEM) that all servers trust, or will in a moment."""

    def holdings(self) -> Mapping[str, CertificateFingerprints]:
        """Leader: what the servers have said of theirs, by node_id, since it leads. They do while more than one CA is trusted."""

    def sign_with(self, sign: Callable[[str, str], str] | None) -> None:
        """Leader: `sign(node_id, request)` answers a server that has just said what it has, with a certificate (PEM) or ""."""

    async def trust(self, ca: Sequence[str]) -> None:
        """Leader: have all servers trust exactly these CA certificates (PEM)."""


class RaftMembership(Protocol):
    """The servers of a Raft cluster: forming and joining one, changing it, and what is known of them."""

    node_id: str
    cluster_addr: str  # host:port

    @property
    def certificates(self) -> PortCertificates: ...

    def has_state(self) -> bool:
        """True when this data directory belongs to a cluster (bootstrapped, joined, or removed from one)."""

    def cluster_id(self) -> str:
        """The cluster's UUID, "" without state."""

    def removed(self) -> bool:
        """True when this server has been removed from its cluster."""

    def servers(self) -> tuple[Server, ...]:
        """The configuration in force; () without state."""

    def ca_pem(self) -> str:
        """The trusted cluster CA certificate(s), from the replicated configuration."""

    @property
    def commit_index(self) -> int:
        """Highest committed index known here."""

    @property
    def applied_index(self) -> int:
        """Highest applied index."""

    async def bootstrap(self, identity: Identity) -> None:
        """Form a new cluster of one voter and return once this node leads. Raises StorageError when state exists."""

    async def join(self, identity: Identity, servers: Sequence[Server]) -> None:
        """Start as a learner of an existing cluster with what the leader's answer returned."""

    async def flush(self) -> None:
        """Make the commit index durable now, so that a sealed restart sees everything committed so far."""

    @property
    def reads(self) -> int:
        """The highest format of data that this version reads."""

    @property
    def format(self) -> int:
        """The highest format that is written, 0 without state (docs/decisions/0014)."""

    async def finish_upgrade(self) -> None:
        """Leader: write the highest format that every server reads from now on; versions that do not read it are out."""

    async def add_server(
        self, node_id: str, address: str, permanent_non_voter: bool, reads: int = 0, public_key: bytes = b""
    ) -> None:
        """Leader: add a learner; the same id with another address replaces the entry. Autopilot promotes it later.

        `reads`: the highest format that it reads, 0 for the first. `public_key` (SubjectPublicKeyInfo): that of its certificate;
        from then on another server of this name is not heard.
        """

    async def remove_server(self, node_id: str) -> bool:
        """Leader: remove a server (leadership moves first when it is this one). False when the id is unknown."""

    async def promote(self, node_id: str) -> None:
        """Leader: a permanent non-voter becomes a learner, and then a voter."""

    async def demote(self, node_id: str) -> None:
        """Leader: make a server a permanent non-voter (leadership moves first when it is this one)."""

    def autopilot_state(self) -> AutopilotState | None:
        """Leader only; None while it is not known yet."""

    def set_autopilot(self, config: AutopilotConfig) -> None:
        """Use these settings from now on."""


class Snapshots(Protocol):
    """The whole state as a file."""

    @property
    def spool(self) -> Path:
        """A directory for what is received for a restore, on the file system where it will be kept; it may not exist yet."""

    def spare(self) -> int:
        """Bytes that may still be written there; below 0 when the disk's reserve is touched. Any thread may ask. Raises OSError."""

    def fits(self, size: int, entries: int) -> bool:
        """Whether a state of so many bytes and entries has room in memory, where it has to be. Any thread may ask."""

    async def open(self) -> SnapshotSource:
        """The state as it is now. Raises NotLeader or Unavailable."""

    async def restore(self, path: Path, sha256: str, size: int, progress: Callable[[str, int, int], None]) -> int:
        """Replace the whole state by the verified state.bin at `path` (uvarint-framed StorageEntry records) on every member.

        Returns the index of the RESTORE entry once it is applied here; the file is moved away. `progress(stage, done, total)`.
        """


class Backend(Storage, Protocol):
    """A `Storage` and the roles that it can play beside; None: not this one. Without high availability it always leads."""

    @property
    def high_availability(self) -> HighAvailability | None: ...

    @property
    def membership(self) -> RaftMembership | None: ...

    @property
    def snapshots(self) -> Snapshots | None: ...

    @property
    def shared(self) -> bool:
        """Whether other servers reach the values by themselves, so that Raft carries none (`ha_storage`)."""

    async def reserve(self, cluster_id: str) -> None:
        """Where the values are shared: keep them for the Raft cluster `cluster_id`, which is about to be formed.

        Raises StorageError when another one has them.
        """

    async def give_back(self, cluster_id: str) -> None:
        """That cluster was not formed. Raises StorageError."""

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Have `listener` told, as of STATE_REPLACED, when the stored state turns out to be another one without that event."""

    async def start(self) -> None:
        """Make it ready; nothing was called before. Raises StorageError."""

    async def stop(self) -> None:
        """Finish and close."""
