# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The planning steps of the playbooks, with one function for each playbook and step."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan, RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import (
    build,
    clean,
    drill,
    failure,
    migrate,
    ports,
    recover_quorum,
    rekey,
    renew_certificates,
    restarts,
    restore,
    show,
    shrink,
    snapshot,
)

Step = t.Callable[[Plan, RunModule, PlanResult], t.Mapping[str, t.Any]]
STEPS: dict[tuple[str, str], Step] = {
    **{(playbook, "plan"): build.build for playbook in ("build", "grow", "rotate_certificates")},
    **{(playbook, "verify"): restarts.undo for playbook in ("build", "grow", "rotate_certificates", "rolling_restart")},
    ("unseal", "end"): show.unsealed,
    ("build", "end"): build.key_holder_steps,
    ("rolling_restart", "plan"): build.rolling_restart,
    ("upgrade", "plan"): build.upgrade,
    ("status", "plan"): show.status,
    ("shrink", "read"): shrink.all_hosts,
    ("shrink", "plan"): shrink.shrink,
    ("clean", "read"): clean.all_hosts,
    ("clean", "plan"): clean.clean,
    ("clean", "end"): clean.controller_files,
    ("snapshot", "plan"): snapshot.snapshot,
    ("snapshot", "end"): snapshot.outcome,
    ("restore", "plan"): restore.restore,
    ("restore", "verify"): restore.repair,
    ("restore", "end"): restore.outcome,
    ("migrate", "read"): migrate.both_clusters,
    ("migrate", "verify"): migrate.restored,
    ("migrate", "end"): restore.outcome,
    **{(playbook, "read"): drill.candidates for playbook in ("drill", "recover_secrets")},
    **{(playbook, "plan"): drill.drill for playbook in ("drill", "recover_secrets")},
    ("decommission", "end"): clean.last_snapshot_keys,
    ("renew_certificates", "read"): renew_certificates.hosts,
    ("renew_certificates", "plan"): renew_certificates.renew,
    ("rekey", "read"): rekey.hosts,
    ("rekey", "plan"): rekey.rekey,
    ("rekey", "end"): rekey.outcome,
    ("recover_quorum", "read"): recover_quorum.all_hosts,
    ("recover_quorum", "plan"): recover_quorum.recover,
    ("recover_quorum", "verify"): recover_quorum.verify,
    ("recover_quorum", "end"): recover_quorum.confirm,
}
SHARED: dict[str, Step] = {"show": show.show, "rescue": failure.hosts, "fail": failure.fail, "ports": ports.verdict}


def step(playbook: str, name: str) -> Step | None:
    """Return the function for a playbook's step, or None if it has none."""
    return SHARED.get(name) or STEPS.get((playbook, name))
