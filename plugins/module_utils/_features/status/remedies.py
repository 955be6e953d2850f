# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Sequences of commands that several rules need. They differ between managed and unmanaged servers. No I/O."""

from __future__ import annotations

import dataclasses
import shlex
import time
import typing as t

from ..._base import overrides
from ..._base.address import endpoint, is_ip
from .evidence import Evidence, ServerFacts
from .finding import Command, module, on_host, only_if, playbook

REPLACE_TUNNEL = (
    "The inventory has the local end of a tunnel: put the server's own address there, and set holdfast_proxy: ssh"
)


def systemctl(server: ServerFacts, verb: str) -> Command:
    """Return the command that starts, restarts, stops or reloads a server on its host."""
    return on_host(server.name, server.report.commands.get(verb) or f"systemctl {verb} {shlex.quote(server.unit)}")


def name_advice(server: ServerFacts) -> str:
    """Return advice if an SSH tunnel may have led to another address of the server's host, or else "".

    The host resolves the name in the URL, and Debian maps a host's own name to 127.0.1.1.
    """
    name = endpoint(server.node.url)[0]
    if server.node.port_state != "refused_by_ssh" or is_ip(name):
        return ""
    return (
        f"{server.name} resolves the name {name} itself, and its /etc/hosts may give an address on which the server "
        "does not listen, such as 127.0.1.1. Correct that entry, or let the server listen on all addresses"
    )


def show_log(server: ServerFacts) -> str:
    """Return a sentence that says how to read the server's log."""
    command = server.report.commands.get("log") or f"journalctl -u {server.unit}"
    return f"Read its log on {server.name}: {command}"


def _reached(evidence: Evidence) -> list[ServerFacts]:
    """Return the servers whose hosts are up, without those that a recovery has left out. These must not start."""
    servers = [server for server in evidence.servers if server.probe.port != "silent"]
    return [server for server in servers if not evidence.is_former_member(server)]


def _limit(evidence: Evidence) -> list[str]:
    """Return the hosts for --limit, if a playbook would fail on lost or empty servers. Otherwise return none."""
    hosts = [server.name for server in _reached(evidence) if not server.empty]
    return hosts if evidence.has_inventory and len(hosts) < len(evidence.servers) else []


def unseal(evidence: Evidence) -> list[Command]:
    """Return the commands that unseal the servers."""
    limit = _limit(evidence)
    if evidence.controller.key_holders:
        return [playbook("unseal", "each key holder, with their own key", limit, partial="true", shares_file="FILE")]
    return [playbook("unseal", limit=limit)]


def build(evidence: Evidence) -> Command:
    """Return the command that restores the files of managed servers, and starts them."""
    return playbook("build", limit=_limit(evidence))


def start(evidence: Evidence, server: ServerFacts, verb: str = "start") -> list[Command]:
    """Return the commands that bring a stopped server back into service."""
    if server.service:
        return [systemctl(server, verb), *unseal(evidence)]
    commands = [build(evidence)]
    if evidence.controller.key_holders:
        commands += unseal(evidence)
    return commands


def restart(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands that restart a server that serves no requests.

    It may still vote. So while there is a leader, only the first such server gets commands, and only if the others have
    a quorum.
    """
    listening = [other for other in evidence.servers if other.probe.port == "open"]
    failing = [other for other in listening if not other.unsealed and not other.empty]
    voting = [other for other in evidence.voters if other != server and (other.unsealed or other.sealed_voter)]
    if evidence.observed.leader and (failing[0] != server or len(voting) < evidence.quorum):
        return []
    if server.service:
        return start(evidence, server, "restart")
    return [systemctl(server, "stop"), *start(evidence, server)]


def rolling_restart(evidence: Evidence, servers: list[ServerFacts]) -> Command:
    """Return the command that restarts running servers one at a time, each only if the quorum allows it."""
    if not evidence.has_inventory:
        return playbook("rolling_restart")
    return playbook("rolling_restart", limit=[server.name for server in servers])


def recover_quorum(evidence: Evidence, condition: str, **variables: str) -> list[Command]:
    """Return the dry run of a quorum recovery, which prints the real command, or none if the data is not in Raft."""
    if evidence.controller.in_database or any(node.shared for node in evidence.nodes):
        return []
    dry_run = playbook("recover_quorum", **variables)
    return only_if(condition, [dataclasses.replace(dry_run, text=f"{dry_run.text} --check")])


def join(evidence: Evidence, server: ServerFacts, name: str = "build") -> list[Command]:
    """Return the commands that make an empty server a member, starting it if necessary. `name` is the playbook."""
    if not server.service:
        reached = [other.name for other in _reached(evidence)]
        if evidence.has_inventory and len(reached) < len(evidence.servers):
            return [playbook(name, limit=reached)]
        return [playbook(name)]
    leader = evidence.observed.leader
    assumed_id = server.member.node_id if server.member else server.expected.node_id
    node_id = server.report.node_id or assumed_id or "NODE_ID"
    join_command = module(
        "raft_join",
        url=server.node.url,
        node_id=node_id,
        leader_api_addr=leader,
        cluster_url=[leader],
        non_voter=server.expected.non_voter,
    )
    if server.node.reachable and server.empty:
        return [join_command]
    return [systemctl(server, "start"), join_command]


def remove_dead(evidence: Evidence, node_id: str) -> Command:
    """Return the command that removes a dead member which the inventory does not name.

    The playbook shrink removes all such members. It needs a confirmation to leave only one.
    """
    are_all_dead = all(member.healthy is False for member in evidence.unmatched)
    staying = [server for server in evidence.servers if server.member]
    if not are_all_dead or len(staying) < 2 or not evidence.controller.can_shrink:
        return module("raft_peer", node_ids=[node_id], state="absent")
    return playbook("shrink")


def rejoin(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands that remove a server from the cluster, move its data aside, and let it join again."""
    commands = []
    # Once it is down, the playbook shrink may not recognise an unmanaged server's host.
    if server.member and server.service:
        commands.append(module("raft_peer", node_ids=[server.member.node_id], state="absent"))
    elif server.member:
        commands.append(playbook("shrink", remove=server.name, wipe="false"))
    if not server.empty:
        commands += [systemctl(server, "stop"), _move_data_aside(evidence, server)]
    return [*commands, *join(evidence, server)]


def join_afresh(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands that discard what a server has of an unfinished join, and let it join again."""
    if not server.service:
        return [playbook("shrink", remove=server.name), *join(evidence, server, "grow")]
    # The module raft_join removes the old member, which has no vote.
    join_command = join(evidence, server)[-1]
    return [systemctl(server, "stop"), _move_data_aside(evidence, server), systemctl(server, "start"), join_command]


def _move_data_aside(evidence: Evidence, server: ServerFacts) -> Command:
    """Return the command that moves a server's data into a subdirectory.

    The data directory itself may be a mount point.
    """
    name = time.strftime("before-rejoin-%Y%m%dT%H%M%SZ", time.gmtime(evidence.observed.time))
    move = f"find . -mindepth 1 -maxdepth 1 ! -name 'before-*' ! -name lost+found -exec mv -t {name} {{}} +"
    return on_host(server.name, f"(cd {shlex.quote(server.report.data_dir or 'DATA_DIR')} && mkdir {name} && {move})")


def renew_expired(evidence: Evidence, restarted: t.Sequence[ServerFacts] = ()) -> list[Command]:
    """Return the commands that bring the API back after the playbooks' own certificates have expired.

    The renewal precedes build, which needs the API for a pending restart or join. The servers in `restarted` stop even
    earlier, because the renewal fails while they reject their clients.
    """
    renewal = playbook("renew_certificates", limit=_limit(evidence))
    stops = [systemctl(server, "stop") for server in restarted]
    starts = [command for server in restarted for command in start(evidence, server)]
    return [*stops, renewal, *(starts or [build(evidence)])]


def restart_together(evidence: Evidence, servers: t.Sequence[ServerFacts]) -> list[Command]:
    """Return the commands that restart servers which reject every client. A rolling restart would need their API."""
    commands = [systemctl(server, "stop") for server in servers]
    for server in servers:
        commands += start(evidence, server)
    return commands


def renew_certificate(evidence: Evidence, server: ServerFacts) -> tuple[str, list[Command]]:
    """Return the advice and the commands that give a server a new certificate."""
    if server.service:
        return "Replace the certificate file on its host, and reload the server", [systemctl(server, "reload")]
    if evidence.controller.issues_certificates:
        if server.expected.certificate_expiry in (None, server.probe.certificate_expiry):
            has_expired = server.node.untrusted and evidence.controller.own_ca
            commands = renew_expired(evidence) if has_expired else [playbook("build")]
            return "Issue and install a new certificate", commands
        # The playbook build refuses to replace a certificate that is newer than the controller's.
        rotation = playbook("rotate_certificates", override=overrides.YOUNG_CERTIFICATES.name)
        return "It is not the one on this controller. Give all servers new certificates", [rotation]
    return "Replace its certificate on the controller (holdfast_tls_cert), and install it", [playbook("build")]
