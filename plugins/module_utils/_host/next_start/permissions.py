# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A trial of a path with the server's account, and the commands that grant what it lacks. Nothing is written."""

from __future__ import annotations

import os
import pathlib
import shlex
import stat
import typing as t

from ..._base.results import Obstacle
from ..account import Identity
from ..checks.writer import is_read_only
from ..facts import LOST_AND_FOUND, text_of
from .launch import Launch, obstacle

READ = os.R_OK
WRITE = os.R_OK | os.W_OK
HOMES = ("/home/", "/root/", "/run/user/")  # hidden by a unit's ProtectHome
GRANT = "Give its account access"


def check_parents(launch: Launch, path: str) -> t.Iterator[Obstacle]:
    """Find the directories above a path that the server may not enter."""
    target = os.path.realpath(path)
    if launch.unit.get("ProtectHome") in ("yes", "tmpfs") and target.startswith(HOMES):
        yield obstacle("host", f"its unit hides {target} with ProtectHome", "Move it to another directory")
        return
    parents = {*pathlib.PurePath(path).parents, *pathlib.PurePath(target).parents}
    for parent in sorted(map(str, parents)):
        if os.path.isdir(parent) and not launch.identity.may(parent, os.X_OK):
            cause = f"the account {launch.identity.user} may not enter {parent}"
            yield obstacle("host", cause, GRANT, _share(launch.identity, parent, "rx"))


def is_missing(path: str) -> bool:
    """Return whether a path certainly leads to nothing."""
    try:
        os.stat(path)
    except (FileNotFoundError, NotADirectoryError):
        return True
    except PermissionError:  # `check_parents` names the directory.
        pass
    return False


def check_readable(launch: Launch, role: str, path: str) -> t.Iterator[Obstacle]:
    """Find out why the server could not read a file or a directory."""
    yield from check_parents(launch, path)
    yield from check_file(launch, role, path)


def check_file(launch: Launch, role: str, path: str) -> t.Iterator[Obstacle]:
    """Find a file that is missing, or that the server may not read. Its parent directories are not checked."""
    if is_missing(path):
        yield obstacle(launch.repair_of(path), f"its {role} {path} is missing", f"Restore {path}")
    elif not launch.identity.may(path, READ):
        cause = f"the account {launch.identity.user} may not read its {role} {path}"
        yield obstacle("host", cause, GRANT, _share(launch.identity, path, "rX"))
    elif os.path.isfile(path):
        with open(path, "rb") as stream:  # A disk error fails the probe.
            stream.read(1)


def _share(identity: Identity, path: str, letters: str) -> str:
    """Return a command that lets the account use a file, and takes nothing from others."""
    status = os.stat(path)
    name = shlex.quote(os.path.realpath(path))
    if status.st_uid == identity.uid:
        return f"chmod u+{letters} {name}"
    if status.st_gid in (identity.gid, *identity.groups):
        return f"chmod g+{letters} {name}"
    if status.st_gid == 0 or not status.st_mode & stat.S_IRWXG:
        return f"chgrp {shlex.quote(identity.group)} {name} && chmod g={letters} {name}"
    # The group may need its access, and an ACL needs a program that many hosts lack.
    return f"chown {shlex.quote(identity.user)} {name} && chmod u+{letters} {name}"


def hand_over(identity: Identity, paths: t.Sequence[str], *options: str) -> str:
    """Return the command that makes files the server's own."""
    chown = shlex.join(["chown", *options, f"{identity.user}:{identity.group}", *paths])
    chmod = shlex.join(["chmod", *options, "u+rwX", *paths])
    return f"{chown} && {chmod}"


def create_file(path: str) -> str:
    """Return the command that creates an empty, private file, unless it exists."""
    return f"(umask 077 && touch {shlex.quote(path)})"


def create_directory(identity: Identity, path: str) -> str:
    """Return the command that creates a directory for the server."""
    return shlex.join(["install", "-d", "-m", "700", "-o", identity.user, "-g", identity.group, path])


def check_file_system(role: str, path: str) -> t.Iterator[Obstacle]:
    """Find out why nobody could write to the file system of an existing path."""
    disk = os.statvfs(path)
    if disk.f_flag & os.ST_RDONLY:
        remedy = "Look for disk errors in the kernel's log, and mount the file system for writing"
        yield obstacle("host", f"its {role} {path} is on a read-only file system", remedy)
    elif disk.f_files and not disk.f_favail and os.path.isdir(path):
        remedy = "Delete other files on that file system, but nothing of the server's data"
        yield obstacle("host", f"the file system of its {role} {path} has no free inodes", remedy)


def check_disk(launch: Launch, role: str, path: str, existing: str) -> t.Iterator[Obstacle]:
    """Find out why the disk would take no write to `path`. `existing` is that file, or the directory above it."""
    disk = os.statvfs(existing)
    if faults := list(check_file_system(role, existing)):
        yield from faults
    elif disk.f_blocks and not (disk.f_bavail if launch.identity.uid else disk.f_bfree):
        cause = f"it could not write its {role} {path}, because its disk is full"
        yield obstacle("host", cause, "Free some space on that disk")


def check_output(launch: Launch, role: str, path: str, mode: int = 0) -> t.Iterator[Obstacle]:
    """Find out why the server could not write to a file, or create it. It sets the file's `mode`, unless that is 0."""
    faults = list(_check_output(launch, role, path, mode))
    directory = os.path.realpath(os.path.dirname(path))
    if faults and faults[-1]["commands"] and _holds_only(directory, os.path.basename(path)):
        faults[-1]["commands"].append(hand_over(launch.identity, [directory]))  # Rotation needs the directory too.
    yield from faults


def _holds_only(directory: str, name: str) -> bool:
    """Return whether a directory holds a log or its rotated copies, and nothing else."""
    entries = set(os.listdir(directory)) - {LOST_AND_FOUND} if os.path.isdir(directory) else set()
    return bool(entries) and all(entry.startswith(name) for entry in entries)


def _check_output(launch: Launch, role: str, path: str, mode: int) -> t.Iterator[Obstacle]:
    identity = launch.identity
    target = os.path.realpath(path)
    yield from check_parents(launch, path)
    existing = target
    while is_missing(existing):
        existing = os.path.dirname(existing)
    cause = f"it could not write its {role} {path}"
    if os.path.isdir(target) or target == "/dev/full" or (existing != target and not os.path.isdir(existing)):
        yield obstacle("host", f"{cause}, because {existing} has the wrong type", f"Make {path} a regular file")
        return
    if target.startswith(("/dev/", "/proc/")) and not target.startswith("/dev/shm/"):
        return
    status = os.stat(existing)
    sets_mode = mode and existing == target and (not launch.is_holdfast or stat.S_IMODE(status.st_mode) != mode)
    if faults := list(check_disk(launch, role, path, existing)):
        yield from faults
    elif not identity.may(existing, os.W_OK) or (sets_mode and identity.uid not in (0, status.st_uid)):
        commands = _provide(identity, path, existing)
        yield obstacle("host", f"{cause}, for lack of permission on {existing}", GRANT, *commands)
    elif _is_protected(launch, target):
        if _is_declared_writable(launch, target):  # The unit's mount has disappeared with the old directory.
            yield obstacle("stale", f"{cause}, because the directory was replaced after its start", "Restart it")
        else:
            yield obstacle("host", f"{cause}, which its unit protects", "Add the directory to its ReadWritePaths=")


def _provide(identity: Identity, path: str, existing: str) -> list[str]:
    """Return the commands that give the server a file. An existing directory keeps its owner, as it may be shared."""
    if os.path.islink(path):  # The server may have made this link, to a file that it must not get.
        return []
    target = os.path.realpath(path)
    if existing == target:
        return [hand_over(identity, [target])]
    if existing == os.path.dirname(target):
        return [f"{create_file(target)} && {hand_over(identity, [target])}"]
    return [create_directory(identity, os.path.dirname(target))]


def _is_protected(launch: Launch, path: str) -> bool:
    """Return whether the current unit has made a path read-only for the running server."""
    if not launch.server.unit or launch.has_changed(*launch.unit_files):
        return False
    return is_read_only(path, text_of(f"/proc/{launch.pid}/mountinfo"))


def _is_declared_writable(launch: Launch, path: str) -> bool:
    writable = [os.path.realpath(entry.lstrip("-+")) for entry in launch.unit.get("ReadWritePaths", "").split()]
    return any(f"{path}/".startswith(f"{entry}/") for entry in writable)
