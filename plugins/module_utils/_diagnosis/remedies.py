# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Sequences of commands that several rules need. They differ between managed and unmanaged servers. No I/O."""

from __future__ import annotations

import shlex
import time

from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.evidence import Evidence, ServerFacts
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.finding import Command, module, on_host, playbook


def systemctl(server: ServerFacts, verb: str) -> Command:
    """Return the command that starts, restarts, stops or reloads a server on its host."""
    return on_host(server.name, server.report.commands.get(verb) or f"systemctl {verb} {shlex.quote(server.unit)}")


def show_log(server: ServerFacts) -> str:
    """Return a sentence that says how to read the server's log."""
    return f"Read its log on {server.name}: {server.report.commands.get('log') or f'journalctl -u {server.unit}'}"


def unseal(evidence: Evidence) -> list[Command]:
    """Return the commands that unseal the servers."""
    if evidence.controller.key_holders:
        return [playbook("unseal", "each key holder, with their own key", partial="true", shares_file="FILE")]
    return [playbook("unseal")]


def start(evidence: Evidence, server: ServerFacts, verb: str = "start") -> list[Command]:
    """Return the commands that bring a stopped server back into service."""
    if server.service:
        return [systemctl(server, verb), *unseal(evidence)]
    return [playbook("build"), *(unseal(evidence) if evidence.controller.key_holders else [])]


def restart(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands that restart a server that is out of service anyway."""
    return start(evidence, server, "restart") if server.service else [systemctl(server, "stop"), *start(evidence, server)]


def join(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands that make an empty server a member, starting it if necessary."""
    if not server.service:
        return [playbook("build")]
    leader = evidence.observed.leader
    node_id = server.report.node_id or (server.member.node_id if server.member else server.expected.node_id) or "NODE_ID"
    return [
        *([] if server.node.reachable and server.empty else [systemctl(server, "start")]),
        module(
            "raft_join",
            url=server.node.url,
            node_id=node_id,
            leader_api_addr=leader,
            cluster_url=[leader],
            non_voter=server.expected.non_voter,
        ),
    ]


def rejoin(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands that remove a server from the cluster, move its data aside, and let it join again."""
    commands = []
    if server.member:
        commands.append(playbook("shrink", remove=server.name, wipe="false"))
    if not server.empty:
        commands += [systemctl(server, "stop"), _move_data_aside(evidence, server)]
    return [*commands, *join(evidence, server)]


def _move_data_aside(evidence: Evidence, server: ServerFacts) -> Command:
    """Return the command that moves a server's data into a subdirectory. The data directory itself may be a mount point."""
    name = time.strftime("before-rejoin-%Y%m%dT%H%M%SZ", time.gmtime(evidence.observed.time))
    move = f"find . -mindepth 1 -maxdepth 1 ! -name 'before-*' ! -name lost+found -exec mv -t {name} {{}} +"
    return on_host(server.name, f"(cd {shlex.quote(server.report.data_dir or 'DATA_DIR')} && mkdir {name} && {move})")


def renew_certificate(evidence: Evidence, server: ServerFacts) -> tuple[str, list[Command]]:
    """Return the advice and the commands that give a server a new certificate."""
    if server.service:
        return "Replace the certificate file on its host, and reload the server", [systemctl(server, "reload")]
    if evidence.controller.issues_certificates:
        if server.expected.certificate_expiry in (None, server.probe.certificate_expiry):
            return "Issue and install a new certificate", [playbook("build")]
        # The playbook build refuses to replace a certificate that is newer than the controller's.
        return "It is not the one on this controller. Give all servers new certificates", [playbook("rotate_certificates", force="true")]
    return "Replace its certificate on the controller (holdfast_tls_cert), and install it", [playbook("build")]
