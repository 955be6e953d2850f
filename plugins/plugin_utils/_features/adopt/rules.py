# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbook adopt before any server is contacted."""

from __future__ import annotations

from ....module_utils._base.text import assignment
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import check_export_file, check_token_password


def check_adoption(inputs: RunInputs) -> str:
    """Refuse an adoption with the wrong inventory, or without the cluster's name as confirmation."""
    if inputs.service:
        if inputs.variables.text("holdfast_export_file") and not inputs.variables.flag("holdfast_undo_adoption"):
            return check_export_file(inputs)
        return (
            "This inventory sets holdfast_service, so it describes the servers before their adoption. Nothing was "
            "changed. Write the new one with -e holdfast_export_file=FILE, and give that one to all later runs"
        )
    if not inputs.release:
        return (
            "This inventory has neither holdfast_service nor holdfast_release. Nothing was changed. To begin an "
            "adoption, set holdfast_service to the servers' systemd unit; see docs/start/adopt.md"
        )
    if inputs.confirms(inputs.name):
        return check_token_password(inputs)
    return (
        f"All servers of the cluster {inputs.name} would restart under another unit; nothing was changed. Run this "
        f"with --check first. To confirm, set {assignment('confirm', inputs.name)}"
    )
