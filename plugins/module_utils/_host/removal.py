# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Removal of a node's directories.

Whatever the administrator set up is preserved: mount points, a symbolic link in place of a directory, and `lost+found`.
"""

from __future__ import annotations

import errno
import fnmatch
import grp
import os
import pwd
import re
import stat
import typing as t

from .._base import durable
from .facts import LOST_AND_FOUND, text_of

# The entries that a server and a recovery create in a data directory.
SERVER_DATA = ("raft", "vault.db", "node-id", "identity", "before-recovery-*")


def removable(directory: str, only: t.Sequence[str] = ()) -> bool:
    """Return whether `remove` would delete anything in `directory`."""
    if not os.path.isdir(directory):
        return False
    if only or os.path.islink(directory):
        return any(_is_removable(f"{directory}/{name}") for name in _named(directory, only))
    return _is_removable(directory)


def remove(directory: str, only: t.Sequence[str] = ()) -> list[str]:
    """Remove as much of `directory` as possible, and return the paths that remain, each with the reason.

    With `only`, remove just the entries whose names match these patterns.
    """
    failures: list[str] = []
    try:
        flags = os.O_RDONLY | os.O_DIRECTORY
        if not _trusted(directory):
            flags |= os.O_NOFOLLOW
        descriptor = os.open(directory, flags)
    except OSError as exc:
        reason = "a symbolic link that root does not own" if os.path.islink(directory) else exc.strerror
        return [f"{directory} ({reason})"]
    try:
        _empty(descriptor, directory, failures, only)
    finally:
        os.close(descriptor)
    if not only:
        drop(directory)
    durable.sync_with_parents(directory)
    return failures


def _named(directory: str | int, patterns: t.Sequence[str]) -> list[str]:
    """Return the entries of a directory that match one of the patterns. Without patterns, return all."""
    names = os.listdir(directory)
    if not patterns:
        return names
    return [name for name in names if any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)]


def drop(directory: str) -> bool:
    """Remove a directory if it is empty and is neither a mount point nor a link. Return whether it was removed."""
    try:
        os.rmdir(directory)
    except OSError:
        return False
    return True


def is_orphaned(directory: str, mode: int) -> bool:
    """Return whether a directory with this `mode` belongs to a deleted user or group.

    A recreated account may get a different ID, and could then not enter the directory.
    """
    status = os.stat(directory)
    try:
        pwd.getpwuid(status.st_uid)
        grp.getgrgid(status.st_gid)
    except KeyError:
        return stat.S_IMODE(status.st_mode) == mode
    return False


def _empty(descriptor: int, path: str, failures: list[str], only: t.Sequence[str] = ()) -> None:
    """Delete the contents of the open directory `descriptor`, adding failures to `failures`.

    It uses file descriptors, so that the node's account, which other instances share, cannot redirect it with a
    symbolic link.
    """
    for name in _named(descriptor, only):
        if name == LOST_AND_FOUND:
            continue
        is_directory = False
        try:
            is_directory = stat.S_ISDIR(os.stat(name, dir_fd=descriptor, follow_symlinks=False).st_mode)
            if is_directory:
                child = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=descriptor)
                try:
                    _empty(child, f"{path}/{name}", failures)
                finally:
                    os.close(child)
                os.rmdir(name, dir_fd=descriptor)
            else:
                os.unlink(name, dir_fd=descriptor)
        except OSError as exc:
            # A mount point gives EBUSY, and its parent gives ENOTEMPTY.
            if exc.errno not in (errno.ENOENT, errno.ENOTEMPTY) and not (is_directory and exc.errno == errno.EBUSY):
                failures.append(f"{path}/{name} ({exc.strerror})")


def _trusted(directory: str) -> bool:
    """Return whether a link at `directory` is safe to follow, because only root or this user can have made it."""
    link = os.lstat(directory)
    parent = os.lstat(os.path.dirname(directory))
    administrators = (0, os.getuid())
    anybody_writes = stat.S_ISDIR(parent.st_mode) and parent.st_mode & stat.S_IWOTH
    return link.st_uid in administrators or (parent.st_uid in administrators and not anybody_writes)


def _is_removable(path: str) -> bool:
    if os.path.basename(path) == LOST_AND_FOUND:
        return False
    if not os.path.isdir(path) or os.path.islink(path):
        return True
    entries = os.listdir(path)
    if not entries:
        return os.path.realpath(path) not in _mounts()
    return any(_is_removable(f"{path}/{name}") for name in entries)


def _mounts() -> set[str]:
    """Return all mount points, including bind mounts within one file system, which os.path.ismount misses."""
    paths = (line.split()[4] for line in text_of("/proc/self/mountinfo").splitlines())
    return {re.sub(r"\\(\d{3})", lambda match: chr(int(match.group(1), 8)), path) for path in paths}
