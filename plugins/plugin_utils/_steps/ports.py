# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The check that the hosts reach each other's API and cluster ports, before a server is initialised or joined."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._address import endpoint
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import cut_off
from ansible_collections.holdfast.raft.plugins.module_utils._checks import preflight
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._network.backend import Rule
from ansible_collections.holdfast.raft.plugins.module_utils._network.ports import REFUSED, UNRESOLVED
from ansible_collections.holdfast.raft.plugins.module_utils._network.routes import is_loopback
from ansible_collections.holdfast.raft.plugins.module_utils._network.rules import FIREWALLS
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.modules import RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, PlanResult, PortCheck
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import firewall

API, CLUSTER = 0, 1  # the positions in a server's pair of addresses


class Failure(t.NamedTuple):
    """A failed connection from the host `origin`, whose address is `source`, to the API or CLUSTER port of the host
    `target`.
    """

    origin: str
    target: str
    kind: int
    reason: str
    source: str


def checks(plan: Plan, hosts: t.Sequence[str], joining: t.Collection[str]) -> dict[str, PortCheck]:
    """Plan the connections that each of `hosts` tries: those from and to the servers that join."""
    if not joining or not firewall.applies(plan):
        return {}
    return {
        host: {
            "listen": firewall.facts(plan, host)["listen"],
            # A sealed server binds its cluster port when it is unsealed, so that port must stay free.
            "stands_in": not _is_running(plan, host),
            "joins": host in joining,
            "targets": [
                url
                for other in plan.members
                if other != host and (host in joining or other in joining)
                for url in _urls(plan, other)
                if not is_loopback(endpoint(url)[0])
            ],
        }
        for host in hosts
        if firewall.facts(plan, host)
    }


def verdict(plan: Plan, _run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Raise RaftError if a port is closed that the run needs. Return warnings about the other closed ports."""
    checked, opened = earlier["port_checks"], earlier["firewall"]["node_ids"]
    predicted = [host for host in opened if plan.check_mode and plan.registered(host).firewall.get("changed")]
    closed = [
        found
        for found in _failures(plan, checked)
        if found.target not in predicted and _is_closed(plan, checked, found)
    ]
    messages = [_describe(plan, found, found.target in opened) for found in closed]
    if any(_is_needed(plan, checked, found) for found in closed) and not plan.variables.flag("holdfast_force"):
        raise RaftError(
            "\n".join([*messages, "No server was changed. Run the playbook again when these ports are open"])
        )
    # raft_preflight could not try these hosts from the controller, because they had no rules yet.
    waiting = [plan.members[host] for host in opened if host not in predicted and not _is_running(plan, host)]
    if waiting:
        hosts = [preflight.Host(member.host, member.node_id, member.url) for member in waiting]
        preflight.check_reachable(
            hosts, cut_off([host.url for host in hosts], Settings()), outcome="only firewall rules were changed"
        )
    return {"warnings": messages}


def _failures(plan: Plan, checked: t.Iterable[str]) -> t.Iterator[Failure]:
    owners = {url: (host, kind) for host in plan.members for kind, url in enumerate(_urls(plan, host))}
    for origin in checked:
        for url, found in plan.registered(origin).connections.get("failures", {}).items():
            yield Failure(origin, *owners[url], found["reason"], found["source"])


def _is_closed(plan: Plan, checked: t.Mapping[str, PortCheck], found: Failure) -> bool:
    """Return whether the network has caused a failure, and not a server that is down or sealed."""
    if found.target not in checked:
        is_up = plan.members[found.target].url not in plan.registered(found.origin).connections["failures"]
        return is_up and found.reason != REFUSED
    address = checked[found.target]["listen"][found.kind]
    target = plan.registered(found.target)
    listened = address in target.connections.get("listening", ()) and address in target.listener.get("listening", ())
    return listened or found.reason != REFUSED


def _is_needed(plan: Plan, checked: t.Mapping[str, PortCheck], found: Failure) -> bool:
    """Return whether the cluster needs a connection.

    A server joins through a member's API, and any voter may have to lead.
    """
    if found.kind == API:
        return not (found.target in checked and checked[found.target]["joins"])
    return not (plan.members[found.origin].non_voter and plan.members[found.target].non_voter)


def _describe(plan: Plan, found: Failure, opened: bool) -> str:
    origin, target, kind, reason, source = found
    address, port = endpoint(_urls(plan, target)[kind])
    problem = f"{origin} cannot reach {target} on port {port} ({address}: {reason})."
    if reason == UNRESOLVED:
        return f"{problem} Add the name to DNS or to /etc/hosts on {origin}"
    if not source:
        return f"{problem} Give {origin} a route to that address"
    facts = firewall.facts(plan, target)
    zone = plan.registered(target).listener.get("zones", {}).get(source, "")
    rule = Rule(endpoint(facts["listen"][kind])[1] if facts else port, source if kind == CLUSTER else "", zone)
    if not facts:
        commands = ", or ".join(backend.advice(rule) for backend in FIREWALLS.values())
        return f"{problem} Run the playbook without --limit, or run as root on {target}: {commands}"
    if not facts["firewalls"]:
        return (
            f"{problem} Neither firewalld nor ufw is active on {target}, whose server listens on "
            f"{facts['listen'][kind]}. Allow TCP from {source} in the network's firewall or security group, or on "
            f"{target}, for example with: ip{'6' if ':' in source else ''}tables -I INPUT -p tcp -s {source} --dport "
            f"{rule.port} -j ACCEPT"
        )
    if opened:
        return (
            f"{problem} {target} has rules for the inventory's addresses, so look for a rule that denies this, also in "
            f"the network. If the inventory lacks {source}, run as root on {target}: "
            f"{FIREWALLS[facts['firewalls'][0]].advice(rule)}"
        )
    return f"{problem} {firewall.advice(plan, target, rule)}"


def _urls(plan: Plan, host: str) -> tuple[str, str]:
    return plan.members[host].url, plan.members[host].cluster_addr


def _is_running(plan: Plan, host: str) -> bool:
    return bool(plan.registered(host).inspection.get("running"))
