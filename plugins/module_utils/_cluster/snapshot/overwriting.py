# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for a file that is already at the path where a snapshot or a dump is saved."""

from __future__ import annotations

import contextlib
import fcntl
import glob
import os
import time
import typing as t

from ansible.module_utils.common.warnings import warn

from ..._base import durable, overrides, progress
from ..._base.errors import ArchiveError, Refused
from ..._base.waiter import Waiter
from .metadata import SnapshotContents

CREDENTIAL_FILES = (
    "token_file",
    "shares_file",
    "cluster_shares_file",
    "seal_key_file",
    "ca_cert",
    "client_cert",
    "client_key",
)
CREDENTIAL_COMMANDS = ("token_command", "shares_command", "cluster_shares_command")
LOCK_TIMEOUT_S = 10.0


def check_target(path: str) -> None:
    """Raise ArchiveError unless `path` is a regular file or does not exist.

    A symbolic link is refused too, because someone else may have planted it.
    """
    if not path or "\0" in path:
        file_type = "no file"
    elif os.path.isdir(path):
        file_type = "a directory"
    elif os.path.islink(path):
        file_type = "a link"
    elif os.path.lexists(path) and not os.path.isfile(path):
        file_type = "no file"
    else:
        return
    raise ArchiveError(
        f"path: {path!r} is {file_type}; name the regular file in which to save the snapshot; nothing was changed"
    )


def check_credentials(path: str, options: t.Mapping[str, t.Any]) -> None:
    """Raise Refused if `path` is a key, token or certificate file that a module's options name."""
    files = {name: [options.get(name) or ""] for name in CREDENTIAL_FILES}
    files.update({name: options.get(name) or [] for name in CREDENTIAL_COMMANDS})
    if options.get("ca_path"):  # OpenSSL finds a certificate by a name that is its hash and a number.
        files["ca_path"] = glob.glob(f"{glob.escape(options['ca_path'])}/????????.[0-9]")
    for option, candidates in files.items():
        if is_among(path, candidates):
            raise Refused(
                f"path: {path} is also used by the option {option}, and a key, token or certificate file is never "
                "overwritten. Name another file; nothing was changed"
            )


def is_among(path: str, files: t.Iterable[str]) -> bool:
    """Return whether `path` exists and is one of `files`, under any of its names."""
    return os.path.exists(path) and any(os.path.exists(file) and os.path.samefile(path, file) for file in files)


@contextlib.contextmanager
def locking_directory_of(path: str) -> t.Iterator[None]:
    """Keep other saves from changing `path` between its inspection and its replacement.

    A backup matters more than this lock, so go on if the file system has no locks or another program holds this one.
    """
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):
            descriptor = os.open(os.path.dirname(os.path.abspath(path)), os.O_RDONLY)
            stack.callback(os.close, descriptor)
            for _round in Waiter(LOCK_TIMEOUT_S).rounds(0.05):
                with contextlib.suppress(BlockingIOError):
                    fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
        yield


def protect(path: str, old: SnapshotContents | None, new: SnapshotContents, force: bool = False) -> None:
    """Prepare `path` for the backup `new`, so that only an empty file or this cluster's backup is replaced.

    `old` is the backup at `path`, or None if there is no readable one. Raise Refused if it is another cluster's. Move
    any other file aside. With `force`, only warn that it will be overwritten.
    """
    is_recognised = old is not None and old.origin == new.origin
    if is_recognised or not _has_content(path):
        return
    if force:
        warn(overrides.OVERWRITE_FILE.notice)
        return
    if old and old.origin and new.origin and old.origin != new.origin:
        raise Refused(
            f"{path} holds the state of another cluster, which may be its only copy, so it was left as it is and "
            "nothing was saved. Name another file, or move that one away; to replace it, set force (in the playbooks: "
            f"{overrides.OVERWRITE_FILE.setting})",
            overrides.OVERWRITE_FILE.symptom,
        )
    destination = _move_aside(path)
    warn(
        f"{path} was not recognised as a backup of this cluster, so it was moved to {destination}. If the path was a "
        "mistake, move that file back"
    )


def keep_newer(path: str) -> None:
    """Move a snapshot aside that is ahead of its cluster, as after a rebuild from an older one."""
    destination = _move_aside(path)
    warn(f"{path} had a higher Raft index than the cluster, and may hold later data, so it was moved to {destination}")


def _move_aside(path: str) -> str:
    destination = unused_path(f"{path}.replaced")
    os.rename(path, destination)
    progress.record(f"moved {path} to {destination}")
    durable.sync_name(destination)
    return destination


def predict_move(path: str) -> None:
    """Warn in check mode that a real run would move an unreadable file aside."""
    if _has_content(path):
        warn(f"{path} is not recognised as a backup of this cluster, so a real run moves it aside")


def unused_path(prefix: str, suffix: str = "") -> str:
    """Return a path that does not exist, with the current time between `prefix` and `suffix`."""
    stem = f"{prefix}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
    path = f"{stem}{suffix}"
    number = 1
    while os.path.lexists(path):
        path = f"{stem}-{number}{suffix}"
        number += 1
    return path


def _has_content(path: str) -> bool:
    return os.path.exists(path) and os.path.getsize(path) > 0
