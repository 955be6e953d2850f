# SPDX-License-Identifier: Apache-2.0
"""The interfaces through which Raft reaches the outside world, so that a simulator can replace all of them."""

from __future__ import annotations

from typing import Protocol

from holdfast.consensus.types import Configuration, Message, RestoreFile, Snapshot

STRAY = "stray-"  # prefix for something that was in the way of the server's files, but is not its to delete


class Disk(Protocol):
    """A flat directory whose methods raise OSError.

    A failed sync is never retried. A failed write is retried only after a resource shortage (wal/resource_errors.py).
    """

    def list(self) -> list[str]: ...

    def exists(self, name: str) -> bool:
        """Return whether the file exists. This needs no file descriptor."""

    def read(self, name: str, offset: int = 0, size: int | None = None) -> bytes: ...

    def size(self, name: str) -> int: ...

    def create(self, name: str, size: int) -> None:
        """Create a file of `size` preallocated bytes, emptying it if it exists."""

    def write(self, name: str, offset: int, data: bytes) -> None: ...

    def sync(self, name: str) -> None:
        """Flush the file's data to disk with fdatasync."""

    def rename(self, old: str, new: str) -> None: ...

    def remove(self, name: str) -> None: ...

    def sync_dir(self) -> None:
        """Make creations, renames and removals durable."""

    def free(self) -> int:
        """Return the number of bytes available to this process on the file system."""


class Clock(Protocol):
    """A monotonic clock that returns seconds."""

    def __call__(self) -> float: ...


class Random(Protocol):
    """A source of uniform random numbers in [0, 1)."""

    def random(self) -> float: ...


class Network(Protocol):
    """Best-effort delivery of messages by server ID. Messages may be lost, duplicated, delayed or reordered."""

    def send(self, peer: str, message: Message) -> None: ...


class Machine(Protocol):
    """The replicated state machine.

    `apply` is fast and does no I/O. The `begin_*` methods work in the background and call back into Raft when they
    finish.
    """

    def apply(self, index: int, term: int, payload: bytes) -> object:
        """Apply one committed log entry that writes data (type REGULAR), and return its result.

        An exception stops the server.
        """

    def begin_snapshot(self, index: int, term: int, configuration: Configuration, configuration_index: int) -> None:
        """Start writing the current key-value state to a snapshot file, and call `Raft.snapshot_saved` when done."""

    def begin_install(self, snapshot: Snapshot) -> None:
        """Start replacing the key-value state with the contents of `snapshot`. Call `Raft.installed` when done."""

    def begin_restore(self, index: int, term: int, restore: RestoreFile) -> None:
        """Start replacing the key-value state with the uploaded snapshot that the RESTORE log entry at `index` names.

        Call `Raft.restored` when done.
        """


class Observer(Protocol):
    """A listener for Raft events. It is called in the middle of a step, so it must only record the event and return."""

    def state_changed(self) -> None:
        """Handle a change of leadership, term or configuration."""

    def was_removed(self) -> None:
        """Handle this server's removal from the cluster."""

    def fatal(self, reason: str) -> None:
        """Stop the server after an unrecoverable error. It must not acknowledge any more entries or votes."""
