# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The snapshots on the controller: the one that a rebuild takes, and the newer ones that it only names."""

from __future__ import annotations

import os
import time
import typing as t

from ....module_utils._base.errors import RaftError, Refused
from ....module_utils._base.text import assignment
from ....module_utils._cluster.backup import choice, names
from ....module_utils._cluster.backup.names import SnapshotName
from ..._plan import validation
from ..._plan.run_inputs import RunInputs
from ..snapshot import histories

ADVICE = "To take it, name it in holdfast_snapshot_file"


def choose(inputs: RunInputs, wanted: str) -> str:
    """Return the path of the snapshot that `wanted` means. Raise RaftError unless there is exactly one."""
    directory, cluster = histories.location(inputs)
    try:
        name = choice.choose(_files(directory), cluster, wanted, time.time(), in_use=histories.of_old_home(inputs))
    except Refused as exc:
        unnamed = _never_chosen(inputs, since=0)
        note = f". Never chosen unasked: {', '.join(unnamed)}" if unnamed else ""
        raise RaftError(
            f"In {directory}, {exc}{note}. Nothing was changed. Name one in holdfast_snapshot_file"
        ) from exc
    return os.path.join(directory, name.file)


def passed_over(inputs: RunInputs, chosen_path: str) -> dict[str, str]:
    """Return a note for each snapshot of another history that `choose` has passed over, by its path."""
    chosen = SnapshotName.parse(os.path.basename(chosen_path))
    is_named = validation.snapshot_given(inputs) or choice.names_history(inputs.variables.text("holdfast_restore_from"))
    if not chosen or is_named or inputs.schedule:
        return {}
    directory, _cluster = histories.location(inputs)
    notes = choice.passed_over(_by_then(inputs, directory), chosen, time.time())
    return {f"{directory}/{file}": note for file, note in notes.items()}


def check_none_is_newer(inputs: RunInputs, chosen_path: str) -> None:
    """Raise RaftError if the controller has a newer snapshot of the cluster than the one from the schedule's target."""
    chosen = SnapshotName.parse(os.path.basename(chosen_path))
    is_named = validation.snapshot_given(inputs) or choice.names_history(inputs.variables.text("holdfast_restore_from"))
    if not chosen or is_named or not inputs.schedule:
        return
    directory, cluster = histories.location(inputs)
    saved = names.complete(_by_then(inputs, directory), cluster, time.time())
    newer = [name.file for name in saved if name.cluster_id == chosen.cluster_id and name.time > chosen.time]
    if newer:
        raise RaftError(
            f"The target of the schedule has {chosen.file}, and this controller has the newer {newer[-1]}. Nothing was "
            f"changed. Set {assignment('snapshot_file', f'{directory}/{newer[-1]}')}, or "
            f"{assignment('restore_from', chosen.file)}"
        )


def warnings(inputs: RunInputs, chosen_path: str, except_paths: t.Collection[str]) -> list[str]:
    """Name the controller's snapshots that are newer than the chosen one, unless the operator has named that."""
    chosen = SnapshotName.parse(os.path.basename(chosen_path))
    wanted = inputs.variables.text("holdfast_restore_from")
    if not chosen or wanted == chosen.file or validation.snapshot_given(inputs):
        return []
    directory, cluster = histories.location(inputs)
    newest = {}
    for name in names.complete(_by_then(inputs, directory), cluster, time.time()):
        if name.time > chosen.time:
            newest[name.stem] = name
    lines = choice.old_side_notes(_listed(directory), chosen)
    for name in newest.values():
        if f"{directory}/{name.file}" in except_paths:
            continue
        origin = "" if name.stem == chosen.stem else ", but from another history or cluster"
        lines.append(f"{directory}/{name.file} is newer than {chosen.file}{origin}. {ADVICE}")
    for path in _never_chosen(inputs, since=chosen.time):
        if os.path.getmtime(path) > choice.time_limit(wanted):
            continue
        is_backup = os.path.basename(path).startswith(names.BEFORE_RESTORE)
        reason = "a restore has replaced its data" if is_backup else "its name does not show its cluster or its age"
        lines.append(f"{path} was saved after {chosen.file}, and was not chosen, because {reason}. {ADVICE}")
    return lines


def around(inputs: RunInputs, chosen_path: str) -> list[str]:
    """Return a table of the snapshots around the one that `choose` has chosen."""
    chosen = SnapshotName.parse(os.path.basename(chosen_path))
    if not chosen or validation.snapshot_given(inputs) or inputs.schedule:
        return []
    return choice.around(_files(os.path.dirname(chosen_path)), chosen, time.time())


def _by_then(inputs: RunInputs, directory: str) -> set[str]:
    """Return the files that count for the operator's request, which may be a time."""
    return choice.until(_files(directory), inputs.variables.text("holdfast_restore_from"))


def _files(directory: str) -> dict[str, int]:
    return names.with_checksums(dict.fromkeys(_listed(directory), 0))


def _listed(directory: str) -> list[str]:
    return sorted(os.listdir(directory)) if os.path.isdir(directory) else []


def _never_chosen(inputs: RunInputs, since: int) -> list[str]:
    """Return the paths of the snapshots that were written after the Unix time `since`, and that no choice considers."""
    paths = []
    for directory in dict.fromkeys([inputs.paths.snapshots, histories.location(inputs)[0]]):
        for file in _listed(directory):
            name = SnapshotName.parse(file)
            if not file.endswith(".snap") or (name and not name.is_from_future(time.time())):
                continue
            path = f"{directory}/{file}"
            if os.path.isfile(path) and os.path.getmtime(path) > since:
                paths.append(path)
    return paths
