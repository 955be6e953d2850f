# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Where the answer of C(sys/init) (unseal shares, root token) is kept. Private to holdfast.raft.

C(sys/init) answers once: what is lost then is lost for ever, and the data with it. So the place is locked against other
runs, then prepared before the call (created, filled, synced, read back), and the answer goes into the open file descriptor
in one write. An answer that cannot be kept there goes to another private file, which the error names.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import secrets
import shutil
import tempfile
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._ephemeral import in_execution_environment
from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import (
    call,
    decrypted,
    fault_of,
    from_command,
    parsed,
    shares_in,
)

ROOM = 1 << 16  # far more than any answer of sys/init; as blank space it keeps the JSON valid
STORE_PAUSES = (1, 2, 4, 8)  # seconds between attempts to store an answer that is kept nowhere else yet
COMMAND_LOCK_PATIENCE = 60.0
BUSY = "another run is initialising this cluster"


class FileKeyStore:
    """A file of mode 0600. While an init is under way its bytes go to C(PATH.pending), which a rename completes.

    A run that may change either holds an exclusive lock on C(PATH.lock), which stays there (removing it would let two runs
    lock two different files). That file names the servers whose shares these are, one address a line: directories may be those of
    several clusters, and the shares themselves do not say it.
    """

    def __init__(self, path: str, allow_ephemeral: bool = False) -> None:
        self.path = path
        self.pending = f"{path}.pending"
        self._allow_ephemeral = allow_ephemeral
        self._fd = -1
        self._lock = -1
        self._exclusive = False

    def lock(self, change: bool = True) -> None:
        """Shuts other runs out until C(release); with C(change=False) nothing is created, and nothing may be changed.

        Raises CustodyError while another run holds the lock. Where no lock can be made there is no place for shares
        either, which C(prepare) tells if it comes to that.
        """
        if change and self._is_ephemeral():
            return
        try:
            if change:
                os.makedirs(self._directory, mode=0o700, exist_ok=True)
            flags = os.O_RDWR | os.O_CREAT if change else os.O_RDONLY
            self._lock = os.open(f"{self.path}.lock", flags | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
            fcntl.flock(self._lock, (fcntl.LOCK_EX if change else fcntl.LOCK_SH) | fcntl.LOCK_NB)
            self._exclusive = change
        except BlockingIOError:
            self.release()
            raise KeyStoreError(f"{BUSY}: it holds {self.path}.lock; run again when it has ended") from None
        except OSError:
            self.release()

    def release(self) -> None:
        """Lets other runs in."""
        if self._lock >= 0:
            os.close(self._lock)
        self._lock, self._exclusive = -1, False

    def servers(self) -> list[str]:
        """The API addresses of the cluster whose shares are, or are about to be, here; [] when that is not known."""
        return (_bytes(f"{self.path}.lock") or b"").decode("utf-8", "replace").split()

    def claim(self, servers: t.Sequence[str]) -> None:
        """Notes that the shares are those of the cluster with these C(servers). Without the exclusive lock nothing is noted.

        Raises CustodyError when it cannot be written."""
        if not self._exclusive or self.servers() == list(servers):
            return
        content = "".join(f"{url}\n" for url in servers).encode()
        try:
            os.pwrite(self._lock, content, 0)
            os.ftruncate(self._lock, len(content))
            os.fsync(self._lock)
        except OSError as exc:
            raise KeyStoreError(f"{self.path}.lock cannot be written: {exc.strerror}") from exc

    def read(self) -> bytes | None:
        """What is kept, or None. An answer that was written but not renamed (killed between) counts, and under the lock the
        rename is made up for."""
        if os.path.lexists(self.path):
            return _bytes(self.path)
        waiting = _bytes(self.pending)
        if not parsed(waiting):
            return None
        if self._exclusive:
            try:
                os.replace(self.pending, self.path)
                _sync_directory(self.path)
            except OSError as exc:
                raise KeyStoreError(f"{self.pending} holds the unseal shares and could not be renamed: {exc.strerror}") from exc
        return waiting

    def interrupted(self) -> bool:
        """Whether an earlier init was prepared here and its answer never arrived."""
        return os.path.lexists(self.pending) and not os.path.lexists(self.path)

    def prepare(self) -> None:
        """Makes sure that an answer can be written, without asking the server anything yet. Takes the lock if need be."""
        if self._is_ephemeral():
            raise KeyStoreError(self._ephemeral())
        try:
            if not self._exclusive:
                os.makedirs(self._directory, mode=0o700, exist_ok=True)
                self.lock()
            if not self._exclusive:
                raise KeyStoreError(
                    f"unseal shares could not be kept in {self.path}: {self.path}.lock cannot be locked; nothing was initialised"
                )
            if os.path.lexists(self.path):
                raise KeyStoreError(f"{self._useless()}; nothing was initialised")
            if parsed(_bytes(self.pending)):
                raise KeyStoreError(f"{self.pending} holds shares already, which are never overwritten; nothing was initialised")
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.pending)
            self._fd = os.open(self.pending, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
            os.fchmod(self._fd, 0o600)
            blank = b" " * ROOM
            os.pwrite(self._fd, blank, 0)
            os.fsync(self._fd)
            _sync_directory(self.pending)
            if _bytes(self.pending) != blank:
                raise KeyStoreError(f"{self.pending} did not read back as it was written")
        except OSError as exc:
            self.abandon()
            raise KeyStoreError(f"unseal shares could not be kept in {self.path}: {exc.strerror}; nothing was initialised") from exc

    def keep(self, answer: bytes) -> None:
        """Writes the answer into the place prepared, syncs, then gives the file its name.

        Raises CustodyError when that fails; the message names the file that holds the answer then.
        """
        try:
            if os.pwrite(self._fd, answer, 0) != len(answer):
                raise OSError(0, "only part of it could be written")
            os.fsync(self._fd)
            os.ftruncate(self._fd, len(answer))
            os.fsync(self._fd)
            held = self._holds_pending()
        except OSError as exc:
            raise _rescued(answer, self._directory, f"{self.pending} could not be written ({exc.strerror})", self.path) from exc
        if not held:
            raise _rescued(answer, self._directory, f"{self.pending} was removed by another program", self.path)
        try:
            if os.path.lexists(self.path):
                raise OSError(0, "a file of that name exists already")
            os.replace(self.pending, self.path)
            _sync_directory(self.path)
        except OSError as exc:
            where = self.pending if self._holds_pending() else self.path
            raise KeyStoreError(
                f"the server is initialised, and its unseal shares and root token are in {where}, which could not be renamed to "
                f"{self.path}: {exc.strerror}; keep that file, remove the cause, and run again"
            ) from exc
        finally:
            self._close()

    def obstacle(self) -> str:
        """Why an answer could not be kept here, as far as can be told without a change; empty when it could."""
        if self._is_ephemeral():
            return self._ephemeral()
        if shares_in(self.read()):
            owners = f"those of {', '.join(self.servers())}" if self.servers() else "maybe those of another cluster"
            return (
                f"{self.path} holds unseal shares already ({owners}), which are never overwritten. Give this cluster a place of its own, "
                "with holdfast_home or another holdfast_cluster_name; move the file away only if the cluster that it belongs to is gone"
            )
        if os.path.lexists(self.path):
            return self._useless()
        place = self._directory
        while not os.path.lexists(place):
            place = os.path.dirname(place)
        if not os.path.isdir(place) or not os.access(place, os.W_OK | os.X_OK):
            return f"unseal shares could not be kept in {self.path}: {place} is not a directory that can be written"
        return ""

    def abandon(self) -> None:
        """Removes what prepare made: the server refused, so there is no answer to wait for."""
        with contextlib.suppress(OSError):
            if self._holds_pending():
                os.unlink(self.pending)
        self._close()

    @property
    def _directory(self) -> str:
        return os.path.dirname(os.path.abspath(self.path))

    def _useless(self) -> str:
        """What is said of a file in the place of the shares that has none. It may be a damaged one, so it is never overwritten."""
        return f"{self.path} {fault_of(_bytes(self.path), 'unseal shares')}: restore it, or move it away if it is no longer needed"

    def _ephemeral(self) -> str:
        return _ephemeral.fault(self.path, "use shares_command (in the playbooks: holdfast_shares_command)")

    def _is_ephemeral(self) -> bool:
        return not self._allow_ephemeral and in_execution_environment() and _ephemeral.is_fleeting(self.path)

    def _holds_pending(self) -> bool:
        """Whether the file of that name is the one that prepare made."""
        if self._fd < 0:
            return False
        try:
            return os.path.samestat(os.fstat(self._fd), os.lstat(self.pending))
        except FileNotFoundError:
            return False

    def _close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
        self._fd = -1


class CommandKeyStore:
    """A program: C(ARGV store) gets the JSON on standard input, C(ARGV read) prints it (nothing, when there is none)."""

    def __init__(self, argv: t.Sequence[str]) -> None:
        self._argv = list(argv)
        self._lock = -1

    def lock(self, change: bool = True) -> None:
        """Nothing yet: the program may serve many clusters, so C(prepare) locks it only while one is initialised."""

    def release(self) -> None:
        """Lets other runs in."""
        if self._lock >= 0:
            os.close(self._lock)
        self._lock = -1

    def read(self) -> bytes | None:
        return from_command(self._argv)

    def interrupted(self) -> bool:
        return "holdfast_probe" in (parsed(self.read()) or {})

    def prepare(self) -> None:
        """Stores a probe and reads it back. What is kept already is never overwritten, also not what came just now."""
        self._lock_program()
        if shares_in(self.read()):
            raise KeyStoreError(f"{BUSY}: {self._argv[0]} holds shares that were not there a moment ago; run again")
        probe = json.dumps({"holdfast_probe": secrets.token_hex(8)}).encode()
        call(self._argv, "store", probe)
        if self.read() != probe:
            raise KeyStoreError(f"{self._argv[0]} did not return the data it was given; nothing was initialised")

    def keep(self, answer: bytes) -> None:
        """Stores the answer and reads it back, more than once if need be; at last a private file keeps it, which the
        CustodyError then names."""
        for pause in (*STORE_PAUSES, 0):
            try:
                call(self._argv, "store", answer)
                if self.read() == answer.strip():
                    return
                reason = f"{self._argv[0]} did not return the data it was given"
            except KeyStoreError as exc:
                reason = str(exc)
            time.sleep(pause)
        raise _rescued(answer, os.path.expanduser("~"), reason, f"{self._argv[0]} store")

    def abandon(self) -> None:
        """The probe stays: it holds no secret, and the next run replaces it."""

    def _lock_program(self) -> None:
        """One init at a time on this machine; a program that may not be read is not locked."""
        deadline = time.monotonic() + COMMAND_LOCK_PATIENCE
        try:
            self._lock = os.open(shutil.which(self._argv[0]) or self._argv[0], os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            return
        while True:
            try:
                fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise KeyStoreError(f"{BUSY}, or another cluster, with {self._argv[0]}; run again when it has ended") from None
            except OSError:
                return
            time.sleep(0.1)


class NoKeyStore:
    """The answer is returned by the module, and kept nowhere."""

    def lock(self, change: bool = True) -> None:
        """The server itself answers only one of two."""

    def release(self) -> None:
        """Nothing is locked."""

    def read(self) -> bytes | None:
        return None

    def interrupted(self) -> bool:
        return False

    def prepare(self) -> None:
        """Nothing to prepare."""

    def keep(self, answer: bytes) -> None:
        """The caller returns it."""

    def abandon(self) -> None:
        """Nothing was prepared."""


Custody = t.Union[FileKeyStore, CommandKeyStore, NoKeyStore]


def _rescued(answer: bytes, directory: str, reason: str, place: str) -> KeyStoreError:
    """The error for an answer that could not go to C(place): it is in a file of mode 0600 now, which the message names."""
    for candidate in (directory, tempfile.gettempdir()):
        try:
            fd, path = tempfile.mkstemp(prefix="holdfast-init-", suffix=".json", dir=candidate)
            with os.fdopen(fd, "wb") as stream:
                stream.write(answer)
                stream.flush()
                os.fsync(fd)
            _sync_directory(path)
        except OSError:
            continue
        return KeyStoreError(
            f"the server is initialised, but {reason}; its unseal shares and root token are in {path} instead (mode 0600): "
            f"give them to {place}, remove that file, and run again"
        )
    return KeyStoreError(
        f"the server is initialised, but {reason}, and no other file could be written: its unseal shares are lost, and it "
        "holds no data yet; stop it, move its data directory away, start it, and run again"
    )


def _bytes(path: str) -> bytes | None:
    try:
        with open(path, "rb") as stream:
            return decrypted(path, stream.read())
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as exc:
        raise KeyStoreError(f"{path} cannot be read: {exc.strerror}") from exc


def _sync_directory(path: str) -> None:
    directory = os.open(os.path.dirname(os.path.abspath(path)), os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
