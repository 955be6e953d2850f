# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rule for a certificate that lacks its server's address, and the check that no remedy loads one. No I/O."""

from __future__ import annotations

import typing as t

from ..._base.address import covers, endpoint, host_of, shared_name
from ..._host.network.routes import is_loopback
from . import remedies
from .evidence import Evidence, ServerFacts
from .finding import Command, Diagnosis, playbook

BUILDING_PLAYBOOKS = ("build", "upgrade", "rotate_certificates", "recover_quorum")
LOADING_VERBS = ("start", "restart", "reload")
REPLACE_FILE = "Replace the certificate file on its host by one with that name"


def certificate_lacks_address(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a certificate file with which the server's next reload or start would lock its clients out."""
    names = server.report.certificate_names
    missing = _missing_name(evidence, server, names)
    if not missing or set(names or ()) == set(server.probe.certificate_names):
        return None
    cause = f"the certificate file of {server.label} lacks {missing}, so clients will reject it once it is loaded"
    if server.service:
        return Diagnosis(server.name, cause, f"{REPLACE_FILE}. The server must not load it before that")
    return Diagnosis(server.name, cause, "Install a certificate with that name", [remedies.build(evidence)])


def for_another_name(evidence: Evidence, server: ServerFacts) -> Diagnosis:
    """Explain a certificate that the controller rejects because it lacks the expected name."""
    names = ", ".join(server.probe.certificate_names) or "another name"
    cause = f"the certificate of {server.label} is for {names} ({server.node.error})"
    gets_address = covers(server.expected.built_names or (), host_of(server.node.url))
    if server.service or evidence.controller.server_name or not gets_address:
        remedy = (
            f"Set holdfast_tls_server_name to that name, or holdfast_node_api_addr of {server.name} to an address with "
            "that name"
        )
        return Diagnosis(server.name, cause, remedy)

    certificates = []
    for other in evidence.servers:
        certificates += [other.probe.certificate_names, other.expected.built_names or ()]
    remedy = "Install a certificate for its new API address"
    if name := shared_name([names for names in certificates if names]):
        return Diagnosis(server.name, cause, remedy, [playbook("build", tls_server_name=name)])
    return Diagnosis(server.name, cause, remedy, remedies.restart_together(evidence, [server]))


def with_safe_remedy(evidence: Evidence, diagnosis: Diagnosis) -> Diagnosis:
    """Replace a remedy that would load a certificate without a server's address by the step that must come first."""
    for command in diagnosis.commands:
        for server in evidence.servers:
            missing = _missing_name(evidence, server, _loaded_names(server, command))
            if missing:
                advice, commands = _first_step(evidence, server)
                remedy = (
                    f"The usual repair would give {server.name} a certificate that lacks {missing}. {advice}. Then run "
                    "status again"
                )
                return diagnosis._replace(remedy=remedy, commands=commands)
    return diagnosis


def names_behind_tunnel(server: ServerFacts) -> list[str]:
    """Return the names under which the cluster knows a server, if the inventory has the local end of a tunnel."""
    local_host = endpoint(server.node.url)[0]
    if server.member is None or not is_loopback(local_host):
        return []
    hosts = [host_of(address) for address in (server.member.api_address, server.member.address) if address]
    if local_host != "127.0.0.1":  # The servers of a local cluster have such addresses.
        hosts = [host for host in hosts if not is_loopback(host)]
    names = server.probe.certificate_names or server.report.certificate_names or ()
    return [host for host in hosts if endpoint(host)[0] != local_host and covers(names, host)]


def _missing_name(evidence: Evidence, server: ServerFacts, names: t.Sequence[str] | None) -> str:
    """Return a name that the server's clients need and that is not among `names`, or "". None means unknown names."""
    if names is None or not server.node.url.startswith("https://"):
        return ""
    needed = names_behind_tunnel(server)
    own_name = evidence.controller.server_name or host_of(server.node.url)
    # If the server responds without that name, this controller does not verify it.
    if not server.node.reachable or covers(server.probe.certificate_names, own_name):
        needed.append(own_name)
    return next((name for name in needed if not covers(names, name)), "")


def _loaded_names(server: ServerFacts, command: Command) -> t.Sequence[str] | None:
    """Return the names in the certificate that a command makes a server load, or None."""
    if command.kind == "shell":
        loading = [remedies.systemctl(server, verb).text for verb in LOADING_VERBS]
        loads = command.host == server.name and command.text in loading
        return server.report.certificate_names if loads else None
    if command.playbook not in (*BUILDING_PLAYBOOKS, "rolling_restart"):
        return None
    if server.service:
        return server.report.certificate_names
    if command.playbook in BUILDING_PLAYBOOKS:
        return server.expected.built_names
    return server.expected.certificate_names


def _first_step(evidence: Evidence, server: ServerFacts) -> tuple[str, list[Command]]:
    """Return the advice and the commands that give a server a certificate with its address."""
    if server.service:
        return REPLACE_FILE, []
    for other in evidence.servers:
        missing = _missing_name(evidence, other, other.expected.built_names)
        if missing in names_behind_tunnel(other):
            return remedies.REPLACE_TUNNEL, []
        if missing:
            variable = "pki_subject_alt_names" if evidence.controller.issues_certificates else "tls_cert"
            return f"Give {other.name} a certificate for {missing} on the controller (holdfast_{variable})", []
    return "Install a certificate with that name", [remedies.build(evidence)]
