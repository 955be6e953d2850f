# SPDX-License-Identifier: Apache-2.0
"""Recovery from quorum loss in the data directory of a stopped server, and the checks that come before it."""

from __future__ import annotations

import contextlib
import os
import pwd
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from holdfast.consensus import types as t
from holdfast.consensus.raft import quorum
from holdfast.consensus.replica import recovery
from holdfast.consensus.replica.bootstrap import SEGMENT
from holdfast.consensus.transport import credentials
from holdfast.consensus.wal.disk import FileDisk
from holdfast.storage.directory import DataLock, InUse
from holdfast.storage.types import StorageError

_CONNECT_TIMEOUT_S = 3.0


@dataclass(frozen=True, slots=True)
class StoredState:
    """The state on a server's disk: the term and index of its last log entry, and the members that it knows."""

    node_id: str
    last_term: int
    last_index: int
    removed: bool
    members: tuple[t.Member, ...]


def inspect(path: Path, node_id: str) -> StoredState:
    """Return the state in the data directory `path`, without changing it.

    `node_id` is the configured ID, or "". Raises StorageError if the data could not be recovered.
    """
    with _opened(path, node_id) as (disk, _):
        return _state(disk)


def recover(path: Path, node_id: str, address: str, ignore_quorum: bool) -> StoredState:
    """Make this server the only voter, at the cluster address `address`, and return the state afterwards.

    Raises StorageError like `inspect`, and also while a quorum accepts connections, unless `ignore_quorum` is True.
    """
    with _opened(path, node_id) as (disk, key):
        if not ignore_quorum:
            _check_quorum_lost(recovery.examine(disk)[1])
        recovery.make_only_voter(disk, SEGMENT, address, key)
        return _state(disk)


def _state(disk: FileDisk) -> StoredState:
    log, configuration = recovery.examine(disk)
    last = log.entries[-1]
    return StoredState(log.node_id, last.term, last.index, log.removed, configuration.members)


@contextlib.contextmanager
def _opened(path: Path, node_id: str) -> Iterator[tuple[FileDisk, str]]:
    """Lock the data directory, and yield its Raft files and the fingerprint of the server's key.

    Every failure, also inside the block, is raised as a StorageError.
    """
    try:
        with contextlib.ExitStack() as stack:
            _check_owner(path)
            stack.callback(DataLock(path).release)
            key = _own_key(path, node_id)
            yield stack.enter_context(contextlib.closing(FileDisk(path / "raft"))), key
    except InUse as error:
        raise StorageError(f"{error}: stop the server first") from None
    except t.ConsensusError as error:
        raise StorageError(str(error)) from None
    except OSError as error:
        raise StorageError(
            f"cannot use {error.filename or path}: {error.strerror or error}; correct that and run the command again"
        ) from None


def _check_owner(path: Path) -> None:
    """Raise StorageError unless Raft data exist and belong to this account.

    The server could not open another's files.
    """
    try:
        owner = (path / "raft").stat().st_uid
    except PermissionError:
        owner = path.stat().st_uid
    except FileNotFoundError:
        raise _no_data(path) from None
    if owner != os.geteuid():
        try:
            name = pwd.getpwuid(owner).pw_name
        except KeyError:
            name = f"with ID {owner}"
        raise StorageError(f"the data in {path} belong to the user {name}: run this command as that user")


def _no_data(path: Path) -> StorageError:
    return StorageError(f"{path} holds no data of a cluster member: run this command on a server that has data")


def _own_key(path: Path, node_id: str) -> str:
    """Return the fingerprint of the server's key. Raises StorageError or WalError if it could not start with it."""
    own = credentials.load(path / "identity")
    if own is None:
        raise _no_data(path)
    if node_id and node_id != own.node_id:
        raise StorageError(
            f"the data directory belongs to server {own.node_id}, not to {node_id}: set node_id to {own.node_id}"
        )
    own.tls(server=True)  # raises if the certificate or key is missing or damaged
    return own.key_fingerprint()


def _check_quorum_lost(configuration: t.Configuration) -> None:
    """Raise StorageError if a quorum of the voters accepts connections at their cluster addresses."""
    voters = [member for member in configuration.members if member.role is t.Role.VOTER]
    with ThreadPoolExecutor(len(voters)) as threads:
        accepted = threads.map(_accepts, [voter.address for voter in voters])
    running = {voter.node_id for voter, accepts in zip(voters, accepted, strict=True) if accepts}
    if quorum.reached(configuration.voters, running):
        raise StorageError(
            f"a quorum of the voters ({', '.join(sorted(running))}) accepts connections, so the cluster may still "
            "work: start and unseal this server instead, or add -ignore-quorum to discard what only the others hold"
        )


def _accepts(address: str) -> bool:
    host, _, port = address.rpartition(":")
    try:
        socket.create_connection((host.strip("[]"), int(port)), _CONNECT_TIMEOUT_S).close()
    except (OSError, ValueError):
        return False
    return True
