# SPDX-License-Identifier: Apache-2.0
"""Lock-free storage in a directory that several servers share, where each new leader writes its own files.

A generation consists of a full state file (`state/files.py`) and a log of the later changes. Its name contains a
leadership number, and the highest generation is the current one. Late writes by a previous leader therefore go to a
generation that no server reads.

All calls block, and none is thread-safe.
"""

from __future__ import annotations

import errno
import json
import os
import re
import struct
import tempfile
import zlib
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import NamedTuple

import msgpack

from holdfast.state import files
from holdfast.state.machine import State
from holdfast.storage.directory import sync
from holdfast.storage.types import StorageError

_HEAD = struct.Struct("<4sII")  # record header: marker, length, crc32
_MARK = b"HFr1"
_STATE = re.compile(r"(\d{16})-(\d{6,})\.state")
_CLUSTER = "cluster"

Change = tuple[Mapping[str, bytes], Collection[str]]  # puts and deletes


class GenerationName(NamedTuple):
    """The ID of a generation, which is a state file and its change log in shared storage.

    It consists of the number of the leader's term and of how often that leader has rewritten the state.
    """

    leadership: int
    part: int

    def file(self, folder: Path, kind: str) -> Path:
        """Return the path of the generation's file of this `kind`, such as "state" or "log"."""
        return folder / f"{self.leadership:016}-{self.part:06}.{kind}"


class LoadedGeneration(NamedTuple):
    """The part of the shared storage that a server has loaded: a generation's state file, and its log up to `end`."""

    name: GenerationName | None
    end: int


NOTHING = LoadedGeneration(None, 0)


class Generations:
    """The reader and writer of the state files and change logs in the shared directory `folder`, which must exist."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._log = -1  # descriptor of the log that this process writes
        self._own = NOTHING  # the generation of that log

    # -- reading

    def latest(self) -> GenerationName | None:
        """Return the name of the newest state file's generation, or None if nothing has been written yet."""
        found = (_STATE.fullmatch(name) for name in os.listdir(self._folder))
        return max((GenerationName(int(match[1]), int(match[2])) for match in found if match), default=None)

    def read(self, known: LoadedGeneration) -> tuple[State | None, list[Change], LoadedGeneration]:
        """Read what was written to the shared directory since position `known`.

        Return (state, changes, new position).

        `state` is the content of the newest full state file, or None if that is the one in `known`. `changes` are the
        later writes from its change log. Raises StorageError for damaged files.
        """
        while True:
            name = self.latest()
            if name is None:
                return None, [], NOTHING
            try:
                if name == known.name:
                    state, start = None, known.end
                else:
                    state, start = State.load(files.read(name.file(self._folder, "state"))), 0
                changes, end = _records(name.file(self._folder, "log"), start)
                return state, changes, LoadedGeneration(name, end)
            except FileNotFoundError:  # a new leader has replaced this generation
                refresh_listing(self._folder)
                if self.latest() == name:
                    raise StorageError(
                        f"the shared storage cannot be loaded: its change log {name.file(self._folder, 'log')} is "
                        "missing; restore a copy of the directory"
                    ) from None
            except files.StateFileError as error:
                raise StorageError(f"{self._folder}: {error}; restore a copy of the directory") from None

    # -- writing

    def begin(self, name: GenerationName, state: State) -> LoadedGeneration:
        """Start the generation `name`.

        Write all of `state` to a new file in the shared directory and start an empty change log for it.

        Older generations are deleted. Raises OSError. After ENOSPC or EDQUOT, the previous generation remains in use.
        """
        flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_APPEND | os.O_CLOEXEC
        new = name.file(self._folder, "new")
        log = os.open(name.file(self._folder, "log"), flags, 0o600)
        try:
            files.write(new, state.freeze())
            new.replace(name.file(self._folder, "state"))
        except OSError:
            os.close(log)
            new.unlink(missing_ok=True)
            raise
        self.close()
        self._log, self._own = log, LoadedGeneration(name, 0)
        _sync_or_eio(lambda: sync(self._folder))
        for old in self._folder.iterdir():
            match = re.match(r"(\d{16})-(\d{6,})\.", old.name)
            if match and (int(match[1]), int(match[2])) < name:
                old.unlink(missing_ok=True)
        return self._own

    def append(self, change: Change) -> LoadedGeneration:
        """Durably append one write to the change log in the shared directory.

        Raises OSError. After ENOSPC or EDQUOT, the write is not in that log.
        """
        payload = msgpack.packb([dict(change[0]), list(change[1])])
        record = memoryview(_HEAD.pack(_MARK, len(payload), zlib.crc32(payload)) + payload)
        try:
            written = 0
            while written < len(record):
                written += os.write(self._log, record[written:])
        except OSError:
            os.ftruncate(self._log, self._own.end)
            raise
        _sync_or_eio(lambda: os.fdatasync(self._log))
        self._own = self._own._replace(end=self._own.end + len(record))
        return self._own

    def close(self) -> None:
        """Close the change log file that this process writes in the shared directory."""
        if self._log >= 0:
            os.close(self._log)
            self._log = -1

    # -- ownership

    def reserve(self, cluster_id: str) -> int | None:
        """Reserve the shared storage directory for a Raft cluster, or return None if another cluster owns it.

        Return the highest leadership number that the directory's files had when it was reserved. This cluster numbers
        its files from there on. Raises OSError, or StorageError if the file that names the owner is damaged.
        """
        refresh_listing(self._folder)
        path = self._folder / _CLUSTER
        latest = self.latest()
        new = self._folder / f"{_CLUSTER}-{cluster_id}"
        if not path.exists():
            try:
                with new.open("w") as file:
                    json.dump({"cluster_id": cluster_id, "after": latest.leadership if latest else 0}, file)
                    file.flush()
                    os.fsync(file.fileno())
                os.link(new, path)  # atomic: only one of several servers succeeds
                sync(self._folder)
            except FileExistsError:
                pass
            finally:
                new.unlink(missing_ok=True)
        try:
            found = json.loads(path.read_text())
            return int(found["after"]) if found["cluster_id"] == cluster_id else None
        except (ValueError, KeyError, TypeError):
            raise StorageError(
                f"{path} is damaged, and no server can lead: stop all servers, remove that file and start them again"
            ) from None

    def give_back(self, cluster_id: str) -> None:
        """Release the directory's reservation for `cluster_id`, because forming that cluster failed."""
        if self.reserve(cluster_id) is not None:
            (self._folder / _CLUSTER).unlink()


def refresh_listing(folder: Path) -> None:
    """Refresh the NFS client's cached listing of `folder` by creating a temporary file in it.

    An NFS client caches a listing for up to a minute, unless it changes the directory itself.
    """
    with tempfile.NamedTemporaryFile(dir=folder, prefix="look-"):
        pass


def _sync_or_eio(work: Callable[[], None]) -> None:
    """Run a sync and report any failure as EIO, because even after ENOSPC the disk's contents are unknown."""
    try:
        work()
    except OSError as error:
        raise OSError(errno.EIO, f"cannot sync the shared storage to disk: {error.strerror}") from None


def _payload(data: bytes, position: int) -> bytes | None:
    """Return the content of the record at `position` in a change log of the shared storage.

    Return None if the record is not intact.
    """
    start = position + _HEAD.size
    if not data.startswith(_MARK, position) or start > len(data):
        return None
    _, length, crc = _HEAD.unpack_from(data, position)
    payload = data[start : start + length]
    return payload if len(payload) == length and zlib.crc32(payload) == crc else None


def _records(path: Path, start: int) -> tuple[list[Change], int]:
    """Return a log's intact records from offset `start` on, and the offset of their end. Raises StorageError."""
    with path.open("rb") as file:
        file.seek(start)
        data = file.read()
    changes: list[Change] = []
    position = 0
    while (payload := _payload(data, position)) is not None:
        puts, deletes = msgpack.unpackb(payload)
        changes.append((puts, deletes))
        position += _HEAD.size + len(payload)
    # Each record is synced before the next one is written, so only the last can be incomplete.
    later = data.find(_MARK, position + 1)
    while later >= 0:
        if _payload(data, later) is not None:
            raise StorageError(f"{path} is damaged at offset {start + position}; restore a copy of the directory")
        later = data.find(_MARK, later + 1)
    return changes, start + position
