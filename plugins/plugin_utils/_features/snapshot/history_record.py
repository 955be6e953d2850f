# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The history in the cluster's record of the scheduled snapshots."""

from __future__ import annotations

import dataclasses

from ....module_utils._base.errors import NotFound
from ....module_utils._cluster import module_base
from ....module_utils._cluster.backup import history, record


def update_record(
    caller: module_base.Caller, started: str = "", remembered: history.Lineage = ()
) -> record.Record | None:
    """Return the record with its current lineage, or None if the cluster has none. Nothing is written in that case.

    `started` is the ID of a history that starts now. `remembered` is the lineage that the cluster had before a restore,
    and keeps. Without these, the record is only read.
    """
    leader = module_base.cluster_of(caller).leader()
    try:
        stored = record.Record.parse(leader.get(record.PATH).data)
    except NotFound:
        return None
    if not stored.is_ours:
        return None
    recorded = history.parse(stored.lineage)
    lineage = history.resolve(recorded, remembered, started)
    updated = dataclasses.replace(stored, lineage=" ".join(lineage))
    if lineage != recorded and not caller.check_mode:
        leader.put(record.PATH, dataclasses.asdict(updated))
    return updated
