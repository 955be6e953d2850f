# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The result of a diagnosis: findings, and the commands that repair them. This module does no I/O."""

from __future__ import annotations

import dataclasses
import json
import shlex
import typing as t

from ..._base.text import PLAYBOOK_COMMAND, playbook_arguments

Severity = t.Literal["problem", "warning"]


@dataclasses.dataclass(frozen=True)
class Command:
    """One step of a remedy.

    - `playbook`: `text` is the name of a playbook, followed by its options.
    - `module`: `text` is the name of a module that runs on the controller, with `arguments`.
    - `shell`: `text` is a command for the server's host, and `note` names that host.
    """

    kind: t.Literal["playbook", "module", "shell"]
    text: str
    note: str = ""
    arguments: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict)


def playbook(name: str, note: str = "", **variables: str) -> Command:
    """Return the command that runs a playbook. The names of the variables are given without `holdfast_`."""
    return Command("playbook", playbook_arguments(name, **variables), note)


def module(name: str, **arguments: t.Any) -> Command:
    """Return the command that runs a module of this collection on the controller."""
    return Command("module", name, arguments=arguments)


def on_host(host: str, text: str) -> Command:
    """Return a shell command that root runs on `host`."""
    return Command("shell", text, f"on {host}")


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
        return {**vars(self), "commands": [shell.line(command) for command in self.commands]}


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

    def line(self, command: Command) -> str:
        """Return a command as one line for a shell."""
        text = command.text
        if command.kind == "playbook":
            text = self.playbook(text)
        elif command.kind == "module":
            arguments = json.dumps(self.module_options(text, command.arguments))
            text = f"{self.ansible} localhost -m holdfast.raft.{text} -a {shlex.quote(arguments)}"
        return f"{text}   # {command.note}" if command.note else text

    def lines(self, findings: t.Iterable[Finding]) -> list[str]:
        """Return the commands of all findings.

        A command that several of them need runs once, as late as any of them needs it.
        """
        lines: list[str] = []
        for finding in findings:
            for command in finding.commands:
                line = self.line(command)
                if line in lines:
                    lines.remove(line)
                lines.append(line)
        return lines
