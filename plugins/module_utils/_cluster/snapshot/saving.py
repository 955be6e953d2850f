# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Saving of snapshots and dumps. A file gets its name only after it has been verified."""

from __future__ import annotations

import contextlib
import glob
import os
import stat
import time
import typing as t

from ..._base import durable
from ..._base.errors import ArchiveError, KeyStoreError, RaftError, os_error_as
from ..._http.client import Client
from .. import token
from ..backup.names import BEFORE_RESTORE
from ..seal.health import seal_errors
from ..session import RAFT, Cluster, try_node
from . import archive, overwriting
from .metadata import SnapshotContents

LEFTOVER_AGE_S = 86400


@contextlib.contextmanager
def temporary_file_for(path: str) -> t.Iterator[t.IO[bytes]]:
    """Yield a new, open file (mode 0600) in the directory of `path`.

    It is deleted afterwards unless `publish` has renamed it.
    """
    directory = os.path.dirname(os.path.abspath(path))
    _delete_leftovers(directory)
    with contextlib.ExitStack() as stack:
        with os_error_as(KeyStoreError, f"no file can be created in {directory}"):
            stream = stack.enter_context(durable.temporary_file_for(path, archive.TEMPORARY_PREFIX))
        yield stream


def _delete_leftovers(directory: str) -> None:
    """Delete the temporary files of saves that were killed. A running save has written to its file recently."""
    for path in glob.glob(f"{glob.escape(directory)}/{archive.TEMPORARY_PREFIX}{'[a-z0-9_]' * 8}"):
        with contextlib.suppress(OSError):
            status = os.lstat(path)
            is_ours = stat.S_ISREG(status.st_mode) and status.st_uid == os.geteuid()
            if is_ours and time.time() - status.st_mtime > LEFTOVER_AGE_S:
                os.unlink(path)


def publish(partial: str, path: str) -> None:
    """Rename a complete file to `path` durably."""
    with os_error_as(ArchiveError, f"{path} could not be written"):
        durable.publish(partial, path)


def keep(path: str) -> None:
    """Sync an existing file that has the wanted content already."""
    with os_error_as(ArchiveError, f"{path} could not be written"):
        durable.sync_existing(path)


def save(cluster: Cluster, path: str, force: bool = False) -> tuple[bool, archive.Archive]:
    """Download a snapshot from the leader, verify it, and rename it to `path` (mode 0600).

    Returns whether the file changed, and the snapshot's metadata. A file with the same state is left unchanged, and
    so is a newer snapshot that another task has saved meanwhile. `overwriting` decides about any other file.
    """
    old_contents = SnapshotContents(path)
    new_contents = SnapshotContents(path)
    first_version = _version_of(path)
    with temporary_file_for(path) as partial:
        new = _download(cluster, path, partial, new_contents)
        with overwriting.locking_directory_of(path):
            old = described(path, old_contents)  # Another task may have saved it during the download.
            is_ours = old_contents.origin == new_contents.origin
            is_newer = old is not None and is_ours and old.index > new.index
            was_saved_meanwhile = _version_of(path) != first_version
            if old is not None and (old.state_sha256 == new.state_sha256 or (is_newer and was_saved_meanwhile)):
                keep(path)
                return False, old
            if is_newer and not force:
                overwriting.keep_newer(path)
            overwriting.protect(path, old_contents if old else None, new_contents, force)
            publish(partial.name, path)
    return True, new


def _version_of(path: str) -> tuple[int, int] | None:
    """Return a value that changes whenever the file is written or replaced."""
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_ino, status.st_mtime_ns


def save_backup(cluster: Cluster, directory: str, name: str = "") -> str:
    """Save the state before a restore in a new file, and return its path."""
    path = backup_path(directory, "snap", name)
    with temporary_file_for(path) as partial:
        _download(cluster, path, partial, SnapshotContents(path))
        return publish_backup(partial.name, path, "snap")


def publish_backup(partial: str, path: str, ending: str) -> str:
    """Rename a complete backup to `path`, or to an unused name if another task has taken that. Return its path."""
    directory, name = os.path.split(path)
    with overwriting.locking_directory_of(path):
        path = backup_path(directory, ending, name)
        publish(partial, path)
    return path


def _download(cluster: Cluster, path: str, partial: t.IO[bytes], contents: SnapshotContents) -> archive.Archive:
    """Write the leader's snapshot to the temporary file for `path`, verify it, and return its metadata."""
    with os_error_as(ArchiveError, f"{path} could not be written"):
        leader = cluster.leader()
        token.renew(leader)
        with _naming_a_failing_seal(leader):
            with partial:
                leader.download(f"{RAFT}/snapshot", partial.write)
            try:
                return archive.check(partial.name, contents.glance)
            except ArchiveError as exc:
                reason = str(exc.__cause__ or exc).replace(partial.name, "it")
                raise ArchiveError(
                    f"the snapshot of {leader.url} arrived damaged or incomplete ({reason}), so {path} was not "
                    "written. Check the server's log, and any proxy on the way, and save again"
                ) from exc


@contextlib.contextmanager
def _naming_a_failing_seal(leader: Client) -> t.Iterator[None]:
    """Replace the error of a download if the seal has caused it. OpenBao and Vault then only end the snapshot early."""
    try:
        yield
    except RaftError as exc:
        errors = {}
        with contextlib.suppress(RaftError):
            errors = seal_errors([try_node(leader)], leader.settings)
        if not errors:
            raise
        raise ArchiveError(
            f"no snapshot was saved, because the seal of {leader.url} does not work ({errors[leader.url]}). Restart no "
            "server, and repair the key service or the seal's credentials"
        ) from exc


def backup_path(directory: str, ending: str, name: str = "") -> str:
    """Return an unused path in `directory` for the backup before a restore. It has `name` if that is free."""
    if name and not os.path.lexists(os.path.join(directory, name)):
        return os.path.join(directory, name)
    return overwriting.unused_path(os.path.join(directory, BEFORE_RESTORE), f".{ending}")


def describe_backups(first_backup: str, own_backup: str) -> str:
    """Say where the state before a restore is. In a repeated restore, only the first attempt's backup has it."""
    description = f"the state before the restore is in {first_backup or own_backup}"
    if first_backup and own_backup and first_backup != own_backup:
        description += f" (saved by an earlier run), and the state before this run is in {own_backup}"
    return description


def check_writable(directory: str) -> None:
    """Raise KeyStoreError if `directory` is not writable."""
    if not os.access(directory, os.W_OK):
        raise KeyStoreError(f"no file can be created in {directory}")


def described(path: str, contents: SnapshotContents | None = None) -> archive.Archive | None:
    """Return the metadata of the snapshot at `path`, or None if it is missing or invalid.

    `contents` collects its seal records.
    """
    if not os.path.exists(path):
        return None
    on_state = contents.glance if contents else None
    try:
        return archive.check(path, on_state)
    except ArchiveError:
        return None
