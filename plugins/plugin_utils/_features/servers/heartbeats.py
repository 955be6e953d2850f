# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The check before a run in which OpenBao's servers cannot send heartbeats to their leader.

Autopilot never promotes such a server, and may remove it. See mixed_versions.py for the cause.
"""

from __future__ import annotations

import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import OPENBAO
from ....module_utils._base.results import Preflight
from ....module_utils._cluster.models import LEARNER, NON_VOTER
from ....module_utils._cluster.raft.mixed_versions import RENAMED_IN, breaks_heartbeats
from ....module_utils._features.status.state import ClusterState
from ..._plan import command_line
from ..._plan.modules import RunModule
from ..._plan.run_inputs import RunInputs
from ..status.show import STATUS_TIMEOUT_S, read_cluster

CAUSE = f"OpenBao {RENAMED_IN} or later exchanges no heartbeats with earlier versions"
SETTINGS_PATH = "sys/storage/raft/autopilot/configuration"
TURN_OFF = (
    "off until all servers are upgraded, and also in holdfast_config if that declares it. To turn it off: "
    "bao operator raft autopilot set-config -cleanup-dead-servers=false"
)


def check(inputs: RunInputs, run_module: RunModule, preflight: Preflight, starting: t.Sequence[str]) -> None:
    """Warn of what autopilot would do if the versions are mixed once the servers of the hosts `starting` run.

    Raise RaftError if the run would begin to mix them, and autopilot would then remove working servers.
    """
    is_openbao = preflight["product"] == OPENBAO.name
    if not is_openbao or not preflight["initialized"]:
        return
    versions = [*preflight["versions"], *(_next_version(inputs, host) for host in starting)]
    if breaks_heartbeats(versions):
        condition = ""
    elif _has_unknown_program(inputs, starting) and breaks_heartbeats([*versions, RENAMED_IN]):
        condition = f"This matters only if the run starts OpenBao {RENAMED_IN} or later. "
    else:
        return

    leader_versions = preflight["versions"]
    try:
        info = read_cluster(inputs, run_module, probe=False, status_timeout=STATUS_TIMEOUT_S)
    except RaftError as exc:
        cleanup_warning = _not_checked(str(exc))
    else:
        cleanup_warning = _cleanup_warning(inputs, preflight, info)
        # A run that finishes the upgrade ends the danger.
        begins_to_mix = not condition and not breaks_heartbeats(preflight["versions"])
        if begins_to_mix and _removes_servers(inputs, preflight, info):
            raise RaftError(f"Nothing was changed, because {cleanup_warning}")
        leader_versions = [node.version for node in info.nodes if node.is_leader] or leader_versions
    if cleanup_warning:
        inputs.warn(f"{condition}{cleanup_warning}")
    if join_warning := _join_warning(inputs, preflight, leader_versions):
        inputs.warn(join_warning)


def _next_version(inputs: RunInputs, host: str) -> str:
    """Return the version with which the run would start a host's server. "" means the present or an unknown one."""
    registered = inputs.registered(host)
    if inputs.service:
        return str(registered.program.get("version", ""))
    return "" if inputs.reboots else registered.inspection.get("version", "")


def _has_unknown_program(inputs: RunInputs, hosts: t.Sequence[str]) -> bool:
    """Return whether an unmanaged server may start with a version that cannot be known before the run."""
    if not inputs.service:
        return False
    if inputs.variables.text("holdfast_before_host"):
        return True
    return not all(inputs.registered(host).program.get("is_known") for host in hosts)


def _non_voters(inputs: RunInputs, preflight: Preflight) -> dict[str, bool]:
    """Return whether each member is a non-voter after the run, by its node ID."""
    is_non_voter = {node_id: role == NON_VOTER for node_id, role in preflight["roles"].items()}
    for host in preflight["joining"]:
        member = inputs.members[host]
        is_non_voter[member.node_id] = member.non_voter
    return is_non_voter


def _removes_servers(inputs: RunInputs, preflight: Preflight, info: ClusterState) -> bool:
    """Return whether autopilot would remove a follower that sends no heartbeats."""
    settings = info.autopilot
    is_non_voter = _non_voters(inputs, preflight)
    if len(is_non_voter or inputs.members) == 1 or not settings.get("cleanup_dead_servers"):
        return False
    is_protected = 0 < len(is_non_voter) <= settings["min_quorum"] and not any(is_non_voter.values())
    return not is_protected


def _cleanup_warning(inputs: RunInputs, preflight: Preflight, info: ClusterState) -> str:
    """Return the warning about cleanup_dead_servers, or "" if it is off or the leader has no followers."""
    if len(_non_voters(inputs, preflight) or inputs.members) == 1:
        return ""
    settings = info.autopilot
    if "cleanup_dead_servers" not in settings:
        unreadable = f"{SETTINGS_PATH} cannot be read. The policy holdfast-members grants that"
        return _not_checked(info.membership_error or unreadable)
    if not settings["cleanup_dead_servers"]:
        return ""

    min_quorum = settings["min_quorum"]
    danger = (
        f"cleanup_dead_servers is on, and {CAUSE}. If the versions stay mixed for "
        f"{settings['dead_server_last_contact_threshold']}, autopilot takes working servers for dead"
    )
    if not _removes_servers(inputs, preflight, info):
        return (
            f"{danger}. Only min_quorum ({min_quorum}) keeps it from removing them, so finish the upgrade before you "
            "add a server"
        )
    return f"{danger}. It removes non-voters, and voters down to min_quorum ({min_quorum}). Turn the cleanup {TURN_OFF}"


def _not_checked(reason: str) -> str:
    return (
        f"cleanup_dead_servers was not checked: {reason.rstrip('.')}. {CAUSE}, so autopilot could remove upgraded "
        f"servers. If the cleanup is on, turn it {TURN_OFF}"
    )


def _join_warning(inputs: RunInputs, preflight: Preflight, leader_versions: t.Sequence[str]) -> str:
    """Return the warning about new hosts, or "". Those include hosts that an earlier run has left without a vote."""
    if not inputs.playbook.builds:
        return ""
    new_hosts = []
    for host, member in inputs.members.items():
        is_new = host in preflight["joining"] or preflight["roles"].get(member.node_id) == LEARNER
        if is_new and host in inputs.play_hosts and breaks_heartbeats([*leader_versions, _next_version(inputs, host)]):
            new_hosts.append(host)
    if not new_hosts:
        return ""

    if all(inputs.members[host].non_voter for host in new_hosts):
        effect = "a new non-voter counts as unhealthy, and cannot forward requests"
    else:
        effect = "a new server gets no vote, and a run that waits for that vote fails"
    excluded = ",".join(f"!{host}" for host in new_hosts)
    upgrade = command_line.for_this_inventory(f"upgrade --limit 'all,{excluded}'", inputs.variables)
    return (
        f"This run adds {', '.join(new_hosts)} before the leader is upgraded, and {CAUSE}. Until then, {effect}. "
        f"Run the playbook grow only after this upgrade: {upgrade}"
    )
