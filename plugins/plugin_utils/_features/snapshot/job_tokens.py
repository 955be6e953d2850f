# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks, before a run's first change, that it can create the tokens which the hosts' snapshot jobs need."""

from __future__ import annotations

import functools

from ....module_utils._base.errors import NothingChanged, RaftError
from ....module_utils._base.results import Preflight
from ....module_utils._cluster import module_base
from ....module_utils._cluster.session import Cluster
from ....module_utils._features.snapshot import token_role
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs

REBUILD_NOTE = "note: the hosts' snapshot jobs will need new tokens. A batch token cannot create those"


def check_build(inputs: RunInputs, run_module: RunModule, preflight: Preflight) -> None:
    """Raise NothingChanged if the run needs a service token for the jobs, and has none. Warn of any other obstacle.

    A run that brings servers back is only warned.
    """
    if inputs.schedule_state != "present" or not preflight["initialized"]:
        return
    joining = preflight["joining"]
    has_new_hosts = any(not inputs.registered(host).inspection.get("previous_version") for host in joining)
    obstacle = _kind_obstacle(run_module, needs_tokens=has_new_hosts) if preflight["has_leader"] else ""
    if obstacle and not preflight["unsealing"]:
        raise NothingChanged(
            f"The snapshot jobs need new tokens, and {obstacle}. To do the rest first, add "
            "-e holdfast_snapshot_schedule= to this command"
        )
    if joining and not obstacle:
        # A cluster without a leader cannot be asked yet. That is no reason to stop the run that unseals it.
        obstacle = run_module("snapshot_token", tolerate=True, namespace="", state="permitted").get("obstacle", "")
    if obstacle:
        hosts = ", ".join(joining or inputs.play_hosts)
        inputs.warn(f"This run will do its other work, and then fail to set up a snapshot job on {hosts}: {obstacle}")


def check_schedule(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Raise NothingChanged if this is the cluster's first schedule, and the run has no service token."""
    if inputs.schedule_state == "present" and (obstacle := _kind_obstacle(run_module, needs_tokens=False)):
        raise NothingChanged(f"The snapshot jobs need tokens, and {obstacle}")
    return {}


def restore_note(inputs: RunInputs, run_module: RunModule) -> str:
    """Return a note if a restore could not replace the jobs' tokens. Only the restored data shows whether it must."""
    if inputs.schedule_state != "present" or not (obstacle := _kind_obstacle(run_module, needs_tokens=True)):
        return ""
    return (
        "if the snapshot lacks the token of a host's snapshot job, the data is restored, but the run then fails, "
        f"because {obstacle}"
    )


def _kind_obstacle(run_module: RunModule, needs_tokens: bool) -> str:
    """Return why the run's kind of token cannot create those of the jobs, or "". A first schedule always needs some."""
    try:
        return run_module(functools.partial(read_kind_obstacle, needs_tokens=needs_tokens))
    except RaftError:  # There is no leader or no token yet. The task that creates a token checks this again.
        return ""


def read_kind_obstacle(caller: module_base.Caller, needs_tokens: bool) -> str:
    settings = module_base.settings_of(caller, needs_token=False)
    if not settings.token:
        return ""
    leader = Cluster(caller.params["url"], settings).leader()
    obstacle = token_role.kind_obstacle(leader)
    return obstacle if obstacle and (needs_tokens or token_role.lacks_mount(leader)) else ""
