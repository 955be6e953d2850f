# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declarations of the playbooks clean and decommission."""

from __future__ import annotations

from ..._plan import validation, written_paths
from ..._plan.inventory.variables import role_variables
from ..._plan.playbook import Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..snapshot.playbooks import SNAPSHOT
from . import rules, steps

CLEAN = Playbook[RunInputs](
    "clean",
    variables=(
        *role_variables(),
        "holdfast_firewall",
        "holdfast_seal",
        "holdfast_postgresql_controller_url",
        "holdfast_snapshot_schedule",
        "holdfast_clean",
    ),
    rules=(
        validation.check_managed_servers,
        rules.check_clean_confirmation,
        rules.check_old_keys_directory,
    ),
    limit_error=(
        "This would remove the keys and the data of the whole cluster {cluster}, and the play leaves out {hosts}; "
        "nothing was removed. Run it without --limit, after taking hosts that are gone out of the inventory. To remove "
        "single servers, use the playbook shrink with holdfast_remove"
    ),
    steps={
        "read": Step(steps.all_hosts, Stage.READ),
        "plan": Step(steps.clean, Stage.PLAN),
        "list_controller_files": Step(steps.list_controller_files),
        "report_clean": Step(steps.report_clean),
    },
    written_paths=written_paths.of_clean,
    sends_secrets=False,
    needs_one_leader=False,
)
DECOMMISSION = Playbook[RunInputs](
    "decommission",
    variables=("holdfast_allow_ephemeral", "holdfast_snapshot_file", "holdfast_backup", "holdfast_confirm"),
    includes=(SNAPSHOT, CLEAN),
    overrides=SNAPSHOT.overrides,
    rules=(
        validation.check_managed_servers,
        rules.check_decommission_confirmation,
        rules.check_snapshot_directory,
        rules.check_old_keys_directory,
    ),
    policies=("snapshot",),
    steps={"list_snapshot_keys": Step(steps.list_snapshot_keys)},
    written_paths=written_paths.of_decommission,
    sends_secrets=False,
)
