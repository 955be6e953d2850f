# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The structure of the plan, which the playbooks read as the variable holdfast_plan. It holds no secret."""

from __future__ import annotations

import typing as t

from ...module_utils._base.results import ClusterInfo

Options = t.Dict[str, t.Any]  # the arguments for a module
ModuleResult = t.Dict[str, t.Any]


class MemberEntry(t.TypedDict):
    """One server. It has the fields of `Member`, its host's restart lock file, and whether tasks there use `become`."""

    host: str
    node_id: str
    url: str
    cluster_addr: str
    non_voter: bool
    names: list[str]
    turn_file: str
    become: bool


class RestartLock(t.TypedDict):
    """The settings for the lock on the leader's host, which lets only one run at a time restart a server."""

    holder: str  # an ID of the run
    description: str  # the run as other operators see it, such as `job 7 of AWX`
    seconds: int  # how long the lock is held
    timeout: int  # how long to wait for it, in seconds


class Retention(t.TypedDict):
    """The name pattern of this cluster's snapshots, and how many of them to keep. With 0, all are kept."""

    stem: str
    ending: str
    keep: int


class RollbackSnapshot(t.TypedDict):
    """The snapshot that a run saves before it changes the version."""

    path: str
    versions: str  # such as `0.3.0 -> 0.4.0`
    obstacle: str  # the reason why it cannot be saved, if that is known in advance


class SnapshotSource(t.TypedDict):
    """The options of snapshot_fetch for a restore, and the host that runs it.

    `snapshot` is empty if the file is on the controller.
    """

    snapshot: str
    cluster_id: str
    lineage: str
    rebuilt: bool
    host: str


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


class Rebuild(t.TypedDict):
    """The remaining phases of a rebuild, and its temporary files."""

    phases: list[str]  # of `build`, `restore` and `finish`
    starts_over: bool  # The files of an earlier attempt belong to no server.
    directory: str
    saved_keys: str
    history: str  # the ID of the snapshots' new history
    choice_warnings: list[str]  # for the closing report
    variables: dict[str, Options]  # the replacements for the user's variables, by phase


class StateBefore(t.TypedDict):
    """The wanted hosts by the status of their servers before a run's first change."""

    leaders: list[str]
    sealed: list[str]
    unsealed: list[str]
    serving: list[str]
    seal_type: str  # empty unless all initialized servers report the same one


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


class Plan(t.TypedDict, total=False):
    """The plan that a playbook follows, in the variable holdfast_plan.

    Lists of strings name inventory hosts, unless a comment differs.
    """

    # Every playbook
    made: float
    playbook: str
    builds: bool
    name: str
    group: str
    home: str
    ca: str
    certificate_dir: str
    own_certificates: list[str]  # the hosts that get no certificate from the controller
    seal_key: str
    stored_seal_key: str  # the same path if the file exists, or else empty
    previous_seal_key: str
    leaves_a_seal: bool  # A seal migration is configured.
    old_keys: str
    service: str
    wanted: list[str]
    managed_hosts: list[str]  # the wanted hosts, if this collection manages their servers
    unmanaged_hosts: list[str]  # the wanted hosts, if their servers are unmanaged
    play_urls: list[str]  # the API addresses of the hosts in the play
    members: dict[str, MemberEntry]  # by host
    url_of: dict[str, str]  # by node ID
    host_of: dict[str, str]  # by node ID
    api: Options
    leave_sealed: bool
    overrides: list[str]  # The names of the checks that the run may override.
    in_database: bool
    has_systemd: bool
    scheduled: list[str]  # the wanted hosts, if they should have a snapshot job
    schedule: str  # the state for snapshot_job, or empty to leave the jobs as they are

    # The closing check
    closing: list[str]  # the hosts of the run
    before: StateBefore

    # The seal before a restart
    testing_seal: list[str]  # the hosts that try their key service
    seal_errors: dict[str, str]  # the errors that the API has reported, by host

    # A change of the version
    versions: list[str]  # the servers' versions before the run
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
    checks_policies: bool

    # Builds and restarts. The documentation of cluster_plan describes most of these.
    initialized: bool
    warnings: list[str]  # Ansible shows them.
    settled: bool  # No API work is due, and no host changes.
    info: ClusterInfo
    fresh: list[str]
    restarting: list[str]
    waiting: list[str]
    turn: RestartLock
    standby_setting: str  # the value of disable_standby_reads for the servers that have none of their own yet
    restart_tasks: str  # the task file that restarts one server
    handing_over: list[str]  # the last server with the old configuration, if a server with the new one must lead first
    undoable: list[str]  # the servers that get the new configuration before it
    undoing: list[str]  # the same, once none of them could lead
    unsettled: list[str]
    predicted: list[str]
    asked: list[str]  # API addresses
    first: str
    joining: list[str]
    new_members: list[str]  # the hosts that are no members yet, and that the run joins
    joins_at_once: bool
    installing: list[str]  # the wanted hosts on which something may have to change
    voters: list[str]  # node IDs
    non_voters: list[str]  # node IDs
    switchover: str  # the description of the votes that move to the active zone, or empty
    checks_switchover: bool  # The roles can be read only after the servers are unsealed.
    may_lack_quorum: bool  # The cluster has no leader, and the run is limited to fewer voters than a quorum.
    activates_first: bool  # raft_bootstrap unseals the first server, and may wait until it leads.
    new_cluster: Options
    join_keys: Options  # shares_file and shares_command, which are empty if the key holders unseal
    unseal_ignores: list[str]  # the states of servers that raft_unseal skips
    pki: Options
    certificates_due: bool
    seal_key_due: bool
    audited: bool
    serves: bool  # The cluster is unsealed at the end of the run.
    configures: bool

    # adopt
    adoption: str  # `adopt` or `undo`, or empty while it writes the inventory
    dead_mounts: list[str]  # the paths of the mounts that served nothing before the run
    returned: list[str]  # the hosts that get their old unit back

    # Firewalls and ports
    firewall: FirewallPlan
    port_checks: dict[str, PortCheck]  # by host
    connecting: list[str]  # the hosts that get rules or try connections
    pruning: list[str]  # the hosts whose outdated rules are removed at the end

    # status
    inspecting: list[str]
    descendants: dict[str, str]  # the histories that descend from the cluster's, with the places of their files
    history_doubt: str
    retired_states: dict[str, str]  # of the servers on retired hosts that are no members; see _cluster/raft/removed.py
    retired_leaders: list[str]  # the retired or removed hosts that lead a copy of the cluster
    cluster_urls: list[str]  # the addresses that each of those hosts connects to
    wrong_keys: list[str]  # descriptions of the stored keys that the cluster does not accept
    unproven_keys: list[str]  # those that could not be tried, each with the reason

    # rekey
    rotating: list[str]
    saved: list[dict[str, str]]  # the source and destination of each key file to save
    resumed: bool  # An interrupted rekey or restore continues.
    snapshots: str

    # shrink and clean
    all_hosts: list[str]
    removed: list[str]
    leaving: list[str]  # node IDs
    leaving_hosts: list[str]  # the hosts of those members
    wiped: list[str]
    left_behind: dict[str, str]  # the warning for each host, in case it is unreachable
    removal_warnings: list[str]
    departures: Departures
    sealed_leavers: list[str]
    removal_error: str
    still_listed: str  # the warning about removed hosts that are still in the group
    key_user_urls: list[str]  # the API addresses of the servers that may need the stored keys
    shares_file: str
    keeps: bool  # The stored keys may belong to another cluster.
    owners: list[str]  # the API addresses that are recorded beside the key file

    # recover_quorum
    stage: str  # see Decision in recovery.py
    survivor: Options  # its node_id and cluster address, and the node IDs of the absent members
    history: str  # the ID of the snapshots' new history, or empty if the run starts none
    survivors: list[str]  # the lines of the table
    stopping: list[str]
    recovering: list[str]  # the survivor, unless an earlier run has recovered it
    emptied: list[str]
    starting: list[str]
    former_members: list[str]  # the old members that are back with their data
    fencing: list[str]  # the hosts whose firewall must keep the lost members out before a server starts
    recovery_warnings: list[str]

    # steps/rejoin.yml, which also reads `emptied`, `leaving` and the keys for joining
    rejoining: list[str]
    reopened: list[str]  # These keep their data, and are restarted and unsealed.
    # steps/reload_standbys.yml
    reloading: list[str]  # the wanted hosts, if standbys may have the state from before a restore
    has_stale_standbys: bool
    restarts_all: bool  # A takeover needs a restart of all servers, or of none.
    restarting_standbys: list[str]  # those that cannot be resealed, but restarted
    standby_error: str  # the description of the standbys that keep the old state, or empty
    standby_remedy: str

    # migrate, which also has `all_hosts`, `stopping`, `starting` and the keys of restore
    old_plan: Options  # the plan for the old cluster's hosts
    old_home: str
    summary: list[str]  # the lines to show
    audit_devices: Options  # those that the new cluster's hosts must be able to use
    target_types: dict[str, list[str]]  # the new cluster's plugins, by kind
    known_secrets: Options | None  # the number of secrets and the large ones, if the trial has read them
    findings: list[Options]  # the differences that the trial has found
    refusal: str  # the reasons against the move, or empty
    was_finished: bool  # An earlier run has finished the move, or its rollback.
    keys_due: bool  # The restore has finished, and the stored keys must be replaced.
    moving: list[str]  # the new cluster's hosts, unless the move is done or the run goes back
    returning: list[str]  # the same hosts, if the run goes back
    moved: list[str]  # the new cluster's hosts, once it is in service
    empty_cluster_id: str  # the new cluster's ID before the move
    fault: str  # the reason why the run went back

    # rebuild, which also has `source`, `restored_file` and `summary`
    rebuild: Rebuild
    # drill
    no_drill: str  # the reason why a workflow goes on without a drill
    drilling: str
    drill: Options  # the options of raft_drill that hold no secret

    # snapshot and restore
    snapshot_file: str
    older: Retention
    directories: list[str]  # the directories that the run needs on the controller
    can_save: bool  # False in check mode, if the directory for the snapshot does not exist yet.
    restored_file: str
    checks_standbys: bool  # The cluster is an OpenBao with a leader.
    roles_before: dict[str, list[str]]  # the node IDs by role, or nothing if a restore keeps the roles
    source: SnapshotSource
    restore_token: Options  # token_file and token_command
    dump_api: Options  # ca_cert, shares_file and shares_command for raft_dump
    other_shares: str  # the key file that belongs to the snapshot
    replaces_keys: bool
    unsealing: bool
    forced: bool
    allows_newer_token: bool
    backup: bool
    dump_backup_dir: str  # empty if the current state cannot be saved
    has_token: bool
    own_token: bool  # The cluster accepts the token that the operator gave.
    kept_token: bool  # The stored root token is used instead.
    replaced_token: bool
    lost_token: bool


def kept(plan: Plan) -> Plan:
    """Return an earlier plan without its time and without the keys that Ansible adds to a task's result."""
    names = set(Plan.__annotations__) - {"made", "warnings"}
    return t.cast(Plan, {name: value for name, value in plan.items() if name in names})


# The names of some keys up to version 0.4.0. A user's copy of a playbook would skip its plays without them.
RELEASED_KEYS = {
    "managed_hosts": "ours",
    "unmanaged_hosts": "others",
    "all_hosts": "everybody",
    "play_urls": "here",
    "summary": "said",
}


def with_released_keys(result: ModuleResult) -> ModuleResult:
    """Return a step's result, with each renamed key also under its old name."""
    aliases = {old_name: result[name] for name, old_name in RELEASED_KEYS.items() if name in result}
    return {**result, **aliases}
