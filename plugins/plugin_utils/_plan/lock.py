# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A lock that lets only one playbook at a time change a cluster.

The lock is a name in Linux's abstract socket namespace. It leaves no file behind, and the kernel releases it however
the run ends. It covers only one machine or container, so AWX jobs also lock a file in the cluster's home.
playbooks/tasks/gate.yml keeps runs on different machines from restarting servers at the same time, and `holder`
identifies the run there.
"""

from __future__ import annotations

import atexit
import contextlib
import errno
import fcntl
import hashlib
import os
import socket
import tempfile

from ansible import context
from ansible.errors import AnsibleLookupError
from ansible.utils.display import Display

from ...module_utils._base import durable
from ...module_utils._base.ephemeral import in_execution_environment
from ...module_utils._base.waiter import Waiter
from ...module_utils._host.facts import text_of

POLL_INTERVAL_S = 0.5
LOCK_TIMEOUT_S = 3600.0  # Longer than the longest build or restore.
LOCK_FILE = ".lock"


class _HeldLocks:
    """The locks of this run. The main ansible-playbook process creates this object, and its workers inherit it.

    A worker ends with its task, so it sends the descriptor of a new lock to a socket of the main process. Nobody reads
    that socket, and the kernel keeps the descriptors in it open until the main process ends.
    """

    def __init__(self) -> None:
        self.main_pid = os.getpid()
        self._sender, self._receiver = socket.socketpair()
        self._names = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115
        # A worker that outlives a killed ansible-playbook must not keep the locks.
        os.register_at_fork(after_in_child=self._receiver.close)
        for resource in (self._sender, self._receiver, self._names):
            atexit.register(resource.close)

    def __contains__(self, name: str) -> bool:
        descriptor = self._names.fileno()
        names = os.pread(descriptor, os.fstat(descriptor).st_size, 0).split(b"\0")
        return os.fsencode(name) in names

    def add(self, name: str, descriptor: int) -> None:
        """Keep a lock until the run ends. The caller closes its own descriptor."""
        socket.send_fds(self._sender, [b"."], [descriptor])
        self._names.write(os.fsencode(name) + b"\0")


_held = _HeldLocks()


def _name(cluster: str) -> str:
    """Return the lock's name. All paths to the same directory give the same name."""
    place = os.path.realpath(cluster) if os.path.isabs(cluster) else cluster
    return hashlib.sha256(f"{os.getuid()} {place}".encode()).hexdigest()


def holder(cluster: str) -> str:
    """Return an ID for this run as the lock's holder, made of its machine or container and the lock's name."""
    with contextlib.suppress(OSError):
        return f"{socket.gethostname()}-{os.stat('/proc/self/ns/net').st_ino}-{_name(cluster)[:16]}"
    return f"{socket.gethostname()}-{_name(cluster)[:16]}"


def _address(name: str) -> bytes:
    return b"\0holdfast-" + name.encode()


def _bind(name: str) -> bool:
    """Try to take the lock, and return False if another process holds it. Systems other than Linux have no lock."""
    if name in _held:
        return True
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as lock:
        try:
            lock.bind(_address(name))
        except OSError as exc:
            return exc.errno != errno.EADDRINUSE
        _held.add(name, lock.fileno())
    return True


def _lock_file(home: str) -> str:
    """Try to lock the file in the cluster's home. Return the name of the run that holds it instead, or "".

    Only jobs create the file. Other runs use it if it exists.
    """
    path = os.path.join(os.path.realpath(home), LOCK_FILE)
    if path in _held or not os.path.isabs(home):
        return ""
    if not in_execution_environment() and not os.path.exists(path):
        return ""
    try:
        durable.make_directories(home, 0o700)
        with os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o600), "r+b", buffering=0) as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return file.read(100).decode("utf-8", "replace") or "Another job"
            if not os.fstat(file.fileno()).st_nlink:  # The playbook clean has just removed it.
                return "Another job"
            _held.add(path, file.fileno())
            job = os.environ.get("JOB_ID")
            description = f"Job {job} of AWX" if job else f"A playbook on {socket.gethostname()}"
            file.truncate(0)
            file.write(description.encode())
    except OSError as exc:
        if os.access(home, os.W_OK):  # Otherwise this run cannot change the home.
            Display().warning(
                f"{path} cannot be used as a lock ({exc.strerror}). Launch this cluster's jobs one after another"
            )
    return ""


def _is_held_by_ancestor(name: str) -> bool:
    """Return whether a task of the lock's holder has started this run. The two would wait for each other."""
    pid = os.getppid()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        while pid:
            if probe.connect_ex(_address(f"{name}-{pid}")) == 0:
                return True
            pid = _parent_of(pid)
    return False


def _parent_of(pid: int) -> int:
    """Return the ID of a process's parent, or 0 if it cannot be read."""
    fields_after_name = text_of(f"/proc/{pid}/stat").rpartition(")")[2].split()
    return int(fields_after_name[1]) if fields_after_name else 0


def _try_locks(cluster: str) -> str:
    """Try to take both locks. Return the name of the run that holds one of them instead, or ""."""
    name = _name(cluster)
    if not _bind(name):
        return "" if _is_held_by_ancestor(name) else "Another playbook"
    _bind(f"{name}-{_held.main_pid}")  # This tells the runs that this one starts who holds the lock.
    return _lock_file(cluster)


def hold(cluster: str) -> None:
    """Wait for the lock that lets one playbook at a time change `cluster`, and hold it until the run ends.

    Does nothing in check mode. Raise AnsibleLookupError if the wait times out.
    """
    if context.CLIARGS.get("check"):
        return
    announced = ""
    for _round in Waiter(LOCK_TIMEOUT_S).rounds(POLL_INTERVAL_S):
        other_run = _try_locks(cluster)
        if not other_run:
            return
        if other_run != announced:
            Display().display(f"{other_run} is changing the cluster of {cluster}: waiting for it to finish.")
            announced = other_run
        if _held.main_pid not in (os.getpid(), os.getppid()):
            raise AnsibleLookupError("ansible-playbook has ended while this task waited; nothing was changed")
    raise AnsibleLookupError(f"another playbook is still changing the cluster of {cluster}; nothing was changed")
