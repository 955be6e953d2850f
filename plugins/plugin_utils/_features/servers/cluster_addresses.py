# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for members of OpenBao or Vault whose cluster address differs from the one in their data."""

from __future__ import annotations

import shlex
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.address import endpoint, is_same_address
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.text import playbook_arguments
from ..._plan import addresses, command_line
from ..._plan.modules import RunModule, raft_info
from ..._plan.run_inputs import RunInputs
from ..status import leaders
from .options import server_versions

MANUAL = "docs/operate/change-address.md"


def check(inputs: RunInputs, run_module: RunModule, restarting: t.Collection[str]) -> None:
    """Accept a new address that no server starts with. Raise RaftError, with the way out, if the run could not finish.

    That is so if a moved server is in `restarting`, if a server joins, or if the host of a stopped one reports a loss.
    """
    _check_joins(inputs, run_module)
    moved = {host: _stored_address(inputs, host) for host in inputs.play_hosts if _has_moved(inputs, host)}
    losing = [host for host in inputs.hosts_losing(overrides.CLUSTER_ADDRESS) if host in moved]
    stopped = [host for host in losing if not inputs.registered(host).inspection["running"]]
    if any(_fails_to_return(inputs, host) for host in moved if host in restarting or host in stopped):
        advice = _advice(inputs, run_module, list(moved))
        raise RaftError(f"{_describe(inputs, moved)}. Nothing was changed. {advice}")
    inputs.accept_loss(overrides.CLUSTER_ADDRESS, losing)
    if changing := {host: stored for host, stored in moved.items() if _configuration_changes(inputs, host)}:
        inputs.warn(f"{_describe(inputs, changing)}. The cluster goes on using the old address. See {MANUAL}")


def _check_joins(inputs: RunInputs, run_module: RunModule) -> None:
    """Raise RaftError if a server would join, and be given an address that a member does not have."""
    play_hosts = [host for host in inputs.members if host in inputs.play_hosts]
    joining = [host for host in play_hosts if inputs.registered(host).inspection.get("has_data") is False]
    if not joining:
        return
    stored = {host: _stored_address(inputs, host) for host in play_hosts}
    stored.update(_stored_outside_play(inputs, run_module))
    moved = {}
    for host, address in stored.items():
        if address and not is_same_address(inputs.members[host].cluster_addr, address):
            moved[host] = address
    if moved:
        names = ", ".join(joining)
        raise RaftError(
            f"{_describe(inputs, moved)}. {names} would be given the old address, so no server may join yet. "
            f"Nothing was changed. {_advice(inputs, run_module, list(moved), joining)}"
        )


def _stored_outside_play(inputs: RunInputs, run_module: RunModule) -> dict[str, str]:
    """Return the stored addresses of the hosts that --limit leaves out, as the leader reports them."""
    absent = [member for host, member in inputs.members.items() if host not in inputs.play_hosts]
    if not absent or server_versions(inputs) == [HOLDFAST.name]:
        return {}
    info = raft_info(run_module, probe=False, tolerate=True, url=[member.url for member in absent])
    # Without the membership, preflight.py refuses the join.
    stored = {member.node_id: member.address for member in info.members}
    return {member.host: stored.get(member.node_id, "") for member in absent}


def _stored_address(inputs: RunInputs, host: str) -> str:
    return inputs.registered(host).inspection.get("raft_address", "")


def _has_moved(inputs: RunInputs, host: str) -> bool:
    stored = _stored_address(inputs, host)
    return bool(stored) and host in inputs.members and not is_same_address(inputs.members[host].cluster_addr, stored)


def _configuration_changes(inputs: RunInputs, host: str) -> bool:
    configured = inputs.registered(host).inspection.get("cluster_addr", "")
    return endpoint(configured) == endpoint(_stored_address(inputs, host))


def _fails_to_return(inputs: RunInputs, host: str) -> bool:
    """Return whether this or a later restart must fail. With key holders, no run waits for the new address."""
    if not inputs.leave_sealed:
        return True
    _old_host, old_port = endpoint(_stored_address(inputs, host))
    _new_host, new_port = endpoint(inputs.members[host].cluster_addr)
    return old_port != new_port


def _describe(inputs: RunInputs, moved: t.Mapping[str, str]) -> str:
    changes = []
    for host, stored in moved.items():
        changes.append(f"{host} from https://{stored} to {inputs.members[host].cluster_addr}")
    return f"OpenBao and Vault cannot change a member's cluster address, but the inventory moves {', '.join(changes)}"


def _advice(inputs: RunInputs, run_module: RunModule, moved: list[str], joining: t.Collection[str] = ()) -> str:
    advice = "If the old address still works, keep it in that host's holdfast_node_cluster_addr"
    if any(_api_address_changes(inputs, host) for host in moved):
        advice += ". If only SSH needs the new one, also keep the old API address in holdfast_node_api_addr"
    voters = [host for host in _voters(inputs, run_module) if host not in joining]
    staying_voters = [host for host in voters if host not in moved]
    if len(staying_voters) > len(voters) / 2:
        leading = [host for host, node in leaders.read_nodes(inputs, run_module, moved).items() if node.is_leader]
        first_step = "seal or stop the leader, " if leading else ""
        commands = command_line.in_sequence(_rejoin(inputs, moved, leading, joining), inputs.variables)
        return f"{advice}. Otherwise {first_step}remove and wipe {', '.join(moved)}, and join again: {commands}"
    if inputs.in_database:
        return f"{advice}. Otherwise see {MANUAL}"
    playbooks = [playbook_arguments("recover_quorum", confirm=inputs.name, recover_despite_quorum="true")]
    if any(node.is_leader for node in leaders.read_nodes(inputs, run_module, list(inputs.members)).values()):
        seal = "seal"
        if joining:  # It would fail for servers that do not exist yet.
            seal += f" --limit {shlex.quote(','.join(host for host in inputs.members if host not in joining))}"
        playbooks.insert(0, playbook_arguments(seal, **_verification(inputs)))  # The recovery refuses a leader.
    commands = command_line.in_sequence(playbooks, inputs.variables)
    if len(voters) > 2:
        advice += (
            ". To move without an outage, go back to the old addresses, and then remove and join one server at a time, "
            f"as {MANUAL} describes"
        )
    return f"{advice}. Otherwise stop the cluster and recover it at the new addresses, with: {commands}"


def _voters(inputs: RunInputs, run_module: RunModule) -> list[str]:
    """Return the inventory's voters, except those that the leader lists without a vote, as after a failed join."""
    info = raft_info(run_module, probe=False, tolerate=True)
    without_vote = {member.node_id for member in info.members if not member.voter}
    return [host for host, member in inputs.members.items() if not (member.non_voter or member.node_id in without_vote)]


def _verification(inputs: RunInputs) -> dict[str, str]:
    """Return the option with which a playbook accepts certificates that lack a new API address."""
    name = addresses.name_in_all_certificates(inputs)
    return {"tls_server_name": name} if name and addresses.with_outdated_certificates(inputs) else {}


def _api_address_changes(inputs: RunInputs, host: str) -> bool:
    configured = inputs.registered(host).inspection.get("api_addr", "")
    return host in inputs.play_hosts and endpoint(configured) != endpoint(inputs.members[host].url)


def _rejoin(inputs: RunInputs, moved: list[str], leading: list[str], joining: t.Collection[str]) -> list[str]:
    """Return the playbooks and options that remove the servers, and join them at their new addresses.

    A leader goes on leading although nobody can connect to it. It then finds no healthy successor, so it is sealed.
    """
    outdated = addresses.with_outdated_certificates(inputs)
    verification = _verification(inputs)
    confirmation = {"confirm": inputs.name} if len(inputs.members) - len(joining) - len(moved) == 1 else {}
    playbooks = [playbook_arguments(f"seal --limit {shlex.quote(host)}", **verification) for host in leading]
    playbooks.append(playbook_arguments("shrink", remove=",".join(moved), **confirmation, **verification))
    if set(outdated) <= set(moved):
        return [*playbooks, "build"]
    return [*playbooks, playbook_arguments("build", **verification)]
