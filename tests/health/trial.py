# SPDX-License-Identifier: GPL-3.0-or-later
"""The trial of a case: reset the cluster, change it, run `status`, and check what that says."""

from __future__ import annotations

import dataclasses
import textwrap
import time
import traceback

from framework.broken_clusters import Report

from . import promise
from .cases import Case
from .changes import ROLES, Target
from .cluster import Cluster, Violation, require
from .mounts import Mounts
from .terminal import Terminal, tolerance_of

PROMISE_KEPT = "promise kept"
REPAIR_ROUNDS = 2  # One fault can hide another.


@dataclasses.dataclass
class Result:
    """The result of a trial. The verdict is FAILED for a fault of the collection, and ERROR for one of the test."""

    case: Case
    verdict: str = "passed"
    notes: list[str] = dataclasses.field(default_factory=list)
    seconds: float = 0
    log: str = ""

    @property
    def promise_kept(self) -> bool:
        return PROMISE_KEPT in self.notes

    def __str__(self) -> str:
        line = f"{self.case.name}: {self.verdict}, {self.seconds:.0f} s"
        return " | ".join([line, str(self.case), *(" ".join(note.split()) for note in self.notes)])


class Trials:
    """A runner of cases on one cluster."""

    def __init__(self, cluster: Cluster) -> None:
        """Add the mounts and a token for `status`, and save that state."""
        self._cluster = cluster
        self._mounts = Mounts(cluster)
        cluster.lab.play("policies", {})
        token = cluster.write(cluster.leader(), "auth/token/create", policies=["holdfast-status"], period="768h")
        self._status_token = token["auth"]["client_token"]
        cluster.save()

    def run(self, case: Case, apply_only: bool = False) -> Result:
        began = time.monotonic()
        result = Result(case)
        terminal = Terminal(self._cluster, self._status_token if case.token == "status" else "")
        applied = False
        try:
            self._apply(case, terminal)
            applied = True
            if not apply_only:
                self._check(case, terminal, result.notes)
        except Exception as error:
            result.verdict = "FAILED" if applied and isinstance(error, Violation) else "ERROR"
            result.notes.append(textwrap.shorten(f"{type(error).__name__}: {error}", 300))
            terminal.record(traceback.format_exc())
        logs = [f"--- {server.name}\n{server.log()}" for server in self._cluster.servers]
        result.log = "\n".join([*terminal.transcript, *logs])
        result.seconds = time.monotonic() - began
        return result

    def _apply(self, case: Case, terminal: Terminal) -> None:
        cluster = self._cluster
        terminal.record("reset")
        cluster.reset()
        self._mounts.acknowledged_keys.clear()
        require("the reset cluster serves", lambda: all(cluster.on_all(self._mounts.store)))
        servers = cluster.by_role()
        for change, role in case.steps:
            position = ROLES.index(role)
            target = Target(cluster, servers[position], servers[(position + 1) % len(servers)])
            terminal.record(f"{change.name} on {target.server.name}, peer {target.peer.name}, leader {servers[0].name}")
            change.apply(target)
            if not change.harmful:
                cluster.settle()
                servers = cluster.by_role()

    def _check(self, case: Case, terminal: Terminal, notes: list[str]) -> None:
        report = _status(terminal, notes)
        if not report.healthy and not case.harmful:
            raise Violation("status failed after harmless changes")
        tried_commands: list[str] = []
        for _round in range(REPAIR_ROUNDS):
            if report.healthy or report.commands in ([], tried_commands):
                break
            tried_commands = report.commands
            serving = promise.serving_servers(self._cluster, self._mounts)
            terminal.record(f"serving: {[server.name for server in serving]}")
            notes.extend(terminal.follow(report.commands))
            promise.require_no_harm(self._mounts, serving)
            report = _status(terminal, notes)
        if report.healthy:
            promise.collect(self._cluster, self._mounts, tolerance_of(report))
            notes.append(PROMISE_KEPT)
        elif tried_commands:
            promise.require_recoverable(self._cluster, self._mounts)
            notes.append("NOT REPAIRED")
        else:
            notes.append("NO COMMANDS")


def _status(terminal: Terminal, notes: list[str]) -> Report:
    """Run `status`, and add its summary to the notes."""
    report = terminal.status()
    if report.healthy:
        notes.append(f"green, tolerance {tolerance_of(report)}")
        caveats = [line for line in report.text.splitlines() if line.startswith(("warning", "not checked"))]
        notes.extend(textwrap.shorten(line, 120) for line in caveats)
    elif report.problems:
        problems = [textwrap.shorten(line.removeprefix("problem: "), 120) for line in report.problems]
        notes.append(f"red: {'; '.join(problems)}")
    else:
        raise Violation("status failed without naming a problem")
    return report
