# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbook drill before any server is contacted."""

from __future__ import annotations

from ....module_utils._cluster.backup import choice
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given, time_error


def check_drill(inputs: RunInputs) -> str:
    """Refuse a drill on a host outside the play, or of a snapshot that is named wrongly or twice."""
    host = inputs.variables.text("holdfast_drill_host")
    wanted = inputs.variables.text("holdfast_drill_from")
    hosts = [name for name in inputs.play_hosts if name in inputs.wanted]
    if host and host not in hosts:
        return f"holdfast_drill_host is {host}, and must be one of the cluster's hosts in this run: {', '.join(hosts)}"
    if "/" in wanted:  # Any other mistake is refused later, with a list of the stored snapshots.
        return f"holdfast_drill_from must be a time, a cluster ID or the name of a stored snapshot, not {wanted}"
    restores_older = inputs.variables.text("holdfast_restore_from") not in ("", choice.LATEST)
    if restores_older and not wanted and not snapshot_given(inputs):
        return (
            "This playbook does not use holdfast_restore_from, and would try another snapshot. To try that one, set "
            "holdfast_drill_from"
        )
    if wanted and snapshot_given(inputs):
        return "Set only one of holdfast_drill_from and holdfast_snapshot_file"
    return time_error(inputs, "holdfast_drill_from")
