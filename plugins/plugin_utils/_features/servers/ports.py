# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The check that the hosts reach each other's API and cluster ports, before a server is initialised or joined."""

from __future__ import annotations

import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.address import endpoint
from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.anonymous import cut_off
from ....module_utils._features.servers.installation import check_reachable
from ....module_utils._features.servers.work import Host
from ....module_utils._host.network.backend import Rule
from ....module_utils._host.network.ports import REFUSED, UNRESOLVED
from ....module_utils._host.network.routes import is_loopback
from ....module_utils._host.network.rules import FIREWALLS
from ....module_utils._http.client import Settings
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult
from ..._plan.run_inputs import RunInputs
from . import firewall
from .plan import NetworkPlan, PortCheck

API, CLUSTER = 0, 1  # the positions in a server's pair of addresses


class Failure(t.NamedTuple):
    """A failed connection from the host `origin` at the address `source`, to the API or CLUSTER port of `target`."""

    origin: str
    target: str
    kind: int
    reason: str
    source: str


def checks(inputs: RunInputs, hosts: t.Sequence[str], joining: t.Collection[str]) -> dict[str, PortCheck]:
    """Plan the connections that each of `hosts` tries: those from and to the servers that join."""
    if not joining or not firewall.applies(inputs):
        return {}
    port_checks: dict[str, PortCheck] = {}
    for host in hosts:
        if network := firewall.facts(inputs, host):
            port_checks[host] = {
                "listen": network["listen"],
                # A sealed server binds its cluster port when it is unsealed, so that port must stay free.
                "stands_in": not _is_running(inputs, host),
                "joins": host in joining,
                "targets": _targets(inputs, host, joining),
            }
    return port_checks


def _targets(inputs: RunInputs, origin: str, joining: t.Collection[str]) -> list[str]:
    urls: list[str] = []
    for target in inputs.members:
        if target != origin and (origin in joining or target in joining):
            urls += _urls(inputs, target)
    return [url for url in urls if not is_loopback(endpoint(url)[0])]


def check_ports(inputs: RunInputs, _run_module: RunModule, plan: NetworkPlan) -> ModuleResult:
    """Raise RaftError if a port is closed that the run needs. Return warnings about the other closed ports."""
    checked = plan["port_checks"]
    opened = plan["firewall"]["node_ids"]
    predicted = [host for host in opened if inputs.check_mode and inputs.registered(host).firewall.get("changed")]
    closed = []
    for failure in _failures(inputs, checked):
        if failure.target not in predicted and _is_closed(inputs, checked, failure):
            closed.append(failure)
    messages = [_describe(inputs, failure, failure.target in opened) for failure in closed]
    is_needed = any(_is_needed(inputs, checked, failure) for failure in closed)
    if is_needed and not inputs.use_override(overrides.CLOSED_PORTS):
        advice = (
            "No server was changed. Run the playbook again when these ports are open. If an address is not on its "
            "host, such as a floating one, first set holdfast_node_api_addr and holdfast_node_cluster_addr to "
            "addresses that the other hosts reach. If only this check cannot connect, set "
            f"{overrides.CLOSED_PORTS.setting}"
        )
        raise RaftError("\n".join([*messages, advice]), overrides.CLOSED_PORTS.symptom)
    # preflight.py could not try these hosts from the controller, because they had no rules yet.
    waiting = [inputs.members[host] for host in opened if host not in predicted and not _is_running(inputs, host)]
    if waiting:
        hosts = [Host(member.host, member.node_id, member.url) for member in waiting]
        check_reachable(
            hosts, cut_off([host.url for host in hosts], Settings()), outcome="only firewall rules were changed"
        )
    return {"warnings": messages}


def _failures(inputs: RunInputs, checked: t.Iterable[str]) -> t.Iterator[Failure]:
    owners = {url: (host, kind) for host in inputs.members for kind, url in enumerate(_urls(inputs, host))}
    for origin in checked:
        for url, failure in inputs.registered(origin).connections.get("failures", {}).items():
            yield Failure(origin, *owners[url], failure["reason"], failure["source"])


def _is_closed(inputs: RunInputs, checked: t.Mapping[str, PortCheck], failure: Failure) -> bool:
    """Return whether the network has caused a failure, and not a server that is down or sealed."""
    if failure.target not in checked:
        is_up = inputs.members[failure.target].url not in inputs.registered(failure.origin).connections["failures"]
        return is_up and failure.reason != REFUSED
    address = checked[failure.target]["listen"][failure.kind]
    target = inputs.registered(failure.target)
    listened = address in target.connections.get("listening", ()) and address in target.listener.get("listening", ())
    return listened or failure.reason != REFUSED


def _is_needed(inputs: RunInputs, checked: t.Mapping[str, PortCheck], failure: Failure) -> bool:
    """Return whether the cluster needs a connection.

    A server joins through a member's API, and any voter may have to lead.
    """
    if failure.kind == API:
        return not (failure.target in checked and checked[failure.target]["joins"])
    if inputs.active_zone:  # Any zone may become the active one.
        return True
    return not (inputs.members[failure.origin].non_voter and inputs.members[failure.target].non_voter)


def _describe(inputs: RunInputs, failure: Failure, opened: bool) -> str:
    origin, target, kind, reason, source = failure
    address, port = endpoint(_urls(inputs, target)[kind])
    problem = f"{origin} cannot reach {target} on port {port} ({address}: {reason})."
    if reason == UNRESOLVED:
        return f"{problem} Add the name to DNS or to /etc/hosts on {origin}"
    if not source:
        return f"{problem} Give {origin} a route to that address"
    facts = firewall.facts(inputs, target)
    zone = inputs.registered(target).listener.get("zones", {}).get(source, "")
    listen_port = endpoint(facts["listen"][kind])[1] if facts else port
    allowed_source = source if kind == CLUSTER else ""
    rule = Rule(listen_port, allowed_source, zone)
    if not facts:
        commands = "".join(f"\nWith {name}: {backend.advice(rule)}" for name, backend in FIREWALLS.items())
        return f"{problem} Run the playbook without --limit, or open the port as root on {target}.{commands}"
    if not facts["firewalls"]:
        program = "ip6tables" if ":" in source else "iptables"
        return (
            f"{problem} Neither firewalld nor ufw is active on {target}, whose server listens on "
            f"{facts['listen'][kind]}. Allow TCP from {source} in the network's firewall or security group, or on "
            f"{target}, for example with: {program} -I INPUT -p tcp -s {source} --dport "
            f"{rule.port} -j ACCEPT"
        )
    if opened:
        return (
            f"{problem} {target} has rules for the inventory's addresses, so look for a rule that denies this, also in "
            f"the network. If the inventory lacks {source}, run as root on {target}: "
            f"{FIREWALLS[facts['firewalls'][0]].advice(rule)}"
        )
    return f"{problem} {firewall.advice(inputs, target, rule)}"


def _urls(inputs: RunInputs, host: str) -> tuple[str, str]:
    return inputs.members[host].url, inputs.members[host].cluster_addr


def _is_running(inputs: RunInputs, host: str) -> bool:
    return bool(inputs.registered(host).inspection.get("running"))
