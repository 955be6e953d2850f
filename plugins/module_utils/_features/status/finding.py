# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The result of a diagnosis: findings, and the commands that repair them. This module does no I/O."""

from __future__ import annotations

import dataclasses
import json
import shlex
import typing as t

from ..._base.next_steps import NextStep
from ..._base.text import PLAYBOOK_COMMAND, playbook_arguments

Severity = t.Literal["problem", "warning"]


@dataclasses.dataclass(frozen=True)
class Command:
    """One step of a remedy.

    - `playbook`: `text` is the name of the `playbook`, followed by its options.
    - `module`: `text` is the name of a module that runs on the controller, with `arguments`.
    - `shell`: `text` is a command that runs on `host`.
    """

    kind: t.Literal["playbook", "module", "shell"]
    text: str
    note: str = ""
    playbook: str = ""
    host: str = ""
    arguments: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict)


def playbook(name: str, note: str = "", limit: t.Sequence[str] = (), **variables: str) -> Command:
    """Return the command that runs a playbook, on the hosts in `limit` or on all. Variables lack `holdfast_` here."""
    words = f"{name} --limit {shlex.quote(','.join(limit))}" if limit else name
    return Command("playbook", playbook_arguments(words, **variables), note, playbook=name)


def module(name: str, **arguments: t.Any) -> Command:
    """Return the command that runs a module of this collection on the controller."""
    return Command("module", name, arguments=arguments)


def on_host(host: str, text: str) -> Command:
    """Return a shell command that root runs on `host`."""
    return Command("shell", text, host=host)


def only_if(condition: str, commands: t.Sequence[Command]) -> list[Command]:
    """Add a condition, which the operator has to check, to the first command and to each one that runs on a host."""
    annotated = []
    for number, command in enumerate(commands):
        if number == 0 or command.kind == "shell":
            prefix = f"{command.note}, " if command.note else ""
            annotated.append(dataclasses.replace(command, note=f"{prefix}only if {condition}"))
        else:
            annotated.append(command)
    return annotated


class Diagnosis(t.NamedTuple):
    """The cause and the remedy of one fault. `server` is empty if it concerns the whole cluster."""

    server: str
    cause: str
    remedy: str
    commands: t.Sequence[Command] = ()


@dataclasses.dataclass(frozen=True)
class Finding:
    """A diagnosis with the name and the severity of its rule.

    A problem fails the playbook status, and a warning does not.
    """

    rule: str
    severity: Severity
    server: str
    cause: str
    remedy: str
    commands: t.Sequence[Command] = ()

    def as_dict(self, shell: Shell) -> dict[str, t.Any]:
        return {**vars(self), "commands": [shell.step(command).as_line() for command in self.commands]}


def _unchanged_options(_module: str, arguments: t.Mapping[str, t.Any]) -> t.Mapping[str, t.Any]:
    return arguments


@dataclasses.dataclass(frozen=True)
class Shell:
    """The way to type commands on this controller.

    `playbook` turns a playbook's name and options into a command line. `module_options` completes a module's arguments.
    """

    playbook: t.Callable[[str], str] = (PLAYBOOK_COMMAND + "{}").format
    module_options: t.Callable[[str, t.Mapping[str, t.Any]], t.Mapping[str, t.Any]] = _unchanged_options
    ansible: str = "ansible"

    def step(self, command: Command) -> NextStep:
        """Return a command as the operator types it."""
        text = command.text
        if command.kind == "playbook":
            text = self.playbook(text)
        elif command.kind == "module":
            arguments = json.dumps(self.module_options(text, command.arguments))
            text = f"{self.ansible} localhost -m holdfast.raft.{text} -a {shlex.quote(arguments)}"
        return NextStep(text, command.note, command.host)

    def steps(self, findings: t.Iterable[Finding]) -> list[NextStep]:
        """Return the commands of all findings.

        A command that several of them need runs once, as late as any of them needs it.
        """
        steps: list[NextStep] = []
        for finding in findings:
            for command in finding.commands:
                step = self.step(command)
                if step in steps:
                    steps.remove(step)
                steps.append(step)
        return steps
