# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The result of a task, as a callback gets it from any supported version of ansible-core."""

from __future__ import annotations

import pathlib
import typing as t


class Result(t.NamedTuple):
    """A task's result on the host with this name."""

    host: str
    task: t.Any
    values: t.MutableMapping[str, t.Any]
    warnings: t.Sequence[str] = ()
    is_changed: bool = False

    @classmethod
    def of(cls, result: t.Any) -> Result:
        """Read Ansible's result, whose attributes are public since ansible-core 2.19."""
        if hasattr(result, "result"):
            warnings = [warning.event.msg for warning in result.warnings]
            return cls(result.host.get_name(), result.task, result.result, warnings, result.is_changed())
        warnings = result._result.get("warnings", ())
        return cls(result._host.get_name(), result._task, result._result, warnings, result.is_changed())

    @property
    def items(self) -> list[t.Mapping[str, t.Any]]:
        """Return the result of each item of a loop, or the only result of a task without one."""
        is_loop = self.task.loop or self.task.loop_with
        if not is_loop or not self.values.get("results"):
            return [self.values]
        return [item for item in self.values["results"] if not item.get("skipped")]


def name_of(task: t.Any) -> str:
    """Return a task's name without the name of its role."""
    return str(task.name or task.action).strip()


def is_action(task: t.Any, name: str) -> bool:
    return task.action in (name, f"ansible.builtin.{name}", f"ansible.legacy.{name}")


def is_ours(play: t.Any) -> bool:
    """Return whether a play is from one of the collection's playbooks."""
    file, _colon, _line = play.get_path().rpartition(":")
    return any(map(has_our_playbooks, pathlib.Path(file).parents[:2]))


def has_our_playbooks(directory: pathlib.Path) -> bool:
    """Return whether a directory has our playbooks. It may be in a clone, while the plugins are installed elsewhere."""
    return directory.name == "playbooks" and (directory.parent / "plugins/lookup/cluster_hosts.py").is_file()


def message_lines(item: t.Mapping[str, t.Any]) -> list[str]:
    """Return the lines of a debug task's message."""
    message = item.get("msg", "")
    return [str(line) for line in message] if isinstance(message, list) else str(message).splitlines()


def error_of(result: t.Mapping[str, t.Any]) -> str:
    """Return the message of a failed result, with the error output of its module or command."""
    lines = [str(result.get("msg") or result.get("censored") or "no reason was given")]
    lines.append(module_output(result))
    lines.append(str(result.get("stderr") or "").strip())
    return "\n".join(filter(None, lines))


def module_output(result: t.Mapping[str, t.Any]) -> str:
    """Return what a module has printed in place of a result.

    If SSH uses a terminal, errors arrive as standard output. An incomplete result there may have secrets, and is
    left out.
    """
    lines = str(result.get("module_stderr") or "").splitlines()
    for line in str(result.get("module_stdout") or "").splitlines():
        if not line.startswith("{"):
            lines.append(line)
    return "\n".join(lines).strip()
