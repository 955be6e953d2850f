# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The result of a run as a JSON file, for scripts. docs/reference/result-file.md describes its fields."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import time
import typing as t

from ...module_utils._base import durable
from ...module_utils._base.errors import RaftError, os_error_as
from .._ansible.result_channel import CHANNEL

try:
    from ansible.module_utils.secrets import mask_secrets
except ImportError:  # Before ansible-core 2.22, the console hides nothing that a result has.
    mask_secrets = str

VARIABLE = "holdfast_report_file"
Fields = dict[str, t.Any]
STARTED_AT = time.time()  # Ansible's main process loads this file before the first play.
OWN_WORDS = ("started", "playbooks", "rule", "severity")  # No input reaches these fields, so they are never masked.


class Reported(t.TypedDict, total=False):
    """The data behind the text that a step prints. The step returns it as `reported`."""

    changes: list[str]  # everything that its playbook has changed
    findings: list[Fields]
    not_checked: list[Fields]
    next: list[Fields]


@dataclasses.dataclass
class RunResult:
    """The content of the file. A run counts as failed until it has ended well. None means that nobody has looked."""

    started: str = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(STARTED_AT))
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
        """Replace the file at once. If it cannot be written, remove the earlier result, and raise RaftError."""
        if os.path.exists(path) and not os.path.isfile(path):
            raise RaftError(f"{VARIABLE} must name a regular file, which {path} is not")
        with os_error_as(RaftError, f"{VARIABLE} cannot be written"):
            if _is_another_file(path):
                raise RaftError(f"{VARIABLE} names {path}, which is not the result of a run. Name another file")
            text = json.dumps(_masked(dataclasses.asdict(self)), indent=2)
            try:
                durable.make_public_directories(os.path.dirname(path))
                durable.write_note(path, f"{text}\n", mode=0o644)
            except OSError:
                _discard(path)
                raise


def _discard(path: str) -> None:
    """Remove a result, or empty it if its directory cannot be changed."""
    with contextlib.suppress(OSError):
        os.truncate(path, 0)
    with contextlib.suppress(OSError):
        os.remove(path)


def _masked(value: t.Any) -> t.Any:
    """Return a value without the secrets that Ansible hides on the console."""
    if isinstance(value, dict):
        return {name: item if name in OWN_WORDS else _masked(item) for name, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_masked(item) for item in value]
    return mask_secrets(value) if isinstance(value, str) else value


def _is_another_file(path: str) -> bool:
    """Return whether a file has other content than a result, such as keys or an inventory."""
    if not os.path.exists(path) or not os.path.getsize(path):
        return False
    try:
        content = json.loads(pathlib.Path(path).read_bytes())
    except ValueError:
        return True
    return not (isinstance(content, dict) and "failed" in content)


def begin(path: str) -> None:
    """Raise RaftError unless the result of this run will be in `path`. Replace that of an earlier run."""
    try:
        RunResult().write(path)
    except RaftError as exc:
        raise RaftError(f"{exc}. Nothing was changed") from exc
    if not CHANNEL.is_open:
        raise RaftError(
            f"{VARIABLE} needs a playbook of holdfast.raft in the first file on the command line. Nothing was changed. "
            "Import all your playbooks into one file, and run that"
        )
