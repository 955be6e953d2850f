# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that each playbook has made, according to its last plan and the results of its tasks. No I/O."""

from __future__ import annotations

import typing as t

from ...module_utils._base.errors import RaftError
from .plan import Plan
from .playbook import Change
from .result import PlanResult


def of_run(plan: Plan, planned: PlanResult) -> list[Change]:
    """Return the changes of the running playbook."""
    if plan.playbook.changes is None or "before" not in planned:
        return []
    return list(plan.playbook.changes(plan, planned))


def timeout_error(cluster: str, causes: t.Sequence[str], changes: t.Sequence[Change]) -> RaftError:
    """Return the error of a run after whose changes the cluster does not serve."""
    done = "This run changed nothing"
    if changes:
        done = f"This run {'; '.join(change.description for change in changes)}. That was not undone"
    return RaftError(
        f"timed out waiting for {cluster} to serve requests: {'; '.join(causes)}. {done}. Run the playbook status for "
        "the remedy"
    )


def of_build(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    """Yield the changes of the plays of build.yml."""
    if plan.variables.flag("_hf_rebuilt"):
        yield Change("restored the snapshot on new servers", started=plan.wanted)
    if not planned["initialized"]:
        yield Change("initialized the cluster")
    if installed := _in_run(planned, planned["installing"]):
        yield Change(f"updated the files of {', '.join(installed)}", updated=installed)

    started = []
    for host in _in_run(planned, [*installed, *planned["unsettled"]]):
        was_unsealed = host in planned["before"]["unsealed"]
        is_due = planned["members"][host]["url"] in planned["asked"] and host not in planned["waiting"]
        if is_due and not was_unsealed:
            started.append(host)
    if started:
        yield Change(f"started, unsealed or joined {', '.join(started)}", started=started)

    yield from of_restarts(plan, planned)
    if planned["switchover"]:
        yield Change(f"moved the votes to the zone {plan.active_zone}", updated=planned["unsettled"])
    elif _has_changed(plan, "_hf_votes"):
        yield Change("changed the members' roles")
    if _has_changed(plan, "_hf_audited"):
        yield Change("changed the audit devices")
    if planned["connecting"] and _has_changed(plan, "_hf_firewall", "_hf_pruned"):
        yield Change("changed firewall rules")
    yield from of_configure(plan, planned)
    yield from of_schedule(plan, planned)


def of_upgrade(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    yield from of_build(plan, planned)
    if _has_changed(plan, "_hf_finished"):
        yield Change("enabled the new data format", updated=plan.wanted)


def of_rotation(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    yield from of_build(plan, planned)
    if _has_changed(plan, "_hf_rotated"):
        yield Change("replaced the CA of the cluster port", updated=plan.wanted)


def of_restarts(_plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    if restarted := _in_run(planned, planned.get("restarting", ())):
        yield Change(f"restarted {', '.join(restarted)}", started=restarted)


def of_unseal(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    if sealed := [host for host in _in_run(planned, plan.wanted) if host not in planned["before"]["unsealed"]]:
        verb = "gave a key to" if plan.variables.flag("holdfast_partial") else "unsealed"
        yield Change(f"{verb} {', '.join(sealed)}", started=sealed)


def of_restore(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    """Yield the restore, which reaches every running server, even with --limit."""
    before = planned["before"]
    unsealed = [] if before["leaders"] else before["sealed"]  # It finishes an interrupted restore.
    yield Change("replaced the data with the snapshot's", started=unsealed, updated=plan.wanted)


def of_migration(plan: Plan, _planned: PlanResult) -> t.Iterator[Change]:
    if plan.variables.flag("holdfast_back"):
        old_hosts = plan.groups[plan.old_group]
        yield Change(f"gave up the move to {plan.name}, and started {', '.join(old_hosts)}", started=old_hosts)
    else:
        yield Change(f"stopped the servers of the group {plan.old_group}, and moved their data", updated=plan.wanted)


def of_recovery(_plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    if started := planned["starting"]:
        survivor = planned["survivor"]["node_id"]
        yield Change(f"recovered {', '.join(started)} with the data of {survivor}", started=started)


def of_shrink(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    if planned["leaving"]:
        yield Change(f"removed {', '.join(planned['leaving'])} from the cluster")
    result_name = "_hf_disabled" if plan.service else "_holdfast_node_seen"
    if stopped := [host for host in planned["wiped"] if plan.registered(host).has_changed(result_name)]:
        yield Change(f"{'stopped' if plan.service else 'wiped'} {', '.join(stopped)}")
    if planned["pruning"] and _has_changed(plan, "_hf_pruned"):
        yield Change("changed firewall rules")


def of_rekey(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    if planned["rotating"]:
        yield Change("replaced the seal key")
    yield from of_restarts(plan, planned)
    yield Change(f"replaced the keys in {plan.paths.keys.place}", updated=plan.wanted)


def of_renewal(plan: Plan, planned: PlanResult) -> t.Iterator[Change]:
    if renewed := [host for host in planned["installing"] if plan.registered(host).has_changed("_holdfast_node_seen")]:
        yield Change(f"renewed the certificates of {', '.join(renewed)}", updated=renewed)


def of_configure(plan: Plan, _planned: PlanResult) -> t.Iterator[Change]:
    if _has_changed(plan, "_hf_configured"):
        yield Change("applied holdfast_config")


def of_policies(plan: Plan, _planned: PlanResult) -> t.Iterator[Change]:
    if _has_changed(plan, "_hf_policies"):
        yield Change("wrote the policies")


def of_secret_recovery(plan: Plan, _planned: PlanResult) -> t.Iterator[Change]:
    if _has_changed(plan, "_hf_items"):
        yield Change("recovered holdfast_items")


def of_schedule(plan: Plan, _planned: PlanResult) -> t.Iterator[Change]:
    if _has_changed(plan, "_hf_job"):
        yield Change("updated the snapshot job")


def _in_run(planned: PlanResult, hosts: t.Collection[str]) -> list[str]:
    """Return those of the hosts that --limit has left in."""
    return [host for host in planned["closing"] if host in hosts]


def _has_changed(plan: Plan, *result_names: str) -> bool:
    return any(plan.registered(host).has_changed(*result_names) for host in plan.play_hosts)
