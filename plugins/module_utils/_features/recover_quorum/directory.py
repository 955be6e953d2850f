# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A server's data directory during a quorum recovery.

Old data goes into a folder `before-recovery-TIME` inside the directory, because the directory may be a mount point.
That folder has a suffix until it is complete, so every operation can be interrupted and repeated. The survivor's folder
also holds the record of the recovery, from which a later run learns that it must continue.
"""

from __future__ import annotations

import contextlib
import errno
import glob
import json
import os
import shutil
import stat
import time
import typing as t

from ..._base import durable, progress
from ..._base.errors import RaftError
from ..._host.facts import LOST_AND_FOUND, text_of
from ..._host.removal import remove
from . import bolt, wal
from .log import Position, RaftLog, Unreadable, Unsupported

# Other files stay in place: the directory of an unmanaged server may also hold its certificates, and `node-id` keeps
# its name.
DATA = ("raft", bolt.STATE, "identity")
FOLDER = "before-recovery-"
COPYING = ".copying"
MOVING = ".moving"
RECORD = "recovery.json"
VAULT_WAL = "raft/wal/wal-meta.db"
PEERS = "raft/peers.json"
SPARE_BYTES = 32 << 20  # free space that must remain after a copy, so that the server can start
ATTEMPTS = 3  # A running server may replace a page or a segment while it is being read.


class Record(t.TypedDict):
    """The record of a recovery: the survivor's term and index before it, and the old members that took no part.

    `history` is the ID of the history of the snapshots that it has started. It is empty up to version 0.5.0.
    """

    position: list[int]
    absent: list[str]
    finished: bool
    history: str


def read_log(path: str) -> RaftLog | None:
    """Read the log in a data directory or in a copy of it.

    Return None if it belongs to no cluster. Raise Unreadable.
    """
    if os.path.exists(f"{path}/{VAULT_WAL}") and not os.path.exists(f"{path}/{bolt.LOG}"):
        raise Unsupported(f"{path} has a log in the format of Vault's setting raft_wal, which is not supported")
    if wal.segments(path):
        reader = wal.read
    elif any(os.path.exists(f"{path}/{name}") for name in (bolt.STATE, bolt.LOG)):
        reader = bolt.read
    elif os.path.exists(f"{path}/raft/newest"):
        raise Unreadable(f"the log segments in {path}/raft are missing")
    else:
        return None
    log = _read_with_retries(reader, path)
    return log if log.members else None


def _read_with_retries(reader: t.Callable[[str], RaftLog], path: str) -> RaftLog:
    for _attempt in range(ATTEMPTS - 1):
        with contextlib.suppress(Unreadable):
            return reader(path)
    return reader(path)


class DataDirectory:
    """The `path` of a server's Raft storage. It need not exist."""

    def __init__(self, path: str) -> None:
        self.path = path

    def log(self) -> RaftLog | None:
        """Read the log like `read_log`. The remainder of an interrupted move counts as no data."""
        try:
            return read_log(self.path)
        except Unreadable:
            if self._folders(MOVING):
                return None
            raise

    def size(self) -> int:
        """Return the size of the data in bytes."""
        total = 0
        for name in self._entries():
            for file in _files_in(f"{self.path}/{name}"):
                with contextlib.suppress(FileNotFoundError):  # The server may be running.
                    total += os.path.getsize(file)
        return total

    def free(self) -> int:
        """Return the bytes that a copy of the data may take here.

        An interrupted copy will be deleted first, so it counts as free.
        """
        path = self.path
        while not os.path.exists(path):
            path = os.path.dirname(path)
        free_bytes = shutil.disk_usage(path).free
        reclaimable_bytes = sum(DataDirectory(folder).size() for folder in self._folders(COPYING))
        return free_bytes + reclaimable_bytes - SPARE_BYTES

    def current_copy(self) -> str:
        """Return the newest folder if it has the same log as the directory, or else ""."""
        folders = self._folders()
        if folders and self._has_same_log(folders[-1]):
            return folders[-1]
        return ""

    def _has_same_log(self, folder: str) -> bool:
        with contextlib.suppress(Unreadable):
            log = read_log(folder)
            return log is not None and log == self.log()
        return False

    def keep_copy(self) -> str:
        """Copy the data into a new folder, and return its path. Raise RaftError if there is too little space."""
        missing = self.size() - self.free()
        if missing > 0:
            raise RaftError(
                f"{self.path} needs {missing // 2**20 + 1} MiB more free space for a copy of its data. Free it, and "
                "run again"
            )
        for interrupted in self._folders(COPYING):
            shutil.rmtree(interrupted)
        folder = self._new_folder(COPYING)
        for name in self._entries():
            _copy(f"{self.path}/{name}", f"{folder}/{name}")
        return self._complete(folder)

    def is_empty(self) -> bool:
        """Return whether `move_aside` has nothing to do."""
        return not self._entries() and not self._folders(MOVING)

    def move_aside(self) -> str:
        """Move the data into a folder, so that the server starts empty. Return the folder's path."""
        interrupted = self._folders(MOVING)
        if interrupted and self._can_resume(interrupted[-1]):
            folder = interrupted.pop()
        else:
            folder = self._new_folder(MOVING)
        for name in self._entries():
            _move(f"{self.path}/{name}", f"{folder}/{name}")
        for older in interrupted:
            self._complete(older)
        return self._complete(folder)

    def _can_resume(self, folder: str) -> bool:
        """Return whether an interrupted move can continue.

        If the server has run since, its new files must not replace the moved ones.
        """
        in_both = [f"{self.path}/{name}" for name in self._entries() if os.path.lexists(f"{folder}/{name}")]
        being_copied = all(os.path.islink(path) or os.path.ismount(path) for path in in_both)
        return being_copied and (not self.log() or self._has_same_log(folder))

    def old_position(self) -> Position:
        """Return the position of the log in the newest folder, or zeros if there is none that can be read."""
        if folders := self._folders():
            with contextlib.suppress(Unreadable):
                if log := read_log(folders[-1]):
                    return log.position
        return Position(0, 0)

    def record(self) -> Record | None:
        """Return the record of the newest recovery that this server survived."""
        if paths := self._records():
            with contextlib.suppress(ValueError, TypeError, KeyError):
                document = json.loads(text_of(paths[-1]))
                return Record(
                    position=list(document["position"]),
                    absent=list(document["absent"]),
                    finished=bool(document["finished"]),
                    history=str(document.get("history", "")),
                )
        return None

    def lost_members(self) -> list[str]:
        """Return the node IDs of the members that a recovery has left out, and that have not joined again."""
        record = self.record()
        if record is None:
            return []
        if self.has_peers():
            return record["absent"]
        try:
            log = self.log()
        except Unreadable:
            return []  # The record alone may be outdated.
        if log is None:
            return []
        return sorted(set(record["absent"]) - {peer.node_id for peer in log.members})

    def write_record(self, record: Record, folder: str = "") -> None:
        """Write a record into `folder`, or replace the newest one."""
        path = f"{folder}/{RECORD}" if folder else self._records()[-1]
        _write_json(path, record)

    def write_peers(self, node_id: str, address: str) -> None:
        """Write the file that makes OpenBao or Vault the only voter when it is next unsealed."""
        _write_json(f"{self.path}/{PEERS}", [{"id": node_id, "address": address, "non_voter": False}])

    def has_peers(self) -> bool:
        """Return whether that file is waiting to be read."""
        return os.path.exists(f"{self.path}/{PEERS}")

    def _entries(self) -> list[str]:
        return [name for name in DATA if _holds_data(f"{self.path}/{name}")]

    def _folders(self, suffix: str = "") -> list[str]:
        paths = glob.glob(f"{glob.escape(self.path)}/{FOLDER}*Z{suffix}")
        return sorted(path for path in paths if not os.path.islink(path))

    def _records(self) -> list[str]:
        return [f"{folder}/{RECORD}" for folder in self._folders() if os.path.exists(f"{folder}/{RECORD}")]

    def _new_folder(self, suffix: str) -> str:
        now = time.time()
        while True:
            timestamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now))
            name = f"{self.path}/{FOLDER}{timestamp}"
            if not glob.glob(glob.escape(name) + "*"):
                break
            now += 1
        os.mkdir(name + suffix, 0o700)
        _take_owner(name + suffix, os.stat(self.path))
        durable.sync(self.path)
        return name + suffix

    def _complete(self, folder: str) -> str:
        name = os.path.splitext(folder)[0]
        durable.sync(folder)
        os.rename(folder, name)
        durable.sync(self.path)
        return name


def _holds_data(path: str) -> bool:
    """Return whether `path` is a file, or a directory with content."""
    if os.path.isdir(path):
        return any(name != LOST_AND_FOUND for name in os.listdir(path))
    return os.path.exists(path)


def _files_in(path: str) -> list[str]:
    """Return all files below a directory, or `path` itself if it is not a directory."""
    if not os.path.isdir(path):
        return [path]
    files = []
    for folder, _folders, names in os.walk(path):
        files += [f"{folder}/{name}" for name in names]
    return files


def _copy(source: str, target: str) -> None:
    """Copy a file or a directory durably, with its mode and owner.

    A symbolic link is copied as the data that it points to.
    """
    status = os.stat(source)
    if os.path.islink(target):  # The server's account can write here, and must not redirect what root writes.
        os.unlink(target)
    if stat.S_ISDIR(status.st_mode):
        os.makedirs(target, 0o700, exist_ok=True)
        for name in set(os.listdir(source)) - {LOST_AND_FOUND}:
            _copy(f"{source}/{name}", f"{target}/{name}")
    else:
        shutil.copyfile(source, target)
    shutil.copystat(source, target)
    _take_owner(target, status)
    durable.sync(target)


def _move(source: str, target: str) -> None:
    """Move a file or a directory.

    A mount point or a symbolic link to a directory stays in place, and only its content moves.
    """
    if not (os.path.islink(source) and os.path.isdir(source)):
        try:
            os.rename(source, target)
            progress.record(f"moved {source} to {target}")
            return
        except OSError as exc:
            if exc.errno not in (errno.EBUSY, errno.EXDEV):
                raise
    _copy(source, target)
    durable.sync(os.path.dirname(target))
    if failures := remove(source):
        raise RaftError(
            f"the data was copied to {target}, but this could not be removed: {', '.join(failures)}. Remove it, and "
            "run again"
        )
    if os.path.isdir(source):  # Otherwise a power cut could bring the old data back.
        durable.sync(source)


def _write_json(path: str, content: object) -> None:
    """Replace a file durably. It gets the owner of its directory."""
    directory = os.stat(os.path.dirname(path))
    owner = (directory.st_uid, directory.st_gid) if os.getuid() == 0 else None
    durable.write(path, json.dumps(content).encode(), owner=owner)


def _take_owner(path: str, model: os.stat_result) -> None:
    if os.getuid() == 0:
        os.chown(path, model.st_uid, model.st_gid, follow_symlinks=False)
