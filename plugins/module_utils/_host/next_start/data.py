# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of the data that a server needs for its next start."""

from __future__ import annotations

import glob
import os
import re
import shlex
import time
import typing as t

from ..._base.errors import NotPossible
from ..._base.results import Obstacle
from ..._base.text import shortened
from ..facts import has_state
from ..probing import HiddenFiles
from . import permissions
from .launch import Launch, obstacle

# The entries of a data directory that a server uses. Any other one may belong to anybody.
WRITTEN = (
    "vault.db",
    "holdfast.lock",
    "raft",
    "raft/raft.db",
    "raft/snapshots",
    "raft/wal",
    "raft/wal/*.wal",
    "raft/wal-*.seg",
    "raft/newest",
    "spool",
)
IDENTITY = ("identity/identity.json", "identity/node.crt", "identity/node.key")
READ = ("node-id", "identity", *IDENTITY, "raft/*.state")
# The files that a running server keeps open. The first group is its data directory. That is empty if the
# unit's mount of it has been detached, because the directory was deleted.
OPEN_DATA = re.compile(r"(.*)/(vault\.db|raft/raft\.db|raft/newest|raft/wal-\d+\.seg)( \(deleted\))?")
HIDDEN_FILES = "this account may not see which files the server has open"
REPLACEMENT_S = 0.3  # A server closes a file within this time after it has replaced it itself.


def check_data(launch: Launch) -> t.Iterator[Obstacle]:
    """Find out why the server would not find its data, or could not use it."""
    if not launch.settings.raft("path"):
        if any(map(OPEN_DATA.fullmatch, launch.open_files.values())) and launch.is_edited:
            yield launch.misconfigured("its configuration no longer names its Raft storage")
        return
    path = launch.absolute(launch.settings.raft("path"))
    directory = os.path.realpath(path)
    paths = launch.server.paths
    if paths and not launch.open_files and not has_state(directory) and has_state(paths.data):
        yield launch.misconfigured(f"its configuration names the storage path {path}, but its data is in {paths.data}")
        return
    if displaced := list(_check_open_files(launch, directory)):
        yield from displaced
        return
    yield from permissions.check_parents(launch, path)
    if not permissions.is_missing(directory):
        faults = list(permissions.check_file_system("data directory", directory))
        yield from faults or _check_permissions(launch, directory)
    if launch.pid and not launch.open_files:
        if launch.unit.get("ActiveState", "active") == "active" and not glob.glob(f"{glob.escape(directory)}/*"):
            yield obstacle("host", f"its storage path {path} is missing or empty", "Restore the path or the data")
        if launch.is_edited:  # It may name other files than those that the server uses and verifies.
            raise NotPossible(f"the configuration has changed, and {HIDDEN_FILES}")
        raise HiddenFiles(HIDDEN_FILES)


def _is_displaced(link: str, target: str, path: str) -> bool:
    """Return whether the descriptor `link` still leads to `target`, and that is not the file at `path`."""
    try:
        is_at_path = not permissions.is_missing(path) and os.path.samefile(link, path)
        return not is_at_path and os.readlink(link) == target
    except (FileNotFoundError, PermissionError):  # It was closed, or the check of the permissions names the cause.
        return False


def _check_open_files(launch: Launch, directory: str) -> t.Iterator[Obstacle]:
    """Compare the files that the server works with to those that it would open."""
    for link, target in launch.open_files.items():
        match = OPEN_DATA.fullmatch(target)
        if not match or "/raft/snapshots/" in target:
            continue
        current, name, deleted = match.groups()
        path = f"{directory}/{name}"
        if not _is_displaced(link, target, path):
            continue
        time.sleep(REPLACEMENT_S)
        if not _is_displaced(link, target, path):
            continue
        if deleted or not current:
            yield _lost(launch, directory, f"{current or directory}/{name}")
        elif current == directory:
            yield obstacle("host", f"a mount hides its data in {directory}", "Restore the mounts that it started with")
        else:
            yield _moved(launch, current, directory)
        return
    yield from _check_essential(launch, directory)


def _check_essential(launch: Launch, directory: str) -> t.Iterator[Obstacle]:
    """Find an essential file that is missing or empty, although the server has the others open."""
    targets = launch.open_files.values()
    if launch.is_holdfast:
        is_member = any(re.search(r"/wal-\d+\.seg", target) for target in targets)
        names = ["raft", *IDENTITY] if is_member else []
    else:
        names = ["vault.db", "raft/raft.db"] if any(map(OPEN_DATA.fullmatch, targets)) else []
    for name in names:
        path = f"{directory}/{name}"
        if permissions.is_missing(path) or (os.path.isfile(path) and not os.path.getsize(path)):
            yield _lost(launch, directory, path)
            return


def _lost(launch: Launch, directory: str, path: str) -> Obstacle:
    commands = [] if os.path.exists(directory) else [permissions.create_directory(launch.identity, directory)]
    return obstacle("data", f"{path} was removed or replaced while the server was running", "", *commands)


def _moved(launch: Launch, current: str, directory: str) -> Obstacle:
    cause = f"its configuration names the storage path {directory}, but its data is in {current}"
    paths = launch.server.paths
    has_own_path = paths and os.path.realpath(paths.data) == directory
    if launch.is_edited and not has_own_path:
        return launch.misconfigured(cause)
    return obstacle("host", cause, "Move the data back", shlex.join(["mv", "-T", current, directory]))


def _check_permissions(launch: Launch, directory: str) -> t.Iterator[Obstacle]:
    identity = launch.identity
    denied = []
    for pattern in (".", *WRITTEN, *READ):
        for path in glob.glob(os.path.normpath(f"{glob.escape(directory)}/{pattern}")):
            mode = permissions.READ if pattern in READ else permissions.WRITE
            if os.path.isdir(path):
                mode |= os.X_OK
            try:
                if not identity.may(path, mode):
                    denied.append(path)
            except FileNotFoundError:  # The server has just deleted it.
                continue
    if not denied:
        return
    commands = []
    # A mistyped path may name a directory of the system.
    if directory in denied and (launch.listening or os.path.isdir(f"{directory}/raft") or os.geteuid() != 0):
        commands.append(permissions.hand_over(identity, [directory]))
    entries = [path for path in denied if path != directory and path == os.path.realpath(path)]
    topmost = [path for path in entries if os.path.dirname(path) not in entries]
    if topmost:
        commands.append(permissions.hand_over(identity, topmost, "-R"))
    cause = f"the account {identity.user} lacks permissions for its data: {shortened(denied, 3)}"
    yield obstacle("host", cause, permissions.GRANT, *commands)
