# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declarations of the playbooks renew_certificates and rotate_certificates."""

from __future__ import annotations

from ....module_utils._base import overrides
from ....module_utils._host.configuration import lasting
from ..._plan import addresses, validation, zones
from ..._plan.playbook import Playbook, Repair, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..servers.playbooks import BUILD
from . import changes, rules, steps

RENEW_CERTIFICATES = Playbook[RunInputs](
    "renew_certificates",
    includes=(BUILD,),
    overrides=(overrides.CONTROLLER_CLOCK,),
    # It writes no configuration.
    judged_losses=(*lasting.OF_SERVER, overrides.CLUSTER_ADDRESS.name),
    steps={
        "read": Step(steps.hosts, Stage.READ),
        "plan": Step(steps.renew, Stage.PLAN),
        "check_result": Step(steps.check_result),
    },
    sends_secrets=False,
    needs_one_leader=False,
    changes=changes.of_renewal,
    repairs=Repair.FILES,
    closes_with_token=False,
)
ROTATE_CERTIFICATES = Playbook[RunInputs](
    "rotate_certificates",
    variables=("holdfast_allow_ephemeral", "holdfast_rotate", "holdfast_snapshot_schedule"),
    includes=(BUILD,),
    overrides=(overrides.YOUNG_CERTIFICATES, overrides.CONTROLLER_CLOCK),
    rules=(
        validation.check_in_service,
        validation.check_managed_servers,
        zones.check_active_zone,
        rules.check_own_certificates,
        rules.check_ca_to_rotate,
        addresses.check_loopback,
        validation.check_unique_settings,
        validation.check_ca_change_covers_all,
        validation.check_schedule,
        validation.check_token_password,
    ),
    policies=("members", "certificates"),
    steps=BUILD.steps,
    builds=True,
    changes=changes.of_rotation,
    repairs=Repair.SERVERS,
)
