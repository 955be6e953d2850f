# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A trial write to a log file, with the permissions of a server. It leaves nothing behind."""

from __future__ import annotations

import contextlib
import errno
import os
import stat

from ..account import Identity
from ..facts import text_of


def write_error(identity: Identity, file: str, pid: int = 0) -> str:
    """Return the operating system's reason why an account cannot use `file` as its log, or "".

    With `pid`, it sees the file system as that process does.
    """
    child = os.fork()
    if not child:
        status = errno.EIO
        try:
            _enter_root_of(pid)
            identity.assume()
            _write(file)
            status = 0
        except OSError as exc:
            status = exc.errno or status
        finally:
            os._exit(status)
    status = os.WEXITSTATUS(os.waitpid(child, 0)[1])
    # In many containers, not even root may enter another process's root directory. Its mount table can still be
    # read.
    if not status and pid and is_read_only(os.path.realpath(file), text_of(f"/proc/{pid}/mountinfo")):
        status = errno.EROFS
    return os.strerror(status) if status else ""


def _enter_root_of(pid: int) -> None:
    os.chdir("/")
    if pid:
        with contextlib.suppress(OSError):
            os.chdir(f"/proc/{pid}/cwd")
            os.chroot(f"/proc/{pid}/root")  # This leads into the mount namespace of the process.


def _write(file: str) -> None:
    """Do what a server does with its log, without changing it. Raises OSError."""
    if not os.path.exists(file):
        trial = os.path.join(os.path.dirname(file), f".holdfast-write-test-{os.getpid()}")
        os.close(os.open(trial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
        os.unlink(trial)
    elif os.path.isfile(file) or os.path.isdir(file):
        # The reader of a pipe would take the close for the end of the log.
        os.close(os.open(file, os.O_WRONLY | os.O_APPEND))
        os.chmod(file, stat.S_IMODE(os.stat(file).st_mode))  # The server sets the mode, which only the owner may do.


def is_read_only(path: str, mountinfo: str) -> bool:
    """Return whether `path` is on a read-only mount, according to the text of /proc/PID/mountinfo."""
    mounts = {fields[4].rstrip("/"): fields[5].split(",") for fields in map(str.split, mountinfo.splitlines())}
    enclosing = [mount_point for mount_point in mounts if f"{path}/".startswith(f"{mount_point}/")]
    return bool(enclosing) and "ro" in mounts[max(enclosing, key=len)]
