# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules of a quorum recovery: whether it may run, and whose data it keeps. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._base.errors import Refused
from ....module_utils._base.text import aligned
from ....module_utils._features.recover_quorum.directory import Record
from ....module_utils._features.recover_quorum.log import Peer, Position

Stage = t.Literal["recover", "continue", "rejoin", "finished"]
BY_HAND = '"Recover by hand" in docs/operate/quorum-loss.md'


@dataclasses.dataclass(frozen=True)
class Host:
    """A host of the inventory. The fields from `installed` on are the results of raft_data.

    - `lost`: it is named in holdfast_remove.
    - `reached`: Ansible could connect to it.
    """

    name: str
    node_id: str
    lost: bool = False
    reached: bool = True
    non_voter: bool = False
    installed: bool = True
    position: Position = Position(0, 0)  # noqa: RUF009
    members: tuple[Peer, ...] = ()
    cluster_id: str = ""
    removed: bool = False
    damage: str = ""
    unsupported: bool = False
    initializes_itself: bool = False
    size: int = 0
    free: int = 0
    copied: bool = False
    old_position: Position = Position(0, 0)  # noqa: RUF009
    recovery: Record | None = None
    peers_pending: bool = False
    listening: tuple[str, ...] = ()

    @property
    def unfinished(self) -> bool:
        """Return whether an interrupted run has already made this server the only voter."""
        if self.recovery is None or self.recovery["finished"] or not self.members:
            return False
        alone = [peer.node_id for peer in self.members] == [self.node_id]
        return alone or self.peers_pending or list(self.position) > self.recovery["position"]

    @property
    def membership(self) -> dict[str, bool]:
        """Return whether each member votes, by node ID, as it will be when the server is unsealed."""
        if self.unfinished and self.peers_pending:
            return {self.node_id: True}
        return {peer.node_id: peer.voter for peer in self.members}


@dataclasses.dataclass(frozen=True)
class Decision:
    """The work of one run.

    - `stage`: `recover` makes the survivor the only voter, `continue` completes an interrupted run, `rejoin` takes the
      lost members of a finished recovery back, and `finished` changes nothing.
    - `emptied`: the hosts whose servers are stopped and whose data is moved aside.
    - `absent`: the node IDs of the old members that the run cannot reach, and that may still have data.
    - `waiting`: the names of the hosts that could join only with a pending change, and are left out.
    """

    stage: Stage
    survivor: Host
    emptied: tuple[Host, ...]
    absent: tuple[str, ...]
    waiting: tuple[str, ...] = ()

    def starts(self, host: Host) -> bool:
        """Return whether a host's server is to run after the recovery."""
        return host.installed and not host.lost and host.name not in self.waiting


def decide_among(hosts: t.Sequence[Host], leaders: t.Sequence[str], despite_quorum: bool) -> Decision:
    """Decide what a run does while any number of servers lead, or raise Refused."""
    if decision := _rejoin(hosts, leaders):
        return decision
    recovered_ids = {node_id for host in hosts if host.unfinished for node_id in host.membership}
    recovered = [host.name for host in hosts if host.node_id in recovered_ids]
    if len(leaders) > 1 and not recovered:
        raise Refused(
            f"{' and '.join(leaders)} each lead a cluster, and no record of a recovery shows which is the old one. "
            "Stop all servers of the side that you give up, and run the playbook status"
        )
    # If the old cluster leads next to a recovered one, the old leader is the one to report.
    return decide(hosts, min(leaders, key=lambda name: name in recovered, default=""), despite_quorum)


def _left_out(hosts: t.Sequence[Host], survivor: Host) -> list[Host]:
    """Return the hosts that this survivor's finished recovery has left out, and that have not joined since."""
    if survivor.lost or not survivor.members or survivor.recovery is None or not survivor.recovery["finished"]:
        return []
    node_ids = set(survivor.recovery["absent"])
    for host in hosts:
        if host.node_id in survivor.membership:  # The survivor's own log may be behind.
            node_ids -= set(host.membership)
    return [host for host in hosts if host.node_id in node_ids]


def _former_members(hosts: t.Sequence[Host]) -> list[Host]:
    """Return the hosts that any finished recovery has left out."""
    names = {host.name for survivor in hosts for host in _left_out(hosts, survivor)}
    return [host for host in hosts if host.name in names]


def _rejoin(hosts: t.Sequence[Host], leaders: t.Sequence[str]) -> Decision | None:
    """Decide to take back the members that a finished recovery has left out. Return None if that does not apply."""
    former = _former_members(hosts)
    survivors = [host for host in hosts if _left_out(hosts, host) and host not in former]
    if not leaders or not survivors or any(host.unfinished for host in hosts if host not in former):
        return None
    survivor = max(survivors, key=lambda host: host.position)
    old_leaders = [host for host in former if host.name in leaders]
    current_leaders = [host for host in hosts if host.name in leaders and survivor.node_id in host.membership]
    current_leaders = [host for host in current_leaders if host not in former]
    if old_leaders and not (current_leaders and old_leaders[0].reached):
        raise Refused(
            f"{old_leaders[0].name} leads the cluster from before the recovery of {survivor.name}. Stop the old "
            "members, and run the playbook status"
        )
    if len(current_leaders) != 1 or len(leaders) != 1 + len(old_leaders):
        return None

    emptied = tuple(host for host in former if host.members or host.damage)
    joining = [host for host in former if host.installed and not host.lost]
    if not emptied and not joining:
        return None
    if unreached := [host.name for host in hosts if not host.reached and not host.lost]:
        raise Refused(
            f"{', '.join(unreached)} cannot be reached. To take the other old members back, name the hosts that are "
            f"still lost: holdfast_remove={','.join(unreached)}"
        )
    _check_one_cluster([survivor, *(host for host in emptied if host.members)])
    _check_empty_servers(joining)
    _check_space(joining, survivor)
    absent = tuple(node_id for node_id in _absent(hosts, survivor) if node_id not in survivor.membership)
    return Decision("rejoin", survivor, emptied, absent)


def decide(hosts: t.Sequence[Host], leader: str, despite_quorum: bool) -> Decision:
    """Decide what a run does, or raise Refused.

    `leader` is the host that leads, its address if it is not in the inventory, or "".
    """
    wanted = [host for host in hosts if not host.lost]
    unfinished = [host for host in wanted if host.unfinished]
    earlier_survivor = max(unfinished, key=lambda host: host.position, default=None)
    returned = _returned(hosts, earlier_survivor)
    if leader:
        if finished_survivor := _finished(wanted):
            return Decision("finished", finished_survivor, (), _absent(hosts, finished_survivor))
        current_hosts = [host.name for host in wanted if host not in returned]
        leads_recovered_cluster = earlier_survivor is not None and leader in current_hosts
        if not leads_recovered_cluster:
            raise Refused(_leader_advice(leader, earlier_survivor))
    _check_readable(wanted)
    hosts_with_data = [host for host in hosts if host.members and host not in returned]
    former = [host for host in _former_members(hosts) if host in hosts_with_data and host != earlier_survivor]
    hosts_with_data = [host for host in hosts_with_data if host not in former] or hosts_with_data
    survivor = _best(hosts_with_data)
    available = _available_voters(hosts, hosts_with_data, survivor)
    voter_count = sum(survivor.membership.values())
    can_elect = len(available) > voter_count / 2 and not despite_quorum
    if earlier_survivor and (leader or can_elect):
        _check_empty_servers([host for host in wanted if host in returned or not host.members])
        return Decision("continue", earlier_survivor, returned, _absent(hosts, earlier_survivor))
    if can_elect:
        raise Refused(
            "The cluster needs no recovery, because a quorum of its voters has data or is running: "
            f"{', '.join(available)}. Start and unseal them; the playbook status shows how. If they cannot elect a "
            "leader because their addresses have changed, set holdfast_recover_despite_quorum=true"
        )
    if longer := [host.name for host in former if not host.lost and host.position >= survivor.position]:
        raise Refused(
            f"An earlier recovery has left out {', '.join(longer)}, so that log lacks the writes since then, although "
            "it looks newer. Add the hosts whose data you give up to holdfast_remove; their files are kept"
        )
    _check_identity(wanted, survivor)
    _check_empty_servers([host for host in wanted if host != survivor])
    _check_old_data(wanted, survivor)
    _check_space(wanted, survivor)
    emptied = tuple(host for host in hosts if host.reached and host != survivor)
    return Decision("recover", survivor, emptied, _absent(hosts, survivor))


def _returned(hosts: t.Sequence[Host], earlier_survivor: Host | None) -> tuple[Host, ...]:
    """Return the old members that have come back since an interrupted run.

    Their logs lack the writes since then, whatever their term.
    """
    if earlier_survivor is None or earlier_survivor.recovery is None:
        return ()
    outdated = set(earlier_survivor.recovery["absent"]) - set(earlier_survivor.membership)
    return tuple(host for host in hosts if host.members and host.node_id in outdated)


def _finished(wanted: t.Sequence[Host]) -> Host | None:
    """Return the survivor of a finished recovery, if exactly the wanted servers are members and all have data."""
    servers = [host for host in wanted if host.installed]
    if any(host.unfinished or not host.members for host in servers):
        return None
    node_ids = {host.node_id for host in servers}
    for host in servers:
        if host.recovery and set(host.membership) == node_ids:
            return host
    return None


def _leader_advice(leader: str, earlier_survivor: Host | None) -> str:
    if earlier_survivor:
        return (
            f"{leader} leads the old cluster, although an interrupted run has already recovered "
            f"{earlier_survivor.name}. To finish that recovery, stop the old members and run again. The writes that "
            "they have accepted since then will be lost"
        )
    return (
        f"The cluster needs no recovery, because {leader} is its leader. Run the playbook status to find other faults, "
        "and the playbook shrink to remove lost servers"
    )


def _check_readable(wanted: t.Sequence[Host]) -> None:
    """Refuse to continue without a log that might be the best one."""
    if unreached := [host.name for host in wanted if not host.reached]:
        raise Refused(
            f"{', '.join(unreached)} cannot be reached, and may have the newest writes. Bring back what you can, and "
            f"add the hosts that are lost for good to holdfast_remove, such as holdfast_remove={','.join(unreached)}"
        )
    for host in wanted:
        if host.unsupported:
            raise Refused(f"The log of {host.name} cannot be compared with the others: {host.damage}. Follow {BY_HAND}")
        if host.damage:
            raise Refused(
                f"The log of {host.name} cannot be compared with the others: {host.damage}. To recover without it, add "
                f"{host.name} to holdfast_remove; its files are kept"
            )
        if host.members and not host.installed:
            raise Refused(
                f"{host.name} has data, but no service that could run it. Install its server again, or correct "
                "holdfast_service"
            )


def _best(hosts_with_data: t.Sequence[Host]) -> Host:
    """Return the host with the most up-to-date log.

    Among equal logs, prefer a host that stays, then a voter, then the first one.
    """
    if not hosts_with_data:
        raise Refused(
            "No host that can be reached has Raft data. If a data directory has a folder before-recovery-TIME, move "
            "its content back and run again. Otherwise run the playbook rebuild; see docs/operate/rebuild.md"
        )
    _check_one_cluster(hosts_with_data)
    best = max(hosts_with_data, key=lambda host: (host.position, not host.lost, not host.non_voter, not host.removed))
    if best.lost:
        raise Refused(f"{best.name} can be reached and has the newest writes. Take it out of holdfast_remove")
    return best


def _check_one_cluster(hosts_with_data: t.Sequence[Host]) -> None:
    if len({host.cluster_id for host in hosts_with_data}) > 1:
        clusters = ", ".join(f"{host.name} of {host.cluster_id or 'OpenBao or Vault'}" for host in hosts_with_data)
        raise Refused(f"The hosts have data of different clusters: {clusters}. Correct the inventory")


def _available_voters(hosts: t.Sequence[Host], hosts_with_data: t.Sequence[Host], survivor: Host) -> list[str]:
    """Return the voters that could elect a leader: those with data, and those that run on unreachable hosts."""
    running = set(survivor.listening) - {host.node_id for host in hosts if host.reached}
    available = running | {host.node_id for host in hosts_with_data if not host.removed}
    return sorted(node_id for node_id, votes in survivor.membership.items() if votes and node_id in available)


def _check_identity(wanted: t.Sequence[Host], survivor: Host) -> None:
    """Refuse node IDs that the logs contradict.

    With a wrong one, the survivor would not be a member of its own cluster.
    """
    advice = (
        "Set the right one in its configuration or its unit's VAULT_RAFT_NODE_ID or, if neither has one, in "
        "holdfast_node_id"
    )
    if not survivor.cluster_id and survivor.node_id not in survivor.membership:  # holdfast has its own ID in its log.
        raise Refused(
            f"{survivor.name} seems to have the node ID {survivor.node_id}, but the members in its log are "
            f"{', '.join(survivor.membership)}. {advice}"
        )
    for host in wanted:
        twins = [other.name for other in wanted if other.node_id == host.node_id and other != host]
        if twins:
            raise Refused(f"{host.name} seems to have the same node ID as {', '.join(twins)}: {host.node_id}. {advice}")


def _check_empty_servers(hosts: t.Sequence[Host]) -> None:
    """Refuse to start servers without data if they would not wait to be joined."""
    if founding := [host.name for host in hosts if host.initializes_itself]:
        raise Refused(
            f"The configuration of {', '.join(founding)} has an initialize block, so that server would found a second "
            "cluster when it starts without data. Remove the block, and run again"
        )


def _check_old_data(wanted: t.Sequence[Host], survivor: Host) -> None:
    """Refuse if an interrupted run has moved a better log aside.

    That happens if its own survivor was lost afterwards.
    """
    for host in wanted:
        if not host.members and host.old_position > survivor.position and survivor.recovery is None:
            raise Refused(
                f"The newest folder before-recovery-TIME in the data directory of {host.name} has newer writes than "
                f"{survivor.name}. Stop that server, move the folder's content back into the data directory, and run "
                "again"
            )


def _check_space(wanted: t.Sequence[Host], survivor: Host) -> None:
    """Refuse unless each host has room for the survivor's data next to its old data."""
    for host in wanted:
        has_copy = host == survivor and host.copied
        if host.installed and host.free < survivor.size and not has_copy:
            missing_mib = (survivor.size - host.free) // 2**20 + 1
            raise Refused(
                f"{host.name} needs {missing_mib} MiB more free space in its data directory, because its old data is "
                "kept there. Free that space, and run again"
            )


def _absent(hosts: t.Sequence[Host], survivor: Host) -> tuple[str, ...]:
    """Return the node IDs of all old members, in any log, whose hosts this run does not reach."""
    old_members = [peer.node_id for host in hosts for peer in host.members]
    record = survivor.recovery
    if record and not record["finished"]:
        old_members += record["absent"]
    elif record:
        old_members += [host.node_id for host in hosts if host.node_id in record["absent"]]
    return tuple(sorted(set(old_members) - {host.node_id for host in hosts if host.reached}))


def table(hosts: t.Sequence[Host], decision: Decision) -> list[str]:
    """Format each host's log and what happens to it as a table with aligned columns."""
    rows = [["host", "node_id", "last_term", "last_index", "action"]]
    for host in hosts:
        position = map(str, host.position) if host.members else ("-", "-")
        rows.append([host.name, host.node_id, *position, _action(host, decision)])
    return aligned(rows)


def _action(host: Host, decision: Decision) -> str:
    if host == decision.survivor:
        return "becomes the only voter" if decision.stage == "recover" else "was recovered by an earlier run"
    if not host.reached:
        return "cannot be reached, and is removed"
    if decision.stage == "rejoin" and host.members and host not in decision.emptied:
        return "stays"
    if host.lost:
        action = "is removed"
    elif host.name in decision.waiting:
        action = "joins with the next build"
    elif host.installed:
        action = "joins"
    else:
        action = "has no server, and is left out"
    if host in decision.emptied and (host.members or host.damage):
        return f"data is moved aside, {action}"
    return action
