# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The service managers that run a node: systemd, or supervise.py on hosts without it."""

from __future__ import annotations

import glob
import json
import os
import re
import shlex
import sys
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base import durable
from ..._base.errors import NotPossible, RaftError
from ..configuration.config import InstancePaths
from ..configuration.unit_file import check, command, original_of
from ..facts import hash_of_process, text_of

STATE_PROPERTIES = "MainPID,UnitFileState,NeedDaemonReload,FragmentPath,DropInPaths,ActiveState,NRestarts,Environment"
LINES = 5
RECENT_LINES = 1000
RECENT_BYTES = 1 << 19
# log lines that cannot explain a failure
QUIET = tuple(f'{{"@level":"{level}"' for level in ("trace", "debug", "info"))
Redact = t.Callable[[str], str]  # It hides the secrets that a failing server quotes.


def failure_lines(log: str) -> str:
    """Return the last log lines that may explain why a server exited, joined into one line."""
    lines = log.strip().splitlines()
    important_lines = [line for line in lines if not line.startswith(QUIET)] or lines
    return " | ".join(important_lines[-LINES:])


def uses_systemd(manager: str) -> bool:
    """Return whether this value of the option service_manager means systemd on this host."""
    return manager == "systemd" or (manager == "auto" and os.path.isdir("/run/systemd/system"))


def parse_properties(output: str) -> dict[str, str]:
    """Return the properties in the output of `systemctl show`."""
    return dict(line.split("=", 1) for line in output.splitlines() if "=" in line)


class Start(t.NamedTuple):
    """The parameters for starting a server process."""

    home: str  # the installation directory
    account: str  # "" for the user that runs this module
    has_environment: bool
    digest: str
    listen: str


class Service(t.Protocol):
    """The interface for starting, stopping and inspecting one server instance.

    Methods that change something raise RaftError on failure.
    """

    @property
    def files(self) -> tuple[str, ...]:
        """Return the files that the service reads at startup, apart from the configuration and the environment file."""

    @property
    def log_command(self) -> str:
        """Return the command that shows the log on the host."""

    @property
    def pid(self) -> int:
        """Return the PID of the server process, or 0 if it is not running."""

    @property
    def unit(self) -> str:
        """Return the file of the systemd unit with this service's name, whoever wrote it, or "" if there is none."""

    @property
    def enabled(self) -> bool:
        """Return whether the service starts with the host."""

    @property
    def altered(self) -> bool:
        """Return whether the administrator has customised the service, which makes its file access unpredictable."""

    def running(self) -> str | None:
        """Return the configuration hash that the server was started with, or None if it is not running."""

    def settled(self) -> bool:
        """Return whether the service is enabled and the service manager has loaded its current definition."""

    def start(self, start: Start) -> None:
        """Start the server and wait until it reports that it is ready."""

    def restart(self, start: Start) -> None:
        """Restart a running server and wait until it reports that it is ready."""

    def again(self) -> None:
        """Restart the server after its previous files have been restored."""

    def reload(self) -> None:
        """Make the server reload its certificates and the settings that need no restart."""

    def stop(self) -> None:
        """Stop the server and remove its service."""

    def recent_log(self, strict: bool = False) -> str:
        """Return the end of the log. With `strict`, raise an error if it cannot be read."""


class Systemd:
    """A service that runs as a systemd unit."""

    def __init__(self, module: AnsibleModule, paths: InstancePaths, properties: str = "", redact: Redact = str) -> None:
        self._redact = redact
        self._module = module
        self._paths = paths
        self._state = parse_properties(properties)
        self.files = (paths.unit_file,)
        self.log_command = f"journalctl -u {paths.unit}"

    def _call(self, *arguments: str, patient: bool = False) -> str:
        status, output, error = self._module.run_command(["systemctl", *arguments])
        if status and not patient:
            reason = " ".join((error or output).split())
            lines = failure_lines(self.recent_log()) if arguments[0] in ("restart", "start") else ""
            if lines:
                reason += f". The last lines of its log: {self._redact(lines)}"
            raise RaftError(f"systemctl {' '.join(arguments)} failed: {reason}")
        return str(output)

    def show_units(self, units: t.Sequence[str], names: str) -> list[dict[str, str]]:
        """Return the properties `names` of other units, in the order of `units`."""
        output = self._call("show", "-p", names, "--", *units)
        return [parse_properties(block) for block in output.strip().split("\n\n")]

    def _show(self) -> dict[str, str]:
        if not self._state:
            self._state = parse_properties(self._call("show", "-p", STATE_PROPERTIES, self._paths.unit, patient=True))
        return self._state

    @property
    def pid(self) -> int:
        return int(self._show().get("MainPID") or 0)

    @property
    def unit(self) -> str:
        return self._show().get("FragmentPath", "")

    @property
    def enabled(self) -> bool:
        return self._show().get("UnitFileState") == "enabled"

    @property
    def altered(self) -> bool:
        """Return whether the unit has drop-ins, other than the placeholders of an adoption."""
        if "DropInPaths" not in self._show():
            return True
        files = [file for file in self.all_drop_ins() if f"/{self._paths.unit_stem}" in file]
        return any(not original_of(text_of(file), self._paths.unit) for file in files)

    @property
    def drop_ins(self) -> list[str]:
        """Return the drop-in files that systemd has loaded for the unit."""
        return self._show().get("DropInPaths", "").split()

    def all_drop_ins(self) -> list[str]:
        """Return the loaded drop-ins, and those in the unit's directory. systemd lists none for a missing unit."""
        return sorted({*self.drop_ins, *glob.glob(f"{self._paths.unit_file}.d/*.conf")}, key=os.path.basename)

    def running(self) -> str | None:
        """Return the running configuration's hash, or None.

        A unit in a restart loop is not running, even while it has a process.
        """
        state = self._show()
        if not self.pid or (state.get("ActiveState") == "activating" and state.get("NRestarts", "0") != "0"):
            return None
        try:
            return hash_of_process(self.pid)
        except PermissionError:  # even root may be denied in a container, so ask systemd
            match = re.search(r"\bHOLDFAST_CONFIG_HASH=([\w-]+)", state.get("Environment", ""))
            return match.group(1) if match else ""

    def settled(self) -> bool:
        return self.enabled and self._show().get("NeedDaemonReload") == "no"

    def start(self, start: Start) -> None:
        """Start and enable the unit.

        A new unit that fails is stopped and not enabled. Otherwise systemd would retry it, and it could take another
        program's port.
        """
        was_enabled = self.enabled
        # A unit in a restart loop still uses the old files. A healthy server must not be restarted.
        in_restart_loop = self.pid and self.running() is None
        self._call("daemon-reload")
        try:
            self._call("restart" if in_restart_loop else "start", self._paths.unit)
        except RaftError as exc:
            if was_enabled:
                raise
            self._call("stop", self._paths.unit, patient=True)
            raise RaftError(
                f"{exc}. It was stopped, and will not start by itself: correct the cause, and run again"
            ) from exc
        self._call("enable", self._paths.unit)
        self._sync_links()
        self._state = {}

    def restart(self, start: Start) -> None:
        self.again()

    def again(self) -> None:
        self._call("daemon-reload")
        self._call("restart", self._paths.unit)
        self._state = {}

    def reload(self) -> None:
        self._call("reload", self._paths.unit)

    def stop(self) -> None:
        if text_of(self._paths.unit_file):
            self._call("disable", "--now", self._paths.unit)
            self._sync_links()
            durable.remove(self._paths.unit_file)
            self._call("daemon-reload")

    def _sync_links(self) -> None:
        """Sync the links that enable units. systemctl does not."""
        durable.sync_with_parents(f"{os.path.dirname(self._paths.unit_file)}/multi-user.target.wants")

    def recent_log(self, strict: bool = False) -> str:
        status, output, error = self._module.run_command(
            ["journalctl", "-u", self._paths.unit, "-n", str(RECENT_LINES), "-o", "cat", "--no-pager"]
        )
        if strict and re.search("insufficient permissions|not seeing messages|No journal files", error):
            raise NotPossible("there is no journal that this account may read")
        if strict and status:
            raise RaftError(f"journalctl failed: {' '.join(error.split())}")
        return str(output)


class Process:
    """A service that runs under supervise.py, which is part of every installation."""

    def __init__(self, module: AnsibleModule, paths: InstancePaths, prefix: str, redact: Redact = str) -> None:
        self._redact = redact
        self._module = module
        self._paths = paths
        self._current = os.path.join(prefix, "current")
        self.files = (f"{paths.run}/last.json",)
        self.unit = ""
        self.enabled = False
        self.altered = False
        self.log_command = f"tail -n 50 {shlex.quote(paths.log_file)}"

    def _call(self, home: str, *arguments: str) -> dict[str, t.Any]:
        python = f"{home}/bin/python"
        if not os.path.exists(python):  # the installation has no interpreter, and the supervisor runs on any
            python = sys.executable
        status, output, error = self._module.run_command([python, "-I", f"{home}/libexec/supervise.py", *arguments])
        if status:
            raise RaftError(self._redact(" ".join((error or output).split())))
        return t.cast("dict[str, t.Any]", json.loads(output))

    @staticmethod
    def _common_arguments(start: Start, paths: InstancePaths) -> list[str]:
        arguments = ["--run", paths.run]
        if start.has_environment:
            arguments += ["--environment", paths.environment]
        if start.account:
            arguments += ["--user", start.account]
        return arguments

    def check(self, start: Start, paths: InstancePaths | None = None) -> None:
        """Validate the configuration with the version that will run, under the node's account.

        `paths` leads to other files than the installed ones. Raises RaftError with the program's output.
        """
        paths = paths or self._paths
        self._call(start.home, "check", *self._common_arguments(start, paths), "--", *check(paths, start.home))

    @property
    def pid(self) -> int:
        """Return the server's PID, or 0. This includes a server that is still exiting after its supervisor has gone."""
        match = re.search(r'"pid": (\d+)', text_of(f"{self._paths.run}/state.json"))
        if not match:
            return 0
        arguments = text_of(f"/proc/{match[1]}/cmdline").split("\0")
        if f"-config={self._paths.configuration}" not in arguments:
            return 0
        return int(match[1])

    def running(self) -> str | None:
        try:
            state = json.loads(text_of(f"{self._paths.run}/state.json"))
            os.kill(state["supervisor"], 0)
            return str(state.get("hash", ""))
        except (OSError, ValueError, KeyError):
            return None

    def settled(self) -> bool:
        return True

    def start(self, start: Start) -> None:
        start_options = ["--log", self._paths.log_file, "--hash", start.digest, "--listen", start.listen, "--"]
        arguments = [*self._common_arguments(start, self._paths), *start_options, *command(self._paths, start.home)]
        self._call(start.home, "start", *arguments)

    def restart(self, start: Start) -> None:
        self.stop()
        self.start(start)

    def again(self) -> None:
        self.stop()
        self._call(self._current, "again", "--run", self._paths.run)

    def reload(self) -> None:
        self._call(self._current, "reload", "--run", self._paths.run)

    def stop(self) -> None:
        if os.path.exists(f"{self._current}/libexec/supervise.py"):
            self._call(self._current, "stop", "--run", self._paths.run)

    def recent_log(self, strict: bool = False) -> str:
        try:
            with open(self._paths.log_file, "rb") as stream:
                stream.seek(max(0, os.fstat(stream.fileno()).st_size - RECENT_BYTES))
                return "\n".join(stream.read().decode("utf-8", "replace").splitlines()[-RECENT_LINES:])
        except OSError as exc:
            if strict and not isinstance(exc, FileNotFoundError):
                raise
            return ""
