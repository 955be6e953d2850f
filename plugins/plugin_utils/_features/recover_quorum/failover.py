# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for the roles and the fencing after a quorum recovery, which matter most when a whole site is lost."""

from __future__ import annotations

import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.address import endpoint
from ....module_utils._base.errors import Refused
from ....module_utils._features.status.membership import SAFE_VOTERS
from ..._plan.run_inputs import RunInputs
from .recovery import Decision, Host


def voters(inputs: RunInputs, hosts: t.Sequence[str], survivor: str) -> list[str]:
    """Return the hosts that vote after a recovery. The survivor does, unless an active zone can take over."""
    wanted = [host for host in hosts if not inputs.members[host].non_voter]
    if inputs.active_zone and wanted:
        return wanted
    return [host for host in hosts if host in wanted or host == survivor]


def role_warnings(inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision) -> list[str]:
    """Warn if the inventory's roles leave too few voters, and say how to promote the other servers."""
    if decision.stage not in ("recover", "continue"):
        return []
    staying = [host for host in hosts if host.installed and not host.lost]
    voting = voters(inputs, [host.name for host in staying], decision.survivor.name)
    if len(voting) >= min(SAFE_VOTERS, len(staying)):
        return []
    non_voters = [host for host in staying if host.non_voter]
    if inputs.active_zone:
        edit = f"set holdfast_active_zone to {inputs.zones[non_voters[0].name]}"
    else:
        edit = f"remove holdfast_node_non_voter from {', '.join(host.name for host in non_voters)}"
    if inputs.service:
        command = f"the module raft_peer with node_ids={','.join(host.node_id for host in non_voters)}"
    elif inputs.removed:
        command = f"the playbook build with -e holdfast_remove={','.join(inputs.removed)}"
    else:
        command = "the playbook build"
    return [
        f"Only {', '.join(voting)} will vote, so the next failure stops the cluster. To promote the other servers, "
        f"{edit} in the inventory, and run {command}"
    ]


def check_return(inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision, leaders: t.Collection[str]) -> None:
    """Raise Refused if an outdated inventory would give the votes back to the site that returns."""
    if decision.stage != "rejoin" or not inputs.active_zone:
        return
    for host in hosts:
        if host.name in leaders and host.non_voter and host not in decision.emptied:
            raise Refused(
                f"{host.name} leads the recovered cluster, and holdfast_active_zone is {inputs.active_zone}. Set it to "
                f"{inputs.zones[host.name]}, and switch over after the old members have joined"
            )


def hosts_to_fence(
    inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision, addresses: dict[str, str], firewalled: list[str]
) -> list[str]:
    """Return the hosts whose firewall must keep the lost members out. Raise Refused if a failover has no such fence.

    The lost members of OpenBao and Vault take back any server that they reach at its old cluster address. `addresses`
    has the new ones, by host.
    """
    is_holdfast = bool(decision.survivor.cluster_id)
    if is_holdfast or not decision.absent:
        return []
    old_addresses: set[tuple[str, int]] = set()
    for host in hosts:
        if any(peer.node_id in decision.absent for peer in host.members):
            old_addresses.update(endpoint(peer.address) for peer in host.members)
    unmoved = [host for host, address in addresses.items() if endpoint(address) in old_addresses]
    exposed = [host for host in unmoved if host not in firewalled]
    if exposed and inputs.active_zone and not inputs.use_override(overrides.FENCING):
        setting = "cluster_addr and cluster_address" if inputs.service else "holdfast_node_cluster_addr"
        raise Refused(
            f"If the lost servers return, they take {', '.join(exposed)} back, and all writes since the failover are "
            f"lost. Give these hosts another port in {setting}, or let the playbooks manage their firewalls "
            f"(docs/operate/sites.md). If the lost servers can never reach them again, set {overrides.FENCING.setting}",
            overrides.FENCING.symptom,
        )
    return [] if inputs.check_mode else list(firewalled)
