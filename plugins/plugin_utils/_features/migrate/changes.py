# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of migrate has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..snapshot.changes import of_schedule
from .plan import MigrationPlan


def of_migration(inputs: RunInputs, plan: MigrationPlan) -> t.Iterator[Change]:
    if inputs.variables.flag("holdfast_back"):
        old_hosts = inputs.groups[inputs.old_group]
        change = Change(f"abandoned the move to {inputs.name}, and started {', '.join(old_hosts)}", started=old_hosts)
    else:
        description = f"stopped the servers of the group {inputs.old_group}, and moved their data"
        change = Change(description, updated=inputs.wanted)
    yield change._replace(description="") if plan.get("was_finished") else change
    if plan.get("migrated_hosts"):
        yield from of_schedule(inputs, plan)
