# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Atomic and durable replacement of files. After a crash, a file has either its old or its new content."""

from __future__ import annotations

import contextlib
import errno
import os
import tempfile
import typing as t

from . import progress
from .errors import KeyStoreError, os_error_as

# A directory cannot be synced without read permission, or on some network file systems.
CANNOT_SYNC = (errno.EACCES, errno.EINVAL, errno.ENOTSUP)


def write(path: str, content: bytes, mode: int = 0o600, owner: tuple[int, int] | None = None) -> None:
    """Replace a file or a symbolic link with `content`. `owner` is a user ID and a group ID. Raises OSError."""
    with temporary_file_for(path) as stream:
        stream.write(content)
        stream.flush()
        if owner:
            os.fchown(stream.fileno(), *owner)
        os.fchmod(stream.fileno(), mode)
        publish(stream.name, path)


def write_credential(path: str, content: bytes, mode: int) -> None:
    """Replace a file of keys or certificates. Raises KeyStoreError."""
    with os_error_as(KeyStoreError, f"{path} cannot be written"):
        write(path, content, mode)
    progress.record(f"wrote {path}")


@contextlib.contextmanager
def temporary_file_for(path: str, prefix: str = ".new-") -> t.Iterator[t.IO[bytes]]:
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


def sync_name(path: str) -> None:
    """Sync the directory that holds `path`, if that is possible. Without this, a crash can undo a rename."""
    try:
        sync(os.path.dirname(os.path.abspath(path)))
    except OSError as exc:
        if exc.errno not in CANNOT_SYNC:
            raise


def sync(path: str) -> None:
    """Sync a file or a directory to disk. Raises OSError."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
