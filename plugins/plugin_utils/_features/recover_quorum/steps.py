# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for recovering a cluster that has lost its quorum. _features/recover_quorum/recovery.py has the rules."""

from __future__ import annotations

import contextlib
import os
import time
import typing as t

from ....module_utils._base import overrides, symptoms
from ....module_utils._base.address import endpoint, url
from ....module_utils._base.errors import NothingChanged, RaftError, Refused
from ....module_utils._base.symptoms import UNREACHED
from ....module_utils._cluster.backup import history
from ....module_utils._cluster.models import Node, hostport
from ....module_utils._cluster.seal import blocks
from ....module_utils._features.recover_quorum.log import Peer, Position
from ..._ansible.result_channel import warning_line
from ..._plan import jobs, logins
from ..._plan.inventory.hosts import Member
from ..._plan.modules import NO_TOKEN, RunModule, raft_info
from ..._plan.plan import MemberEntry, ModuleResult, Plan, kept
from ..._plan.run_inputs import RunInputs
from ..servers import build, firewall, ports, version_change
from ..servers.options import preflight_host
from ..snapshot import histories
from ..status import closing, leaders
from . import failover, fence, joining, recovery
from .plan import RecoveryPlan

CLUSTER_PORT = 8201
STATUS_TIMEOUT_S = 5
REPORTED = (
    "cluster_id",
    "removed",
    "damage",
    "unsupported",
    "initializes_itself",
    "size",
    "free",
    "recovery",
    "peers_pending",
)


def all_hosts(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> RecoveryPlan:
    """List the hosts of the group and those in holdfast_remove. Each is inspected as one that keeps its files."""
    return {"all_hosts": _host_names(inputs), "keeping_files": _host_names(inputs)}


def recover(inputs: RunInputs, run_module: RunModule, plan: RecoveryPlan) -> RecoveryPlan:
    """Plan the recovery, or raise RaftError.

    A second call, after the servers were stopped, chooses again from their final logs.
    """
    if "stage" not in plan:
        try:
            return _first_plan(inputs, run_module)
        except NothingChanged:
            raise
        except Refused as exc:
            raise RaftError(f"{exc}. Nothing was changed") from exc
    if plan["stage"] != "recover" or inputs.check_mode:
        return kept(plan)
    try:
        hosts = _hosts(inputs)
        # The first call has already checked that there is no quorum.
        decision = joining.with_waiting_hosts(inputs, hosts, recovery.decide(hosts, "", despite_quorum=True))
        return {**kept(plan), **_work(inputs, hosts, decision)}
    except Refused as exc:
        raise RaftError(f"{exc}. The servers were stopped, and their data is unchanged") from exc


def plan_joins(inputs: RunInputs, run_module: RunModule, plan: RecoveryPlan) -> RecoveryPlan:
    """Wait for a leader, and compare its membership with the plan.

    Raise RaftError if they differ or the key holders are needed.
    """
    members = {host: plan["members"][host] for host in plan["starting"]}
    urls = plan["urls_to_call"]
    survivor = plan["survivor"]
    statuses = raft_info(run_module, url=urls, probe=False, **NO_TOKEN).nodes
    nodes = dict(zip(members, statuses))
    _check_one_cluster(nodes, plan["host_of"][survivor["node_id"]])
    sealed = [host for host, node in nodes.items() if node.initialized and node.sealed]
    if plan["leave_sealed"] and sealed:
        raise RaftError(
            f"The recovery is waiting for the key holders to unseal {', '.join(sealed)}. Each of them runs the "
            f"playbook holdfast.raft.unseal with --limit {','.join(sealed)}, holdfast_partial=true and their key in "
            "holdfast_shares_file. Then run this playbook again"
        )
    _wait_for_leader(inputs, run_module, urls)
    info = raft_info(run_module, url=urls, probe=False)
    addresses = {member.node_id: member.address for member in info.members}
    ids = {host: _current_id(inputs, member, addresses) for host, member in members.items()}
    survivor_address = addresses.get(survivor["node_id"], "")
    moved = plan["stage"] == "recover" and endpoint(survivor_address) != endpoint(survivor["address"])
    has_unplanned_members = plan["stage"] != "rejoin" and set(addresses) - set(ids.values())
    if moved or not survivor_address or has_unplanned_members:
        listed = ", ".join(f"{node_id} at {address}" for node_id, address in addresses.items()) or info.membership_error
        raise RaftError(
            f"The membership is not the planned one, which is {survivor['node_id']} at {survivor['address']} and only "
            f"servers of the inventory. The leader reports: {listed}. Make sure that all old members are stopped, and "
            "see docs/operate/quorum-loss.md",
            UNREACHED,
        )
    # A server that the key holders must unseal gets its role in the next run.
    ready = [host for host in members if ids[host] in addresses or not plan["leave_sealed"]]
    if plan["stage"] == "rejoin":  # The members keep their roles.
        ready = [host for host in ready if host in plan["emptied"] or ids[host] not in addresses]
        voting = [host for host in ready if not members[host]["non_voter"]]
    else:
        voting = failover.voters(inputs, ready, plan["host_of"][survivor["node_id"]])
    return {
        **kept(plan),
        **inputs.named(ids),
        "first_url": info.leader,
        "voters": [ids[host] for host in voting],
        "non_voters": [ids[host] for host in ready if host not in voting],
    }


def _wait_for_leader(inputs: RunInputs, run_module: RunModule, urls: list[str]) -> None:
    """Wait until a leader accepts the run's token. If it does not, raise RaftError with the command that continues."""
    try:
        run_module("raft_peer", url=urls, node_ids=[], wait_timeout=inputs.wait_timeout)
    except RaftError as exc:
        if symptoms.NO_VALID_TOKEN not in exc.symptoms:
            raise
        state = "again, but the recovery is not finished"
        info = raft_info(run_module, url=urls, probe=False, tolerate=True)
        error = logins.error(inputs, state, fence.real_run(inputs).command, info.observed.login_error)
        raise RaftError(error, symptoms.EXPLAINED) from None


def check_result(inputs: RunInputs, run_module: RunModule, plan: RecoveryPlan) -> ModuleResult:
    """Run the closing check. A dry run ends with the command of the real run."""
    if not inputs.check_mode or plan["stage"] == "finished":
        return closing.check_result(inputs, run_module, plan)
    if plan["fence_choices"]:
        return closing.check_result(inputs, run_module, plan, notes=plan["fence_choices"])
    return closing.check_result(inputs, run_module, plan, next_steps=[fence.real_run(inputs)])


def check_members(inputs: RunInputs, run_module: RunModule, plan: RecoveryPlan) -> ModuleResult:
    """Raise RaftError unless each server is a member, and the hosts reach each member at its cluster address."""
    verified = plan_joins(inputs, run_module, plan)
    info = raft_info(run_module, url=plan["urls_to_call"], probe=False)
    address_of = {member.node_id: member.address for member in info.members}
    if outside := [verified["host_of"][node_id] for node_id in verified["voters"] if node_id not in address_of]:
        raise RaftError(
            f"{', '.join(outside)} has not joined the recovered cluster. Run the playbook status for the cause"
        )
    reports = [_report(inputs, host) for host in plan["starting"]]
    # A server that has just joined may not have the newest membership in its log yet, so a host may not have tried
    # every address.
    tried = set()
    responding = set()
    for report in reports:
        responding.update(report["answering"])
        for peer in report["members"]:
            if address_of.get(peer["node_id"]) == peer["address"]:
                tried.add(peer["node_id"])
    if silent := sorted(tried.intersection(verified["voters"]) - responding):
        addresses = ", ".join(f"{node_id} at {address_of[node_id]}" for node_id in silent)
        raise RaftError(
            f"The cluster has a leader, but no host can connect to the member {addresses}, so no server could join or "
            "follow it. Open that port, and run this playbook again. If the address is wrong, stop the servers, "
            "correct cluster_addr and holdfast_node_cluster_addr, and run it with holdfast_recover_despite_quorum=true"
        )
    return {}


def record_lost_hosts(inputs: RunInputs, _run_module: RunModule, plan: RecoveryPlan) -> ModuleResult:
    """Record on the controller which hosts still have the old data, for the runs that do not inspect the survivor."""
    if inputs.check_mode or plan["stage"] == "finished":
        return {}
    names = {host.node_id: host.name for host in _hosts(inputs)}
    lost = [names.get(node_id, node_id) for node_id in plan["survivor"]["absent"]]
    try:
        jobs.record_lost_hosts(inputs, lost, emptied=[*plan["stopping"], *plan["starting"]])
    except OSError as exc:
        warning = f"{inputs.paths.mark} cannot be written ({exc.strerror}), so unseal does not know the lost hosts"
        return {"warnings": [warning]}
    return {}


def start_history(inputs: RunInputs, run_module: RunModule, plan: RecoveryPlan) -> ModuleResult:
    """Record that the recovered cluster's snapshots belong to a new history."""
    # The controller tells the two sides apart by their addresses. The end of the run reports a failure to write them.
    with contextlib.suppress(OSError):
        jobs.record_members(inputs, run_module)
    return histories.start(inputs, run_module, plan["history"], is_copy=False)


def _history(decision: recovery.Decision) -> str:
    """Return the ID of the history that the recovery starts, or an empty string if an earlier run has finished it."""
    if decision.stage not in ("recover", "continue"):
        return ""
    record = decision.survivor.recovery
    if decision.stage == "continue" and record and record.get("history"):
        return record["history"]
    return history.new_id(time.time())


def _check_one_cluster(nodes: t.Mapping[str, Node], survivor: str) -> None:
    """Raise RaftError if a server that started empty is in another cluster than the host `survivor`."""
    cluster_id = nodes[survivor].cluster_id
    if foreign_hosts := [
        host for host, node in nodes.items() if cluster_id and node.cluster_id not in ("", cluster_id)
    ]:
        raise RaftError(
            f"The server on {', '.join(foreign_hosts)} belongs to another cluster than {survivor}. It has initialized "
            "itself, or has joined the wrong one. Stop it, correct its configuration, move its data away, and run this "
            "playbook again"
        )


def _current_id(inputs: RunInputs, member: MemberEntry, addresses: t.Mapping[str, str]) -> str:
    """Return a running server's node ID.

    One that was wiped may have generated a new ID, and joined under it by itself.
    """
    report = _report(inputs, member["host"])
    address = endpoint(report["cluster_addr"] or member["cluster_addr"], CLUSTER_PORT)
    if report["node_id"]:
        return str(report["node_id"])
    for node_id, member_address in addresses.items():
        if endpoint(member_address) == address:
            return node_id
    return member["node_id"]


def _host_names(inputs: RunInputs) -> list[str]:
    return list(dict.fromkeys([*inputs.groups[inputs.group], *inputs.removed]))


def _first_plan(inputs: RunInputs, run_module: RunModule) -> RecoveryPlan:
    hosts = _hosts(inputs)
    leading = _find_leaders(inputs, run_module, hosts)
    decision = recovery.decide_among(hosts, leading, inputs.variables.flag("holdfast_recover_despite_quorum"))
    decision = joining.with_waiting_hosts(inputs, hosts, decision)
    work: RecoveryPlan = {
        "all_hosts": _host_names(inputs),
        **_work(inputs, hosts, decision),
        **_network(inputs, hosts, decision),
    }
    if decision.stage == "finished":
        return work
    _check_survivor(inputs, decision)
    failover.check_return(inputs, hosts, decision, leading)
    addresses = _addresses(inputs, hosts, decision)
    work["fencing"], work["fence_choices"] = fence.hosts_to_fence(inputs, hosts, decision, addresses, work["pruning"])
    auto_unseals = _report(inputs, decision.survivor.name)["auto_unseal"]
    starting = [host for host in hosts if decision.starts(host)]
    preflight_hosts = []
    for host in sorted(starting, key=lambda host: host.name in _former_members(decision)):  # The old side may lead too.
        entry = preflight_host(inputs.members[host.name], inputs.hostvars[host.name], present=True)
        entry["state"] = bool(host.members)
        entry["restart"] = False
        preflight_hosts.append(entry)
    keyless = auto_unseals or inputs.leave_sealed
    return {
        **work,
        # Only a damaged program is replaced. The copy of the data serves for a rollback.
        **version_change.plan_report(inputs, version_change.detect(inputs, [decision.survivor.name])),
        **build.check_recovery(inputs, run_module, preflight_hosts, keyless, decision.survivor.name),
        # The survivor has passed that check, and the others lose their data anyway.
        "accepted_losses": [overrides.OLDER_VERSION.name],
        "leave_sealed": inputs.leave_sealed and not auto_unseals,
        "join_keys": build.join_keys(inputs, keyless),
    }


def _network(inputs: RunInputs, hosts: t.Sequence[recovery.Host], decision: recovery.Decision) -> RecoveryPlan:
    """Return the plan entries for the firewall rules and the port check."""
    staying = {host.name: host.node_id for host in hosts if not host.lost and decision.stage != "finished"}
    opening = firewall.managed(inputs, list(staying), new=False)
    checks = ports.checks(inputs, list(staying), [host for host in staying if host != decision.survivor.name])
    keep = list(staying.values())
    if decision.stage == "rejoin":
        keep += decision.survivor.membership
    if decision.survivor.cluster_id:  # The lost members of holdfast stop serving only once they can connect.
        keep += decision.absent
    return {
        "fencing": [],
        "firewall": firewall.rules(inputs, opening, dict.fromkeys(keep)),
        "port_checks": checks,
        "connecting": list({**dict.fromkeys(opening), **checks}),
        "pruning": opening,
    }


def _report(inputs: RunInputs, host: str) -> ModuleResult:
    """Return the newest result of raft_data for a host, or an empty one if the host cannot be reached."""
    registered = inputs.registered(host)
    for result in (registered.data_after_start, registered.data_after_stop, registered.data):
        if "members" in result:
            return dict(result)
    if registered.data.get("unreachable"):
        return {}
    reason = str(registered.data.get("msg") or "the task did not run")
    raise Refused(f"The data of {host} cannot be inspected: {reason.rstrip('.')}")


def _hosts(inputs: RunInputs) -> list[recovery.Host]:
    """Combine the inventory with the results of raft_data."""
    reports = {host: _report(inputs, host) for host in _host_names(inputs)}
    peers = [Peer(**member) for report in reports.values() for member in report.get("members", ())]
    hosts = []
    for host, member in inputs.servers(reports).items():
        report = reports[host]
        lost = host in inputs.removed
        if not report:
            hosts.append(recovery.Host(host, _node_id(inputs, member, {}, peers), lost, reached=False))
            continue
        if not inputs.service and report["cluster_name"] not in ("", inputs.name):
            raise Refused(
                f"The server on {host} belongs to the cluster {report['cluster_name']}, not to {inputs.name}. Correct "
                "the inventory"
            )
        hosts.append(
            recovery.Host(
                name=host,
                node_id=_node_id(inputs, member, report, peers),
                lost=lost,
                non_voter=member.non_voter,
                installed=report["installed"] or not inputs.service,  # The playbook installs a managed server.
                position=Position(report["last_term"], report["last_index"]),
                members=tuple(Peer(**peer) for peer in report["members"]),
                old_position=Position(*report["old_position"]),
                copied=bool(report["copy"]),
                listening=tuple(report.get("listening", ())),
                **{name: report[name] for name in REPORTED},
            )
        )
    return hosts


def _node_id(inputs: RunInputs, member: Member, report: ModuleResult, peers: t.Sequence[Peer]) -> str:
    """Return a host's node ID.

    An unmanaged server may get it from its environment, and is then recognised by its cluster address.
    """
    if not inputs.service:
        if report.get("members") and report["node_id"] not in ("", member.node_id):
            raise Refused(
                f"{member.host} has the data of {report['node_id']}, and the inventory calls it {member.node_id}. Set "
                f"holdfast_node_id={report['node_id']} for it"
            )
        return member.node_id
    address = endpoint(report.get("cluster_addr") or member.cluster_addr, CLUSTER_PORT)
    configured_id = report.get("node_id") or inputs.hostvars[member.host].get("holdfast_node_id")
    if configured_id:
        return str(configured_id)
    for peer in peers:
        if endpoint(peer.address) == address:
            return peer.node_id
    return member.node_id


def _find_leaders(inputs: RunInputs, run_module: RunModule, hosts: t.Sequence[recovery.Host]) -> list[str]:
    """Return the hosts that lead, or the address of a leader that is not in the inventory.

    Only a server's own claim counts, because OpenBao and Vault keep naming the old leader after quorum loss.
    """
    urls = {member.url: host for host, member in inputs.servers(host.name for host in hosts).items()}
    nodes = leaders.statuses(run_module, urls, STATUS_TIMEOUT_S)
    for host, node in zip(hosts, nodes):
        if node.reachable and node.storage_type not in ("", "raft"):
            raise Refused(
                f"{host.name} keeps its data in {node.storage_type} storage, and this playbook recovers only Raft "
                "storage"
            )
        has_no_data = host.reached and not host.members and not host.damage
        if node.reachable and not node.sealed and has_no_data:
            place = _report(inputs, host.name)["data_dir"] or f"the service {inputs.service_of(host.name)}"
            raise Refused(
                f"An unsealed server responds at {node.url}, but {host.name} has no data in {place}. Correct the "
                "inventory if its data is elsewhere. If the data was deleted, stop that server"
            )
    unknown_leaders = sorted({url(node.leader_address) for node in nodes if node.leader_address} - set(urls))
    if unknown_leaders and not any(node.is_leader for node in nodes):
        nodes = leaders.statuses(run_module, unknown_leaders, STATUS_TIMEOUT_S)
    return [urls.get(node.url, node.url) for node in nodes if node.is_leader]


def _check_survivor(inputs: RunInputs, decision: recovery.Decision) -> None:
    """Refuse a survivor that could not be recovered, or could not start with what it needs from the inventory."""
    host = decision.survivor
    registered = inputs.registered(host.name)
    inspection = registered.inspection
    if decision.stage == "recover" and not registered.data["recoverable"]:
        raise Refused(
            f"This version of holdfast has no command to recover from quorum loss. Install a newer one on {host.name}"
        )
    if inspection.get("version_loss") and not inputs.use_override(overrides.OLDER_VERSION):
        raise Refused(inspection["version_loss"])
    if inspection.get("keeps_files"):
        return
    seal = inspection.get("seal") or {}
    if seal.get("wanted") is not None:
        old_seal = blocks.enabled(seal["configured"])
        new_seal = blocks.enabled(seal["wanted"])
        if old_seal != new_seal:
            raise Refused(
                f"{host.name} has the seal {old_seal}, and holdfast_seal asks for {new_seal}. Recover the cluster "
                "before you change its seal"
            )
    if inputs.seal_key and not os.path.isfile(inputs.seal_key):
        raise Refused(
            f"The servers need the seal key {inputs.seal_key}, which is not on this controller. Copy it from the "
            "controller that built the cluster, or copy current_key from a server's configuration into it"
        )


def _address(inputs: RunInputs, survivor: recovery.Host) -> str:
    """Return a surviving server's cluster address as HOST:PORT.

    For an unmanaged server, the inventory's default is only a guess.
    """
    stored = next((peer.address for peer in survivor.members if peer.node_id == survivor.node_id), "")
    configured = _report(inputs, survivor.name)["cluster_addr"]
    address = inputs.members[survivor.name].cluster_addr
    if inputs.service and not inputs.hostvars[survivor.name].get("holdfast_node_cluster_addr"):
        address = configured or stored or address
    return hostport(url(address, CLUSTER_PORT))


def _addresses(inputs: RunInputs, hosts: t.Sequence[recovery.Host], decision: recovery.Decision) -> dict[str, str]:
    """Return the cluster address of each host whose server the run starts."""
    return {host.name: _address(inputs, host) for host in hosts if decision.starts(host)}


def _former_members(decision: recovery.Decision) -> list[str]:
    """Return the old members that have come back since an earlier run recovered the cluster."""
    return [] if decision.stage == "recover" else [host.name for host in decision.emptied]


def _work(inputs: RunInputs, hosts: t.Sequence[recovery.Host], decision: recovery.Decision) -> RecoveryPlan:
    """Return the hosts of each task, and the messages. In check mode, no task has hosts."""
    survivor = decision.survivor
    warnings = _warnings(inputs, hosts, decision)
    token_notes = logins.notes(inputs) if decision.stage == "recover" else []
    emptied = []
    recovering = []
    starting = []
    if decision.stage == "finished":
        summary = [
            f"The cluster {inputs.name} has a leader, and its recovery from {survivor.name} is finished. Nothing was "
            "changed"
        ]
    elif inputs.check_mode:
        summary = [*recovery.table(hosts, decision), *warnings, *token_notes]
    else:
        summary = [*recovery.table(hosts, decision), *token_notes]
        emptied = [host.name for host in decision.emptied]
        starting = [host.name for host in hosts if decision.starts(host)]
        if decision.stage == "recover":
            recovering = [survivor.name]
    address = _address(inputs, survivor)
    entries: RecoveryPlan = {
        "stage": decision.stage,
        "history": _history(decision),
        "survivor": {"node_id": survivor.node_id, "address": address, "absent": list(decision.absent)},
        "survivors": summary,
        "stopping": [*recovering, *emptied],
        "former_members": [] if inputs.check_mode else _former_members(decision),
        "recovering": recovering,
        "emptied": emptied,
        "starting": starting,
        "keeping_files": joining.keeping_files(inputs, hosts, decision),
        "joining": [host for host in starting if host != survivor.name],
        "urls_to_call": [inputs.members[host].url for host in starting],
        "recovery_warnings": warnings,
    }
    return {**inputs.named({host.name: host.node_id for host in hosts}), **entries}


def _warnings(inputs: RunInputs, hosts: t.Sequence[recovery.Host], decision: recovery.Decision) -> list[str]:
    """Name the hosts that have the old data, and those that the operator must still take care of."""
    names = {host.node_id: host.name for host in hosts}
    absent = [names.get(node_id, f"the host of {node_id}") for node_id in decision.absent]
    absent += [host.name for host in hosts if not host.reached and host.name not in absent]
    warnings = failover.role_warnings(inputs, hosts, decision)
    warnings += fence.reminders(inputs, hosts, decision, _addresses(inputs, hosts, decision))
    if absent and inputs.active_zone:
        warnings.append(
            f"Keep clients away from {', '.join(absent)}, which may still serve the old data. When they are back, run "
            "this playbook again without holdfast_remove. Until then, give other playbooks the same holdfast_remove."
        )
    elif absent:
        # The log does not say which version a member ran, because 0.2 and 0.3 have the same data format.
        exception = " Only a server of holdfast 0.3 or later leaves by itself, once it reaches the recovered cluster."
        warnings.append(
            f"Keep the servers on {', '.join(absent)} stopped. Old members can elect their own leader, and writes "
            f"would then be lost.{exception if decision.survivor.cluster_id else ''} When the hosts are back, run "
            "this playbook again without holdfast_remove, or wipe their data directories."
        )
    listed = [host for host in inputs.removed if host in inputs.groups[inputs.group]]
    if listed and not inputs.active_zone:
        join_method = "raft_join" if inputs.service else "the playbook build"
        warnings.append(
            f"Take {', '.join(listed)} out of the inventory group {inputs.group} if the loss is permanent, or let a "
            f"wiped or new host join with {join_method}."
        )
    if without_service := [host.name for host in hosts if host.reached and not host.lost and not host.installed]:
        warnings.append(
            f"No service {inputs.service_of(without_service[0])} is installed on {', '.join(without_service)}. Install "
            "it, and join with raft_join."
        )
    warnings += joining.warnings(inputs, hosts, decision)
    return [warning_line(warning) for warning in warnings]
