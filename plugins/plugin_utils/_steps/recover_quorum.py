# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for recovering a cluster that has lost its quorum. _plan/recovery.py has the rules."""

from __future__ import annotations

import os
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._address import endpoint, url
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import hostport
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST, version_numbers
from ansible_collections.holdfast.raft.plugins.module_utils._recovery.log import Peer, Position
from ansible_collections.holdfast.raft.plugins.module_utils._results import (
    NodeStatus,
)
from ansible_collections.holdfast.raft.plugins.module_utils._seal import blocks
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.hosts import Member, preflight_host
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.registered import Registered
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import recovery
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.modules import RunModule, raft_info
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import (
    MemberEntry,
    ModuleResult,
    PlanResult,
    kept,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import build, firewall, ports, version_change

FIRST_WITH_COMMAND = (0, 3)  # the first holdfast version with `operator raft recover`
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
# The requests that find a leader carry no secret. They accept any certificate, because the addresses may have changed.
ANONYMOUS: dict[str, t.Any] = {
    "ca_cert": "",
    "validate_certs": False,
    "token": "",
    "token_file": "",
    "token_command": [],
}


def all_hosts(plan: Plan, _run_module: RunModule, _earlier: PlanResult) -> PlanResult:
    """List the hosts of the group and those in holdfast_remove."""
    return {"all_hosts": _everybody(plan)}


def recover(plan: Plan, run_module: RunModule, earlier: PlanResult) -> PlanResult:
    """Plan the recovery, or raise RaftError.

    A second call, after the servers were stopped, chooses again from their final logs.
    """
    if "stage" not in earlier:
        try:
            return _first_plan(plan, run_module)
        except Refused as exc:
            raise RaftError(f"{exc}. Nothing was changed") from None
    if earlier["stage"] != "recover" or plan.check_mode:
        return kept(earlier)
    try:
        hosts = _hosts(plan)
        # The first call has already checked that there is no quorum.
        return {**kept(earlier), **_work(plan, hosts, recovery.decide(hosts, "", despite_quorum=True))}
    except Refused as exc:
        raise RaftError(f"{exc}. The servers were stopped, and their data is unchanged") from None


def verify(plan: Plan, run_module: RunModule, earlier: PlanResult) -> PlanResult:
    """Wait for a leader, and compare its membership with the plan.

    Raise RaftError if they differ or the key holders are needed.
    """
    members = {host: earlier["members"][host] for host in earlier["starting"]}
    urls, survivor = earlier["asked"], earlier["survivor"]
    nodes = dict(
        zip(members, raft_info(run_module, url=urls, probe=False, token="", token_file="", token_command=[])["nodes"])
    )
    _check_one_cluster(nodes, earlier["host_of"][survivor["node_id"]])
    if earlier["leave_sealed"] and (
        sealed := [host for host, node in nodes.items() if node["initialized"] and node["sealed"]]
    ):
        raise RaftError(
            f"The recovery is waiting for the key holders to unseal {', '.join(sealed)}. Each of them runs the "
            f"playbook holdfast.raft.unseal with --limit {','.join(sealed)}, holdfast_partial=true and their key in "
            "holdfast_shares_file. Then run this playbook again"
        )
    run_module(
        "raft_peer",
        url=urls,
        node_ids=[survivor["node_id"]],
        wait_timeout=plan.variables.number("holdfast_wait_timeout", 120),
    )
    info = raft_info(run_module, url=urls, probe=False)
    found = {member["node_id"]: member["address"] for member in info["members"]}
    ids = {host: _current_id(plan, member, found) for host, member in members.items()}
    moved = earlier["stage"] == "recover" and endpoint(found.get(survivor["node_id"], "")) != endpoint(
        survivor["address"]
    )
    if moved or not found or set(found) - set(ids.values()):
        listed = ", ".join(f"{node_id} at {address}" for node_id, address in found.items()) or info["membership_error"]
        raise RaftError(
            f"The membership is not the planned one, which is {survivor['node_id']} at {survivor['address']} and only "
            f"servers of the inventory. The leader reports: {listed}. Make sure that all old members are stopped, and "
            "see docs/quorum-loss.md"
        )
    # The survivor stays a voter. A server that the key holders must unseal cannot vote before the next run.
    voting = [
        host
        for host, member in members.items()
        if not member["non_voter"] and (ids[host] in found or not earlier["leave_sealed"])
    ]
    return {**kept(earlier), **plan.named(ids), "first": info["leader"], "voters": [ids[host] for host in voting]}


def confirm(plan: Plan, run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Raise RaftError unless each server is a member, and the hosts reach each member at its cluster address."""
    verified = verify(plan, run_module, earlier)
    info = raft_info(run_module, url=earlier["asked"], probe=False)
    found = {member["node_id"]: member["address"] for member in info["members"]}
    if outside := [verified["host_of"][node_id] for node_id in verified["voters"] if node_id not in found]:
        raise RaftError(
            f"{', '.join(outside)} has not joined the recovered cluster. Run the playbook status for the cause"
        )
    reports = [_report(plan, host) for host in earlier["starting"]]
    # A server that has just joined may not have the newest membership in its log yet, so a host may not have tried
    # every address.
    tried = {
        peer["node_id"]
        for report in reports
        for peer in report["members"]
        if found.get(peer["node_id"]) == peer["address"]
    }
    if silent := sorted(
        tried.intersection(verified["voters"]).difference(*(report["answering"] for report in reports))
    ):
        addresses = ", ".join(f"{node_id} at {found[node_id]}" for node_id in silent)
        raise RaftError(
            f"The cluster has a leader, but no host can connect to the member {addresses}, so no server could join or "
            "follow it. Open that port, and run this playbook again. If the address is wrong, stop the servers, "
            "correct cluster_addr and holdfast_node_cluster_addr, and run it with holdfast_recover_despite_quorum=true"
        )
    return {}


def _check_one_cluster(nodes: t.Mapping[str, NodeStatus], survivor: str) -> None:
    """Raise RaftError if a server that started empty has founded or joined another cluster than that of the host
    `survivor`.
    """
    own = nodes[survivor]["cluster_id"]
    if others := [host for host, node in nodes.items() if own and node["cluster_id"] not in ("", own)]:
        raise RaftError(
            f"The server on {', '.join(others)} belongs to another cluster than {survivor}. It has initialized itself, "
            "or has joined the wrong one. Stop it, correct its configuration, move its data away, and run this "
            "playbook again"
        )


def _current_id(plan: Plan, member: MemberEntry, addresses: t.Mapping[str, str]) -> str:
    """Return a running server's node ID.

    One that was wiped may have generated a new ID, and joined under it by itself.
    """
    report = _report(plan, member["host"])
    address = endpoint(report["cluster_addr"] or member["cluster_addr"], CLUSTER_PORT)
    return str(
        report["node_id"]
        or next((name for name in addresses if endpoint(addresses[name]) == address), member["node_id"])
    )


def _everybody(plan: Plan) -> list[str]:
    return list(dict.fromkeys([*plan.groups[plan.group], *plan.removed]))


def _first_plan(plan: Plan, run_module: RunModule) -> PlanResult:
    hosts = _hosts(plan)
    leader = _find_leader(plan, run_module, hosts)
    decision = recovery.decide(hosts, leader, plan.variables.flag("holdfast_recover_despite_quorum"))
    work = {"all_hosts": _everybody(plan), **_work(plan, hosts, decision), **_network(plan, hosts, decision)}
    if decision.stage == "finished":
        return t.cast(PlanResult, work)
    _check_survivor(plan, decision)
    automatic = _report(plan, decision.survivor.name)["auto_unseal"]
    survey = [
        {
            **preflight_host(plan.members[host.name], plan.hostvars[host.name], True),
            "state": bool(host.members),
            "restart": False,
        }
        for host in hosts
        if not host.lost and host.installed
    ]
    keyless, api = automatic or plan.leave_sealed, plan.api()
    return {
        **t.cast(PlanResult, work),
        # No snapshot can be saved without a quorum. The copy of the data serves for a rollback.
        **version_change.plan_report(plan, version_change.detect(plan, [host["host"] for host in survey])),
        **build.check_recovery(plan, run_module, survey, keyless),
        "leave_sealed": plan.leave_sealed and not automatic,
        "join_keys": {
            "shares_file": "" if keyless else api["shares_file"],
            "shares_command": [] if keyless else api["shares_command"],
        },
    }


def _network(plan: Plan, hosts: t.Sequence[recovery.Host], decision: recovery.Decision) -> PlanResult:
    """Return the plan entries for the firewall rules and the port check."""
    staying = {host.name: host.node_id for host in hosts if not host.lost and decision.stage != "finished"}
    opening = firewall.managed(plan, list(staying), new=False)
    checks = ports.checks(plan, list(staying), [host for host in staying if host != decision.survivor.name])
    return {
        "firewall": firewall.rules(plan, opening, staying.values()),
        "port_checks": checks,
        "connecting": list({**dict.fromkeys(opening), **checks}),
        "pruning": opening,
    }


def _report(plan: Plan, host: str) -> ModuleResult:
    """Return the newest result of raft_data for a host, or an empty one if the host cannot be reached."""
    registered = plan.registered(host)
    results = [registered.data_after_start, registered.data_after_stop, registered.data]
    found = next((result for result in results if "members" in result), None)
    if found is None and not results[-1].get("unreachable"):
        raise Refused(
            f"The data of {host} cannot be inspected: "
            f"{str(results[-1].get('msg') or 'the task did not run').rstrip('.')}"
        )
    return dict(found or {})


def _hosts(plan: Plan) -> list[recovery.Host]:
    """Combine the inventory with the results of raft_data."""
    reports = {host: _report(plan, host) for host in _everybody(plan)}
    peers = [Peer(**member) for report in reports.values() for member in report.get("members", ())]
    hosts = []
    for host, member in plan.servers(reports).items():
        report, lost = reports[host], host in plan.removed
        if not report:
            hosts.append(recovery.Host(host, _node_id(plan, member, {}, peers), lost, reached=False))
            continue
        if not plan.service and report["cluster_name"] not in ("", plan.name):
            raise Refused(
                f"The server on {host} belongs to the cluster {report['cluster_name']}, not to {plan.name}. Correct "
                "the inventory"
            )
        hosts.append(
            recovery.Host(
                name=host,
                node_id=_node_id(plan, member, report, peers),
                lost=lost,
                non_voter=member.non_voter,
                installed=report["installed"] or not plan.service,  # The playbook installs a managed server.
                position=Position(report["last_term"], report["last_index"]),
                members=tuple(Peer(**peer) for peer in report["members"]),
                old_position=Position(*report["old_position"]),
                copied=bool(report["copy"]),
                listening=tuple(report.get("listening", ())),
                **{name: report[name] for name in REPORTED},
            )
        )
    return hosts


def _node_id(plan: Plan, member: Member, report: ModuleResult, peers: t.Sequence[Peer]) -> str:
    """Return a host's node ID.

    An unmanaged server may get it from its environment, and is then recognised by its cluster address.
    """
    if not plan.service:
        if report.get("members") and report["node_id"] not in ("", member.node_id):
            raise Refused(
                f"{member.host} has the data of {report['node_id']}, and the inventory calls it {member.node_id}. Set "
                f"holdfast_node_id={report['node_id']} for it"
            )
        return member.node_id
    address = endpoint(report.get("cluster_addr") or member.cluster_addr, CLUSTER_PORT)
    given = report.get("node_id") or plan.hostvars[member.host].get("holdfast_node_id")
    return str(given or next((peer.node_id for peer in peers if endpoint(peer.address) == address), member.node_id))


def _find_leader(plan: Plan, run_module: RunModule, hosts: t.Sequence[recovery.Host]) -> str:
    """Return the host that leads, its address if it is not in the inventory, or "".

    Only a server's own claim counts, because OpenBao and Vault keep naming the old leader after quorum loss.
    """
    urls = {member.url: host for host, member in plan.servers(host.name for host in hosts).items()}
    nodes = raft_info(run_module, url=list(urls), probe=False, timeout=STATUS_TIMEOUT_S, **ANONYMOUS)["nodes"]
    for host, node in zip(hosts, nodes):
        if node["reachable"] and node["storage_type"] not in ("", "raft"):
            raise Refused(
                f"{host.name} keeps its data in {node['storage_type']} storage, and this playbook recovers only Raft "
                "storage"
            )
        if node["reachable"] and not node["sealed"] and host.reached and not host.members and not host.damage:
            where = _report(plan, host.name)["data_dir"] or f"the service {plan.service_of(host.name)}"
            raise Refused(
                f"An unsealed server responds at {node['url']}, but {host.name} has no data in {where}. Correct the "
                "inventory if its data is elsewhere. If the data was deleted, stop that server"
            )
    named = sorted({url(node["leader_address"]) for node in nodes if node["leader_address"]} - set(urls))
    if named and not any(node["is_leader"] for node in nodes):
        nodes = raft_info(run_module, url=named, probe=False, timeout=STATUS_TIMEOUT_S, **ANONYMOUS)["nodes"]
    # If the old cluster leads next to a recovered one, the old leader is the one to report.
    leaders = [urls.get(node["url"], node["url"]) for node in nodes if node["is_leader"]]
    recovered = {name for host in hosts if host.unfinished for name in host.membership}
    return str(
        min(
            leaders, key=lambda name: any(host.name == name and host.node_id in recovered for host in hosts), default=""
        )
    )


def _check_survivor(plan: Plan, decision: recovery.Decision) -> None:
    """Refuse a survivor that could not be recovered or started as the inventory describes it."""
    host, values = decision.survivor, plan.hostvars[decision.survivor.name]
    seen = Registered(values).inspection
    too_old = seen.get("server") == HOLDFAST.name and version_numbers(seen["version"]) < FIRST_WITH_COMMAND
    if decision.stage == "recover" and (too_old or not Registered(values).data["recoverable"]):
        way = (
            f"Install a newer one on {host.name}"
            if plan.service
            else "Leave out holdfast_node_archive, or name a newer archive"
        )
        raise Refused(
            "holdfast can recover from quorum loss since version 0.3, which also reads the data of older versions. "
            f"{way}"
        )
    seal = seen.get("seal") or {}
    if seal.get("wanted") is not None and (old := blocks.enabled(seal["configured"])) != (
        new := blocks.enabled(seal["wanted"])
    ):
        raise Refused(
            f"{host.name} has the seal {old}, and holdfast_seal asks for {new}. Recover the cluster before you change "
            "its seal"
        )
    if plan.seal_key and not os.path.isfile(plan.seal_key):
        raise Refused(
            f"The servers need the seal key {plan.seal_key}, which is not on this controller. Copy it from the "
            "controller that built the cluster, or copy current_key from a server's configuration into it"
        )


def _address(plan: Plan, survivor: recovery.Host) -> str:
    """Return the survivor's cluster address as HOST:PORT.

    For an unmanaged server, the inventory's default is only a guess.
    """
    stored = next((peer.address for peer in survivor.members if peer.node_id == survivor.node_id), "")
    configured = _report(plan, survivor.name)["cluster_addr"]
    known = (
        not plan.service or plan.hostvars[survivor.name].get("holdfast_node_cluster_addr") or not (configured or stored)
    )
    return hostport(url(plan.members[survivor.name].cluster_addr if known else configured or stored, CLUSTER_PORT))


def _work(plan: Plan, hosts: t.Sequence[recovery.Host], decision: recovery.Decision) -> PlanResult:
    """Return the hosts of each task, and the messages. In check mode, no task has hosts."""
    survivor, acts = decision.survivor, decision.stage != "finished" and not plan.check_mode
    emptied = [host.name for host in decision.emptied if acts]
    recovering = [survivor.name] if acts and decision.stage == "recover" else []
    starting = [host.name for host in hosts if acts and not host.lost and host.installed]
    finished = (
        f"The cluster {plan.name} has a leader, and its recovery from {survivor.name} is finished. Nothing was changed"
    )
    warnings = _warnings(plan, hosts, decision)
    return {
        **plan.named({host.name: host.node_id for host in hosts}),
        "stage": decision.stage,
        "survivor": {"node_id": survivor.node_id, "address": _address(plan, survivor), "absent": list(decision.absent)},
        "survivors": [finished]
        if decision.stage == "finished"
        else [*recovery.table(hosts, decision), *warnings * plan.check_mode],
        "stopping": [*recovering, *emptied],
        "recovering": recovering,
        "emptied": emptied,
        "starting": starting,
        "joining": [host for host in starting if host != survivor.name],
        "asked": [plan.members[host].url for host in starting],
        "recovery_warnings": warnings,
    }


def _warnings(plan: Plan, hosts: t.Sequence[recovery.Host], decision: recovery.Decision) -> list[str]:
    """Name the hosts that must be wiped, and those that the operator must still take care of."""
    names = {host.node_id: host.name for host in hosts}
    absent = [names.get(node_id, f"the host of {node_id}") for node_id in decision.absent]
    absent += [host.name for host in hosts if not host.reached and host.name not in absent]
    found = []
    if absent:
        # The log does not say which version a member ran, because 0.2 and 0.3 have the same data format.
        exception = " Only a server of holdfast 0.3 or later leaves by itself, once it reaches the recovered cluster."
        if firewall.managed(plan, plan.wanted, new=False):  # The recovered cluster's port is closed to old members.
            exception = ""
        found.append(
            f"Wipe the data directory of {', '.join(absent)} before a server starts there again. Old members can elect "
            f"their own leader, and writes would then be lost.{exception if decision.survivor.cluster_id else ''}"
        )
    if listed := [host for host in plan.removed if host in plan.groups[plan.group]]:
        again = "raft_join" if plan.service else "the playbook build"
        found.append(
            f"Take {', '.join(listed)} out of the inventory group {plan.group}, or let a wiped or new host join with "
            f"{again}."
        )
    if bare := [host.name for host in hosts if host.reached and not host.lost and not host.installed]:
        found.append(
            f"No service {plan.service_of(bare[0])} is installed on {', '.join(bare)}. Install it, and join with "
            "raft_join."
        )
    return [f"WARNING: {warning}" for warning in found]
