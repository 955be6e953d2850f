# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rule for another version or other plugins while no server leads, so that nothing can check them.

The servers start with the programs that they have, and the change is left for the next run. If a build then sees that
they cannot lead, the inventory is the repair, and all of them get it at once.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.address import is_same_url
from ....module_utils._base.errors import NothingChanged, RaftError
from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.results import Preflight
from ....module_utils._base.symptoms import UNREACHED
from ....module_utils._base.waiter import Waiter
from ....module_utils._cluster.models import Node
from ....module_utils._features.servers import data_format
from ....module_utils._features.servers.request import Request
from ..._plan import command_line
from ..._plan.changes import result_of
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..status import leaders
from ..status.show import POLL_INTERVAL_S
from . import election, plugin_change, version_change
from .plan import BuildPlan

WAIVERS = (overrides.OLDER_VERSION, overrides.ROLLBACK_SNAPSHOT)


def for_build(inputs: RunInputs, request: Request) -> Request:
    """Return the request with what the checks must know if they find no leader."""
    hosts = _changing_hosts(inputs)
    all_run = all(inputs.registered(host).inspection["running"] for host in hosts)
    # The moves of the mounts are planned before the first change, which needs a leader.
    has_plugins = version_change.with_other_plugins(inputs, hosts) or plugin_change.wanted_versions(inputs)
    return dataclasses.replace(
        request,
        repairs=inputs.playbook.name != "adopt",
        changes_program=bool(hosts),
        checks_after_unseal=all_run and not has_plugins and not version_change.older_version_error(inputs),
    )


def plan_build(inputs: RunInputs, preflight: Preflight) -> BuildPlan:
    """Plan which servers keep their programs, and which show first whether they can lead.

    Raise RaftError if a server would get an unchecked program, or an older version.
    """
    keeping = _hosts_with_data(inputs) if preflight.get("keeps_programs") else []
    if keeping and preflight["joining"]:
        command = command_line.for_this_inventory(f"build --limit {','.join(keeping)}", inputs.variables)
        raise NothingChanged(
            f"{', '.join(preflight['joining'])} would join with another version or other plugins than the members "
            f"have, and no leader can check them. First bring the members back: {command}"
        )
    plan: BuildPlan = {"keeping_programs": keeping, "trying": [], "older_version_error": ""}
    if keeping:
        plan["moves_mounts"] = False
        plan["older_version_error"] = version_change.older_version_error(inputs)
    else:
        plan["accepted_losses"] = version_change.accepted_losses(inputs, preflight["versions"])
    has_change = keeping or preflight["restarting"] or preflight["postponed_restarts"]
    if has_change and preflight.get("lacks_leader") and not inputs.check_mode:
        plan["trying"] = _hosts_with_data(inputs)
        plan["installing"] = list(inputs.wanted)
    return plan


def plan_restarts(inputs: RunInputs, preflight: Preflight) -> BuildPlan:
    """Plan which servers of a rolling restart keep their programs. Raise RaftError for an older version."""
    keeps = not preflight["has_leader"] and _changing_hosts(inputs)
    if keeps or inputs.reboots:  # No server gets the inventory's version.
        return {"keeping_programs": _hosts_with_data(inputs) if keeps else []}
    return {"keeping_programs": [], "accepted_losses": version_change.accepted_losses(inputs, preflight["versions"])}


def _hosts_with_data(inputs: RunInputs) -> list[str]:
    hosts = [host for host in inputs.wanted if host in inputs.play_hosts]
    return [host for host in hosts if inputs.registered(host).inspection.get("has_data")]


def _changing_hosts(inputs: RunInputs) -> list[str]:
    """Return the hosts whose other version or other plugins need the checks of a leader."""
    if any(check.name in inputs.override_names for check in WAIVERS):
        return []
    hosts = _hosts_with_data(inputs)
    inspections = [inputs.registered(host).inspection for host in hosts]
    for inspection in inspections:
        installation = inspection.get("previous_version", "")
        if installation and inspection.get("server") == HOLDFAST.name and data_format.may_keep_old(installation):
            return []  # Only stopped servers can leave such a format.
    goes_back = any(inspection.get("version_loss") for inspection in inspections)
    if goes_back and not version_change.older_version_error(inputs):
        return []  # The run undoes an upgrade that has not reached all servers.
    with_other_version = version_change.detect(inputs, hosts).hosts
    return list(dict.fromkeys([*with_other_version, *version_change.with_other_plugins(inputs, hosts)]))


def judge_installed(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Return the plan `entries` of the repair if the installed servers cannot lead, and the hosts to `repeat`.

    Raise RaftError if they lead with a newer version than the inventory's, or elect no leader for another reason.
    """
    failed = [host for host in plan["trying"] if inputs.registered(host).inspection.get("failed")]
    older_version_error = plan["older_version_error"]
    # A server may fail to start for many reasons, and none of them shows that an older version could read its data.
    none_starts = failed == plan["trying"] and election.is_quorum(inputs, set(failed))
    if none_starts and plan["keeping_programs"] and not older_version_error:
        return _repair(inputs, plan, "do not start")
    if failed:
        return {"entries": {}, "repeat": failed}

    waiter = Waiter(inputs.wait_timeout)
    late_indexes = set()
    for _round in waiter.rounds(POLL_INTERVAL_S):
        nodes = leaders.read_nodes(inputs, run_module, inputs.wanted)
        if any(node.is_leader for node in nodes.values()):
            if older_version_error:
                raise RaftError(f"The cluster serves again, with the version that it had. {older_version_error}")
            return {"entries": {}, "repeat": []}
        if not election.is_quorum(inputs, {host for host, node in nodes.items() if not node.sealed}):
            return {"entries": {}, "repeat": []}
        if waiter.left() < inputs.wait_timeout / 2:
            late_indexes.add(max(node.committed_index or 0 for node in nodes.values()))
    # Each attempt to lead takes a lock in Raft. If the log stands still, the servers do not reach each other.
    if len(late_indexes) < 2 or _may_hide_leader(list(nodes.values())):
        raise RaftError(
            "A quorum is unsealed, but this controller finds no leader, so no running server was restarted. Run the "
            "playbook status. If the inventory has the repair, stop the servers, and run again with "
            f"{overrides.ROLLBACK_SNAPSHOT.setting}",
            UNREACHED,
        )
    if not inputs.variables.flag("holdfast_restart", True):
        raise RaftError("The servers cannot lead as they are installed. Run again without holdfast_restart=false")
    return _repair(inputs, plan, "cannot lead")


def _may_hide_leader(nodes: t.Sequence[Node]) -> bool:
    """Return whether a server that does not respond could be the leader which the others name."""
    responding = [node.url for node in nodes if node.reachable]
    named = {node.leader_address for node in nodes if node.leader_address}
    is_known = all(any(is_same_url(address, url) for url in responding) for address in named)
    return len(responding) < len(nodes) and not is_known


def _repair(inputs: RunInputs, plan: BuildPlan, fault: str) -> ModuleResult:
    """Return the result that restarts all servers at once, with everything that the inventory has."""
    has_all_hosts = set(inputs.wanted) <= set(inputs.play_hosts)
    plugins = [list(kind_and_name) for kind_and_name in plugin_change.wanted_versions(inputs)]
    moves_mounts = has_all_hosts and bool(plugins) and bool(plan["voters"])
    entries: BuildPlan = {
        "is_repair": True,
        "keeping_programs": [],
        "accepted_losses": [overrides.OLDER_VERSION.name],
        "restarting_at_once": [*plan["restarting_at_once"], *plan["trying"]],
        "restarting": [],
        "postponed_restarts": [],
        "handing_over": [],
        "checking_version_after_unseal": [],
        "saving_after_unseal": [],
        "moves_mounts": moves_mounts,
        "changing_plugins": plugins if moves_mounts else [],
        "strands_mounts": moves_mounts and bool(plan["keeping_programs"]),
        "configuring": list(inputs.wanted),
    }
    warning = (
        f"The servers {fault} as they are installed, so they get the inventory's version, plugins and settings at "
        "once, without a snapshot and without the checks that need a leader"
    )
    return {"entries": entries, "repeat": plan["trying"], "warnings": [warning]}


def of_kept_programs(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    """Yield what the run has left for the next one."""
    if plan.get("trying") and not plan.get("is_repair"):
        urls = result_of(inputs, "_hf_tried").get("unsealed", ())
        if unsealed := [host for host in plan["trying"] if plan["members"][host]["url"].rstrip("/") in urls]:
            yield Change(f"unsealed {', '.join(unsealed)}")
    if not plan.get("keeping_programs"):
        return
    warning = (
        f"{', '.join(plan['keeping_programs'])}: the inventory has another version or other plugins. They are still "
        "pending, because there was no leader to check them"
    )
    if error := plan.get("older_version_error"):
        yield Change(warning=f"{warning}. {error}")
        return
    command = command_line.for_this_inventory("build", inputs.variables)
    yield Change(warning=warning, next_steps=[NextStep(command, "once the cluster has a leader")])
