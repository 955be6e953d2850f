# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The reminders to back up keys, which are due only for files that are new or have changed.

The controller records a fingerprint of each reminder, after a successful run has printed it. A run that fails or is
killed records nothing, so the next one prints its reminders. Without a readable record, all of them are due.
"""

from __future__ import annotations

import contextlib
import glob
import hashlib
import os
import pathlib
import typing as t

from ....module_utils._base import durable, secret_files
from ....module_utils._base.ephemeral import is_in_repository
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from .key_summary import Backup


class Reminders(t.NamedTuple):
    """The lines that are due, and the fingerprints to record once they are printed, if the record differs."""

    lines: list[str]
    fingerprints: list[str]


def find_due(inputs: RunInputs, backups: t.Iterable[Backup], cluster_id: str, has_new_keys: bool = False) -> Reminders:
    """Return the reminders for the files that no run has named with their present content.

    `has_new_keys` is true if this run has replaced the unseal keys.
    """
    recorded = _read(inputs.paths.reminders)
    lines = []
    current: set[str] = set()
    for backup in backups:
        is_about_keys = inputs.paths.keys.place in backup.paths
        if _is_in_git(backup):
            continue
        try:
            fingerprints = _fingerprints(inputs, backup, cluster_id)
        except OSError:
            lines.append(backup.line)
            continue
        if not fingerprints <= recorded or (is_about_keys and has_new_keys):
            lines.append(backup.line)
        current |= fingerprints
    return Reminders(lines, [] if current == recorded else sorted(current))


def record(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Record the fingerprints in `result`. If that is impossible, the reminders are only repeated."""
    text = "".join(f"{fingerprint}\n" for fingerprint in inputs.result["fingerprints"])
    if not inputs.check_mode:
        with contextlib.suppress(OSError):
            durable.write_note(inputs.paths.reminders, text)
    return {}


def _is_in_git(backup: Backup) -> bool:
    """Return whether all keys of a reminder are encrypted in a repository. Each of its clones is then a backup."""
    keys = [file for path in backup.paths for file in _files(path) if not file.endswith(".pem")]
    return bool(keys) and all(is_in_repository(file) and secret_files.is_encrypted(file) for file in keys)


def _read(path: str) -> set[str]:
    try:
        return set(pathlib.Path(path).read_text(encoding="ascii").split())
    except (OSError, ValueError):
        return set()


def _fingerprints(inputs: RunInputs, backup: Backup, cluster_id: str) -> set[str]:
    """Return a hash for each file of a reminder, so that deleting an old key or a host makes no reminder due."""
    if backup.host_files:
        return {hashlib.sha256(f"{cluster_id} {files}".encode()).hexdigest() for files in backup.host_files}
    keys = inputs.paths.keys
    # The keys may be stored elsewhere, where they cannot be hashed. With the cluster's ID in the hash, a new cluster
    # gets its reminder all the same.
    contents = [cluster_id.encode()]
    if keys.shares_command and keys.place in backup.paths:
        contents += _contents(inputs.paths.old_keys)  # A rekey or a restore saves the keys that it replaces there.
    elif backup.paths:
        contents = [content for path in backup.paths for content in _contents(path)]
    return {hashlib.sha256(backup.line.encode() + content).hexdigest() for content in contents}


def _contents(path: str) -> list[bytes]:
    """Return the content of a file, or of each file in a directory. Raise OSError if one cannot be read."""
    return [pathlib.Path(file).read_bytes() for file in _files(path)]


def _files(path: str) -> list[str]:
    return [file for file in (path, *glob.glob(f"{glob.escape(path)}/*")) if os.path.isfile(file)]
