# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for servers that cannot start, or would not come back after a restart. No I/O."""

from __future__ import annotations

import re
import typing as t

from ..._base.address import endpoint
from ..._base.products import VAULT
from ..._base.results import Obstacle
from ..._http.proxy import connect
from . import audit, remedies
from .evidence import Evidence, ServerFacts
from .finding import Command, Diagnosis, on_host, only_if, playbook

REBUILD_FILES = "Let the playbook build restore its files"
# A server reports these seals under the name of their block.
PLAIN_SEAL_TYPES = ("static", "transit", "awskms", "azurekeyvault", "gcpckms")
# These versions of Vault may report the type shamir for any seal.
HIDES_SEAL_TYPE = re.compile(r"1\.(\d|1[0-5])\.")


def port_blocked(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that only seems to be stopped, because it leads or its host shows that it listens."""
    listens = _accepts(server.report.next_start.get("listening", ()), server.node.url)
    view = evidence.observed.view
    # Only an active leader lists the API addresses, here in response to a request that a standby has forwarded.
    leads = view and view.leader and view.leader.api_address == server.node.url
    if not server.stopped or not (listens or leads):
        return None
    cause = f"{server.label} runs and listens, but this controller cannot connect to it ({server.node.error})"
    if advice := remedies.name_advice(server):
        return Diagnosis(server.name, cause, advice)
    remedy = "Check its address, and open its port in the firewall or the proxy"
    return Diagnosis(server.name, cause, remedy if connect.has_routes() else f"{remedy}. {connect.ADVICE}")


def cannot_start(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that is down for a reason that its host shows."""
    obstacles = _host_obstacles(server)
    if not obstacles or not _is_down(server):
        return None
    cause, remedy, commands = _repair(server, obstacles)
    start = remedies.start(evidence, server)
    if any(not fault["commands"] and fault["kind"] != "installed" for fault in obstacles):
        start = only_if("the cause is corrected", start)
    return Diagnosis(server.name, f"{server.label} cannot start: {cause}", f"{remedy}. Then start it", commands + start)


def restart_would_fail(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a running server that would not come back after a restart."""
    if _is_down(server) or not server.report.pid:
        return None
    reported = audit.blocking_obstacles(evidence, server)
    obstacles = [fault for fault in restart_obstacles(evidence, server) if fault not in reported]
    if server.probe.file_damage:  # The rule damaged_files has the remedy for the data.
        obstacles = [fault for fault in obstacles if fault["kind"] != "data"]
    if not obstacles:
        return None
    if all(fault["kind"] == "stale" for fault in obstacles):
        cause = f"{server.label} needs a restart: {obstacles[0]['cause']}"
        return Diagnosis(server.name, cause, "Restart the servers", [playbook("rolling_restart")])
    obstacles = [fault for fault in obstacles if fault["kind"] != "stale"]
    cause, remedy, commands = _repair(server, obstacles)
    kinds = {fault["kind"] for fault in obstacles}
    if "data" in kinds and is_dispensable(evidence, server):
        remedy = "Let it join again, so that it gets the data from the others"
        commands += remedies.rejoin(evidence, server)
    elif "data" in kinds:
        remedy = "Do not restart it. Save a snapshot now. Then repair the other servers, or rebuild the cluster"
        commands = [playbook("snapshot")]
    else:
        remedy += ". Do not restart it before that"
        if "installed" in kinds:
            commands.append(remedies.build(evidence))
    return Diagnosis(server.name, f"{server.label} would not come back after a restart: {cause}", remedy, commands)


def restart_obstacles(evidence: Evidence, server: ServerFacts) -> list[Obstacle]:
    """Return the faults on a running server's host that matter at its next start."""
    return _host_obstacles(server) + _changed_settings(evidence, server)


def adoption_unfinished(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find servers that the inventory describes as adopted, and that another tool's unit runs."""
    names = [server.name for server in evidence.servers if server.report.awaits_adoption]
    if names:
        cause = f"the adoption is not finished, or was overwritten: another tool's unit runs {', '.join(names)}"
        remedy = "Stop running that tool, and finish the adoption. To undo it instead, set holdfast_undo_adoption=true"
        yield Diagnosis("", cause, remedy, [playbook("adopt", confirm=evidence.controller.cluster_name)])


def restore_unfinished(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a restore that this controller has begun, and that has failed or was interrupted."""
    if record := evidence.controller.unfinished_restore:
        cause = "a restore from this controller has not finished, so servers may still use the data from before it"
        remedy = (
            "If its error said that the data is restored, run the playbook rolling_restart, which keeps the leader's "
            "data. Otherwise repeat the restore, which loses all writes since. If you have finished the restore in "
            f"another way, delete {record}"
        )
        yield Diagnosis("", cause, remedy)


def restart_in_doubt(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a running server that may not come back, such as after a reboot."""
    doubts = [fault for fault in server.report.obstacles if fault["kind"] == "warning"]
    next_start = server.report.next_start
    if next_start.get("seal_keys_edited") and next_start.get("seal_keys") and not _proven_keys(evidence):
        cause = "its seal key file was modified after its start, and no other server can confirm the key"
        doubts.append(Obstacle(kind="warning", cause=cause, remedy="Compare it with your copy", commands=[]))
    if not doubts or not server.unsealed:
        return None
    cause, remedy, commands = _repair(server, doubts)
    return Diagnosis(server.name, f"{server.label} may not come back: {cause}", remedy, commands)


def _host_obstacles(server: ServerFacts) -> list[Obstacle]:
    return [fault for fault in server.report.obstacles if fault["kind"] != "warning"]


def _is_down(server: ServerFacts) -> bool:
    """Return whether the server is not running. In a restart loop, it has a process for a moment."""
    report = server.report
    if server.node.reachable and server.node.initialized:
        return False
    has_lost_port = any(fault["kind"] == "port" for fault in report.obstacles)
    return server.stopped or not report.pid or (has_lost_port and not report.next_start.get("listening"))


def is_dispensable(evidence: Evidence, server: ServerFacts) -> bool:
    """Return whether the other voters are all intact, and form a quorum."""
    peers = [voter for voter in evidence.voters if voter.name != server.name]
    are_intact = all(peer.unsealed and not _host_obstacles(peer) and not peer.probe.file_damage for peer in peers)
    return bool(evidence.observed.view) and are_intact and len(peers) >= evidence.quorum


def _repair(server: ServerFacts, obstacles: t.Sequence[Obstacle]) -> tuple[str, str, list[Command]]:
    """Return the causes, the remedies and the host's commands of several obstacles."""
    cause = "; ".join(fault["cause"] for fault in obstacles)
    steps = [REBUILD_FILES if fault["kind"] == "installed" else fault["remedy"] for fault in obstacles]
    commands = [on_host(server.name, command) for fault in obstacles for command in fault["commands"]]
    return cause, ". ".join(dict.fromkeys(filter(None, steps))), commands


def _changed_settings(evidence: Evidence, server: ServerFacts) -> list[Obstacle]:
    """Return the differences between a running member and its files that would keep it out of the cluster."""
    if not server.unsealed:
        return []
    next_start = server.report.next_start
    causes = []
    obstacles = []
    if next_start.get("edited"):
        causes += [*_changed_identity(server), *_changed_listeners(server)]
    if _has_other_seal_key(evidence, server):
        cause = "the key of its static seal, or the ID of that key, differs from that of the other servers"
        if next_start["seal_keys_edited"]:
            remedy = "Copy the key file from another server"
            obstacles.append(Obstacle(kind="host", cause=cause, remedy=remedy, commands=[]))
        else:
            causes.append(cause)
    kind = "host" if server.service else "installed"
    for cause in causes:
        obstacles.append(Obstacle(kind=kind, cause=cause, remedy="Undo that change of its configuration", commands=[]))
    return obstacles


def _changed_identity(server: ServerFacts) -> t.Iterator[str]:
    report = server.report
    node = server.node
    if server.member and report.data_dir and not node.shared and report.node_id != server.member.node_id:
        node_id = f"the node ID {report.node_id}" if report.node_id else "no node ID"
        yield f"its configuration names {node_id}, but it is the member {server.member.node_id}"
    if node.migrates:
        return
    seals = report.next_start["seals"]
    is_replaced = node.seal_type in PLAIN_SEAL_TYPES and node.seal_type not in seals
    if is_replaced or (node.seal_type != "shamir" and not seals):
        yield f"its configuration no longer enables the seal {node.seal_type}"
    hides_type = node.product == VAULT.name and HIDES_SEAL_TYPE.match(node.version)
    if node.seal_type == "shamir" and seals and not hides_type:
        yield "its configuration has a new seal, so it would wait for a seal migration"


def _changed_listeners(server: ServerFacts) -> t.Iterator[str]:
    """Yield a cause for each address at which the server is reached now, and would no longer listen."""
    next_start = server.report.next_start
    addresses = [server.node.url]
    if server.member:
        addresses.append(f"tcp://{server.member.address}")
    for address in addresses:
        scheme = address.partition(":")[0]
        listeners = [url for url in next_start["listeners"] if url.startswith(f"{scheme}:")]
        if _accepts(next_start["listening"], address) and not _accepts(listeners, address):
            yield f"its configuration no longer has a listener for {address}"


def _accepts(listeners: t.Iterable[str], address: str) -> bool:
    """Return whether a connection to `address` may arrive at a listener. With DNS or NAT, their hosts may differ."""
    host, port = endpoint(address)
    for own_host, own_port in map(endpoint, listeners):
        is_loopback = own_host.startswith("127.") or own_host == "::1"
        if own_port == port and (own_host == host or not is_loopback):
            return True
    return False


def _proven_keys(evidence: Evidence) -> set[str]:
    """Return the checksums of the static keys with which servers have certainly unsealed."""
    checksums: set[str] = set()
    for server in evidence.servers:
        next_start = server.report.next_start
        is_unchanged = not next_start.get("edited") and not next_start.get("seal_keys_edited")
        if server.unsealed and is_unchanged:
            checksums.update(next_start.get("seal_keys", ()))
    return checksums


def _has_other_seal_key(evidence: Evidence, server: ServerFacts) -> bool:
    """Return whether a server lacks the static keys that have unsealed others, or else those that most servers have."""
    own_keys = set(server.report.next_start.get("seal_keys", ()))
    if not own_keys:
        return False
    if proven_keys := _proven_keys(evidence):
        return own_keys.isdisjoint(proven_keys)
    key_lists = [other.report.next_start.get("seal_keys") for other in evidence.servers]
    differences = [own_keys.isdisjoint(keys) for keys in key_lists if keys]
    return differences.count(True) >= differences.count(False)
