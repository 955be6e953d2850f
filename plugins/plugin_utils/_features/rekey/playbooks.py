# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook rekey."""

from __future__ import annotations

from ....module_utils._base import overrides
from ..._plan import validation, written_paths
from ..._plan.playbook import Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from . import changes, rules, steps

REKEY = Playbook[RunInputs](
    "rekey",
    variables=(
        "holdfast_allow_ephemeral",
        "holdfast_secret_shares",
        "holdfast_secret_threshold",
        "holdfast_pgp_keys",
        "holdfast_seal",
        "holdfast_rotate_seal_key",
        "holdfast_snapshot_schedule",
    ),
    # The rotation of a seal key writes the servers' files.
    overrides=(overrides.RUNNING_REKEY, overrides.OLDER_CERTIFICATES, overrides.OLDER_VERSION),
    rules=(
        validation.check_in_service,
        rules.check_seal_key_rotation,
        rules.check_new_key_storage,
        validation.check_schedule,
    ),
    policies=("rekey",),
    steps={
        "read": Step(steps.hosts, Stage.READ),
        "plan": Step(steps.rekey, Stage.PLAN),
        "prove_keys": Step(steps.prove_keys),
    },
    written_paths=written_paths.of_rekey,
    proves_keys=True,
    changes=changes.of_rekey,
)
