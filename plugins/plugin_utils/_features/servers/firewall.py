# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for the hosts' firewalls: which of them get rules, and for which members."""

from __future__ import annotations

import typing as t

from ....module_utils._base.address import endpoint
from ....module_utils._base.results import NetworkFacts
from ....module_utils._host.network.backend import Rule
from ....module_utils._host.network.routes import is_loopback
from ....module_utils._host.network.rules import FIREWALLS
from ..._plan.inventory.values import flag
from ..._plan.run_inputs import RunInputs
from .plan import FirewallPlan

SETTING = "holdfast_firewall"


def applies(inputs: RunInputs) -> bool:
    """Return whether the cluster has managed servers that use the network.

    A local cluster has only loopback addresses.
    """
    hosts = (endpoint(url)[0] for member in inputs.members.values() for url in (member.url, member.cluster_addr))
    return not inputs.service and not all(map(is_loopback, hosts))


def facts(inputs: RunInputs, host: str) -> NetworkFacts:
    """Return the inspection's facts about a host's network, or nothing if it is not in the run."""
    return inputs.registered(host).inspection.get("network") or {}


def managed(inputs: RunInputs, hosts: t.Sequence[str], new: bool) -> list[str]:
    """Return those of `hosts` that get rules.

    By default, a `new` cluster gets them, and so does one that already has some.
    """
    default = new or any(facts(inputs, host).get("managed") for host in hosts)
    filtering_hosts = _filtering(inputs, hosts)
    return [host for host in filtering_hosts if facts(inputs, host)["root"] and _setting(inputs, host, default)]


def warnings(inputs: RunInputs, hosts: t.Sequence[str], opening: t.Collection[str]) -> list[str]:
    """Warn about active firewalls that get no rules, unless the operator has turned the rules off."""
    groups: dict[tuple[str, bool], list[str]] = {}
    for host in _filtering(inputs, hosts):
        if host not in opening and _setting(inputs, host, True):
            groups.setdefault((facts(inputs, host)["firewalls"][0], facts(inputs, host)["root"]), []).append(host)
    messages = []
    for (name, has_root), host_names in groups.items():
        reason = "" if has_root else " without root"
        variable = SETTING if has_root else "holdfast_node_become"
        messages.append(
            f"{name} is active on {', '.join(host_names)}, and the playbooks do not manage its rules{reason}. Set "
            f"{variable}: true to let them open the servers' ports, or {SETTING}: false if you do that"
        )
    return messages


def rules(
    inputs: RunInputs, hosts: t.Sequence[str], keep: t.Iterable[str], without: t.Collection[str] = ()
) -> FirewallPlan:
    """Plan the rules on `hosts` for the inventory's members. The hosts in `without` get no new access.

    `keep` has the node IDs of the actual members, if they are known.
    """
    firewall: FirewallPlan = {"node_ids": {}, "ports": {}, "members": {}, "keep": list(keep)}
    if not hosts:
        return firewall
    for host in hosts:
        firewall["node_ids"][host] = inputs.members[host].node_id
        firewall["ports"][host] = [endpoint(address)[1] for address in facts(inputs, host)["listen"]]
    for host, member in inputs.members.items():
        if host in without:
            continue
        addresses = {endpoint(member.url)[0], endpoint(member.cluster_addr)[0], facts(inputs, host).get("source", "")}
        firewall["members"][member.node_id] = sorted(addresses - {""})
    return firewall


def removal(inputs: RunInputs, hosts: t.Iterable[str], keep: t.Iterable[str] = ()) -> FirewallPlan:
    """Plan the removal of rules from `hosts`, which were not inspected. Each host knows whether it has any."""
    is_managed = applies(inputs) and not inputs.foreign(installs=True)
    servers = inputs.servers(host for host in hosts if is_managed and _setting(inputs, host, True))
    node_ids = {host: member.node_id for host, member in servers.items()}
    return {"node_ids": node_ids, "ports": {}, "members": {}, "keep": list(keep)}


def advice(inputs: RunInputs, host: str, rule: Rule) -> str:
    """Tell the operator how to add a rule to a host's active firewall. Return "" if it has none."""
    network = facts(inputs, host)
    commands = " && ".join(FIREWALLS[name].advice(rule) for name in network.get("firewalls", ()))
    if not commands:
        return ""
    if network["root"]:
        return f"Set {SETTING}: true, or run as root on {host}: {commands}"
    return f"Run as root on {host}: {commands}"


def api_advice(inputs: RunInputs, hosts: t.Sequence[str]) -> dict[str, str]:
    """Map each host with an active firewall to the advice for opening its API port."""
    advice_by_host = {}
    for host in _filtering(inputs, hosts):
        _address, api_port = endpoint(facts(inputs, host)["listen"][0])
        advice_by_host[host] = advice(inputs, host, Rule(api_port))
    return advice_by_host


def _filtering(inputs: RunInputs, hosts: t.Sequence[str]) -> list[str]:
    if not applies(inputs):
        return []
    return [host for host in hosts if facts(inputs, host).get("firewalls")]


def _setting(inputs: RunInputs, host: str, default: bool) -> bool:
    """Return holdfast_firewall for a host.

    The run's variables include those of its first host, which must not apply to the others.
    """
    if inputs.hostvars[inputs.play_hosts[0]].get(SETTING) is None:
        default = inputs.variables.flag("holdfast_firewall", default)
    return flag(inputs.hostvars[host].get(SETTING), default)
