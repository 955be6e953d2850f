# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rights that a shipped policy takes from a token that also has a wider policy.

Only the most specific rule for a path applies. So a rule that only reads hides a wildcard rule that may write.
"""

from __future__ import annotations

from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs

MANUAL = "docs/operate/tokens-and-policies.md#shipped-policies-beside-wider-ones"
AUTOPILOT = "sys/storage/raft/autopilot/configuration"
SNAPSHOT = "sys/storage/raft/snapshot"
MOUNT_RULES = ("MOUNT/config", "MOUNT/roles/*")
# The paths that can be written, but that a policy only reads.
READ_ONLY_RULES = {
    "holdfast-status": (AUTOPILOT, "auth/+/crls/*", "sys/quotas/rate-limit/*", "holdfast/snapshot"),
    "holdfast-snapshot": (SNAPSHOT,),
    "holdfast-restore": (AUTOPILOT,),
    "holdfast-members": (AUTOPILOT, SNAPSHOT, "sys/storage/raft/upgrade"),
    "holdfast-rekey": (SNAPSHOT,),
    "holdfast-upgrade": ("sys/policies/acl/*", "identity/entity/id/*", "identity/group/id/*", *MOUNT_RULES),
}


def describe_read_only_rules(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Return a note on the read-only rules of the policies that the run has written, or an empty one."""
    rules = []
    for name in inputs.result.get("written", ()):
        if name in READ_ONLY_RULES:
            rules.append(f"{name} ({', '.join(READ_ONLY_RULES[name])})")
    if not rules:
        return {"note": ""}
    note = (
        "A token with one of these policies cannot write the named paths, even if a wildcard in another policy allows "
        f"it: {', '.join(rules)}. If an administrator has both, repeat those paths in their own policy. See {MANUAL}"
    )
    return {"note": note}
