# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Directories of a node, removed without what the administrator made: mount points, a link in the place of a directory, and
C(lost+found). Private to holdfast.raft."""

from __future__ import annotations

import errno
import grp
import os
import pwd
import re
import stat

from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import LOST, text_of


def removable(directory: str) -> bool:
    """Whether C(remove) would take something away there."""
    if os.path.islink(directory):
        return os.path.isdir(directory) and any(_goes(f"{directory}/{name}") for name in os.listdir(directory))
    return os.path.isdir(directory) and _goes(directory)


def remove(directory: str) -> list[str]:
    """Returns what could not be removed, with the reason; all else is gone."""
    faults: list[str] = []
    try:
        place = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | (0 if _trusted(directory) else os.O_NOFOLLOW))
    except OSError as exc:
        return [f"{directory} ({'a link that is not of root' if os.path.islink(directory) else exc.strerror})"]
    try:
        _empty(place, directory, faults)
    finally:
        os.close(place)
    drop(directory)
    return faults


def drop(directory: str) -> bool:
    """Removes a directory if it is empty, and neither a mount point nor a link; whether it did."""
    try:
        os.rmdir(directory)
    except OSError:
        return False
    return True


def left_over(directory: str, mode: int) -> bool:
    """Whether it stayed after its account was removed: the next one may have another number, and could not enter it."""
    status = os.stat(directory)
    try:
        pwd.getpwuid(status.st_uid)
        grp.getgrgid(status.st_gid)
    except KeyError:
        return stat.S_IMODE(status.st_mode) == mode
    return False


def _empty(place: int, path: str, faults: list[str]) -> None:
    """Goes by descriptors: the node's account, which other instances have too, cannot put a link in the way."""
    for name in os.listdir(place):
        if name == LOST:
            continue
        inner = False
        try:
            inner = stat.S_ISDIR(os.stat(name, dir_fd=place, follow_symlinks=False).st_mode)
            if inner:
                below = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=place)
                try:
                    _empty(below, f"{path}/{name}", faults)
                finally:
                    os.close(below)
                os.rmdir(name, dir_fd=place)
            else:
                os.unlink(name, dir_fd=place)
        except OSError as exc:
            # A mount point is busy, and what has one in it is not empty.
            if exc.errno not in (errno.ENOENT, errno.ENOTEMPTY) and not (inner and exc.errno == errno.EBUSY):
                faults.append(f"{path}/{name} ({exc.strerror})")


def _trusted(directory: str) -> bool:
    """Whether only the administrator can have made a link there."""
    return any(os.lstat(path).st_uid in (0, os.getuid()) for path in (directory, os.path.dirname(directory)))


def _goes(path: str) -> bool:
    if os.path.basename(path) == LOST:
        return False
    entries = os.listdir(path) if os.path.isdir(path) and not os.path.islink(path) else None
    if entries is None:
        return True
    return any(_goes(f"{path}/{name}") for name in entries) or not (entries or os.path.realpath(path) in _mounts())


def _mounts() -> set[str]:
    """Where something is mounted; also what is of the same file system, which os.path.ismount does not see."""
    places = (line.split()[4] for line in text_of("/proc/self/mountinfo").splitlines())
    return {re.sub(r"\\(\d{3})", lambda found: chr(int(found.group(1), 8)), place) for place in places}
