# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for saving a snapshot and deleting older ones."""

from __future__ import annotations

import contextlib
import dataclasses
import glob
import os
import time

from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.backup import history
from ....module_utils._cluster.backup.names import ID_LENGTH, SnapshotName
from ....module_utils._cluster.snapshot.overwriting import is_among
from ..._plan.modules import RunModule, cluster_id_of
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given
from . import histories
from .plan import Retention, SnapshotPlan


def snapshot(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> SnapshotPlan:
    """Choose the snapshot's file, and the older snapshots that count towards holdfast_snapshot_keep."""
    named_path = snapshot_given(inputs)
    if is_among(named_path, _credential_files(inputs)):
        raise RaftError(
            f"{named_path} is a key, token or certificate file of this cluster, so nothing was saved. Name another "
            "file with holdfast_snapshot_file"
        )
    keep = inputs.variables.number("holdfast_snapshot_keep", 0)
    directory, _cluster = histories.location(inputs)
    name, doubt = _new_name(inputs, run_module, asks_cluster=bool(keep) or not named_path)
    path = named_path or f"{directory}/{name.file}"
    warnings = [] if named_path else histories.descendant_warnings(inputs, name)
    if doubt and keep:
        warnings.append(f"No old snapshot is deleted, because the cluster's history is in doubt: {doubt}")
        keep = 0
    return {
        "warnings": warnings,
        "snapshot_file": path,
        "directories": [os.path.dirname(path)],
        "can_save": not inputs.check_mode or os.path.isdir(os.path.dirname(path)),
        "retention": {
            "stem": f"{directory}/{name.stem}",
            "ending": name.ending,
            "keep": keep if name.cluster_id else 0,
        },
    }


def _credential_files(inputs: RunInputs) -> list[str]:
    """Return the cluster's key, token and certificate files on the controller. The module knows only some of them."""
    paths = inputs.paths
    files = [paths.keys.shares_file, paths.keys.token_file, paths.certificates.ca]
    files += [inputs.seal_key, inputs.previous_seal_key]
    for ending in ("pem", "key"):
        files += glob.glob(f"{glob.escape(paths.certificates.directory)}/*.{ending}")
    return files


def rollback_path(inputs: RunInputs, run_module: RunModule, occasion: str = "upgrade") -> str:
    """Return a new path in holdfast_snapshot_dir, with a name that holdfast_snapshot_keep never deletes."""
    directory, _cluster = histories.location(inputs)
    name, _doubt = _new_name(inputs, run_module)
    return f"{directory}/{dataclasses.replace(name, occasion=occasion).file}"


def _new_name(inputs: RunInputs, run_module: RunModule, asks_cluster: bool = True) -> tuple[SnapshotName, str]:
    """Return the name for a snapshot that begins now, and any doubt about its history. Record that history beside it.

    The name has the cluster's ID, because a new cluster may reuse an old one's name.
    """
    _directory, cluster = histories.location(inputs)
    nodes = histories.read_nodes(run_module) if asks_cluster else []
    cluster_id = cluster_id_of(nodes)
    current = histories.current(inputs, run_module, nodes)
    with contextlib.suppress(OSError):  # The snapshot cannot be saved there either, and that is reported.
        histories.record_ancestors(inputs, cluster_id, current.lineage, with_servers=current.is_certain)
    ending = "dump" if inputs.in_database else "snap"
    history_id = history.id_of(current.lineage)
    return SnapshotName(int(time.time()), cluster, cluster_id[:ID_LENGTH], history_id, ending=ending), current.doubt


def report_snapshot(inputs: RunInputs, _run_module: RunModule, plan: SnapshotPlan) -> ModuleResult:
    """Describe the saved snapshot (`summary`, empty in check mode), and list the older ones to delete (`surplus`)."""
    saved = inputs.result
    summary = ""
    if "index" in saved:
        summary = f"saved {plan['snapshot_file']}: index {saved['index']}, {saved['size']} bytes of state"
    elif "entries" in saved:
        summary = f"saved {plan['snapshot_file']}: {saved['entries']} entries"
    return {"summary": summary, "surplus": _surplus(plan["retention"])}


def _surplus(retention: Retention) -> list[str]:
    """List the snapshots beyond holdfast_snapshot_keep.

    Only names that this playbook generates for this cluster's history count, and these sort by time. All other files
    stay.
    """
    directory, stem = os.path.split(retention["stem"])
    keep = retention["keep"]
    if keep <= 0 or not os.path.isdir(directory):
        return []
    snapshots = []
    for file in sorted(os.listdir(directory)):
        name = SnapshotName.parse(file, retention["ending"])
        if name and name.stem == stem and not name.occasion and not name.is_from_future(time.time()):
            snapshots.append(f"{directory}/{file}")
    return snapshots[:-keep]
