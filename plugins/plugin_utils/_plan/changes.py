# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that each playbook has made, according to its last plan and the results of its tasks. No I/O."""

from __future__ import annotations

import os
import typing as t

from ...module_utils._base.errors import RaftError
from .inventory.values import Variables
from .plan import Plan
from .playbook import Change
from .run_inputs import RunInputs


def of_run(inputs: RunInputs, plan: Plan) -> list[Change]:
    """Return the changes of the running playbook."""
    if inputs.playbook.changes is None or "before" not in plan:
        return []
    return list(inputs.playbook.changes(inputs, plan))


def describe(inputs: RunInputs, changes: t.Iterable[Change]) -> list[str]:
    """Return a line for each change, or one that says that there is none."""
    descriptions = _descriptions(changes)
    if inputs.check_mode:
        return [f"would have {description}" for description in descriptions] or ["nothing would change"]
    return descriptions or ["nothing changed"]


def _descriptions(changes: t.Iterable[Change]) -> list[str]:
    return [change.description for change in changes if change.description]


def summary_of(inputs: RunInputs, plan: Plan) -> Variables:
    """Return the result of the step show, unless it is from a playbook that was imported earlier."""
    summary = inputs.registered(inputs.play_hosts[0]).summary
    return summary if summary.get("made", 0) >= plan["made"] else {}


def timeout_error(cluster: str, causes: t.Sequence[str], changes: t.Sequence[Change]) -> RaftError:
    """Return the error of a run after whose changes the cluster does not serve."""
    done = "This run changed nothing"
    if descriptions := _descriptions(changes):
        done = f"This run {'; '.join(descriptions)}. That was not undone"
    return RaftError(
        f"timed out waiting for {cluster} to serve requests: {'; '.join(causes)}. {done}. Run the playbook status for "
        "the remedy"
    )


def of_build(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    """Yield the changes of the plays of build.yml."""
    if inputs.variables.flag("_hf_rebuilt"):
        yield Change("restored the snapshot on new servers", started=inputs.wanted)
    yield from _of_certificates(inputs, plan)
    yield from _of_installations(inputs, plan)
    if not plan["initialized"]:
        yield Change("initialized the cluster")
    yield from _of_membership(inputs, plan)
    yield from of_restarts(inputs, plan)
    old_seal = plan["before"].get("seal_type")
    new_seal = summary_of(inputs, plan).get("seal_type")
    if old_seal and new_seal and old_seal != new_seal:
        yield Change(f"migrated the seal from {old_seal} to {new_seal}")
    if _has_changed(inputs, "_hf_audited"):
        yield Change("changed the audit devices")
    yield from _of_firewalls(inputs, plan)
    yield from of_configure(inputs, plan)
    yield from of_schedule(inputs, plan)

    # A server must serve at the end even if it has unsealed itself, or no task has reported a change for it.
    due_hosts = []
    for host in _in_run(plan, [*plan["installing"], *plan["unsettled"]]):
        was_unsealed = host in plan["before"]["unsealed"]
        is_due = plan["members"][host]["url"] in plan["asked"] and host not in plan["waiting"]
        if is_due and not was_unsealed:
            due_hosts.append(host)
    yield Change("", started=due_hosts, updated=_in_run(plan, plan["installing"]))


def _of_certificates(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if not plan.get("certificates_due"):
        return
    issued = _result(inputs, "_hf_issued").get("issued", {})
    if "ca.pem" in issued:
        is_new = not plan.get("initialized", True)
        yield Change(f"{'created' if is_new else 'changed'} the CA in {plan['certificate_dir']}")
    if hosts := [host for host in inputs.wanted if f"{host}.pem" in issued]:
        yield Change(f"issued certificates for {', '.join(hosts)}")


def _of_installations(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    """Yield what the role has done on the hosts. On a host that restarts later, its result is that of the restart."""
    hosts_by_action: dict[str, list[str]] = {"installed": [], "updated the files of": [], "started": []}
    for host in _in_run(plan, plan["installing"]):
        inspection = inputs.registered(host).inspection
        steps = inspection.get("done", [])
        if not steps or host in plan.get("restarting", ()):
            continue
        if not inspection.get("storage"):
            hosts_by_action["installed"].append(host)
            continue
        if set(steps) - {"start", "restart"}:
            hosts_by_action["updated the files of"].append(host)
        if {"start", "restart"} & set(steps):
            hosts_by_action["started"].append(host)
    for action, hosts in hosts_by_action.items():
        if hosts:
            yield Change(f"{action} {', '.join(hosts)}")


def _unsealed_by_build(inputs: RunInputs, plan: Plan, hosts: t.Sequence[str]) -> list[str]:
    """Return the hosts that raft_unseal has unsealed, and the one that raft_bootstrap has unsealed before it."""
    unsealed = _unsealed_hosts(inputs, plan)
    if not plan["initialized"] or plan["leave_sealed"] or not _has_changed(inputs, "_hf_bootstrap"):
        return unsealed
    before = plan["before"]
    if inputs.check_mode:  # raft_unseal was skipped.
        return [host for host in hosts if host in before["sealed"]]
    for host in hosts:
        if plan["members"][host]["url"] == plan["first"] and host not in before["unsealed"]:
            unsealed.append(host)
    return [host for host in hosts if host in unsealed]


def _of_membership(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    """Yield the unsealing, the joins and the changes of roles."""
    hosts = _in_run(plan, plan["unsettled"])
    if hosts and (unsealed := _unsealed_by_build(inputs, plan, hosts)):
        yield Change(f"unsealed {', '.join(unsealed)}")

    joined = _changed_hosts(inputs, hosts, "_hf_joined")
    if not plan["leave_sealed"]:  # With retry_join, a server has joined before that task.
        joined = [host for host in hosts if host in joined or host in plan["new_members"]]
    changes_roles = bool(_changed_hosts(inputs, hosts, "_hf_votes")) and not joined
    if inputs.check_mode:  # The join predicts changes of roles too, but nothing for a server that does not run yet.
        changes_roles = not set(joined) <= set(plan["new_members"])
        joined = _in_run(plan, plan["new_members"])
    if joined:
        yield Change(f"joined {', '.join(joined)}")
    if plan["switchover"]:
        yield Change(f"moved the votes to the zone {inputs.active_zone}", updated=plan["unsettled"])
    elif changes_roles:
        yield Change("changed the members' roles")


def _of_firewalls(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    has_opened_ports = _changed_hosts(inputs, plan["connecting"], "_hf_firewall")
    if has_opened_ports or _changed_hosts(inputs, plan["pruning"], "_hf_pruned"):
        yield Change("changed firewall rules")


def of_upgrade(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    changes = list(of_build(inputs, plan))
    if _has_changed(inputs, "_hf_finished"):
        changes.append(Change("enabled the new data format", updated=inputs.wanted))
    if not _descriptions(changes):
        changes.append(Change("saved a snapshot, and changed no server"))
    yield from changes


def of_rotation(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    yield from of_build(inputs, plan)
    if _has_changed(inputs, "_hf_rotated"):
        yield Change("replaced the CA of the cluster port", updated=inputs.wanted)


def of_adoption(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    """Yield the changes of the build. Its restarts have switched the units."""
    action = "restored the old unit of" if plan["adoption"] == "undo" else "adopted"
    restarts = list(of_restarts(inputs, plan))
    for change in of_build(inputs, plan):
        if change in restarts:
            yield change._replace(description=f"{action} {', '.join(change.started)}")
        else:
            yield change


def of_restarts(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if restarted := _in_run(plan, plan.get("restarting", ())):
        reboots = "holdfast_reboot" in inputs.playbook.variables and inputs.reboots
        yield Change(f"{'rebooted' if reboots else 'restarted'} {', '.join(restarted)}", started=restarted)


def of_unseal(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    sealed = [host for host in _in_run(plan, inputs.wanted) if host not in plan["before"]["unsealed"]]
    unsealed = _unsealed_hosts(inputs, plan)
    if unsealed:
        yield Change(f"unsealed {', '.join(unsealed)}")
    waiting = [host for host in sealed if host in plan["before"]["sealed"] and host not in unsealed]
    if waiting and inputs.variables.flag("holdfast_partial") and _has_changed(inputs, "_hf_unsealed"):
        yield Change(f"submitted a key to {', '.join(waiting)}")
    yield Change("", started=sealed)


def _unsealed_hosts(inputs: RunInputs, plan: Plan) -> list[str]:
    urls = _result(inputs, "_hf_unsealed").get("unsealed", ())
    return [host for host, member in plan["members"].items() if member["url"].rstrip("/") in urls]


def lost_in_restore(inputs: RunInputs) -> list[str]:
    """Return the API addresses of the servers that have failed during this run's restore."""
    return [*_result(inputs, "_hf_restored").get("lost", ()), *_result(inputs, "_hf_standbys").get("lost", ())]


def of_restore(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    """Yield the restore, which reaches every running server, even with --limit."""
    before = plan["before"]
    unsealed = [] if before["leaders"] else before["sealed"]  # It finishes an interrupted restore.
    path = _result(inputs, "_hf_fetched").get("file") or plan.get("restored_file")
    snapshot = os.path.basename(path) if path else "the snapshot"
    # The run has warned of these, as of the servers that were down before it.
    lost_urls = lost_in_restore(inputs)
    updated = [host for host in inputs.wanted if inputs.members[host].url not in lost_urls]
    yield Change(f"replaced the data with that of {snapshot}", started=unsealed, updated=updated)


def of_migration(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if inputs.variables.flag("holdfast_back"):
        old_hosts = inputs.groups[inputs.old_group]
        change = Change(f"abandoned the move to {inputs.name}, and started {', '.join(old_hosts)}", started=old_hosts)
    else:
        description = f"stopped the servers of the group {inputs.old_group}, and moved their data"
        change = Change(description, updated=inputs.wanted)
    yield change._replace(description="") if plan.get("was_finished") else change
    if plan.get("moved"):
        yield from of_schedule(inputs, plan)


def of_recovery(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if started := plan["starting"]:
        survivor = plan["survivor"]["node_id"]
        yield Change(f"brought {', '.join(started)} back into service, with the data of {survivor}", started=started)
    yield from _of_firewalls(inputs, plan)
    yield from of_schedule(inputs, plan)


def of_shrink(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if plan["leaving"]:
        yield Change(f"removed {', '.join(plan['leaving'])} from the cluster")
    result_name = "_hf_disabled" if inputs.service else "_holdfast_node_seen"
    finished = [host for host in plan["wiped"] if not inputs.registered(host).result(result_name).get("failed")]
    if stopped := _changed_hosts(inputs, finished, result_name):
        yield Change(f"{'stopped' if inputs.service else 'wiped'} {', '.join(stopped)}")
    if sealed := plan.get("sealed_leavers"):
        yield Change(f"sealed {', '.join(sealed)}")
    if unscheduled := _changed_hosts(inputs, plan["wiped"], "_hf_unscheduled"):
        yield Change(f"removed the snapshot job of {', '.join(unscheduled)}")
    has_closed_ports = _changed_hosts(inputs, plan["wiped"], "_hf_closed")
    if has_closed_ports or _changed_hosts(inputs, plan["pruning"], "_hf_pruned"):
        yield Change("changed firewall rules")


def of_rekey(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if plan["rotating"]:
        yield Change("replaced the seal key")
    yield from of_restarts(inputs, plan)
    yield Change(f"replaced the keys in {inputs.paths.keys.place}", updated=inputs.wanted)


def of_renewal(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if renewed := _changed_hosts(inputs, plan["installing"], "_holdfast_node_seen"):
        yield Change(f"renewed the certificates of {', '.join(renewed)}", updated=renewed)


def of_configure(inputs: RunInputs, _plan: Plan) -> t.Iterator[Change]:
    if _has_changed(inputs, "_hf_configured"):
        yield Change("applied holdfast_config")


def of_policies(inputs: RunInputs, _plan: Plan) -> t.Iterator[Change]:
    if names := _result(inputs, "_hf_policies").get("written"):
        yield Change(f"stored the policies {', '.join(names)}")


def of_secret_recovery(inputs: RunInputs, _plan: Plan) -> t.Iterator[Change]:
    if _has_changed(inputs, "_hf_items"):
        yield Change("recovered holdfast_items")


def of_schedule(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    if _has_changed(inputs, "_hf_job"):
        yield Change(f"{'removed' if plan['schedule'] == 'ended' else 'updated'} the snapshot job")


def _in_run(plan: Plan, hosts: t.Collection[str]) -> list[str]:
    """Return those of the hosts that --limit has left in."""
    return [host for host in plan["closing"] if host in hosts]


def _result(inputs: RunInputs, name: str) -> Variables:
    """Return the result of a task that has run once for all hosts."""
    return inputs.registered(inputs.play_hosts[0]).result(name)


def _changed_hosts(inputs: RunInputs, hosts: t.Iterable[str], result_name: str) -> list[str]:
    """Return those of a play's hosts on which a task has changed something.

    Other hosts may still have the result of a playbook that was imported earlier.
    """
    return [host for host in hosts if inputs.registered(host).has_changed(result_name)]


def _has_changed(inputs: RunInputs, result_name: str) -> bool:
    """Return whether a task of a play for all hosts has changed something."""
    return bool(_changed_hosts(inputs, inputs.play_hosts, result_name))
