# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook adopt."""

from __future__ import annotations

from ....module_utils._base import overrides
from ....module_utils._host.configuration import lasting
from ..._plan import validation, written_paths
from ..._plan.playbook import Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import SCHEDULE_RULES
from ..servers import restarts
from ..servers.playbooks import BUILD, BUILD_VARIABLES, SERVER_RULES
from . import changes, export, rules, steps

ADOPT = Playbook[RunInputs](
    "adopt",
    variables=(
        *BUILD_VARIABLES,
        "holdfast_export_file",
        "holdfast_accept_differences",
        "holdfast_undo_adoption",
        "holdfast_confirm",
    ),
    includes=(BUILD,),
    overrides=(overrides.STATUS_PROBLEMS, overrides.TAKEOVER),
    judged_losses=tuple(lasting.VARIABLES),  # It compares the settings with those of the old server.
    rules=(validation.check_in_service, rules.check_adoption, *SERVER_RULES, *SCHEDULE_RULES),
    limit_error="An adoption needs all servers, and the play leaves out {hosts}. Run it without --limit",
    policies=("members", "snapshot", "status"),
    steps={
        **BUILD.steps,
        "read": Step(steps.read, Stage.READ),
        "write_inventory": Step(export.write_inventory),
        "plan": Step(steps.adopt, Stage.PLAN),
        "report_rollback_snapshot": Step(steps.require_snapshot),
        "plan_rollback": Step(restarts.plan_rollback, Stage.REVISE),
        "check_result": Step(steps.check_result),
    },
    written_paths=written_paths.of_snapshot,
    builds=True,
    proves_keys=True,
    changes=changes.of_adoption,
)
