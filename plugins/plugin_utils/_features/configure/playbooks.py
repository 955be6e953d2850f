# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declarations of the playbooks configure and policies."""

from __future__ import annotations

from ..._plan.playbook import Home, Playbook, Step
from ..._plan.run_inputs import RunInputs
from . import changes, rules, shipped_policies

CONFIG_VARIABLES = (
    "holdfast_config",
    "holdfast_config_drift_ignore",
    "holdfast_config_prune",
    "holdfast_config_resend",
    "holdfast_config_resend_only",
    "holdfast_config_show_drift",
    "holdfast_config_show_policies",
    "holdfast_confirm",
)
CONFIGURE = Playbook[RunInputs](
    "configure",
    variables=CONFIG_VARIABLES,
    rules=(rules.check_config, rules.check_config_is_set),
    changes=changes.of_configure,
)
POLICIES = Playbook[RunInputs](
    "policies",
    home=Home.OWN_OR_EMPTY,
    sends_secrets=False,
    steps={"describe_read_only_rules": Step(shipped_policies.describe_read_only_rules)},
    changes=changes.of_policies,
)
