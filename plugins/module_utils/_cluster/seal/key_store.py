# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Key stores for the response of `sys/init`, which contains the unseal keys and the root token.

`sys/init` responds only once, and losing the response means losing the data. The store is therefore locked against
other runs and tested before the request (created, written, synced and read back). The response then goes to the open
file descriptor in a single write. If that fails, it goes to another private file, which the error names.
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

from ..._base import durable, ephemeral, secret_files
from ..._base.errors import KeyStoreError, os_error_as
from ..._base.waiter import Waiter
from .key_parser import describe_missing, parsed, shares_in
from .key_sources import call, from_command

RESERVED_BYTES = 1 << 16  # bytes to reserve, far more than any response needs; padding with spaces keeps the JSON valid
STORE_PAUSES = (1, 2, 4, 8)  # seconds between attempts to store a response that has no other copy yet
COMMAND_LOCK_TIMEOUT_S = 60.0
BUSY = "another run is initialising this cluster"
CHECK_MOUNTS = "If these servers had data, first check that their data volumes are mounted"
RUN_ONCE = "If a play of your own runs this task for several hosts, set run_once on it"


class FileKeyStore:
    """A key store in a file with mode 0600. The response is written to `PATH.pending`, which is then renamed.

    A run that may change either file holds an exclusive lock on `PATH.lock`. The lock file is never removed, because
    two runs could then lock different files. It also lists the API addresses of the servers that the keys belong to,
    one per line. A directory may serve several clusters, and the keys do not identify their own.
    """

    def __init__(self, path: str, allow_ephemeral: bool = False) -> None:
        self.path = path
        self.pending = f"{path}.pending"
        self._allow_ephemeral = allow_ephemeral
        self._fd = -1
        self._lock = -1
        self._exclusive = False

    def lock(self, change: bool = True) -> None:
        """Lock the key file against other runs until `release`.

        With `change=False`, take a shared lock, create nothing and allow no changes.

        Raises KeyStoreError if another run holds the lock. If the lock file cannot be created, keys cannot be stored
        either, which `prepare` reports if it is called.
        """
        if change and self._location_error():
            return
        try:
            if change:
                durable.make_directories(self._directory, 0o700)
            flags = os.O_RDWR | os.O_CREAT if change else os.O_RDONLY
            self._lock = os.open(f"{self.path}.lock", flags | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
            lock_type = fcntl.LOCK_EX if change else fcntl.LOCK_SH
            fcntl.flock(self._lock, lock_type | fcntl.LOCK_NB)
            self._exclusive = change
        except BlockingIOError:
            self.release()
            raise KeyStoreError(f"{BUSY}: it holds {self.path}.lock; run again when it has ended. {RUN_ONCE}") from None
        except OSError:
            self.release()

    def release(self) -> None:
        """Release the lock that keeps other runs from changing the key file."""
        if self._lock >= 0:
            os.close(self._lock)
        self._lock = -1
        self._exclusive = False

    def servers(self) -> list[str]:
        """Return the API addresses of the cluster that this store belongs to, or [] if they are unknown."""
        return (_bytes(f"{self.path}.lock") or b"").decode("utf-8", "replace").split()

    def claim(self, servers: t.Sequence[str]) -> None:
        """Record in `PATH.lock` that the stored unseal keys belong to the cluster with the API addresses `servers`.

        Does nothing without the exclusive lock. Raises KeyStoreError if the write fails.
        """
        if not self._exclusive or set(self.servers()) == set(servers):
            return
        content = "".join(f"{url}\n" for url in servers).encode()
        with os_error_as(KeyStoreError, f"{self.path}.lock cannot be written"):
            os.pwrite(self._lock, content, 0)
            os.ftruncate(self._lock, len(content))
            durable.sync_descriptor(self._lock)

    def read(self) -> bytes | None:
        """Return the stored `sys/init` response, with the unseal keys and the root token, or None.

        This includes a response that a killed run wrote to `PATH.pending` but did not rename. With the exclusive lock,
        the rename is completed.
        """
        if os.path.lexists(self.path):
            return _bytes(self.path)
        pending_response = _bytes(self.pending)
        if not parsed(pending_response):
            return None
        if self._exclusive:
            with os_error_as(KeyStoreError, f"{self.pending} holds the unseal keys and could not be renamed"):
                os.replace(self.pending, self.path)
                _sync_directory(self.path)
        return pending_response

    def interrupted(self) -> bool:
        """Return whether an earlier run began to initialise a server, but never finished storing its unseal keys."""
        return os.path.lexists(self.pending) and not os.path.lexists(self.path)

    def prepare(self) -> None:
        """Create and test `PATH.pending`, the file that will receive the unseal keys, before the server is initialised.

        Takes the lock if necessary. Raises KeyStoreError if the keys could not be stored.
        """
        if error := self._location_error():
            raise KeyStoreError(error)
        try:
            if not self._exclusive:
                durable.make_directories(self._directory, 0o700)
                self.lock()
            if not self._exclusive:
                raise KeyStoreError(
                    f"unseal keys could not be stored in {self.path}: {self.path}.lock cannot be locked; nothing was "
                    "initialised"
                )
            if os.path.lexists(self.path):
                raise KeyStoreError(f"{self._no_keys_message()}; nothing was initialised")
            if parsed(_bytes(self.pending)):
                raise KeyStoreError(
                    f"{self.pending} holds unseal keys already, which are never overwritten; nothing was initialised"
                )
            self._create_pending()
        except OSError as exc:
            self.abandon()
            raise KeyStoreError(
                f"unseal keys could not be stored in {self.path}: {exc.strerror}; nothing was initialised"
            ) from exc

    def _create_pending(self) -> None:
        """Create `PATH.pending`, reserve its space on disk, and read it back. The file stays open."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.pending)
        self._fd = os.open(self.pending, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        os.fchmod(self._fd, 0o600)
        padding = b" " * RESERVED_BYTES
        os.pwrite(self._fd, padding, 0)
        durable.sync_descriptor(self._fd)
        _sync_directory(self.pending)
        if _bytes(self.pending) != padding:
            raise KeyStoreError(
                f"unseal keys could not be stored in {self.pending}: test data did not read back as it was "
                "written; nothing was initialised"
            )

    def keep(self, response: bytes) -> None:
        """Write the `sys/init` response to `PATH.pending`, sync that file and rename it to `PATH`.

        Raises KeyStoreError on failure. The message names the file that then holds the unseal keys.
        """
        try:
            if os.pwrite(self._fd, response, 0) != len(response):
                raise OSError(0, "only part of the response with the unseal keys reached the file")
            durable.sync_descriptor(self._fd)
            os.ftruncate(self._fd, len(response))
            durable.sync_descriptor(self._fd)
            is_in_place = self._holds_pending()
        except OSError as exc:
            reason = f"{self.pending} could not be written ({exc.strerror})"
            raise _rescued(response, self._directory, reason, self.path) from exc
        if not is_in_place:
            reason = f"the key file {self.pending} was removed by another program"
            raise _rescued(response, self._directory, reason, self.path)
        self._rename_pending()

    def _rename_pending(self) -> None:
        """Rename `PATH.pending` to `PATH` durably, and close it."""
        try:
            if os.path.lexists(self.path):
                raise OSError(0, "the key file exists already, and is never overwritten")
            os.replace(self.pending, self.path)
            _sync_directory(self.path)
        except OSError as exc:
            key_file = self.pending if self._holds_pending() else self.path
            raise KeyStoreError(
                f"the server is initialised, and its unseal keys and root token are in {key_file}, which could not be "
                f"renamed to {self.path}: {exc.strerror}; keep that file, remove the cause, and run again"
            ) from exc
        finally:
            self._close()

    def obstacle(self) -> str:
        """Return the reason why a new cluster's unseal keys could not be stored in this file, or "" if none is found.

        Changes nothing.
        """
        if error := self._location_error():
            return error
        if shares_in(self.read()):
            if self.servers():
                owners = f"those of {', '.join(self.servers())}"
            else:
                owners = "maybe those of another cluster"
            return (
                f"{self.path} holds unseal keys already ({owners}), which are never overwritten. {CHECK_MOUNTS}. Give "
                "a new cluster a place of its own, with holdfast_home or another holdfast_cluster_name; move the file "
                "away only if the cluster that it belongs to is gone. To bring that cluster back from a snapshot, keep "
                "the file, and see Rebuild a lost cluster in docs/operate/rebuild.md"
            )
        if os.path.lexists(self.path):
            return self._no_keys_message()
        ancestor = self._directory
        while not os.path.lexists(ancestor):
            ancestor = os.path.dirname(ancestor)
        if not os.path.isdir(ancestor) or not os.access(ancestor, os.W_OK | os.X_OK):
            return f"unseal keys could not be stored in {self.path}: {ancestor} is not a directory that can be written"
        return ""

    def abandon(self) -> None:
        """Remove the unused file `PATH.pending`, when the server has not been initialised after all."""
        with contextlib.suppress(OSError):
            if self._holds_pending():
                os.unlink(self.pending)
        self._close()

    @property
    def _directory(self) -> str:
        return os.path.dirname(os.path.abspath(self.path))

    def _no_keys_message(self) -> str:
        """Return the error message for a key file that exists but holds no unseal keys.

        It may be damaged, so it is never overwritten.
        """
        problem = describe_missing(_bytes(self.path), "unseal keys")
        return f"{self.path} {problem}: restore it, or move it away if it is no longer needed"

    def _location_error(self) -> str:
        advice = "use shares_command (in the playbooks: holdfast_shares_command)"
        return ephemeral.write_error(self.path, self._allow_ephemeral, advice, is_key=True)

    def _holds_pending(self) -> bool:
        """Return whether `PATH.pending` is still the file that `prepare` created, and was not removed or replaced."""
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
    """A key store behind a command.

    `ARGV store` reads the JSON from standard input, and `ARGV read` prints it, or nothing.
    """

    def __init__(self, argv: t.Sequence[str]) -> None:
        self._argv = list(argv)
        self._lock = -1

    def lock(self, change: bool = True) -> None:
        """Do nothing.

        The key store's command may serve many clusters, so it is locked only by `prepare`, during an initialisation.
        """

    def release(self) -> None:
        """Release the lock that keeps other runs from initialising a cluster with the same key store command."""
        if self._lock >= 0:
            os.close(self._lock)
        self._lock = -1

    def read(self) -> bytes | None:
        return from_command(self._argv)

    def interrupted(self) -> bool:
        return "holdfast_probe" in (parsed(self.read()) or {})

    def prepare(self) -> None:
        """Lock the key store's command, and test it by storing a random value and reading it back.

        Raises KeyStoreError if the test fails, or if the command already holds unseal keys, which are never
        overwritten.
        """
        self._lock_program()
        if shares_in(self.read()):
            raise KeyStoreError(
                f"{BUSY}: {self._argv[0]} holds unseal keys that were stored since this run started; run again. "
                f"{RUN_ONCE}"
            )
        probe = json.dumps({"holdfast_probe": secrets.token_hex(8)}).encode()
        call(self._argv, "store", probe)
        if self.read() != probe:
            raise KeyStoreError(
                f"the key store command {self._argv[0]} did not return the data it was given as a test; nothing was "
                "initialised"
            )

    def keep(self, response: bytes) -> None:
        """Store the `sys/init` response through the command, and verify it by reading it back, with retries.

        If all attempts fail, save it to a private file and raise a KeyStoreError that names the file.
        """
        for pause in (*STORE_PAUSES, 0):
            try:
                call(self._argv, "store", response)
                if self.read() == response.strip():
                    return
                reason = f"{self._argv[0]} did not return the data it was given"
            except KeyStoreError as exc:
                reason = str(exc)
            time.sleep(pause)
        raise _rescued(response, os.path.expanduser("~"), reason, f"{self._argv[0]} store")

    def abandon(self) -> None:
        """Do nothing after a failed initialisation.

        The test value that `prepare` stored is no secret, and the next run replaces it.
        """

    def _lock_program(self) -> None:
        """Lock the command's executable, so that one run on this machine at a time initialises a cluster with it.

        If the executable cannot be opened, the run continues without a lock.
        """
        try:
            self._lock = os.open(shutil.which(self._argv[0]) or self._argv[0], os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            return
        for _round in Waiter(COMMAND_LOCK_TIMEOUT_S).rounds(0.1):
            try:
                fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            except BlockingIOError:
                continue
            except OSError:
                return
        raise KeyStoreError(
            f"{BUSY}, or another cluster, with the key store command {self._argv[0]}; run again when it has ended"
        )


class NoKeyStore:
    """A key store that stores nothing, for when the module returns the unseal keys and the root token in its result."""

    def lock(self, change: bool = True) -> None:
        """Do nothing. No lock is needed, because a server accepts only one of two concurrent `sys/init` requests."""

    def release(self) -> None:
        """Do nothing, because there is no lock."""

    def read(self) -> bytes | None:
        return None

    def interrupted(self) -> bool:
        return False

    def prepare(self) -> None:
        """Do nothing, because there is no storage to test."""

    def keep(self, response: bytes) -> None:
        """Do nothing, because the module returns the `sys/init` response in its result instead of storing it."""

    def abandon(self) -> None:
        """Do nothing, because nothing was prepared."""


KeyStore = t.Union[FileKeyStore, CommandKeyStore, NoKeyStore]


def _rescued(response: bytes, directory: str, reason: str, destination: str) -> KeyStoreError:
    """Save a `sys/init` response that the key store failed to store to a fallback file with mode 0600.

    Return an error that names this file, or that says that the keys are lost if no file could be written.
    """
    for candidate in (directory, tempfile.gettempdir()):
        try:
            fd, path = tempfile.mkstemp(prefix="holdfast-init-", suffix=".json", dir=candidate)
            with os.fdopen(fd, "wb") as stream:
                stream.write(response)
                stream.flush()
                durable.sync_descriptor(fd)
            _sync_directory(path)
        except OSError:
            continue
        return KeyStoreError(
            f"the server is initialised, but {reason}; its unseal keys and root token are in {path} instead (mode "
            f"0600): give them to {destination}, remove that file, and run again"
        )
    return KeyStoreError(
        f"the server is initialised, but {reason}, and no other file could be written: its unseal keys are lost, and "
        "it holds no data yet; stop it, move its data directory away, start it, and run again"
    )


def _bytes(path: str) -> bytes | None:
    try:
        return secret_files.read(path)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as exc:
        raise KeyStoreError(f"{path} cannot be read: {exc.strerror}") from exc


def _sync_directory(path: str) -> None:
    """Sync the directory of a key file.

    New unseal keys exist nowhere else, so a directory that cannot be synced is an error.
    """
    durable.sync(os.path.dirname(os.path.abspath(path)))
