# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules of a quorum recovery: whether it may run, and whose data it keeps. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._recovery.directory import Record
from ansible_collections.holdfast.raft.plugins.module_utils._recovery.log import Peer, Position
from ansible_collections.holdfast.raft.plugins.module_utils._text import aligned

Stage = t.Literal["recover", "continue", "finished"]
BY_HAND = '"Recover by hand" in docs/quorum-loss.md'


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
        return (
            {self.node_id: True}
            if self.unfinished and self.peers_pending
            else {peer.node_id: peer.voter for peer in self.members}
        )


@dataclasses.dataclass(frozen=True)
class Decision:
    """The work of one run.

    - `stage`: `recover` makes the survivor the only voter, `continue` completes an interrupted run, and `finished`
      changes nothing.
    - `emptied`: the hosts whose servers are stopped and whose data is moved aside.
    - `absent`: the node IDs of the old members that the run cannot reach, and that may still have data.
    """

    stage: Stage
    survivor: Host
    emptied: tuple[Host, ...]
    absent: tuple[str, ...]


def decide(hosts: t.Sequence[Host], leader: str, despite_quorum: bool) -> Decision:
    """Decide what a run does, or raise Refused.

    `leader` is the host that leads, its address if it is not in the inventory, or "".
    """
    wanted = [host for host in hosts if not host.lost]
    earlier = max((host for host in wanted if host.unfinished), key=lambda host: host.position, default=None)
    returned = _returned(hosts, earlier)
    if leader and (done := _finished(wanted)):
        return Decision("finished", done, (), _absent(hosts, done))
    if leader and not (earlier and any(host.name == leader for host in wanted if host not in returned)):
        raise Refused(_leader_advice(leader, earlier))
    _check_readable(wanted)
    holders = [host for host in hosts if host.members and host not in returned]
    survivor = _best(holders)
    available = _available_voters(hosts, holders, survivor)
    has_quorum = 2 * len(available) > sum(survivor.membership.values())
    if earlier and (leader or (has_quorum and not despite_quorum)):
        _check_empty_servers([host for host in wanted if host in returned or not host.members])
        return Decision("continue", earlier, returned, _absent(hosts, earlier))
    if has_quorum and not despite_quorum:
        raise Refused(
            "The cluster needs no recovery, because a quorum of its voters has data or is running: "
            f"{', '.join(available)}. Start and unseal them; the playbook status shows how. If they cannot elect a "
            "leader because their addresses have changed, set holdfast_recover_despite_quorum=true"
        )
    _check_identity(wanted, survivor)
    _check_empty_servers([host for host in wanted if host != survivor])
    _check_old_data(wanted, survivor)
    _check_space(wanted, survivor)
    return Decision(
        "recover",
        survivor,
        tuple(host for host in hosts if host.reached and host != survivor),
        _absent(hosts, survivor),
    )


def _returned(hosts: t.Sequence[Host], earlier: Host | None) -> tuple[Host, ...]:
    """Return the old members that have come back since an interrupted run.

    Their logs lack the writes since then, whatever their term.
    """
    if earlier is None or earlier.recovery is None:
        return ()
    outdated = set(earlier.recovery["absent"]) - set(earlier.membership)
    return tuple(host for host in hosts if host.members and host.node_id in outdated)


def _finished(wanted: t.Sequence[Host]) -> Host | None:
    """Return the survivor of a finished recovery, if the cluster has exactly the wanted members and all of them have
    data.
    """
    servers = [host for host in wanted if host.installed]
    if not all(host.members for host in servers) or any(host.unfinished for host in servers):
        return None
    return next(
        (host for host in servers if host.recovery and set(host.membership) == {other.node_id for other in servers}),
        None,
    )


def _leader_advice(leader: str, earlier: Host | None) -> str:
    if earlier:
        return (
            f"{leader} leads the old cluster, although an interrupted run has already recovered {earlier.name}. To "
            "finish that recovery, stop the old members and run again. The writes that they have accepted since then "
            "will be lost"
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


def _best(holders: t.Sequence[Host]) -> Host:
    """Return the host with the most up-to-date log.

    Among equal logs, prefer a host that stays, then a voter, then the first one.
    """
    if not holders:
        raise Refused(
            "No host that can be reached has Raft data. If a data directory has a folder before-recovery-TIME, move "
            "its content back and run again. Otherwise restore a snapshot; see Rebuild a lost cluster in "
            "docs/backup-and-restore.md"
        )
    if len({host.cluster_id for host in holders}) > 1:
        found = ", ".join(f"{host.name} of {host.cluster_id or 'OpenBao or Vault'}" for host in holders)
        raise Refused(f"The hosts have data of different clusters: {found}. Correct the inventory")
    best = max(holders, key=lambda host: (host.position, not host.lost, not host.non_voter, not host.removed))
    if best.lost:
        raise Refused(f"{best.name} can be reached and has the newest writes. Take it out of holdfast_remove")
    return best


def _available_voters(hosts: t.Sequence[Host], holders: t.Sequence[Host], survivor: Host) -> list[str]:
    """Return the voters that could take part in an election: those with data, and those that run on hosts out of this
    run's reach.
    """
    running = set(survivor.listening) - {host.node_id for host in hosts if host.reached}
    able = running | {host.node_id for host in holders if not host.removed}
    return sorted(node_id for node_id, votes in survivor.membership.items() if votes and node_id in able)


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
        if twins := [other.name for other in wanted if other.node_id == host.node_id and other != host]:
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
        if host.installed and host.free < survivor.size and not (host == survivor and host.copied):
            raise Refused(
                f"{host.name} needs {(survivor.size - host.free) // 2**20 + 1} MiB more free space in its data "
                "directory, because its old data is kept there. Free that space, and run again"
            )


def _absent(hosts: t.Sequence[Host], survivor: Host) -> tuple[str, ...]:
    """Return the node IDs of all old members, in any log, whose hosts this run does not reach."""
    known = [peer.node_id for host in hosts for peer in host.members]
    record = survivor.recovery
    if record and not record["finished"]:
        known += record["absent"]
    elif record:
        known += [host.node_id for host in hosts if host.node_id in record["absent"]]
    return tuple(sorted(set(known) - {host.node_id for host in hosts if host.reached}))


def table(hosts: t.Sequence[Host], decision: Decision) -> list[str]:
    """Format each host's log and what happens to it as a table with aligned columns."""
    rows = [["host", "node_id", "last_term", "last_index", "action"]]
    for host in hosts:
        position = map(str, host.position) if host.members else "--"
        rows.append([host.name, host.node_id, *position, _action(host, decision)])
    return aligned(rows)


def _action(host: Host, decision: Decision) -> str:
    if host == decision.survivor:
        return "becomes the only voter" if decision.stage == "recover" else "was recovered by an earlier run"
    if not host.reached:
        return "cannot be reached, and is removed"
    data = "data is moved aside, " if host in decision.emptied and (host.members or host.damage) else ""
    return data + ("is removed" if host.lost else "joins" if host.installed else "has no server, and is left out")
