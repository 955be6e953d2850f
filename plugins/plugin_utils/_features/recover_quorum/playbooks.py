# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook recover_quorum."""

from __future__ import annotations

from ....module_utils._base import overrides
from ....module_utils._host.configuration import lasting
from ..._plan import addresses, validation, written_paths, zones
from ..._plan.playbook import Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..servers.playbooks import BUILD
from ..snapshot.playbooks import SNAPSHOT
from . import changes, rules, steps

RECOVER_QUORUM = Playbook[RunInputs](
    "recover_quorum",
    variables=(
        "holdfast_data_dir",
        "holdfast_firewall",
        "holdfast_leave_sealed",
        "holdfast_remove",
        "holdfast_recover_despite_quorum",
        "holdfast_confirm",
    ),
    includes=(BUILD, SNAPSHOT),
    overrides=(overrides.FENCING,),
    # No missing variable may delay a recovery, and it writes the cluster addresses into the data.
    judged_losses=(*lasting.VARIABLES, overrides.CLUSTER_ADDRESS.name),
    rules=(
        validation.check_in_service,
        validation.check_service_is_known,
        rules.check_raft_storage,
        zones.check_active_zone,
        validation.check_removed_hosts,
        validation.check_removed_hosts_cluster,
        rules.check_recovery_confirmation,
        addresses.check_loopback,
        validation.check_unique_settings,
        validation.check_ca_is_present,
        rules.check_snapshot_storage,
        validation.check_schedule,
        validation.check_token_password,
    ),
    # A skipped server could have the newest writes, or bring the old cluster back.
    limit_error=(
        "A recovery must compare all servers, and the play leaves out {hosts}; nothing was changed. Run it without "
        "--limit, and name the lost hosts in holdfast_remove"
    ),
    policies=("members", "snapshot"),
    steps={
        "read": Step(steps.all_hosts, Stage.READ),
        "plan": Step(steps.recover, Stage.PLAN),
        "record_lost_hosts": Step(steps.record_lost_hosts),
        "plan_joins": Step(steps.plan_joins, Stage.REVISE),
        "check_members": Step(steps.check_members),
        "start_history": Step(steps.start_history),
        "check_result": Step(steps.check_result),
    },
    written_paths=written_paths.of_snapshot,
    removes_servers=True,
    needs_one_leader=False,
    changes=changes.of_recovery,
)
