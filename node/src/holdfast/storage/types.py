# SPDX-License-Identifier: Apache-2.0
"""The storage interfaces that the layers above use.

`Storage` is a flat, ordered map of ciphertext that every backend implements. A `Backend` may also offer
`HighAvailability`, `RaftMembership` and `Snapshots`. Nothing here knows about HTTP, tokens or plaintext.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple, NewType, Protocol

from holdfast.consensus.transport.streams import BufferedBody as BufferedBody  # a Body that is in memory already
from holdfast.consensus.transport.streams import close as close  # closes a partly read Body
from holdfast.consensus.types import Verification as Verification  # the result of a check of the Raft files

PAGE = 1000  # maximum keys per page of a scan


class StorageError(Exception):
    """A failed storage call. Nothing was changed, except possibly for `OutcomeUnknown`. Users may see the message."""


class NotLeader(StorageError):
    """A call that needs the leader, made on a server that is not the leader. Nothing was written."""


class ForwardingUnsupported(StorageError):
    """A request that this backend cannot forward, so the client must contact the leader itself. Nothing was sent."""


class OutcomeUnknown(StorageError):
    """A write that may or may not be committed, after a timeout or loss of leadership. Never retry it silently."""


class PreconditionFailed(StorageError):
    """A transaction whose precondition did not hold. Nothing was written. Do not show the message to clients."""

    def __init__(self, key: str) -> None:
        super().__init__(f"the value at {key} has changed")
        self.key = key


class EntryTooLarge(StorageError):
    """A value, key or transaction that exceeds its size limit, such as max_entry_size or 32,768 bytes for a key."""


class NoSpace(StorageError):
    """A write that was rejected because only the reserved disk space is left."""


class Unavailable(StorageError):
    """A temporary failure to read or write, for example while a restore replaces the data. Nothing was changed."""


class TakenOver(Unavailable):
    """The permanent loss of this storage to another process that now writes to it. Nothing was changed."""


class MembershipRefused(StorageError):
    """A membership change that is impossible or unsafe now: an unknown ID, the last voter, or a concurrent change."""


Version = NewType("Version", object)
"""An opaque version of a stored value, which reads return and preconditions check.

Only equality is meaningful: two versions of one key are equal if the key was not written in between. Each backend
chooses the representation; Raft uses a log index.
"""

ABSENT: Final = Version(None)
"""The version of a key that does not exist."""


class Item(NamedTuple):
    """A stored value and its version.

    It is a tuple because every read creates one, and a dataclass costs 3x as much.
    """

    value: bytes
    version: Version


as_item: Final[Callable[[tuple[bytes, object]], Item]] = partial(tuple.__new__, Item)
"""A fast constructor of an `Item` from (value, version). Every read uses it, at a third of the usual cost."""


class Storage(Protocol):
    """A physical backend: an ordered map from keys to ciphertext. Keys are slash-separated, without a leading slash.

    Reads return what this server has applied. After `read_barrier`, they include every write that was acknowledged
    before that call.

    Two reads see the same state only if the task does not suspend between them. Raft and inmem read from memory without
    suspending (`steady`), but other backends may suspend on every call. Therefore:
    - A write that depends on a read must list that key in its preconditions, even if the key was absent.
    - Unless the storage is steady, code that reads related keys must check afterwards that they are still consistent.
    """

    @property
    def storage_type(self) -> str:
        """Return the name shown in `seal-status.storage_type`, such as "raft" or "inmem"."""

    @property
    def steady(self) -> bool:
        """Return whether `get` never suspends, so that consecutive reads see the same state."""

    @property
    def value_limit(self) -> int:
        """Return the maximum size of a value in bytes, or 0 if there is no limit."""

    async def get(self, key: str) -> Item | None:
        """Return the item at `key`, or None. Raises Unavailable or StorageError."""

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Yield the full keys that start with `prefix` and follow `after`, in sorted pages of at most PAGE keys.

        Writes between two pages may or may not be visible. Any page can raise Unavailable or StorageError.
        """

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the sorted immediate children of `prefix`, which is "" or ends in "/".

        Folder names end in "/". Only children that follow `after` are returned, up to `limit` (0 for all). With more
        than PAGE children, concurrent writes may or may not be visible. Raises Unavailable or StorageError.
        """

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Atomically store `puts` and remove `deletes`, and return the new version of the key in `puts`.

        If `puts` has several keys, the result is not the version of any particular one. Deleting an absent key is
        allowed. No key may be in both `puts` and `deletes`. `preconditions` maps keys to the versions that they must
        have at commit time, with ABSENT for a key that must not exist.

        Raises PreconditionFailed, NotLeader, OutcomeUnknown, EntryTooLarge, NoSpace, Unavailable or StorageError.
        """

    async def read_barrier(self) -> None:
        """Wait until every write acknowledged before this call is visible on this server. Raises NotLeader.

        Raft uses ReadIndex for this. Without high availability, the first call makes this process the writer, and calls
        raise TakenOver once another process has replaced it.
        """


@dataclass(frozen=True, slots=True)
class Server:
    """One server in the replicated cluster configuration.

    - `address`: its cluster address, as host:port.
    - `voter`: whether it votes now.
    - `permanent_non_voter`: it is never promoted automatically (OpenBao's non-voter).
    - `reads`: the highest data format that it can read.
    """

    node_id: str
    address: str
    voter: bool
    leader: bool = False
    permanent_non_voter: bool = False
    reads: int = 0


@dataclass(frozen=True, slots=True)
class Leader:
    """The current leader, as known to this server.

    `api_addr` is its advertised API URL, or "" if unknown. `address` is its cluster address, or "" if it has no cluster
    port.
    """

    node_id: str
    address: str
    api_addr: str


@dataclass(frozen=True, slots=True)
class Identity:
    """A server's PEM credentials for the cluster port (develop/architecture.md: cluster port).

    The private key never leaves this server's disk, where it has mode 0600.
    """

    cluster_id: str
    node_id: str
    ca_pem: str
    cert_pem: str
    key_pem: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class ServerHealth:
    """The leader's view of one server's health, with times in seconds.

    `stable_since` is a Unix time. `last_contact` is None if the server has never responded.
    """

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
    connected: bool = False  # has an authenticated connection on the cluster port
    seals: tuple[str, ...] = ()  # names of its seal keys, as reported when it last connected


@dataclass(frozen=True, slots=True)
class AutopilotState:
    """The leader's view of cluster health (reference/api.md: Autopilot)."""

    healthy: bool
    failure_tolerance: int
    leader: str
    servers: tuple[ServerHealth, ...]
    disconnected: tuple[tuple[str, str], ...] = ()  # The pairs of healthy voters that have no connection.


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
    """An event for cluster listeners. Listeners run in order on the event loop and must not block."""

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
        """Yield every key in byte order with its stored value. This may be repeated, and may run in a worker thread."""

    def close(self) -> None: ...


class HighAvailability(Protocol):
    """Leader election and request forwarding among several servers. All methods run on the server's event loop."""

    node_id: str

    def is_leader(self) -> bool:
        """Return whether this server is the leader and is up to date, so that it may serve requests."""

    def leader(self) -> Leader | None:
        """Return the current leader, or None if it is unknown."""

    @property
    def term(self) -> int:
        """Return a number that increases with every change of leadership."""

    def set_eligible(self, eligible: bool) -> None:
        """Set whether this server may lead. Only an unsealed one may (develop/architecture.md: sealed servers)."""

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        """Transfer leadership to `to`, or to the most up-to-date unsealed voter. Raises StorageError on failure."""

    def can_elect(self) -> bool:
        """Return whether enough servers are reachable to elect a leader soon."""

    async def step_down(self) -> None:
        """Give up leadership, by transfer if possible. If other servers can lead, do not campaign again for 10 s."""

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        """Register `listener` for all future events."""

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        """Forward a request to the leader's handler, and return the head and body of the response.

        `head` is limited to 128 KiB. `time_left` is the timeout in seconds, or None. Read the response body to its end
        or call its `aclose`.

        Raises:
        - NotLeader: no leader is reachable, or it did not execute the request.
        - OutcomeUnknown: the request was sent, but the leader was replaced, fell silent or timed out. Once the head has
          been returned, the response body raises this.
        - ForwardingUnsupported: this backend cannot forward requests.
        - Any error that `body` raises, which also ends the request.
        """

    def on_forward(self, handler: ForwardHandler) -> None:
        """Register the handler that serves forwarded requests on the leader.

        It raises NotLeader if it has done nothing. It is cancelled when the standby stops waiting.
        """

    @property
    def revision(self) -> int | None:
        """Return a number that changes whenever a key that servers cache (`BackendContext.kept`) is written.

        None means that only the leader may serve reads. Otherwise this standby may serve them too, each after a
        `standby_read_barrier`.
        """

    async def standby_read_barrier(self) -> float:
        """Wait until this standby has caught up with the leader, so that a read is linearizable.

        Return the seconds by which the leader's wall clock is ahead, if it reports that. Within 1 s, this raises
        NotLeader on failure, or Unavailable if this server's state is still being replaced.
        """


@dataclass(frozen=True, slots=True)
class CertificateFingerprints:
    """One server's certificate status on the cluster port, as hexadecimal SHA-256 fingerprints.

    `trusted` lists the CAs that it trusts, and `issuer` is the CA that signed its certificate.
    """

    trusted: tuple[str, ...]
    issuer: str


class PortCertificates(Protocol):
    """The certificates with which the servers of a Raft cluster authenticate each other.

    The manual has the details (develop/architecture.md: cluster port).
    """

    def trusted(self) -> tuple[str, ...]:
        """Return the CA certificates (PEM) that all servers trust, or are about to."""

    def holdings(self) -> Mapping[str, CertificateFingerprints]:
        """Return the certificate status that each server has reported to this leader, by node_id.

        Servers report only while more than one CA is trusted.
        """

    def sign_with(self, sign: Callable[[str, str], str] | None) -> None:
        """Set the function with which the leader signs the servers' certificate requests, or None to sign nothing.

        `sign(node_id, request)` is called after a server reports its certificate status, and returns a new certificate
        (PEM) or "".
        """

    async def trust(self, ca: Sequence[str]) -> None:
        """Make all servers trust exactly these CA certificates (PEM). Leader only."""


class RaftMembership(Protocol):
    """The membership of a Raft cluster: forming or joining one, changing it, and the status of its servers."""

    node_id: str
    cluster_addr: str  # host:port

    @property
    def certificates(self) -> PortCertificates: ...

    def has_state(self) -> bool:
        """Return whether this server has ever formed or joined a cluster, even if it was removed since."""

    def cluster_id(self) -> str:
        """Return the cluster's UUID, or "" if this server is not in a cluster."""

    def removed(self) -> bool:
        """Return whether this server has been removed from its cluster."""

    def servers(self) -> tuple[Server, ...]:
        """Return the servers of the configuration in effect, or () if this server is not in a cluster."""

    def ca_pem(self) -> str:
        """Return the trusted cluster CA certificates (PEM) from the replicated configuration."""

    @property
    def commit_index(self) -> int:
        """Return the highest index that this server knows to be committed."""

    @property
    def applied_index(self) -> int:
        """Return the index of the last Raft log entry that this server has applied."""

    async def bootstrap(self, identity: Identity) -> None:
        """Form a cluster of one voter and wait until this server leads it. Raises StorageError if state exists."""

    async def join(self, identity: Identity, servers: Sequence[Server]) -> None:
        """Start as a learner of an existing cluster, using the identity and servers from the leader's response."""

    async def flush(self) -> None:
        """Make the commit index durable now, so that a sealed restart sees everything committed so far."""

    @property
    def reads(self) -> int:
        """Return the highest data format that this version can read."""

    @property
    def format(self) -> int:
        """Return the data format that the cluster writes, or 0 without a cluster (docs/decisions/0014)."""

    async def finish_upgrade(self, limit: int | None = None) -> None:
        """Switch the cluster to the highest data format that every server can read, or at most to `limit`.

        Leader only. Versions that cannot read that format can no longer be members.
        """

    async def add_server(
        self, node_id: str, address: str, permanent_non_voter: bool, reads: int = 0, public_key: bytes = b""
    ) -> None:
        """Add a learner, which autopilot promotes later, replacing any member with the same ID. Leader only.

        `reads` is the highest data format that it can read, or 0 for the oldest. `public_key` is its certificate's
        SubjectPublicKeyInfo. From then on, a server with the same ID and another key is rejected.
        """

    async def remove_server(self, node_id: str) -> bool:
        """Remove a server, or return False if the ID is unknown. Leader only.

        To remove itself, the leader first transfers leadership.
        """

    async def promote(self, node_id: str) -> None:
        """Turn a permanent non-voter into a learner, which later becomes a voter. Leader only."""

    async def demote(self, node_id: str) -> None:
        """Make a server a permanent non-voter. Leader only.

        To demote itself, the leader first transfers leadership.
        """

    def autopilot_state(self) -> AutopilotState | None:
        """Return the cluster's health, or None unless this server is the leader and knows it."""

    def set_autopilot(self, config: AutopilotConfig) -> None:
        """Apply these autopilot settings."""

    def verification(self) -> Verification:
        """Return the last finished check of this server's own files."""

    async def verify(self, max_age: float, wait: float) -> Verification:
        """Check and repair this server's own files, unless a finished check began at most `max_age` seconds ago.

        Return the last finished check, after at most `wait` seconds.
        """


class Snapshots(Protocol):
    """The interface for saving the whole state as a snapshot, and restoring one."""

    @property
    def spool(self) -> Path:
        """Return the directory for restore uploads, on the same file system as the data. It may not exist yet."""

    def spare(self) -> int:
        """Return how many more bytes of an uploaded snapshot the disk has space for.

        The result is negative once the disk's reserve is in use. This is thread-safe. Raises OSError.
        """

    def fits(self, size: int, entries: int) -> bool:
        """Return whether a state of `size` bytes and `entries` keys fits in memory. This is thread-safe."""

    async def open(self) -> SnapshotSource:
        """Return a consistent copy of the current state. Raises NotLeader or Unavailable."""

    async def restore(self, path: Path, sha256: str, size: int, progress: Callable[[str, int, int], None]) -> int:
        """Replace the whole state on every member with the verified state.bin at `path`.

        The file holds uvarint-framed StorageEntry records and is moved away. Return the index of the RESTORE entry once
        this server has applied it. `progress(stage, done, total)` is called along the way.
        """


class Backend(Storage, Protocol):
    """A `Storage` with optional capabilities, each of which is None if unsupported.

    A backend without high availability always acts as the leader.
    """

    @property
    def high_availability(self) -> HighAvailability | None: ...

    @property
    def membership(self) -> RaftMembership | None: ...

    @property
    def snapshots(self) -> Snapshots | None: ...

    @property
    def shared(self) -> bool:
        """Return whether all servers access the values directly, without replication by Raft (`ha_storage`)."""

    async def reserve(self, cluster_id: str) -> None:
        """Reserve shared storage for the Raft cluster `cluster_id`, which is about to be formed.

        Raises StorageError if another cluster owns it. Storage that is not shared does nothing.
        """

    async def give_back(self, cluster_id: str) -> None:
        """Release shared storage's reservation for `cluster_id`, because forming that cluster failed.

        Raises StorageError.
        """

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Register `listener` for when the database reverts to an earlier state and loses acknowledged writes.

        Restores and installed snapshots do not call it. They are reported with the STATE_REPLACED event.
        """

    async def start(self) -> None:
        """Start the backend. Call this before any other method. Raises StorageError."""

    async def stop(self) -> None:
        """Finish the pending work and close the backend."""
