# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The result of a run as a JSON file, for scripts. docs/reference/result-file.md describes its fields."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import typing as t

from ...module_utils._base import durable
from ...module_utils._base.errors import RaftError, os_error_as

VARIABLE = "holdfast_report_file"
Fields = t.Dict[str, t.Any]


class Reported(t.TypedDict, total=False):
    """The data behind the text that a step prints. The step returns it as `reported`."""

    changes: list[str]  # everything that its playbook has changed
    findings: list[Fields]
    not_checked: list[Fields]
    next: list[Fields]


@dataclasses.dataclass
class RunResult:
    """The content of the file. A run counts as failed until it has ended well. None means that nobody has looked."""

    failed: bool = True
    changed: bool = False
    check_mode: bool = False
    playbooks: list[str] = dataclasses.field(default_factory=list)
    changes: list[str] = dataclasses.field(default_factory=list)
    written: list[str] = dataclasses.field(default_factory=list)
    deleted: list[str] = dataclasses.field(default_factory=list)
    files: list[str] = dataclasses.field(default_factory=list)
    drift: list[Fields] | None = None
    findings: list[Fields] | None = None
    not_checked: list[Fields] = dataclasses.field(default_factory=list)
    warnings: list[str] = dataclasses.field(default_factory=list)
    errors: list[Fields] = dataclasses.field(default_factory=list)
    next: list[Fields] = dataclasses.field(default_factory=list)
    results: Fields = dataclasses.field(default_factory=dict)

    def add_error(self, message: str, host: str = "", task: str = "") -> None:
        """Add an error, unless another host or task has reported it."""
        if all(error["message"] != message for error in self.errors):
            self.errors.append({"message": message, "host": host, "task": task})

    def write(self, path: str) -> None:
        """Replace the file at once. Raise RaftError if it cannot be written."""
        if os.path.exists(path) and not os.path.isfile(path):
            raise RaftError(f"{VARIABLE} must name a regular file, which {path} is not")
        with os_error_as(RaftError, f"{VARIABLE} cannot be written"):
            if _is_another_file(path):
                raise RaftError(f"{VARIABLE} names {path}, which is not the result of a run. Name another file")
            durable.make_public_directories(os.path.dirname(path))
            durable.write_note(path, json.dumps(dataclasses.asdict(self), indent=2) + "\n", mode=0o644)


def _is_another_file(path: str) -> bool:
    """Return whether a file has other content than a result, such as keys or an inventory."""
    if not os.path.exists(path) or not os.path.getsize(path):
        return False
    try:
        content = json.loads(pathlib.Path(path).read_bytes())
    except ValueError:
        return True
    return not (isinstance(content, dict) and "failed" in content)


# Ansible's main process has loaded the callback that collects the result. The workers inherit this.
is_collected = False


def begin(path: str) -> None:
    """Raise RaftError unless the result of this run will be in `path`. Replace that of an earlier run."""
    try:
        RunResult().write(path)
    except RaftError as exc:
        raise RaftError(f"{exc}. Nothing was changed") from exc
    if not is_collected:
        raise RaftError(
            f"{VARIABLE} needs a playbook of holdfast.raft in the first file on the command line. Nothing was changed. "
            "Import all your playbooks into one file, and run that"
        )
