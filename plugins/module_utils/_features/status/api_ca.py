# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for the expiry of the CAs above the servers' own certificates. No I/O."""

from __future__ import annotations

import typing as t

from ..._base.text import utc_time
from ..._host.pki import rotation
from . import remedies
from .evidence import Authority, Evidence, ServerFacts
from .finding import Command, Diagnosis, only_if, playbook

WARNING_S = 365 * 86400
WARNING_SHARE = 0.1  # of a lifetime that is shorter than ten years
MANUAL = "docs/operate/tls-certificates.md"


def api_ca_expired(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find an expired CA, because of which the controller rejects servers."""
    rejected = [server for server in evidence.servers if server.node.untrusted]
    for ca, servers in _authorities(rejected):
        if ca["end"] > evidence.observed.time:
            continue
        cause = f"{_name(evidence, ca)} expired on {utc_time(ca['end'])}, so clients reject {_names(servers)}"
        if _is_ours(evidence, ca):
            remedy = "Renew it on a controller that has its key, and give the new file to every client"
            restarted = servers if evidence.controller.requires_client_certificates else []
            if restarted:
                remedy += ". Restart the servers too, which may verify their clients with the old CA"
            yield Diagnosis("", cause, remedy, remedies.renew_expired(evidence, restarted))
        else:
            yield Diagnosis("", cause, *_replacement(ca, servers))


def api_ca_expiring(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a CA that expires soon. Clients then reject its servers, even with valid certificates."""
    for ca, servers in _authorities(evidence.servers):
        time_left = ca["end"] - evidence.observed.time
        if time_left > min(WARNING_S, WARNING_SHARE * (ca["end"] - ca["start"])):
            continue
        cause = f"{_name(evidence, ca)} expires on {utc_time(ca['end'])}. Clients will then reject {_names(servers)}"
        if time_left <= 0:  # This controller does not verify the servers, or knows another way to a root.
            cause = f"{_name(evidence, ca)} expired on {utc_time(ca['end'])}. Clients may reject {_names(servers)}"
        if _is_ours(evidence, ca):
            yield Diagnosis("", cause, *_rotation(evidence.controller.ca_stage))
        else:
            yield Diagnosis("", cause, *_replacement(ca, servers))


def _authorities(servers: t.Sequence[ServerFacts]) -> list[tuple[Authority, list[ServerFacts]]]:
    """Return each CA once, with the servers that depend on it."""
    dependents: dict[tuple[str, float], tuple[Authority, list[ServerFacts]]] = {}
    for server in servers:
        for ca in server.probe.authorities or ():
            _ca, ca_servers = dependents.setdefault((ca["name"], ca["end"]), (ca, []))
            ca_servers.append(server)
    return list(dependents.values())


def _is_ours(evidence: Evidence, ca: Authority) -> bool:
    return bool(evidence.controller.own_ca) and ca["is_root"]


def _name(evidence: Evidence, ca: Authority) -> str:
    if _is_ours(evidence, ca):
        return f"the API's CA in {evidence.controller.own_ca}"
    return f"the API's {'root' if ca['is_root'] else 'intermediate'} CA {ca['name']!r}"


def _names(servers: t.Iterable[ServerFacts]) -> str:
    return ", ".join(server.name for server in servers)


def _rotation(next_stage: str) -> tuple[str, list[Command]]:
    """Return the advice and the commands for the next stage of the CA's rotation."""
    begin = playbook("rotate_certificates", rotate="ca_begin")
    switch = playbook("rotate_certificates", rotate="ca_switch")
    finish = playbook("rotate_certificates", rotate="ca_finish")
    if next_stage == rotation.SWITCH:
        advice = f"That file has the next CA too. Give it to every client, and switch to that CA ({MANUAL})"
        return advice, only_if("every client has the new ca.pem", [switch])
    if next_stage == rotation.FINISH:
        return f"Finish the CA's last rotation, and run status again ({MANUAL})", [switch, finish]
    return f"Rotate the CA in three runs. After the first, give the new file to every client ({MANUAL})", [begin]


def _replacement(ca: Authority, servers: t.Sequence[ServerFacts]) -> tuple[str, list[Command]]:
    """Return the advice and the commands for a CA of the user's."""
    advice = "Get certificates from a new intermediate CA, and append it to each."
    if ca["is_root"]:
        advice = "Give a new root to every client, add it to holdfast_ca_cert, and get certificates from it."
    if any(server.service for server in servers):
        advice += " Replace the certificate file on each host, and reload the server"
        commands = [remedies.systemctl(server, "reload") for server in servers]
    else:
        advice += " Put them on the controller (holdfast_tls_cert), and install them"
        commands = [playbook("build", restart="false")]  # A pending restart would need the API.
    return f"{advice} ({MANUAL})", only_if("the files are replaced", commands)
