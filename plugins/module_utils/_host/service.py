# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""What keeps a node running: systemd, or supervise.py where there is none. Private to holdfast.raft."""

from __future__ import annotations

import glob
import json
import os
import re
import shlex
import sys
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.config import InstancePaths, check, command
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import hash_of_process, text_of

LINES = 5
QUIET = tuple(f'{{"@level":"{level}"' for level in ("trace", "debug", "info"))  # lines of a log that say nothing of a failure


def telling(log: str) -> str:
    """The last lines that may say why a server has ended, in one."""
    lines = log.strip().splitlines()
    return " | ".join(([line for line in lines if not line.startswith(QUIET)] or lines)[-LINES:])


class Start(t.NamedTuple):
    """What a process is started with."""

    home: str  # the installation
    account: str  # "" for that of this module
    has_environment: bool
    digest: str
    listen: str


class Service(t.Protocol):
    """One instance. Every method that changes something raises RaftError with what went wrong."""

    @property
    def files(self) -> tuple[str, ...]:
        """What it reads at a start, beside configuration and environment."""

    @property
    def log_command(self) -> str:
        """What shows its log, on the host."""

    @property
    def pid(self) -> int:
        """Of the node itself; 0 when it does not run."""

    @property
    def unit(self) -> str:
        """The file of the systemd unit that has its name, whoever wrote it; "" without one."""

    @property
    def altered(self) -> bool:
        """Whether the administrator has changed what it runs with, so that nobody can tell what it reaches."""

    def running(self) -> str | None:
        """The hash of the configuration that it was started with; None when it does not run."""

    def settled(self) -> bool:
        """Whether it is as a start would leave it: enabled, and known as it is written."""

    def start(self, start: Start) -> None:
        """Returns when the node says that it is ready."""

    def restart(self, start: Start) -> None:
        """The same, of one that runs."""

    def again(self) -> None:
        """Restarts it with the files that are there now, which it has run with before."""

    def reload(self) -> None:
        """Has it read its certificates again, and of its configuration what needs no restart."""

    def stop(self) -> None:
        """Ends it, and forgets it."""

    def last_lines(self) -> str:
        """The end of its log, in one line."""


class Systemd:
    """A unit."""

    def __init__(self, module: AnsibleModule, places: InstancePaths) -> None:
        self._module = module
        self._places = places
        self._state: dict[str, str] = {}
        self.files = (places.unit_file,)
        self.log_command = f"journalctl -u {places.unit}"

    def _call(self, *arguments: str, patient: bool = False) -> str:
        status, output, error = self._module.run_command(["systemctl", *arguments])
        if status and not patient:
            reason = " ".join((error or output).split())
            lines = self.last_lines() if arguments[0] in ("restart", "start") else ""
            raise RaftError(f"systemctl {' '.join(arguments)} failed: {reason}{f'. The last lines of its log: {lines}' if lines else ''}")
        return str(output)

    def _show(self) -> dict[str, str]:
        if not self._state:
            names = "MainPID,UnitFileState,NeedDaemonReload,FragmentPath,DropInPaths,ActiveState,NRestarts,Environment"
            lines = self._call("show", "-p", names, self._places.unit, patient=True).splitlines()
            self._state = dict(line.split("=", 1) for line in lines if "=" in line)
        return self._state

    @property
    def pid(self) -> int:
        return int(self._show().get("MainPID") or 0)

    @property
    def unit(self) -> str:
        return self._show().get("FragmentPath", "")

    @property
    def altered(self) -> bool:
        """Also by files for a unit that is not there yet, which systemd does not tell."""
        own = f"/{self._places.kind.word}"
        return own in self._show().get("DropInPaths", own) or bool(glob.glob(f"{self._places.unit_file}.d/*.conf"))

    def running(self) -> str | None:
        """One that systemd tries to start again and again does not run, also in the moments in which it has a process."""
        state = self._show()
        if not self.pid or (state.get("ActiveState") == "activating" and state.get("NRestarts", "0") != "0"):
            return None
        try:
            return hash_of_process(self.pid)
        except PermissionError:  # root in a container: systemd knows what it has started the process with
            found = re.search(r"\bHOLDFAST_CONFIG_HASH=([\w-]+)", state.get("Environment", ""))
            return found.group(1) if found else ""

    def settled(self) -> bool:
        return self._show().get("UnitFileState") == "enabled" and self._show().get("NeedDaemonReload") == "no"

    def start(self, start: Start) -> None:
        """One that never worked is not tried again by systemd, now or after a reboot: it could take what others need."""
        known = self._show().get("UnitFileState") == "enabled"
        trying = self.pid and self.running() is None  # with the old files; one that runs is not to be restarted
        self._call("daemon-reload")
        try:
            self._call("restart" if trying else "start", self._places.unit)
        except RaftError as exc:
            if known:
                raise
            self._call("stop", self._places.unit, patient=True)
            raise RaftError(f"{exc}. It was stopped, and will not start by itself: correct the cause, and run again") from exc
        self._call("enable", self._places.unit)
        self._state = {}

    def restart(self, start: Start) -> None:
        self.again()

    def again(self) -> None:
        self._call("daemon-reload")
        self._call("restart", self._places.unit)
        self._state = {}

    def reload(self) -> None:
        self._call("reload", self._places.unit)

    def stop(self) -> None:
        if text_of(self._places.unit_file):
            self._call("disable", "--now", self._places.unit)
            os.unlink(self._places.unit_file)
            self._call("daemon-reload")

    def last_lines(self) -> str:
        _status, output, _error = self._module.run_command(
            ["journalctl", "-u", self._places.unit, "-n", str(10 * LINES), "-o", "cat", "--no-pager"]
        )
        return telling(str(output))


class Process:
    """A process under supervise.py, which every installation brings."""

    def __init__(self, module: AnsibleModule, places: InstancePaths, prefix: str) -> None:
        self._module = module
        self._places = places
        self._current = os.path.join(prefix, "current")
        self.files = (f"{places.run}/last.json",)
        self.unit = ""
        self.altered = False
        self.log_command = f"tail -n 50 {shlex.quote(places.log_file)}"

    def _call(self, home: str, *arguments: str) -> dict[str, t.Any]:
        python = f"{home}/bin/python"
        if not os.path.exists(python):  # its interpreter has gone; what stops a node runs on any
            python = sys.executable
        status, output, error = self._module.run_command([python, "-I", f"{home}/libexec/supervise.py", *arguments])
        if status:
            raise RaftError(" ".join((error or output).split()))
        return t.cast("dict[str, t.Any]", json.loads(output))

    def _surroundings(self, start: Start) -> list[str]:
        environment = ["--environment", self._places.environment] if start.has_environment else []
        return ["--run", self._places.run, *environment, *(["--user", start.account] if start.account else [])]

    def check(self, start: Start) -> None:
        """Has the version that will run check the configuration, under the account of the node. Raises RaftError with what it says."""
        words = check(self._places, start.home)
        if words:
            self._call(start.home, "check", *self._surroundings(start), "--", *words)

    @property
    def pid(self) -> int:
        """Also of one that ends, after its supervisor did."""
        found = re.search(r'"pid": (\d+)', text_of(f"{self._places.run}/state.json"))
        words = text_of(f"/proc/{found.group(1)}/cmdline").split("\0") if found else []
        return int(found.group(1)) if found and f"-config={self._places.configuration}" in words else 0

    def running(self) -> str | None:
        try:
            state = json.loads(text_of(f"{self._places.run}/state.json"))
            os.kill(state["supervisor"], 0)
            return str(state.get("hash", ""))
        except (OSError, ValueError, KeyError):
            return None

    def settled(self) -> bool:
        return True

    def start(self, start: Start) -> None:
        further = ["--log", self._places.log_file, "--hash", start.digest, "--listen", start.listen, "--"]
        self._call(start.home, "start", *self._surroundings(start), *further, *command(self._places, start.home))

    def restart(self, start: Start) -> None:
        self.stop()
        self.start(start)

    def again(self) -> None:
        self.stop()
        self._call(self._current, "again", "--run", self._places.run)

    def reload(self) -> None:
        self._call(self._current, "reload", "--run", self._places.run)

    def stop(self) -> None:
        if os.path.exists(f"{self._current}/libexec/supervise.py"):
            self._call(self._current, "stop", "--run", self._places.run)

    def last_lines(self) -> str:
        return telling(text_of(self._places.log_file))
