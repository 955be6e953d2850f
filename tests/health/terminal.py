# SPDX-License-Identifier: GPL-3.0-or-later
"""An operator's terminal, which runs `status` and the commands that it prints."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import time
import typing as t

from framework.broken_clusters import Report
from hosts.lab import PROGRAMS

from .cluster import Cluster, Violation

COMMAND_TIMEOUT_S = 240


class Command(t.NamedTuple):
    """A printed command. `host` is empty for the controller."""

    text: str
    host: str
    condition: str

    @classmethod
    def parse(cls, line: str) -> Command:
        text, _separator, note = line.partition("   # ")
        host = re.match(r"on ([\w.-]+)", note)
        return cls(text, host[1] if host else "", note.partition("only if ")[2])


def tolerance_of(report: Report) -> int:
    match = re.search(r"failure tolerance:? (\d+)", report.text)
    if not match:
        raise Violation("status printed no failure tolerance")
    return int(match[1])


class Terminal:
    """A terminal on the controller. `transcript` has all commands and their output."""

    def __init__(self, cluster: Cluster, status_token: str) -> None:
        """Prepare the environment. Without `status_token`, `status` uses the stored root token, as remedies do."""
        self.transcript: list[str] = []
        self._lab = cluster.lab
        self._servers = {server.name: server for server in cluster.servers}
        self._status_environment = {"BAO_TOKEN": status_token} if status_token else {}
        self._environment = self._lab.environment()
        self._environment["PATH"] = f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"
        self._environment["ANSIBLE_STDOUT_CALLBACK"] = "holdfast.raft.brief"
        self._environment.pop("MAKELEVEL", None)  # The remedies would be make targets.

    def record(self, text: str) -> None:
        self.transcript.append(f"[{time.strftime('%H:%M:%S')}] {text}")

    def status(self) -> Report:
        self.record("$ status")
        return Report.parse(*self._run(["ansible-playbook", *self._lab.arguments("status")], self._status_environment))

    def follow(self, lines: list[str]) -> list[str]:
        """Run the commands whose conditions hold, until one fails. Return what happened to each."""
        commands = [Command.parse(line) for line in lines]
        applicable = [command for command in commands if self._condition_holds(command)]
        notes = []
        for command in commands:
            label = re.sub(r".*ansible-playbook .*holdfast\.raft\.", "", command.text)[:60]
            if command not in applicable:
                notes.append(f"left out `{label}` (only if {command.condition})")
                continue
            self.record(f"{command.host}$ {command.text}")
            words = self._servers[command.host].command(command.text) if command.host else ["sh", "-ec", command.text]
            succeeded, _output = self._run(words, {})
            if not succeeded:
                return [*notes, f"COMMAND FAILED `{label}`"]
            notes.append(f"ran `{label}`")
        return notes

    def _condition_holds(self, command: Command) -> bool:
        """Check an `only if`. No host is lost for good here, and nobody corrects a cause by hand."""
        if "hangs" in command.condition and command.host:
            return self._servers[command.host].is_frozen()
        return not command.condition

    def _run(self, words: list[str], extra_environment: dict[str, str]) -> tuple[bool, str]:
        with tempfile.TemporaryFile("w+", errors="replace") as stream:
            process = subprocess.Popen(
                words,
                env={**self._environment, **extra_environment},
                cwd=self._lab.home,
                stdin=subprocess.DEVNULL,
                stdout=stream,
                stderr=stream,
                start_new_session=True,
            )
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(COMMAND_TIMEOUT_S)
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            stream.seek(0)
            output = stream.read()
        self.record(f"exit status {process.returncode}\n{output}")
        return process.returncode == 0, output
