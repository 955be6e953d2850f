# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What each playbook finds out beside the inventory: one function for each step."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Ask, Plan, PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import build, clean, rekey, show, shrink, snapshot

Step = t.Callable[[Plan, Ask, PlanResult], PlanResult]
STEPS: dict[tuple[str, str], Step] = {
    **{(playbook, "plan"): build.build for playbook in ("build", "grow", "rotate_certificates")},
    ("rolling_restart", "plan"): build.rolling_restart,
    ("upgrade", "plan"): build.upgrade,
    ("shrink", "read"): shrink.everybody,
    ("shrink", "plan"): shrink.shrink,
    ("clean", "read"): clean.everybody,
    ("clean", "plan"): clean.clean,
    ("clean", "end"): clean.forget,
    ("snapshot", "plan"): snapshot.snapshot,
    ("snapshot", "end"): snapshot.older,
    ("restore", "plan"): snapshot.restore,
    ("rekey", "read"): rekey.hosts,
    ("rekey", "plan"): rekey.rekey,
    ("rekey", "end"): show.rekeyed,
}


def step(playbook: str, name: str) -> Step | None:
    """C(show) is the same for all."""
    return show.show if name == "show" else STEPS.get((playbook, name))
