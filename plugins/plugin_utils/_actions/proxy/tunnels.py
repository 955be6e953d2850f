# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The SSH connections of a run: one for each host, opened when it is first needed, and shared by all tasks.

A task's process ends with the task, so each connection has a supervisor process, which ends it with the run. The tasks
find the connections in Ansible's temporary directory of the run.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import pathlib
import select
import signal
import threading
import time
import typing as t

from ....module_utils._base.errors import Unreachable
from ....module_utils._base.waiter import Waiter
from ....module_utils._http.proxy.ssh import Tunnel, terminate
from ..._ansible.task_socket import socket_directory

LOGIN_TIMEOUT_S = 120.0  # Ansible's own timeout normally ends a login much earlier.
RETRY_S = 1.0
REJECTED_RETRY_S = 60.0  # Frequent failed logins would get the controller blocked.
CONTROL_TIMEOUT_S = 10.0
POLL_INTERVAL_S = 0.02

# Starts an SSH client in the background, with the tunnel's control socket and log. Raises Unreachable.
Login = t.Callable[[Tunnel], None]


class Tunnels:
    """The connections of the run that has this temporary directory and this main process."""

    def __init__(self, directory: str, main_pid: int) -> None:
        self._directory = directory
        self._main_pid = main_pid

    @contextlib.contextmanager
    def short_path(self) -> t.Iterator[str]:
        """Yield a path to the run's directory that is short enough for sockets."""
        with socket_directory() as parent:
            link = os.path.join(parent, "run")
            os.symlink(self._directory, link)
            yield link

    def open(self, host: str, login: Login, short_path: str, timeout: float) -> Tunnel:
        """Return the connection to a host, and log in if there is none. Raise Unreachable if that fails.

        `timeout` applies only after a failed login, so that a slow login is no error and a dead host delays only once.
        """
        tunnel = self._tunnel(host, short_path)
        error_file = self._file(host, "error")
        waiter = Waiter(timeout if error_file.exists() else LOGIN_TIMEOUT_S)
        while not self._is_open(tunnel):
            if error := _recent_error(error_file):
                raise Unreachable(error)
            if not waiter.left():
                raise Unreachable(f"{tunnel} cannot be opened (timed out)")
            with self._file(host, "lock").open("wb") as lock, contextlib.suppress(BlockingIOError):
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                if self._is_open(tunnel) or _recent_error(error_file):
                    fcntl.flock(lock, fcntl.LOCK_UN)
                elif not os.fork():
                    self._supervise(host, login, lock.fileno())
            time.sleep(POLL_INTERVAL_S)
        return tunnel

    def _is_open(self, tunnel: Tunnel) -> bool:
        """Return whether the SSH client runs, and its supervisor is able to end it."""
        if not self._file(tunnel.name, "ready").exists():
            return False
        try:
            tunnel.attach(CONTROL_TIMEOUT_S).close()
        except (EOFError, OSError):
            return False
        return True

    def _file(self, host: str, suffix: str) -> pathlib.Path:
        digest = hashlib.sha256(host.encode()).hexdigest()
        return pathlib.Path(self._directory, f"{digest[:12]}.{suffix}")

    def _tunnel(self, host: str, short_path: str) -> Tunnel:
        return Tunnel(host, os.path.join(short_path, self._file(host, "ssh").name), str(self._file(host, "log")))

    def _supervise(self, host: str, login: Login, lock: int) -> t.NoReturn:
        """Keep a connection until it fails or the run ends. This runs in a new process, and never returns."""
        try:
            os.setsid()
            _release_descriptors(keep=lock)
            signal.signal(signal.SIGTERM, signal.default_int_handler)
            threading.Thread(target=self._end_with_run, daemon=True).start()
            self._keep_connection(host, login)
        except Exception as exc:
            partial = self._file(host, "partial")
            partial.write_text(f"the SSH connection to {host} cannot be opened ({exc})", encoding="utf-8")
            partial.replace(self._file(host, "error"))
        finally:
            try:
                fcntl.flock(lock, fcntl.LOCK_UN)  # Other forks may have inherited it.
                os.killpg(os.getpid(), signal.SIGKILL)  # This includes the client for a jump host.
            finally:
                os._exit(1)  # pylint: disable=ansible-bad-function

    def _keep_connection(self, host: str, login: Login) -> None:
        self._file(host, "ready").unlink(missing_ok=True)
        self._file(host, "ssh").unlink(missing_ok=True)
        self._file(host, "log").write_bytes(b"")
        with self.short_path() as short_path:
            tunnel = self._tunnel(host, short_path)
            login(tunnel)
            control = tunnel.attach(CONTROL_TIMEOUT_S)
        try:
            self._file(host, "error").unlink(missing_ok=True)
            self._file(host, "ready").touch()
            select.select([control], [], [])
        finally:
            terminate(control)

    def _end_with_run(self) -> None:
        """Interrupt the supervisor when Ansible removes its directory, or is killed."""
        with contextlib.suppress(OSError):
            while os.path.isdir(self._directory):
                os.kill(self._main_pid, 0)
                time.sleep(POLL_INTERVAL_S)
        os.kill(os.getpid(), signal.SIGTERM)


def _recent_error(path: pathlib.Path) -> str:
    """Return the error of the last login if it is too early for another one, or else ""."""
    try:
        error = path.read_text(encoding="utf-8")
        age = time.time() - path.stat().st_mtime
    except FileNotFoundError:
        return ""
    pause = REJECTED_RETRY_S if "Permission denied" in error else RETRY_S
    return error if age < pause else ""


def _release_descriptors(keep: int) -> None:
    """Replace the inherited pipes, sockets and locks with /dev/null. Inherited objects may still use their numbers."""
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in map(int, os.listdir("/dev/fd")):
        if descriptor not in (keep, null):
            os.dup2(null, descriptor)
