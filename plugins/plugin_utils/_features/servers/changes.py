# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of build, grow, rolling_restart or shrink has made. No I/O."""

from __future__ import annotations

import typing as t

from ....module_utils._base.next_steps import NextStep
from ....module_utils._host.pki.certificate import KEY_MODE
from ..._plan import command_line
from ..._plan.changes import changed_hosts, has_changed, in_run, result_of, summary_of, unsealed_hosts
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..configure.changes import of_configure
from ..snapshot.changes import of_schedule
from ..status import seal_migration
from .client_files import of_client_files
from .data_key import of_second_restarts
from .leaderless import of_kept_programs
from .plan import BuildPlan, NetworkPlan, ShrinkPlan

# The words for the role's steps that change no file.
SERVICE_ACTIONS = {
    "start": "started",
    "restart": "started",
    "enable": "enabled the service of",
    "daemon-reload": "reloaded systemd on",
}


def of_build(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    """Yield the changes of the plays of build.yml."""
    if inputs.variables.flag("_hf_rebuilt"):
        yield Change("restored the snapshot on new servers", started=inputs.wanted)
    yield from _of_certificates(inputs, plan)
    yield from _of_installations(inputs, plan)
    if not plan["initialized"]:
        yield Change("initialized the cluster")
    yield from of_kept_programs(inputs, plan)
    yield from _of_membership(inputs, plan)
    yield from of_second_restarts(inputs, plan)
    yield from of_restarts(inputs, plan)
    yield from _of_seal(inputs, plan)
    for versions in plan.get("plugin_versions", ()):
        yield Change(f"changed the version of {versions}")
    if has_changed(inputs, "_hf_moved"):
        yield Change(f"loaded the plugins of {', '.join(result_of(inputs, '_hf_moved')['moved'])}")
    if has_changed(inputs, "_hf_audited"):
        yield Change("changed the audit devices")
    yield from of_firewalls(inputs, plan)
    yield from of_configure(inputs, plan)
    yield from of_schedule(inputs, plan)
    has_all_hosts = plan["run_hosts"] == inputs.wanted
    yield from of_client_files(inputs, plan, has_updated_jobs=plan.get("ends_unsealed", False) and has_all_hosts)

    # A server must serve at the end even if it has unsealed itself, or no task has reported a change for it.
    due_hosts = []
    for host in in_run(plan, [*plan["installing"], *plan["forming_cluster"]]):
        was_unsealed = host in plan["before"]["unsealed"]
        is_due = plan["members"][host]["url"] in plan["urls_to_call"] and host not in plan["postponed_restarts"]
        if is_due and not was_unsealed:
            due_hosts.append(host)
    yield Change(started=due_hosts, updated=in_run(plan, plan["installing"]))


def _of_seal(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    """Yield a migration of the seal, and the command for a new snapshot unless the run has stored one."""
    summary = summary_of(inputs, plan)
    if not summary:
        return
    command = command_line.for_this_inventory("snapshot", inputs.variables)
    if summary.get("seal_migrates") and not inputs.check_mode:
        yield Change(next_steps=[NextStep(command, "once the seal migration has ended")])
        return
    old_seal = seal_migration.old_seal(inputs, plan)
    new_seal = seal_migration.predicted_seal(inputs, plan) if inputs.check_mode else summary.get("seal_type")
    if old_seal and new_seal and old_seal != new_seal:
        yield Change(f"migrated the seal from {old_seal} to {new_seal}")
    if not summary.get("has_new_seal"):
        return
    hosts = changed_hosts(inputs, inputs.play_hosts, "_hf_job")
    if any(inputs.registered(host).result("_hf_job").get("leader") for host in hosts):
        yield Change("stored a snapshot with the new seal")
    elif plan["schedule"] != "present" or result_of(inputs, "_hf_unstored").get("msg"):
        yield Change(next_steps=[NextStep(command, "because earlier snapshots need the old seal")])


def _of_certificates(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    if not plan.get("certificates_due"):
        return
    reasons_by_file = result_of(inputs, "_hf_issued").get("issued", {})
    issued = [name for name, reasons in reasons_by_file.items() if reasons != [KEY_MODE]]
    if "ca.pem" in issued:
        is_new = not plan.get("initialized", True)
        yield Change(f"{'created' if is_new else 'changed'} the CA in {plan['certificate_dir']}")
    if hosts := [host for host in inputs.wanted if f"{host}.pem" in issued]:
        yield Change(f"issued certificates for {', '.join(hosts)}")
    if any(KEY_MODE in reasons for reasons in reasons_by_file.values()):
        yield Change(f"corrected the mode of keys in {plan['certificate_dir']}")


def _of_installations(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    """Yield what the role has done on the hosts. On a host that restarts later, its result is that of the restart."""
    actions = ("installed", "updated the files of", *SERVICE_ACTIONS.values())
    hosts_by_action: dict[str, list[str]] = {action: [] for action in actions}
    for host in in_run(plan, plan["installing"]):
        inspection = inputs.registered(host).inspection
        steps = inspection.get("done", [])
        if not steps or host in plan.get("restarting", ()):
            continue
        if not inspection.get("storage"):
            hosts_by_action["installed"].append(host)
            continue
        for action in {SERVICE_ACTIONS.get(step, "updated the files of") for step in steps}:
            hosts_by_action[action].append(host)
    for action, hosts in hosts_by_action.items():
        if hosts:
            yield Change(f"{action} {', '.join(hosts)}")


def _unsealed_by_build(inputs: RunInputs, plan: BuildPlan, hosts: t.Sequence[str]) -> list[str]:
    """Return the hosts that raft_unseal has unsealed, and the one that raft_bootstrap has unsealed before it."""
    unsealed = unsealed_hosts(inputs, plan)
    if not plan["initialized"] or plan["leave_sealed"] or not has_changed(inputs, "_hf_bootstrap"):
        return unsealed
    before = plan["before"]
    if inputs.check_mode:  # raft_unseal was skipped.
        return [host for host in hosts if host in before["sealed"]]
    for host in hosts:
        if plan["members"][host]["url"] == plan["first_url"] and host not in before["unsealed"]:
            unsealed.append(host)
    return [host for host in hosts if host in unsealed]


def _of_membership(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    """Yield the unsealing, the joins and the changes of roles."""
    hosts = in_run(plan, plan["forming_cluster"])
    if hosts and (unsealed := _unsealed_by_build(inputs, plan, hosts)):
        yield Change(f"unsealed {', '.join(unsealed)}")

    joined = changed_hosts(inputs, hosts, "_hf_joined")
    if not plan["leave_sealed"]:  # With retry_join, a server has joined before that task.
        joined = [host for host in hosts if host in joined or host in plan["new_members"]]
    changes_roles = bool(changed_hosts(inputs, hosts, "_hf_votes")) and not joined
    if inputs.check_mode:  # The join predicts changes of roles too, but nothing for a server that does not run yet.
        changes_roles = not set(joined) <= set(plan["new_members"])
        joined = in_run(plan, plan["new_members"])
    if joined:
        yield Change(f"joined {', '.join(joined)}")
    if plan["switchover"]:
        yield Change(f"moved the votes to the zone {inputs.active_zone}", updated=plan["forming_cluster"])
    elif changes_roles:
        yield Change(_describe_roles(inputs))


def _describe_roles(inputs: RunInputs) -> str:
    """Describe what raft_peer did. After the key holders have unsealed a new member, it only waits for autopilot."""
    steps = [line.partition(" ") for line in result_of(inputs, "_hf_votes").get("steps", ())]
    if steps and all(action == "wait" for action, _space, _node_id in steps):
        return f"waited until {', '.join(node_id for _action, _space, node_id in steps)} had a vote"
    return "changed the members' roles"


def of_firewalls(inputs: RunInputs, plan: NetworkPlan) -> t.Iterator[Change]:
    has_opened_ports = changed_hosts(inputs, plan["connecting"], "_hf_firewall")
    if has_opened_ports or changed_hosts(inputs, plan["pruning"], "_hf_pruned"):
        yield Change("changed firewall rules")


def of_restarts(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    planned = in_run(plan, plan.get("restarting", ()))
    # A user's task may end a host's turn, or the play.
    if restarted := [host for host in planned if inputs.hostvars[host].get("_hf_was_restarted")]:
        reboots = "holdfast_reboot" in inputs.playbook.variables and inputs.reboots
        yield Change(f"{'rebooted' if reboots else 'restarted'} {', '.join(restarted)}", started=restarted)


def of_rolling_restart(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    yield from of_restarts(inputs, plan)
    yield from of_kept_programs(inputs, plan)
    yield from of_second_restarts(inputs, plan)
    yield from _of_seal(inputs, plan)
    yield from of_client_files(inputs, plan)


def of_shrink(inputs: RunInputs, plan: ShrinkPlan) -> t.Iterator[Change]:
    if plan["leaving"]:
        yield Change(f"removed {', '.join(plan['leaving'])} from the cluster")
    result_name = "_hf_disabled" if inputs.service else "_holdfast_node_seen"
    finished = [host for host in plan["wiped"] if not inputs.registered(host).result(result_name).get("failed")]
    if stopped := changed_hosts(inputs, finished, result_name):
        yield Change(f"{'stopped' if inputs.service else 'wiped'} {', '.join(stopped)}")
    if sealed := plan.get("sealed_leavers"):
        yield Change(f"sealed {', '.join(sealed)}")
    if unscheduled := changed_hosts(inputs, plan["wiped"], "_hf_unscheduled"):
        yield Change(f"removed the snapshot job of {', '.join(unscheduled)}")
    has_closed_ports = changed_hosts(inputs, plan["wiped"], "_hf_closed")
    if has_closed_ports or changed_hosts(inputs, plan["pruning"], "_hf_pruned"):
        yield Change("changed firewall rules")
    next_steps = [NextStep(**fields) for fields in plan.get("removal_steps", ())]
    yield Change(warning=plan.get("still_listed", ""), next_steps=next_steps)
