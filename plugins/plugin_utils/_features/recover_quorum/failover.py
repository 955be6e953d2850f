# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for the roles after a quorum recovery, which matter most when a whole site is lost."""

from __future__ import annotations

import typing as t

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
    staying = [host for host in hosts if decision.starts(host)]
    voting = voters(inputs, [host.name for host in staying], decision.survivor.name)
    if len(voting) >= min(SAFE_VOTERS, len(staying)):
        return []
    non_voters = [host for host in staying if host.non_voter]
    if inputs.active_zone:
        edit = f"set holdfast_active_zone to {inputs.zones[non_voters[0].name]}"
    else:
        edit = f"set holdfast_node_non_voter to false for {', '.join(host.name for host in non_voters)}"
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
