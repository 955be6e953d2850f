# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The test of the restored mounts that raft_snapshot has left to the play, which may have another token by now."""

from __future__ import annotations

import functools

from ....module_utils._base.errors import RaftError
from ....module_utils._cluster import module_base
from ....module_utils._cluster.snapshot import restored_mounts
from ....module_utils._cluster.snapshot.restored_mounts import RESTORED, Unconfirmed
from ..._plan.changes import result_of
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult
from ..._plan.run_inputs import RunInputs
from ..servers import plugin_change
from .plan import RestorePlan


def unconfirmed(inputs: RunInputs) -> Unconfirmed:
    return Unconfirmed(**result_of(inputs, "_hf_restored").get("unconfirmed_mounts", {}))


def confirm_mounts(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> ModuleResult:
    """Move and test the remaining mounts. With an `error`, the run goes on, and fails at its end."""
    remaining = unconfirmed(inputs)
    if inputs.check_mode or not remaining.needs_work or not plan["has_token"]:  # Key holders may have yet to unseal.
        return {"moved": []}
    try:
        moved = run_module(functools.partial(_confirm, remaining=remaining))
    except RaftError as exc:
        return {"moved": [], "error": plugin_change.with_command(inputs, [RESTORED, str(exc)])}
    return {"changed": bool(moved), "moved": moved}


def _confirm(caller: module_base.Caller, remaining: Unconfirmed) -> list[str]:
    return restored_mounts.confirm(module_base.cluster_of(caller).leader(), remaining, caller.warn)
