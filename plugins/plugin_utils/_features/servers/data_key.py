# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The second restart of a server of OpenBao or Vault that may have missed a new data key while it was away."""

from __future__ import annotations

import functools
import shlex
import typing as t

from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.results import Preflight
from ....module_utils._base.text import grouped
from ....module_utils._features.servers.data_key import NO_LEADER
from ....module_utils._features.servers.returned import Returned, read_returned
from ..._plan import command_line
from ..._plan.changes import in_run
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from .options import server_versions
from .plan import BuildPlan

KEY_HOLDERS = "the key holders unseal it (with their earlier keys, if it has missed a rekey)"
RESTARTS_OFF = "holdfast_restart is false"


def plan_returning(inputs: RunInputs, preflight: Preflight) -> BuildPlan:
    """Plan which of the sealed or stopped servers may have missed a data key."""
    products = [preflight["product"]] if preflight["product"] else server_versions(inputs)
    can_miss_key = any(not product.startswith(HOLDFAST.name) for product in products)
    if not can_miss_key or inputs.in_database or len(inputs.members) == 1:
        return {"may_lack_data_key": []}
    return {"may_lack_data_key": preflight["unsealing"]}


def read_states(
    run_module: RunModule,
    plan: Plan,
    hosts: t.Iterable[str],
    wait_timeout: int,
    check_restart: bool = False,
    **options: t.Any,
) -> Returned:
    """Wait until the servers of `hosts` have caught up, and return their states by host."""
    node_ids = [plan["members"][host]["node_id"] for host in hosts]
    read = functools.partial(read_returned, members=plan["url_of"], node_ids=node_ids, check_restart=check_restart)
    returned = run_module(read, wait_timeout=wait_timeout, **options)
    return returned._replace(states={plan["host_of"][node_id]: returned.states[node_id] for node_id in node_ids})


def order_returning(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Return the hosts in the order of their restarts.

    A server that shows that it lacks the key comes first. It is not healthy, so the others may have to wait for it.
    """
    hosts = plan["may_lack_data_key"]
    if inputs.check_mode or _standing_obstacle(inputs):
        return {"entries": {}}
    states = read_states(run_module, plan, hosts, wait_timeout=inputs.wait_timeout).states
    suspects = [host for host in hosts if not states[host]["has_key"]]
    return {"entries": {"may_lack_data_key": sorted(suspects, key=lambda host: states[host]["has_key"] is None)}}


def check_data_key(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Return whether the run `restarts` the server of the host in `result` once more, and that server's state."""
    host = inputs.result["host"]
    standing_obstacle = _standing_obstacle(inputs)
    waits = not (standing_obstacle or inputs.check_mode)
    returned = read_states(run_module, plan, [host], inputs.wait_timeout if waits else 0, check_restart=waits)
    state = returned.states[host]
    obstacle = standing_obstacle or state["obstacle"]
    if inputs.check_mode:  # The server has not really returned.
        if state["obstacle"] == NO_LEADER:
            return {"restarts": False}
        obstacle = standing_obstacle
    if state["has_key"]:
        return {"restarts": False}
    return {
        "restarts": not obstacle,
        "has_key": state["has_key"],
        "obstacle": obstacle,
        "rotated_at": returned.rotated_at,
        "is_denied": returned.is_denied,
    }


def _standing_obstacle(inputs: RunInputs) -> str:
    """Return why this run restarts no returned server, or ""."""
    if inputs.leave_sealed:
        return KEY_HOLDERS
    if "holdfast_restart" in inputs.playbook.all_variables and not inputs.variables.flag("holdfast_restart", True):
        return RESTARTS_OFF
    return ""


def of_second_restarts(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    """Yield the restarts that have loaded the data key, and what is known about the servers that were left out."""
    restarted = []
    left_out = {}
    in_doubt = []
    rotated_at = ""
    for host in in_run(plan, plan.get("may_lack_data_key", ())):
        result = inputs.registered(host).result("_hf_data_key")
        if result.get("restarts"):
            restarted.append(host)
        elif result.get("has_key") is False:
            left_out[host] = result["obstacle"]
        elif result.get("rotated_at"):
            in_doubt.append(host)
            rotated_at = result["rotated_at"]
    if restarted:
        yield Change(f"restarted {', '.join(restarted)} once more, to load the current data key", started=restarted)
    if in_doubt:
        yield Change(note=describe_rotation(in_doubt, rotated_at))
    for warning in describe_left_out(left_out, lambda words: command_line.for_this_inventory(words, inputs.variables)):
        yield Change(warning=warning)
    if left_out:
        yield Change(next_steps=[restart_step(inputs, left_out, "once it is unsealed and has caught up")])


def restart_step(inputs: RunInputs, hosts: t.Iterable[str], condition: str) -> NextStep:
    """Return the step below `next:` that restarts these hosts' servers."""
    return NextStep(command_line.for_this_inventory(restart_arguments(hosts), inputs.variables), condition)


def restart_arguments(hosts: t.Iterable[str]) -> str:
    """Return the playbook and the options that restart these hosts' servers."""
    return f"rolling_restart --limit {shlex.quote(','.join(hosts))}"


def describe_rotation(hosts: t.Sequence[str], rotated_at: str) -> str:
    """Describe the last rotation, for servers that do not show whether they have missed it."""
    return (
        f"the data key was last replaced at {rotated_at}. "
        f"{', '.join(hosts)}: only a server that was sealed or stopped at that time needs one more restart"
    )


def describe_left_out(obstacles: t.Mapping[str, str], command: t.Callable[[str], str]) -> list[str]:
    """Describe the servers that lack the key. `command` turns a playbook and its options into a command."""
    return [
        f"{', '.join(hosts)}: it cannot lead, because it lacks the current data key. "
        f"This run has not restarted it again, because {obstacle}. "
        f"Once it is unsealed and has caught up, restart it: {command(restart_arguments(hosts))}"
        for obstacle, hosts in grouped(obstacles.items()).items()
    ]
