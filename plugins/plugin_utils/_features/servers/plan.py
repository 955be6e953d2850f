# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to building, restarting and removing servers."""

from __future__ import annotations

import typing as t

from ..._plan.plan import Options, Plan


class RestartLock(t.TypedDict):
    """The settings for the lock on the leader's host, which lets only one run at a time restart a server."""

    holder: str  # an ID of the run
    description: str  # the run as other operators see it, such as `job 7 of AWX`
    seconds: int  # how long the lock is held
    timeout: int  # how long to wait for it, in seconds


class RollbackSnapshot(t.TypedDict):
    """The snapshot that a run saves before it changes the version."""

    path: str
    versions: str  # such as `0.3.0 -> 0.4.0`
    obstacle: str  # the reason why it cannot be saved, if that is known in advance


class FirewallPlan(t.TypedDict):
    """The options of firewall_rules. It runs on the hosts in `node_ids`."""

    node_ids: dict[str, str]  # by host
    ports: dict[str, list[int]]  # by host
    members: dict[str, list[str]]
    keep: list[str]


class PortCheck(t.TypedDict):
    """One host's options for port_check, whether a listener stands in for its server, and whether that server joins."""

    listen: list[str]
    targets: list[str]
    stands_in: bool
    joins: bool


class Departure(t.TypedDict):
    """A server that leaves the cluster, or a retired host that has left it earlier."""

    name: str  # its host, or else its node ID
    url: str  # its API address, or "" if only a shared one is known
    is_member: bool
    is_alive: bool  # It is a member whose server ran before the removal.


class Departures(t.TypedDict):
    """The servers that leave, and the facts about their cluster before the removal."""

    servers: list[Departure]
    product: str
    cluster_id: str
    member_urls: list[str]  # the advertised API addresses


class NetworkPlan(Plan, total=False):
    """A plan with firewall rules and port checks."""

    firewall: FirewallPlan
    port_checks: dict[str, PortCheck]  # by host
    connecting: list[str]  # the hosts that get rules or try connections
    pruning: list[str]  # the hosts whose outdated rules are removed at the end
    asked: list[str]  # API addresses


class JoinPlan(Plan, total=False):
    """A plan in which servers join."""

    first: str
    joining: list[str]
    voters: list[str]  # node IDs
    non_voters: list[str]  # node IDs
    join_keys: Options  # shares_file and shares_command, which are empty if the key holders unseal


class BuildPlan(NetworkPlan, JoinPlan, total=False):
    """The plan of a build or restart. The documentation of cluster_plan describes some keys."""

    fresh: list[str]
    unsettled: list[str]
    predicted: list[str]
    joins_at_once: bool
    switchover: str  # the description of the votes that move to the active zone, or empty
    checks_switchover: bool  # The roles can be read only after the servers are unsealed.
    may_lack_quorum: bool  # The cluster has no leader, and the run is limited to fewer voters than a quorum.
    activates_first: bool  # raft_bootstrap unseals the first server, and may wait until it leads.
    new_cluster: Options
    unseal_ignores: list[str]  # the states of servers that raft_unseal skips
    audited: bool
    serves: bool  # The cluster is unsealed at the end of the run.
    configures: bool
    configuring: list[str]  # the wanted hosts, if there are audit devices, API objects or snapshot jobs to manage
    # Restarts
    turn: RestartLock
    restart_tasks: str  # the task file that restarts one server
    testing_seal: list[str]  # the hosts that try their key service
    seal_errors: dict[str, str]  # the errors that the API has reported, by host
    handing_over: list[str]  # the last server with the old configuration, if a server with the new one must lead first
    undoable: list[str]  # the servers that get the new configuration before it
    undoing: list[str]  # the same, once none of them could lead
    dead_mounts: list[str]  # the paths of the mounts that served nothing before the run
    fault: str  # the reason why the run went back
    # A change of the version
    rollback_snapshot: RollbackSnapshot
    saving_first: list[str]  # one host, if that snapshot is saved before the first change
    checking_types: list[str]  # the hosts that ask the new version for its types
    checking_after_unseal: list[str]  # the same, if the cluster must be unsealed for that
    checking_version_after_unseal: list[str]  # those hosts, or one if only the differences are checked then
    inspecting_programs: list[str]  # the unmanaged hosts, whose program may have been replaced
    checking_programs: list[str]  # those of them that ask a replaced program for its types
    differing_version: str  # the new version, if it treats some objects differently
    checking_differences: list[str]  # the host that looks for such objects, unless that follows the unsealing
    differences_optional: bool  # whether the run goes on if it has no access to those objects
    accepts_differences: bool  # whether that check is overridden
    mounts_optional: bool  # whether the run goes on if it has no access to the mounts
    saving_after_unseal: list[str]  # one host, if the cluster must be unsealed for that


class ShrinkPlan(NetworkPlan, total=False):
    """The plan for removing servers."""

    removed: list[str]
    wiped: list[str]
    left_behind: dict[str, str]  # the warning for each host, in case it is unreachable
    removal_warnings: list[str]
    removal_steps: list[str]  # the commands that stop and wipe what the run has left
    departures: Departures
    sealed_leavers: list[str]
    still_listed: str  # the warning about removed hosts that are still in the group
