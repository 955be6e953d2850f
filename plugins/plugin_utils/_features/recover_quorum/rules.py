# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbook recover_quorum before any server is contacted."""

from __future__ import annotations

from ....module_utils._base import ephemeral
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given


def check_raft_storage(inputs: RunInputs) -> str:
    """Refuse to recover a cluster whose data is in a database. Its Raft log only serves to elect the active server."""
    if not inputs.in_database:
        return ""
    return (
        f"The data of the cluster {inputs.name} is in PostgreSQL, so no server's log has to be recovered. Nothing was "
        "changed. Form a new cluster on the same database; see With PostgreSQL in docs/operate/quorum-loss.md"
    )


def check_recovery_confirmation(inputs: RunInputs) -> str:
    """Refuse a recovery unless holdfast_confirm is the cluster's name."""
    return inputs.confirmation_error(
        f"Writes that only the lost servers of the cluster {inputs.name} have would be gone for good; nothing was "
        "changed. Run this with --check to see the survivors."
    )


def check_snapshot_storage(inputs: RunInputs) -> str:
    """Refuse a run whose final snapshot would be lost with the job's container."""
    if inputs.variables.flag("holdfast_allow_ephemeral"):
        return ""
    error = ephemeral.loss_error(snapshot_given(inputs) or inputs.paths.snapshots)
    return f"{error}. Nothing was changed" if error else ""
