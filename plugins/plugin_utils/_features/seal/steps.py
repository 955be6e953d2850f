# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The planning step of the playbook unseal."""

from __future__ import annotations

from ..._plan.modules import RunModule
from ..._plan.plan import Plan
from ..._plan.result import PlanResult


def without_lost_site(plan: Plan, _run_module: RunModule, _earlier: PlanResult) -> PlanResult:
    """Keep the playbook unseal from the hosts in holdfast_remove, if there is an active zone."""
    if not plan.active_zone:
        return {}
    return {"play_urls": [member.url for host, member in plan.members.items() if host in plan.play_hosts]}
