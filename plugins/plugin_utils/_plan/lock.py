# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Locks that let only one playbook (`hold`), or only one task (`holding`), at a time change a cluster.

The lock is `flock`, which the kernel releases however the run ends. A run locks a file of its user in /tmp, so the
cluster's home may be missing, read-only or in git. That covers only one machine or container, so AWX jobs also lock a
file in the home. On Linux, a run first binds an abstract socket, which also excludes a run with a private /tmp.

playbooks/tasks/gate.yml keeps runs on different machines from restarting servers at the same time, and `holder`
identifies the run there.
"""

from __future__ import annotations

import atexit
import contextlib
import errno
import fcntl
import functools
import hashlib
import json
import multiprocessing
import os
import pathlib
import secrets
import socket
import stat
import subprocess
import sys
import tempfile
import typing as t

from ansible.errors import AnsibleActionFail, AnsibleLookupError
from ansible.utils.display import Display

from ...module_utils._base import durable
from ...module_utils._base.ephemeral import in_execution_environment, is_in_repository
from ...module_utils._base.waiter import Waiter
from ...module_utils._host.facts import text_of
from .._ansible import run_state

POLL_INTERVAL_S = 0.5
LOCK_TIMEOUT_S = 3600.0  # Longer than the longest build or restore.
LOCK_FILE = ".lock"
# TMPDIR and HOME are ignored, because they can differ between two runs of one user.
SHARED_DIRECTORY = "/tmp"
UNKNOWN_RUN = "Another playbook"


class _Busy(Exception):
    """A lock that another run holds. The message names that run."""


class _HeldByAncestor(Exception):
    """A lock whose holder has started this run from one of its tasks. The two would wait for each other."""


class _Run:
    """The locks of this run. The main ansible-playbook process creates this object, and its workers inherit it.

    A worker ends with its task, so it sends the descriptor of a new lock to a socket of the main process. Nobody reads
    that socket, and the kernel keeps the descriptors in it open until the main process ends.
    """

    def __init__(self) -> None:
        self.main_pid = os.getpid()
        self.id = secrets.token_hex(16)
        self._sender, self._receiver = socket.socketpair()
        self._records = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115
        # A worker that outlives a killed ansible-playbook must not keep the locks.
        os.register_at_fork(after_in_child=self._receiver.close)
        atexit.register(self._release)

    def holds(self, name: str) -> bool:
        return ["held", name] in self._read()

    def keep(self, name: str, descriptor: int) -> None:
        """Keep a lock until the run ends. The caller closes its own descriptor."""
        socket.send_fds(self._sender, [b"."], [descriptor])
        self._write("held", name)

    def delete_at_exit(self, path: str, inode: int) -> None:
        self._write("temporary", path, inode)

    def continue_without(self, name: str) -> None:
        """Record that the run changes a cluster without holding its lock."""
        self._write("missing", name)

    def continues_without(self, name: str) -> bool:
        return ["missing", name] in self._read()

    def _write(self, *record: object) -> None:
        self._records.write(json.dumps(record).encode() + b"\n")

    def _read(self) -> list[list[t.Any]]:
        descriptor = self._records.fileno()
        content = os.pread(descriptor, os.fstat(descriptor).st_size, 0)
        return [json.loads(line) for line in content.splitlines()]

    def _release(self) -> None:
        """Delete the temporary lock files while they are still locked, and then release all locks."""
        if os.getpid() != self.main_pid:
            return
        temporary_files = [record[1:] for record in self._read() if record[0] == "temporary"]
        for path, inode in temporary_files:
            _delete(path, inode)
        for resource in (self._sender, self._receiver, self._records):
            resource.close()


class _Task(contextlib.ExitStack):
    """The locks of one task, which end with its block or its worker."""

    def holds(self, _name: str) -> bool:
        return False

    def keep(self, _name: str, descriptor: int) -> None:
        self.callback(os.close, os.dup(descriptor))

    def delete_at_exit(self, path: str, inode: int) -> None:
        self.callback(_delete, path, inode)


def _delete(path: str, inode: int) -> None:
    with contextlib.suppress(OSError):
        if os.lstat(path).st_ino == inode:  # After the playbook clean, it may be another run's file.
            os.unlink(path)


_run = _Run()


def hold(cluster: str) -> None:
    """Wait for the lock that lets one playbook at a time change `cluster`, and hold it until the run ends.

    Warn if the lock is unavailable. Do nothing in check mode. Raise AnsibleLookupError if the wait times out.
    """
    if run_state.cli_option("check"):
        return
    announced = ""
    for _round in Waiter(LOCK_TIMEOUT_S).rounds(POLL_INTERVAL_S):
        other_run = _try_locks(cluster)
        if not other_run:
            return
        if other_run != announced:
            Display().display(f"{other_run} is changing the cluster of {cluster}: waiting for it to finish.")
            announced = other_run
        _check_still_running()
    raise AnsibleLookupError(f"another playbook is still changing the cluster of {cluster}; nothing was changed")


@contextlib.contextmanager
def holding(identities: t.Iterable[str], cluster: str, timeout: float) -> t.Iterator[None]:
    """Wait until no other task holds one of a cluster's `identities`, and hold them all until the block ends.

    `cluster` names it in messages. Warn if the lock is unavailable. Raise AnsibleActionFail if the wait times out.
    """
    names = sorted({_name(f"task {identity}") for identity in identities})
    for _round in Waiter(timeout).rounds():
        _check_still_running()
        with _Task() as task:
            if _try_task_locks(task, names, cluster):
                yield
                return
    raise AnsibleActionFail(
        f"another task is still changing the cluster of {cluster} after {timeout:g} s; nothing was changed. Run this "
        "task again, or raise its wait_timeout"
    )


def _try_task_locks(task: _Task, names: list[str], cluster: str) -> bool:
    """Try to take a task's locks. Return False if another task holds one of them."""
    try:
        if sys.platform == "linux":  # Like a loopback address, the socket belongs to a network namespace.
            return all(_bind(name, task) for name in names)
        for name in names:
            _flock(f"{_user_directory()}/{name}", _describe_run(), is_temporary=True, owner=task)
    except _Busy:
        return False
    except OSError as exc:
        _warn_of_missing_lock(exc, cluster)
    return True


def _check_still_running() -> None:
    # In a user's play, only the workers import this file, so each takes itself for the main process.
    parent = multiprocessing.parent_process()
    main_pid = parent.pid if parent else _run.main_pid
    if main_pid not in (os.getpid(), os.getppid()):
        raise AnsibleLookupError("ansible-playbook has ended while this task waited; nothing was changed")


def holder(cluster: str) -> str:
    """Return this run's ID for the restart lock.

    Runs that wait for each other share an ID, so a repeated command need not wait for its own restart lock to expire.
    That includes a run that the holder has started. A run that continues without any lock has an ID of its own.
    """
    name = _name(cluster)
    identity = _run.id
    if not _run.continues_without(name):
        with contextlib.suppress(OSError):
            identity = _machine_id()
    return hashlib.sha256(f"{identity} {name}".encode()).hexdigest()[:32]


def _machine_id() -> str:
    """Return an ID that only runs with the same locks have. Host names are not unique. Raise OSError on failure."""
    if boot_id := text_of("/proc/sys/kernel/random/boot_id"):
        return f"{boot_id} {_namespace('net')}"  # This is the scope of an abstract socket.
    link = f"{_user_directory()}/id"
    with contextlib.suppress(FileExistsError):
        os.symlink(secrets.token_hex(16), link)  # Unlike a file, a link is created together with its content.
    return f"{socket.gethostname()} {os.readlink(link)}"


def _name(cluster: str) -> str:
    """Return the lock's name. All paths to the same directory give the same name."""
    place = os.path.realpath(cluster) if os.path.isabs(cluster) else cluster
    if sys.platform == "darwin":  # Its file systems usually ignore case.
        place = place.casefold()
    return hashlib.sha256(f"{os.getuid()} {place}".encode()).hexdigest()


def _try_locks(cluster: str) -> str:
    """Try to take the locks, always in one order. Return the name of the run that holds one of them instead, or ""."""
    for take in (_bind_socket, _lock_user_file, _lock_home_file):
        try:
            take(cluster)
        except _Busy as busy:
            return str(busy)
        except _HeldByAncestor:
            _lock_nested_file(cluster)
            break
        except OSError as exc:
            _run.continue_without(_name(cluster))
            _warn_of_missing_lock(exc, cluster)
    return ""


def _warn_of_missing_lock(error: OSError, cluster: str) -> None:
    Display().warning(
        f"{error.filename or 'An abstract socket'} cannot be used as a lock ({error.strerror}), so other runs may "
        f"change the cluster of {cluster} at the same time. Start its playbooks and jobs one after another"
    )


def _lock_nested_file(cluster: str, depth: int = 1) -> None:
    """Take the place of the run that has started this one and now waits for it.

    One task can start several runs at once. None of them waits here, but only one shares the holder's restart lock.
    """
    try:
        _lock_user_file(cluster, suffix=f"-{depth}")
    except _HeldByAncestor:
        _lock_nested_file(cluster, depth + 1)
    except (_Busy, OSError):
        _run.continue_without(_name(cluster))


def _lock_user_file(cluster: str, suffix: str = "") -> None:
    """Lock the file that all runs of this user on this machine share."""
    path = f"{_user_directory()}/{_name(cluster)}{suffix}"
    try:
        _flock(path, f"{_describe_run()}\n{_process_name(_run.main_pid)}", is_temporary=True, owner=_run)
    except _Busy as busy:
        other_run, _newline, process = str(busy).partition("\n")
        if process in map(_process_name, _ancestors()):
            raise _HeldByAncestor from None
        raise _Busy(other_run) from None


def _user_directory() -> str:
    """Return the directory of this user's locks. Raise OSError if another user could change it."""
    path = f"{SHARED_DIRECTORY}/.holdfast-locks-{os.geteuid()}"
    with contextlib.suppress(FileExistsError):
        os.mkdir(path, 0o700)
    status = os.lstat(path)
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.geteuid() or status.st_mode & 0o022:
        raise OSError(errno.EPERM, "it is not a private directory of this user, and should be removed", path)
    return path


def _lock_home_file(home: str) -> None:
    """Lock the file in the cluster's home. Only jobs create it, and other runs use it if it exists."""
    if not os.path.isabs(home):
        return
    path = pathlib.Path(os.path.realpath(home), LOCK_FILE)
    is_new = not os.path.lexists(path)
    if is_new and not in_execution_environment():
        return
    durable.make_directories(home, 0o700)
    _flock(str(path), _describe_run(), is_temporary=is_new and is_in_repository(home), owner=_run)


def _flock(path: str, description: str, is_temporary: bool, owner: _Run | _Task) -> None:
    """Lock a file until its owner ends, and write `description` into it.

    Raise _Busy with the holder's description, or OSError if the file cannot be locked.
    """
    if owner.holds(path):
        return
    with _open_lock_file(path) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise _Busy(file.read(200).decode("utf-8", "replace") or UNKNOWN_RUN) from None
        except OSError as exc:
            raise OSError(exc.errno, exc.strerror, path) from None
        status = os.fstat(file.fileno())
        if not status.st_nlink:  # The previous holder has just deleted it.
            raise _Busy(UNKNOWN_RUN)
        owner.keep(path, file.fileno())
        if is_temporary:
            owner.delete_at_exit(path, status.st_ino)
        with contextlib.suppress(OSError):  # The lock also works on a full or read-only disk.
            file.truncate(0)
            file.write(description.encode())


def _open_lock_file(path: str) -> t.BinaryIO:
    """Open or create a file without following a link. NFS locks only files that are open for writing."""
    try:
        return os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+b", buffering=0)
    except OSError:
        if not os.path.isfile(path):
            raise
    return os.fdopen(os.open(path, os.O_RDONLY | os.O_NOFOLLOW), "rb", buffering=0)


def _describe_run() -> str:
    job = os.environ.get("JOB_ID")
    return f"Job {job} of AWX" if job else f"A playbook on {socket.gethostname()}"


def _bind_socket(cluster: str) -> None:
    """Take the only lock that excludes a run with a private /tmp, such as a systemd timer. Only Linux has it."""
    if sys.platform != "linux":
        return
    name = _name(cluster)
    if _bind(name, _run):
        _bind(f"{name}-{_run.main_pid}", _run)  # This tells the runs that this one starts who holds the lock.
        return
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        if any(probe.connect_ex(_address(f"{name}-{pid}")) == 0 for pid in _ancestors()):
            raise _HeldByAncestor
    raise _Busy(UNKNOWN_RUN)


def _bind(name: str, owner: _Run | _Task) -> bool:
    """Bind an abstract socket until its owner ends. Return False if another process has its name."""
    if owner.holds(name):
        return True
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as lock:
        try:
            lock.bind(_address(name))
        except OSError as exc:
            if exc.errno == errno.EADDRINUSE:
                return False
            raise
        owner.keep(name, lock.fileno())
    return True


def _address(name: str) -> bytes:
    return b"\0holdfast-" + name.encode()


def _ancestors() -> t.Iterator[int]:
    pid = os.getppid()
    while pid:
        yield pid
        pid = _parent_of(pid)


def _parent_of(pid: int) -> int:
    """Return the ID of a process's parent, or 0 if it cannot be read."""
    if fields_after_name := text_of(f"/proc/{pid}/stat").rpartition(")")[2].split():
        return int(fields_after_name[1])
    return _parents_from_ps().get(pid, 0)


@functools.cache
def _parents_from_ps() -> dict[int, int]:
    """Return the parent of each process on a system without /proc."""
    command = ["ps", "-A", "-o", "pid=", "-o", "ppid="]
    try:
        table = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False).stdout
        return {int(pid): int(parent) for pid, parent in map(bytes.split, table.splitlines())}
    except (OSError, ValueError):
        return {}


def _process_name(pid: int) -> str:
    """Return a name for a process that is also unique among containers that share /tmp."""
    return f"{pid} {_namespace('pid')}"


def _namespace(kind: str) -> int:
    """Return the ID of one of this process's Linux namespaces, or 0 on other systems."""
    try:
        return os.stat(f"/proc/self/ns/{kind}").st_ino
    except OSError:
        return 0
