# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check of a new data directory for a server that has data. The collection never moves data."""

from __future__ import annotations

import json
import os

from ..._base.errors import NothingChanged
from ..._base.results import Inspection
from .. import facts
from .instance import Instance

MANUAL = "docs/operate/larger-disk.md"


def check(instance: Instance, inspection: Inspection, restarts: bool) -> None:
    """Raise Refused if the server would get another server's data, or if this task would restart it without data.

    An empty directory is allowed if the server joins again by itself (retry_join), or if a playbook can join it. Only
    the playbook knows whether a cluster is left to join, so the error is put into `inspection` for it.
    """
    old = instance.installed_configuration().data_dir
    new = instance.paths.data
    if instance.only_inspects or not old or os.path.realpath(old) == os.path.realpath(new) or not facts.has_state(old):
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
    elif inspection["running"]:
        instance.module.warn(f"{cause}. That copy lacks the writes since it was made; see {MANUAL}")


def _owner(directory: str) -> tuple[str, str] | None:
    """Return the cluster ID and the node ID in holdfast's identity file, or None. OpenBao and Vault have none."""
    try:
        identity = json.loads(facts.text_of(f"{directory}/identity/identity.json"))
        return str(identity["cluster_id"]), str(identity["node_id"])
    except (ValueError, KeyError, TypeError):
        return None
