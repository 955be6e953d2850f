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

    path: str  # its file on the controller
    versions: str  # such as `1.0.0 -> 1.1.0`
    obstacle: str  # the reason why it cannot be saved, if that is known in advance
    is_required: bool  # whether a leader serves, so that the run stops without it


class FirewallPlan(t.TypedDict):
    """The options of firewall_rules. It runs on the hosts in `node_ids`."""

    node_ids: dict[str, str]  # the node ID of each host that gets rules
    ports: dict[str, list[int]]  # the ports to open, by host
    members: dict[str, list[str]]  # the addresses that may use the cluster port, by node ID
    keep: list[str]  # the node IDs whose existing rules stay


class PortCheck(t.TypedDict):
    """One host's options for port_check."""

    listen: list[str]  # the addresses on which its server listens
    targets: list[str]  # the addresses that it must reach
    stands_in: bool  # Its server does not run, so a temporary listener takes the ports.
    joins: bool  # Its server is not a member yet.


class Departure(t.TypedDict):
    """A server that leaves the cluster, or a retired host that has left it earlier."""

    name: str  # its host, or else its node ID
    url: str  # its API address, or "" if only a shared one is known
    is_member: bool  # It is a member before the run.
    is_alive: bool  # It is a member whose server ran before the removal.


class Departures(t.TypedDict):
    """The servers that leave, and the facts about their cluster before the removal."""

    servers: list[Departure]  # those that leave or have left
    product: str  # holdfast, OpenBao or Vault
    cluster_id: str  # the ID by which a removed server is recognised as this cluster's
    member_urls: list[str]  # the advertised API addresses


class NetworkPlan(Plan, total=False):
    """A plan with firewall rules and port checks."""

    firewall: FirewallPlan  # the rules that the run manages
    port_checks: dict[str, PortCheck]  # the connections that each host tries
    connecting: list[str]  # the hosts that get rules or try connections
    pruning: list[str]  # the hosts whose outdated rules are removed at the end
    urls_to_call: list[str]  # the API addresses to call; a build leaves out those that respond only after a restart


class JoinPlan(Plan, total=False):
    """A plan in which servers join."""

    first_url: str  # the API address of the server to initialize or unseal first, or of the leader after a recovery
    joining: list[str]  # the hosts that join, or whose membership and role are checked; empty without a token
    voters: list[str]  # the node IDs that the run makes or keeps voters
    non_voters: list[str]  # the node IDs that the run makes or keeps non-voters
    join_keys: Options  # shares_file and shares_command, which are empty if the key holders unseal


class BuildPlan(NetworkPlan, JoinPlan, total=False):
    """The plan of a build or restart."""

    restarting_at_once: list[str]  # the servers that have no data, or whose auto-unseal has failed
    forming_cluster: list[str]  # all hosts of the run, if it can and must initialize, unseal, join or change a vote
    not_running: list[str]  # in check mode, the servers that do not run yet, and so cannot be contacted
    joins_at_once: bool  # The servers may join in parallel.
    switchover: str  # the description of the votes that move to the active zone, or empty
    checks_switchover: bool  # The roles can be read only after the servers are unsealed.
    may_lack_quorum: bool  # The cluster has no leader, and the run is limited to fewer voters than a quorum.
    activates_first: bool  # raft_bootstrap unseals the first server, and may wait until it leads.
    new_cluster: Options  # the number of keys, their threshold and their holders, for a new cluster or a rekey
    unseal_ignores: list[str]  # the states of servers that raft_unseal skips
    watched_urls: list[str]  # the servers that must follow the leader before raft_unseal opens another one
    enables_audit: bool  # The run enables the audit devices through the API, as the product cannot declare them.
    ends_unsealed: bool  # The cluster is unsealed at the end of the run.
    login_error: str  # The run fails with this once the servers serve, because it has left out the work for a token.
    configures: bool  # The run applies holdfast_config.
    configuring: list[str]  # the wanted hosts, if there are audit devices, API objects, plugins or snapshot jobs
    trying: list[str]  # the servers of a cluster without a leader that first show whether they can lead as installed
    older_version_error: str  # the run's error if they can, or empty
    # Restarts
    restart_lock: RestartLock  # the settings of the restart lock
    restart_tasks: str  # the task file that restarts one server
    testing_seal: list[str]  # the hosts that try their key service
    seal_errors: dict[str, str]  # the errors that the API has reported, by host
    handing_over: list[str]  # the last server with the old configuration, if a server with the new one must lead first
    restarting_again: list[str]  # the servers that load the unseal keys after a seal migration
    rollback_candidates: list[str]  # the servers that get the new configuration before it
    rolling_back: list[str]  # the same, once none of them could lead
    dead_mounts: list[str]  # the paths of the mounts that served nothing before the run
    rollback_reason: str  # the reason why the run went back
    # The plugins of holdfast_plugins
    adding_plugins: list[str]  # the servers that first restart with their old version and with all plugins
    preparing_mounts: list[str]  # the hosts of the run, if it tunes the mounts before the restarts
    mounts_at_risk: list[str]  # the mounts that would fail unless they move before the restarts
    strands_mounts: bool  # The run takes away a version of a plugin or a built-in type, which a mount may ask for.
    hidden_mounts: list[str]  # the sealed namespaces, and the mounts at risk that the restarts have sealed
    moves_mounts: bool  # All servers have the plugins at the end, and the run moves the mounts to them.
    changing_plugins: list[list[str]]  # the kind and type of each plugin that gets another version or another server
    plugin_versions: list[str]  # the report's lines, such as `auth-ldap: 0.1.0 -> 0.2.0`
    # A change of the version
    rollback_snapshot: RollbackSnapshot  # the snapshot to save before the version changes
    saving_first: list[str]  # one host, if that snapshot is saved before the first change
    checking_types: list[str]  # the hosts that ask the new version for its types
    checking_after_unseal: list[str]  # the same, if the cluster must be unsealed for that
    checking_version_after_unseal: list[str]  # those hosts, or one if only the differences are checked then
    inspecting_programs: list[str]  # the unmanaged hosts, whose program may have been replaced
    checking_programs: list[str]  # those of them that ask a replaced program for its types
    differing_version: str  # the new version, if it treats some objects differently
    checking_differences: list[str]  # the host that looks for such objects, unless that follows the unsealing
    differences_optional: bool  # whether the run goes on if it has no access to those objects
    mounts_optional: bool  # whether the run goes on if it has no access to the mounts
    saving_after_unseal: list[str]  # one host, if the cluster must be unsealed for that


class ShrinkPlan(NetworkPlan, total=False):
    """The plan for removing servers."""

    removed: list[str]  # the hosts in holdfast_remove
    wiped: list[str]  # the hosts whose server is stopped, and also deleted if it is managed
    removal_warnings: list[str]  # the report's lines about what the run has left behind
    removal_steps: list[dict[str, str]]  # the fields of each NextStep that stops or wipes what the run has left
    departures: Departures  # the servers that leave, as they were before the removal
    sealed_leavers: list[str]  # the removed servers that kept running, and that the run has sealed
    still_listed: str  # the warning about removed hosts that are still in the group
