# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fence that keeps the lost members of OpenBao and Vault from taking the recovered servers back.

They take back any server that they reach at its old cluster address. The fence is a firewall rule, or another port.
"""

from __future__ import annotations

import json
import typing as t

from ....module_utils._base import overrides, symptoms
from ....module_utils._base.address import endpoint
from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.text import playbook_arguments
from ..._plan import command_line
from ..._plan.inventory.values import Variables
from ..._plan.run_inputs import RunInputs
from .recovery import Decision, Host

VARIABLE = "holdfast_node_cluster_addr"
MANUAL = "docs/operate/quorum-loss.md"


def hosts_to_fence(
    inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision, addresses: dict[str, str], firewalled: list[str]
) -> tuple[list[str], list[str]]:
    """Return the hosts whose firewall must keep the lost members out. Raise RaftError if a host has no fence.

    A dry run without the confirmation instead gets the lines with a command for each fence, as the second value.
    `addresses` has the cluster address that each host gets, as HOST:PORT.
    """
    is_holdfast = bool(decision.survivor.cluster_id)
    if is_holdfast:
        return [], []
    recovered = _recovered_addresses(hosts, decision)
    _check_ports_are_kept(inputs, addresses, recovered)
    if not decision.absent:
        return [], []
    unmoved = _unmoved(hosts, decision, addresses)
    exposed = [host for host in unmoved if host not in firewalled and host not in recovered]
    if exposed and not inputs.use_override(overrides.FENCING):
        moved = _with_free_ports(inputs, hosts, addresses, exposed)
        risk = (
            f"If the lost servers start again, they take {', '.join(moved)} back, and all writes since the recovery "
            "are lost"
        )
        choices = _choices(inputs, addresses, moved)
        if inputs.check_mode and not inputs.variables.text("holdfast_confirm"):
            return [], [f"The recovery needs a fence. {risk}. See {MANUAL}.", *choices]
        raise RaftError("\n".join([f"{risk}. Nothing was changed. See {MANUAL}.", *choices]), symptoms.ADVISED)
    return [] if inputs.check_mode else list(firewalled), []


def real_run(inputs: RunInputs) -> NextStep:
    """Return the command that does what this dry run has shown, or continues this run."""
    return NextStep(_command(inputs))


def reminders(inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision, addresses: dict[str, str]) -> list[str]:
    """Return a line if new ports are the fence, because the run may have them only from its command line."""
    if decision.survivor.cluster_id or inputs.service:
        return []
    old_ports = _old_ports(hosts, decision)
    moved = {}
    for host, address in addresses.items():
        if host in old_ports and endpoint(address)[1] != old_ports[host]:
            moved[host] = address
    if not moved:
        return []
    return [f"The new cluster port keeps the lost servers out. The inventory must keep {_setting(moved)}."]


def _recovered_addresses(hosts: t.Sequence[Host], decision: Decision) -> dict[str, str]:
    """Return the stored address of each host that an earlier run has made a member. This run cannot change those."""
    if decision.stage == "recover" or decision.survivor.peers_pending:
        return {}
    stored = {peer.node_id: peer.address for peer in decision.survivor.members}
    return {host.name: stored[host.node_id] for host in hosts if host.members and host.node_id in stored}


def _check_ports_are_kept(inputs: RunInputs, addresses: dict[str, str], recovered: dict[str, str]) -> None:
    """Raise RaftError if the inventory would move a recovered server away from the port that the recovery gave it."""
    if inputs.service:
        return
    stored = {}
    for host, address in addresses.items():
        if host in recovered and endpoint(recovered[host])[1] != endpoint(address)[1]:
            stored[host] = recovered[host]
    if stored:
        raise RaftError(
            "The inventory lacks a cluster port of the recovered cluster. Nothing was changed. "
            f"{_move(inputs, addresses, stored)}"
        )


def _old_addresses(hosts: t.Sequence[Host], decision: Decision) -> set[tuple[str, str]]:
    """Return the node IDs and cluster addresses in the logs that still list a lost member."""
    peers: set[tuple[str, str]] = set()
    for host in hosts:
        if any(peer.node_id in decision.absent for peer in host.members):
            peers.update((peer.node_id, peer.address) for peer in host.members)
    return peers


def _old_ports(hosts: t.Sequence[Host], decision: Decision) -> dict[str, int]:
    """Return the port at which the lost members know each host's server."""
    ports = {node_id: endpoint(address)[1] for node_id, address in sorted(_old_addresses(hosts, decision))}
    return {host.name: ports[host.node_id] for host in hosts if host.node_id in ports}


def _unmoved(hosts: t.Sequence[Host], decision: Decision, addresses: dict[str, str]) -> list[str]:
    """Return the hosts that the lost members could reach. Another name or IP address may lead to the same listener."""
    old_endpoints = {endpoint(address) for _node_id, address in _old_addresses(hosts, decision)}
    old_ports = _old_ports(hosts, decision)
    unmoved = []
    for host, address in addresses.items():
        if endpoint(address) in old_endpoints or endpoint(address)[1] == old_ports.get(host):
            unmoved.append(host)
    return unmoved


def _with_free_ports(
    inputs: RunInputs, hosts: t.Sequence[Host], addresses: dict[str, str], exposed: list[str]
) -> dict[str, str]:
    """Return a new address for each exposed host, with the next port that no server of the cluster has used there."""
    used = {endpoint(peer.address) for host in hosts for peer in host.members}
    for member in inputs.servers(host.name for host in hosts).values():
        used.update((endpoint(member.url), endpoint(member.cluster_addr)))
    moved = {}
    for host in exposed:
        name, port = endpoint(addresses[host])
        port += 1
        while (name, port) in used:
            port += 1
        used.add((name, port))
        moved[host] = f"{addresses[host].rpartition(':')[0]}:{port}"
    return moved


def _choices(inputs: RunInputs, addresses: dict[str, str], moved: dict[str, str]) -> list[str]:
    checks = ",".join(dict.fromkeys([*inputs.variables.names("holdfast_override"), overrides.FENCING.name]))
    return [
        f"If the lost hosts may come back, use another cluster port. {_move(inputs, addresses, moved)}",
        f"If the lost hosts are destroyed: {_command(inputs, override=checks)}",
    ]


def _move(inputs: RunInputs, addresses: dict[str, str], moved: dict[str, str]) -> str:
    """Return the advice and the command that repeat this run with the `moved` cluster addresses."""
    if inputs.service:
        edit = f"Set cluster_addr and the listener's cluster_address in the configuration to {_listed(moved)}"
        return f"{edit}, and then: {_command(inputs)}"
    if any(_has_own_listener(inputs.hostvars[host]) for host in moved):
        edit = f"Set {_setting(moved)}, and that port in holdfast_node_cluster_listen_address"
        return f"{edit}, and then: {_command(inputs)}"
    if command_line.is_awx_job(inputs.variables):  # A survey cannot set the variables of single hosts.
        return f"Set {_setting(moved)} in the inventory, and then {_command(inputs)}"
    urls = {host: f"https://{address}" for host, address in {**addresses, **moved}.items()}
    by_host = f"{{{{ {json.dumps(urls)}[inventory_hostname] | default }}}}"
    return f"Later runs need {_setting(moved)} in the inventory. Run: {_command(inputs, node_cluster_addr=by_host)}"


def _has_own_listener(variables: Variables) -> bool:
    """Return whether the inventory sets the cluster listener. That of a local cluster follows the cluster address."""
    return bool(variables.get("holdfast_node_cluster_listen_address")) and not variables.get("holdfast_local_dir")


def _setting(addresses: dict[str, str]) -> str:
    return f"{VARIABLE} as {_listed(addresses)}"


def _listed(addresses: dict[str, str]) -> str:
    return ", ".join(f"https://{address} for {host}" for host, address in addresses.items())


def _command(inputs: RunInputs, **changes: str) -> str:
    """Return the command that repeats this run without --check, with `changes` to its variables."""
    variables = {"confirm": inputs.name}
    for name in ("remove", "override"):
        if names := inputs.variables.names(f"holdfast_{name}"):
            variables[name] = ",".join(names)
    for name in ("recover_despite_quorum", "leave_sealed"):
        if inputs.variables.flag(f"holdfast_{name}"):
            variables[name] = "true"
    if inputs.active_zone and not command_line.is_awx_job(inputs.variables):  # The advice of status sets it with -e.
        variables["active_zone"] = inputs.active_zone
    words = playbook_arguments("recover_quorum", **{**variables, **changes})
    return command_line.for_this_inventory(words, inputs.variables)
