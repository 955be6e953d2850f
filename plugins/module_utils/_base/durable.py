# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The one way to store files. After a crash, a file has either its old or its new content.

When a function returns, its change is on disk. Only then may the caller delete an original, or write a marker.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import pathlib
import shutil
import stat
import tempfile
import typing as t
from concurrent.futures import ThreadPoolExecutor

from . import progress
from .errors import KeyStoreError, os_error_as

# A directory cannot be synced without read permission, or on some network and read-only file systems.
CANNOT_SYNC = (errno.EACCES, errno.EINVAL, errno.ENOTSUP, errno.EROFS)
# A file system commits concurrent syncs together.
CONCURRENT_SYNCS = 16
PARTIAL_PREFIX = ".new-"


def write(path: str, content: bytes, mode: int = 0o600, owner: tuple[int, int] | None = None) -> None:
    """Replace a file or a symbolic link with `content`. `owner` is a user ID and a group ID. Raises OSError."""
    with temporary_file_for(path) as stream:
        stream.write(content)
        stream.flush()
        if owner:
            os.fchown(stream.fileno(), *owner)
        os.fchmod(stream.fileno(), mode)
        publish(stream.name, path)


def copy(source: str, path: str, mode: int = 0o600) -> None:
    """Replace a file or a symbolic link with a copy of `source`, which may be large. Raises OSError."""
    with open(source, "rb") as original, temporary_file_for(path) as stream:
        shutil.copyfileobj(original, stream)
        stream.flush()
        os.fchmod(stream.fileno(), mode)
        publish(stream.name, path)


def make_directories(path: str, mode: int = 0o700) -> None:
    """Create a directory and its parents, if they are missing. Raises OSError.

    As with os.makedirs, only the last directory gets `mode`, and the umask applies.
    """
    missing = []
    directory = os.path.abspath(path)
    while not os.path.lexists(directory):
        missing.append(directory)
        directory = os.path.dirname(directory)
    os.makedirs(path, mode, exist_ok=True)
    for directory in reversed(missing):
        sync_name(directory)


def make_public_directories(path: str) -> None:
    """Create a missing directory and its missing parents with mode 0755, whatever the umask. Raises OSError."""
    umask = os.umask(0o022)
    try:
        make_directories(path, 0o755)
    finally:
        os.umask(umask)


def link(target: str, path: str) -> None:
    """Create or replace the symbolic link `path` atomically. Raises OSError."""
    partial = f"{path}.new"
    with contextlib.suppress(FileNotFoundError):
        os.unlink(partial)
    os.symlink(target, partial)
    os.replace(partial, path)
    sync_name(path)


def remove(path: str) -> None:
    """Delete a file, a symbolic link or a whole directory, if it exists, so that no crash brings it back."""
    if not os.path.lexists(path):
        return
    if stat.S_ISDIR(os.lstat(path).st_mode):
        shutil.rmtree(path)
    else:
        os.unlink(path)
    sync_name(path)


def write_credential(path: str, content: bytes, mode: int) -> None:
    """Replace a file of keys or certificates. Raises KeyStoreError."""
    with os_error_as(KeyStoreError, f"{path} cannot be written"):
        write(path, content, mode)
    progress.record(f"wrote {path}")


@contextlib.contextmanager
def temporary_file_for(path: str, prefix: str = PARTIAL_PREFIX) -> t.Iterator[t.IO[bytes]]:
    """Yield a new, open file (mode 0600) in the directory of `path`.

    It is deleted afterwards unless `publish` has renamed it.
    """
    with tempfile.NamedTemporaryFile(prefix=prefix, dir=os.path.dirname(os.path.abspath(path)), delete=False) as stream:
        try:
            yield stream
        finally:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(stream.name)


def publish(partial: str, path: str) -> None:
    """Sync a complete file, rename it to `path`, and sync the directory. Raises OSError."""
    sync(partial)
    os.replace(partial, path)
    sync_name(path)


def sync_existing(path: str) -> None:
    """Sync a file and its name, before relying on it. Whoever wrote it may not have done so. Raises OSError."""
    _sync_if_possible(path)
    sync_name(os.path.realpath(path))


def sync_with_parents(path: str) -> None:
    """Sync a path that another program has changed or removed, and each parent, which may be new. Raises OSError."""
    for entry in (pathlib.Path(path), *pathlib.Path(path).absolute().parents):
        if entry.is_file() or entry.is_dir():
            _sync_if_possible(str(entry))


def sync_tree(path: str) -> None:
    """Sync a directory, its name, and the files and directories in it. Links are not followed. Raises OSError."""
    files = []
    directories = []
    for directory, _subdirectories, names in os.walk(path, onerror=_raise):
        directories.append(directory)
        entries = [os.path.join(directory, name) for name in names]
        files += [entry for entry in entries if stat.S_ISREG(os.lstat(entry).st_mode)]
    with ThreadPoolExecutor(CONCURRENT_SYNCS) as pool:
        list(pool.map(sync, files))
        list(pool.map(sync_directory, directories))
    sync_name(path)


def _raise(error: OSError) -> None:
    raise error


def sync_name(path: str) -> None:
    """Sync the directory that holds `path`. Without this, a crash can undo a rename or a deletion."""
    sync_directory(os.path.dirname(os.path.abspath(path)))


def sync_directory(path: str) -> None:
    """Sync a directory, if that is possible. Raises OSError."""
    _sync_if_possible(path)


def _sync_if_possible(path: str) -> None:
    try:
        sync(path)
    except OSError as exc:
        if exc.errno not in CANNOT_SYNC:
            raise


def sync(path: str) -> None:
    """Sync a file or a directory to disk. Raises OSError."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        sync_descriptor(descriptor)
    finally:
        os.close(descriptor)


def sync_descriptor(descriptor: int) -> None:
    """Sync an open file to disk. Raises OSError."""
    os.fsync(descriptor)
    # On macOS, fsync leaves the data in the drive's cache.
    if full_sync := getattr(fcntl, "F_FULLFSYNC", None):
        try:
            fcntl.fcntl(descriptor, full_sync)
        except OSError as exc:
            if exc.errno not in (*CANNOT_SYNC, errno.ENOTTY):
                raise
