#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: snapshot_fetch
short_description: Internal. Fetch a scheduled snapshot from its target to the controller
description:
  - Internal. This is a step of the playbook C(holdfast.raft.restore).
  - Chooses one of the snapshots that M(holdfast.raft.snapshot_job) has stored, downloads it on the host, and copies it
    to the controller. The controller needs no access to the target.
  - Compares the file with its stored checksum on the host and again on the controller. Memory use does not depend on
    its size.
  - The file on the controller is temporary, and is deleted when the playbook ends. The copy on the host is deleted at
    once. Check mode fetches the snapshot too.
  - Installs rclone from the host's distribution if it is missing. With root, rclone runs under the account of the
    snapshot job.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
attributes:
  diff_mode:
    support: none
options:
  cluster_name:
    description: The name of the cluster that stored the snapshots.
    type: str
    required: true
  schedule:
    description: The schedule, as for M(holdfast.raft.snapshot_job). Only C(to) and C(environment) are used.
    type: dict
    required: true
  snapshot:
    description:
      - The name of a stored file, the ID of a cluster or a history for its newest snapshot, V(latest), or a time.
      - V(latest) fails with a list if the snapshots of several cluster IDs, or of sibling histories, come into
        question.
    type: str
    default: latest
  cluster_id:
    description: The ID of the running cluster.
    type: str
    default: ""
  lineage:
    description: The history of the running cluster, as far as the controller knows it.
    type: str
    default: ""
  elsewhere:
    description: What the controller knows of the snapshots that this host may not see.
    type: dict
    default: {}
  rebuilt:
    description: Whether the running cluster replaces a lost one. Its own snapshots are then never V(latest).
    type: bool
    default: false
  _given:
    description: Internal. The action plugin passes the target's credentials here.
    type: str
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
file:
  description: The name of the snapshot at the target.
  returned: success
  type: str
  sample: production-1a2b3c4d-20260101T020000Z.snap
path:
  description: The temporary file on the controller.
  returned: success
  type: str
  sample: /home/ann/.ansible/tmp/ansible-local-1/tmp2/production-1a2b3c4d-20260101T020000Z.snap
candidates:
  description: The newest snapshot of the history in the cluster's record, and that of the controller's.
  returned: failure, if the running cluster's history is in doubt
  type: list
  elements: str
  sample: []
around:
  description: The lines of a table with the snapshot and its neighbours.
  returned: success
  type: list
  elements: str
  sample: []
notes:
  description: The remarks on other histories that need no warning.
  returned: success
  type: list
  elements: str
  sample: []
passed_over:
  description: The snapshots of other histories that may be the right ones, each with the text of a warning.
  returned: success
  type: dict
  sample: {}
sha256:
  description: The checksum of the file.
  returned: success
  type: str
  sample: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
"""

import contextlib
import json
import os
import pathlib
import shutil
import time
import typing as t

from ..module_utils._base.errors import RaftError, Refused
from ..module_utils._base.quiet_module import HostModule
from ..module_utils._cluster.backup import choice, history
from ..module_utils._cluster.backup.elsewhere import Elsewhere
from ..module_utils._cluster.backup.names import file_safe
from ..module_utils._cluster.backup.schedule import Schedule
from ..module_utils._features.snapshot import job, job_state
from ..module_utils._features.snapshot.target import Target

SPEC: dict[str, dict[str, t.Any]] = {
    "cluster_name": {"type": "str", "required": True},
    "schedule": {"type": "dict", "required": True},
    "snapshot": {"type": "str", "default": "latest"},
    "cluster_id": {"type": "str", "default": ""},
    "lineage": {"type": "str", "default": ""},
    "elsewhere": {"type": "dict", "default": {}},
    "rebuilt": {"type": "bool", "default": False},
}


def download(params: t.Mapping[str, t.Any], action_data: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Download the chosen snapshot into the task's temporary directory, as a file that the login user can read."""
    target = Target(Schedule.parse({**params["schedule"], "environment": action_data["environment"]}))
    own_files = target.files()
    elsewhere = Elsewhere(**params.get("elsewhere", {}))
    files = elsewhere.with_files(own_files)
    running = params["cluster_id"]
    lineage = job_state.running_lineage(params["cluster_name"], running, params["lineage"])
    possible_lineages = []
    unconfirmed = history.unconfirmed_in(params["lineage"])
    if unconfirmed and job_state.job_memory(params["cluster_name"], running) is None:
        recorded = lineage or ()
        lineage = history.resolve(recorded, unconfirmed)
        possible_lineages = [recorded, lineage]
    try:
        now = max(action_data["now"], time.time())  # Either clock may be behind, which would hide the newest snapshots.
        elsewhere.check_any_was_found(files)
        name = choice.choose(
            files, params["cluster_name"], params["snapshot"], now, running, params["rebuilt"], lineage
        )
        elsewhere.check_newest(name, files, now, params["snapshot"])
        elsewhere.check_is_here(name, own_files)
    except Refused as exc:
        if files:
            advice = "Name a snapshot, a time or an ID (in the playbooks restore and rebuild: holdfast_restore_from)"
        else:
            advice = "Check `to` in the schedule, and that a directory is mounted"
        raise Refused(f"In {target.place}, {exc}. Nothing was changed. {advice}") from exc
    files_by_then = choice.until(files, params["snapshot"])
    if running.startswith(name.cluster_id) and not choice.names_history(params["snapshot"]):
        _check_one_candidate(target.place, choice.newest_of_each(files_by_then, name, now, possible_lineages))
    directory = pathlib.Path(action_data["directory"])
    path = directory / f"holdfast-{file_safe(params['cluster_name'])}.fetched"
    for leftover in directory.parent.glob(f"ansible-tmp-*/{path.name}"):  # A killed run could not delete its copy.
        with contextlib.suppress(OSError):
            leftover.unlink()
    disk = shutil.disk_usage(directory)
    if disk.free - files[name.file] < min(job.RESERVED_BYTES, job.RESERVED_SHARE * disk.total):
        raise RaftError(
            f"{directory.parent} on this host has too little free space for {name.file} ({files[name.file]} bytes). "
            "Free some, or set ansible_remote_tmp to a directory on another disk"
        )
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as stream:
        os.fchown(stream.fileno(), directory.stat().st_uid, -1)
        sha256 = target.download(name.file, stream.write)
    notes = choice.old_side_notes(files, name)
    passed_over = choice.passed_over(files_by_then, name, now, running, lineage)
    if choice.names_history(params["snapshot"]):
        notes += passed_over.values()
        passed_over = {}
    return {
        "file": name.file,
        "path": str(path),
        "sha256": sha256,
        "around": choice.around(files, name, now),
        "notes": notes,
        "passed_over": passed_over,
    }


def _check_one_candidate(place: str, candidates: t.Sequence[str]) -> None:
    """Raise Refused if the cluster's record and the controller's memory lead to different snapshots."""
    if len(candidates) > 1:
        raise Refused(
            f"In {place}, the newest snapshot is ambiguous, because the cluster's record lacks a later history "
            "that the controller knows. Nothing was changed",
            candidates=list(candidates),
        )


def main() -> None:
    module = HostModule(argument_spec={**SPEC, "_given": {"type": "str", "no_log": True}}, supports_check_mode=True)
    if not module.params["_given"]:
        module.fail_json(msg="snapshot_fetch needs its action plugin: call it as holdfast.raft.snapshot_fetch")
    if not module.get_bin_path("rclone"):
        module.exit_json(changed=False, needs="rclone")
    try:
        module.exit_json(changed=False, **download(module.params, json.loads(module.params["_given"])))
    except RaftError as exc:
        module.fail_json(msg=str(exc), **exc.details)
    except OSError as exc:
        module.fail_json(msg=f"the snapshot cannot be downloaded on this host: {exc}")


if __name__ == "__main__":
    main()
