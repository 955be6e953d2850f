# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook upgrade."""

from __future__ import annotations

from ..._plan import validation, written_paths
from ..._plan.advice import UPGRADE_POLICIES
from ..._plan.playbook import Playbook, Repair, Step
from ..._plan.run_inputs import RunInputs
from ..servers import build
from ..servers.playbooks import BUILD, BUILD_RULES, BUILD_VARIABLES
from ..snapshot.playbooks import SNAPSHOT
from . import changes

UPGRADE = Playbook[RunInputs](
    "upgrade",
    variables=(
        *BUILD_VARIABLES,
        "holdfast_finish_upgrade",
        "holdfast_accept_policies",
        "holdfast_snapshot_file",
    ),
    includes=(BUILD, SNAPSHOT),
    overrides=(*BUILD.overrides, *SNAPSHOT.overrides),
    rules=(*BUILD_RULES, validation.check_token_password),
    policies=UPGRADE_POLICIES,
    steps={**BUILD.steps, "check_product": Step(build.check_product)},
    written_paths=written_paths.of_snapshot,
    builds=True,
    upgrades=True,
    proves_keys=True,
    shows_ui=True,
    changes=changes.of_upgrade,
    repairs=Repair.SERVERS,
)
