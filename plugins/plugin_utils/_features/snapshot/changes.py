# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of snapshot_schedule has made. No I/O."""

from __future__ import annotations

import typing as t

from ....module_utils._base.next_steps import NextStep
from ..._plan import command_line
from ..._plan.changes import changed_hosts, result_of
from ..._plan.plan import Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs


def of_schedule(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    hosts = changed_hosts(inputs, inputs.play_hosts, "_hf_job")
    if any(inputs.registered(host).result("_hf_job").get("done") != ["snapshot"] for host in hosts):
        yield Change(f"{'removed' if plan['schedule'] == 'ended' else 'updated'} the snapshot job")
    yield from of_missing_snapshot(inputs, plan)


def of_missing_snapshot(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    """Yield the command that stores a snapshot, if the run has warned that none of its hosts could."""
    if plan.get("schedule") == "present" and result_of(inputs, "_hf_unstored").get("msg"):
        command = command_line.for_this_inventory("snapshot_schedule", inputs.variables)
        yield Change(next_steps=[NextStep(command, "stores a snapshot, once the cluster has a leader")])
