# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check of a new data directory for a server that has data. The collection never moves data."""

from __future__ import annotations

import filecmp
import json
import os
import pathlib

from ..._base.errors import NothingChanged
from ..._base.results import Inspection
from .. import facts
from .instance import Instance

MANUAL = "docs/operate/larger-disk.md"


def check(instance: Instance, inspection: Inspection, restarts: bool) -> None:
    """Raise Refused if the server would get another server's data or an outdated copy, or restart without data.

    An empty directory is allowed if the server joins again by itself (retry_join), or if a playbook can join it. Only
    the playbook knows whether a cluster is left to join, so the error is put into `inspection` for it.
    """
    old = instance.installed_configuration().data_dir
    new = instance.paths.data
    if instance.only_inspects or not old or not facts.has_state(old):
        return
    if os.path.exists(new) and os.path.samefile(old, new):
        return
    cause = f"holdfast_node_data_dir has changed: this server has its data in {old}, and would start with {new}"
    advice = f"Set holdfast_node_data_dir back to {os.path.dirname(old)}, or move the data as {MANUAL} describes"
    if not inspection["has_data"]:
        error = f"{cause}, which has no data. {advice}"
        joins_by_itself = bool(instance.options["retry_join"])
        if inspection["running"] and restarts and not joins_by_itself:
            raise NothingChanged(error)
        inspection["data_dir_error"] = error
        inspection["joins_by_itself"] = joins_by_itself
        if instance.module.params["state"] != "planned":
            instance.module.warn(f"{cause}, which has no data. It must then join its cluster again; see {MANUAL}")
    elif _owner(old) and _owner(old) != _owner(new):
        raise NothingChanged(f"{cause}, whose data is not this server's. {advice}")
    elif inspection["running"] or _has_later_writes(old, new):
        raise NothingChanged(
            f"{cause}. That copy lacks the writes and votes since it was made. Stop the server, delete the copy, and "
            f"move the data as {MANUAL} describes. Or set holdfast_node_data_dir back to {os.path.dirname(old)}"
        )


def _has_later_writes(original: str, copy: str) -> bool:
    """Return whether a file of `original` is newer than all of `copy`, and differs from its counterpart there."""
    copied_at = max(_modification_times(copy).values(), default=0)
    newer = [name for name, modified in _modification_times(original).items() if modified > copied_at]
    equal, _different, _missing = filecmp.cmpfiles(original, copy, newer, shallow=False)
    return equal != newer


def _modification_times(directory: str) -> dict[str, int]:
    files = [path for path in pathlib.Path(directory).rglob("*") if path.is_file()]
    return {str(path.relative_to(directory)): path.stat().st_mtime_ns for path in files}


def _owner(directory: str) -> tuple[str, str] | None:
    """Return the cluster ID and the node ID in holdfast's identity file, or None. OpenBao and Vault have none."""
    try:
        identity = json.loads(facts.text_of(f"{directory}/identity/identity.json"))
        return str(identity["cluster_id"]), str(identity["node_id"])
    except (ValueError, KeyError, TypeError):
        return None
