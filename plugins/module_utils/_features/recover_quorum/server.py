# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A server's service during a quorum recovery: stopping it, starting it, and running holdfast's recovery command."""

from __future__ import annotations

import functools
import os
import pwd
import shlex
import socket
import subprocess
import typing as t
from concurrent.futures import ThreadPoolExecutor

from ansible.module_utils.basic import AnsibleModule

from ..._base import durable, progress
from ..._base.address import endpoint
from ..._base.errors import RaftError
from ..._host.account import switch_to
from ..._host.location import Installation
from ..._host.service.managers import parse_properties
from .log import Peer

PROPERTIES = "LoadState,ActiveState,UnitFileState,User,Group"
RECOVER = ("operator", "raft", "recover")
CONNECT_TIMEOUT_S = 2.0


class Server:
    """The service of an installation, under systemd or under the collection's supervisor."""

    def __init__(self, module: AnsibleModule, installation: Installation, data_dir: str) -> None:
        self._module = module
        self._installation = installation
        self._data_dir = data_dir

    @functools.cached_property
    def _unit(self) -> dict[str, str]:
        """Return the unit's properties as they were at the first call."""
        if not self._installation.unit:
            return {}
        return parse_properties(self._systemctl("show", "-p", PROPERTIES))

    def _systemctl(self, *arguments: str) -> str:
        command = ["systemctl", *arguments, self._installation.unit]
        status, output, error = self._module.run_command(command)
        if status:
            log = self._installation.commands["log"]
            reason = " ".join((error or output).split())
            raise RaftError(f"{shlex.join(command)} failed: {reason}. See the server's log: {log}")
        return str(output)

    @property
    def installed(self) -> bool:
        """Return whether the host has a service that could be started."""
        if self._installation.unit:
            return self._unit.get("LoadState") == "loaded"
        return any(map(os.path.exists, self._installation.settings.files))

    @property
    def running(self) -> bool:
        """Return whether the server is running, or is about to be restarted after a failure."""
        if self._installation.unit:
            return self._unit.get("ActiveState", "inactive") not in ("inactive", "failed")
        return self._installation.service.running() is not None or bool(self._installation.service.pid)

    @property
    def enabled(self) -> bool:
        """Return whether the server starts when its host boots."""
        return self._unit.get("UnitFileState") == "enabled"

    @property
    def disabled(self) -> bool:
        """Return whether the unit could be enabled, and is not."""
        return self._unit.get("UnitFileState") == "disabled"

    def stop(self) -> None:
        """Stop the server, and keep it from starting when its host boots."""
        if not self._installation.unit:
            self._installation.service.stop()
            if pid := self._installation.service.pid:
                raise RaftError(
                    f"the server still runs (PID {pid}), and not under its supervisor. Stop it, and run again"
                )
            return
        if self.enabled:
            self._systemctl("disable")
            progress.record("disabled the unit")
        self._systemctl("stop")
        progress.record("stopped the server")

    def start(self) -> None:
        """Start the server and enable its unit.

        A missing data directory is created first, because OpenBao and Vault need one.
        """
        if not self._installation.unit:
            self._installation.service.again()
            return
        if not os.path.isdir(self._data_dir):
            durable.make_public_directories(self._data_dir)
            progress.record(f"created {self._data_dir}")
            os.chmod(self._data_dir, 0o700)
            user = self._unit.get("User")
            if user and os.getuid() == 0:
                account = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
                os.chown(self._data_dir, account.pw_uid, account.pw_gid)
        if not self.running:
            self._systemctl("start")
            progress.record("started the server")
        if self.disabled:
            self._systemctl("enable")

    def restart(self) -> None:
        """Restart the server, and leave its unit enabled or disabled."""
        if self._installation.unit:
            self._systemctl("restart")
        else:
            self._installation.service.again()
        progress.record("restarted the server")

    def has_recover_command(self) -> bool:
        """Return whether the installed holdfast has the command `operator raft recover`."""
        process = self._run("-help")
        return "-ignore-quorum" in process.stdout + process.stderr

    def recover_command(self, *flags: str) -> str:
        """Run `holdfast operator raft recover` and return its output.

        Raise RaftError with its message if it refuses.
        """
        config_flags = [f"-config={file}" for file in self._installation.settings.files]
        process = self._run(*config_flags, *flags)
        if process.returncode:
            reason = " ".join((process.stderr or process.stdout).split()).rstrip(".")
            raise RaftError(f"holdfast {' '.join(RECOVER)} refused: {reason}")
        return process.stdout

    def _run(self, *flags: str) -> subprocess.CompletedProcess[str]:
        """Run the command as the log's owner, with the service's environment, which the configuration may use."""
        owner = os.stat(f"{self._data_dir}/raft")
        # The module's own run_command cannot change the account.
        return subprocess.run(  # pylint: disable=ansible-bad-function
            [self._installation.program, *RECOVER, *flags],
            env={**os.environ, **self._installation.settings.environment},
            cwd="/",
            preexec_fn=switch_to(owner.st_uid, owner.st_gid),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            check=False,
        )


def listening(peers: t.Sequence[Peer]) -> list[str]:
    """Return the node IDs of the peers whose cluster port accepts a connection from this host."""

    def accepts(peer: Peer) -> bool:
        try:
            with socket.create_connection(endpoint(peer.address), CONNECT_TIMEOUT_S):
                return True
        except (OSError, ValueError):
            return False

    with ThreadPoolExecutor(max_workers=max(1, len(peers))) as pool:
        return [peer.node_id for peer, accepted in zip(peers, pool.map(accepts, peers)) if accepted]
