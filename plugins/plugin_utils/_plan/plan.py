# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The structure of the plan, which the playbooks read as the variable holdfast_plan. It holds no secret."""

from __future__ import annotations

import typing as t

Options = dict[str, t.Any]  # the arguments for a module
ModuleResult = dict[str, t.Any]
PlanT = t.TypeVar("PlanT", bound="Plan")


class MemberEntry(t.TypedDict):
    """One server."""

    host: str  # its name in the inventory
    node_id: str  # its name in Raft
    url: str  # its API address
    cluster_addr: str  # the address of its cluster port
    non_voter: bool  # The inventory gives it no vote.
    names: list[str]  # the names for its certificate, as `DNS:` and `IP:` entries
    restart_lock_file: str  # the file of the restart lock on its host
    become: bool  # Tasks on its host use `become`.


class StateBefore(t.TypedDict):
    """The wanted hosts by the status of their servers before a run's first change."""

    leaders: list[str]  # the servers that lead; several of them mean a split cluster
    has_retired_leader: bool  # A server leads that is about to leave the cluster.
    sealed: list[str]  # the initialized servers that wait for their keys
    unsealed: list[str]  # the unsealed servers, even if they know no leader
    serving: list[str]  # the unsealed servers that can serve clients
    seal_type: str  # the leader's, or else the one that all initialized servers report, or empty
    seal_migrates: bool  # A seal migration has begun, and not ended.


class Plan(t.TypedDict, total=False):
    """The keys that several features use. Each feature adds its own in its plan.py.

    In all these types, lists of strings name inventory hosts, unless a comment differs.
    """

    made_at: float  # the Unix time of the plan; if hosts have different plans, the newest counts
    playbook: str  # the name of the playbook that has made it
    builds: bool  # The playbook runs the plays of build.yml.
    policies: list[str]  # those that the playbook's token needs
    judged_losses: list[str]  # the losses that holdfast_node need not refuse
    accepted_losses: list[str]  # those that the plan has accepted, because it knows more than one host
    accepted_by_host: dict[str, list[str]]  # those that it has accepted for single hosts
    keeping_programs: list[str]  # the hosts that keep their version and plugins, because no leader can check others
    keeping_files: list[str]  # the hosts that keep their settings too, apart from what they need in order to serve
    is_repair: bool  # The installed servers cannot lead, so all get the inventory at once.
    overridable: list[str]  # the names of the playbook's own checks
    name: str  # the cluster's name
    group: str  # the cluster's inventory group
    home: str  # the cluster's directory on the controller
    ca: str  # the controller's CA file that the hosts get, or empty
    certificate_dir: str  # the controller's directory of certificates and their keys
    has_own_ca: bool  # The playbooks create and renew the CA.
    own_certificates: list[str]  # the hosts that get no certificate from the controller
    seal_key: str  # the file of the static seal key, or empty if the playbooks manage none
    stored_seal_key: str  # the same path if the file exists, or else empty
    previous_seal_key: str  # the file of the seal key from before a rotation; it may not exist
    leaves_a_seal: bool  # A seal migration is configured.
    old_keys: str  # the controller's directory for the keys that a run replaces
    service: str  # the systemd unit of unmanaged servers, or empty for managed ones
    wanted: list[str]  # the hosts that should be members: the group without holdfast_remove
    retired_ids: list[str]  # the node IDs of the hosts in holdfast_retired and holdfast_remove
    managed_hosts: list[str]  # the wanted hosts, if this collection manages their servers
    unmanaged_hosts: list[str]  # the wanted hosts, if their servers are unmanaged
    play_urls: list[str]  # the API addresses of the hosts in the play
    members: dict[str, MemberEntry]  # the server of each wanted host
    voting_hosts: list[str]  # the wanted hosts that the inventory gives a vote
    url_of: dict[str, str]  # the API address of each node ID
    host_of: dict[str, str]  # the host of each node ID
    api: Options  # the value of holdfast_api: the addresses, the CA, and the sources of the keys and the token
    leave_sealed: bool  # The key holders unseal the servers, and the run does not.
    overrides: list[str]  # The names of the checks that the run may override.
    in_database: bool  # The data is in PostgreSQL, and Raft only elects the leader.
    has_systemd: bool  # The hosts may use systemd, as the inventory does not choose the supervisor of local clusters.
    scheduled: list[str]  # the wanted hosts, if they should have a snapshot job
    schedule: str  # the state for snapshot_job, or empty to leave the jobs as they are
    all_hosts: list[str]  # the hosts that the playbook visits, with those that leave or belong to the old cluster
    warnings: list[str]  # Ansible shows them.
    summary: str | list[str]  # the lines to show
    # The runner checks where these new keys are stored.
    pki: Options  # the options of holdfast_pki, or nothing if the run issues no certificates
    certificates_due: bool  # holdfast_pki would change a file.
    seal_key_due: bool  # The run must generate the static seal key.
    client_files: dict[str, str]  # the clients' deadline for each of their files that the run changes, by path
    # The check of the possible successors, if the run moves the leadership
    successor_hosts: list[str]  # the hosts that try what a leader needs, before the first change
    retried_successors: list[str]  # the hosts that try it after the run has changed them
    audit_devices: Options  # the devices that they try, without secrets
    departing_leader: str  # the host whose restart or demotion moves the leadership, or empty
    sealing_namespaces: list[str]  # the paths of the namespaces that the change of leader seals
    leader_plugins: dict[str, str]  # the checksum of each external plugin that the leader runs, by mount path
    # The summary and the closing check read these from any playbook that sets them.
    run_hosts: list[str]  # the hosts of the run
    before: StateBefore  # the servers' status before the first change
    initialized: bool  # The cluster existed before the run.
    nothing_due: bool  # No API work is due, and no host changes.
    info: dict[str, t.Any]  # the fields of a `ClusterState`, which the summary reuses if `nothing_due` is true
    versions: list[str]  # the servers' versions before the run
    new_versions: list[str]  # the versions that the run installs
    checks_policies: bool  # The run names the policies that gain permissions with holdfast's new version.
    installing: list[str]  # the wanted hosts on which something may have to change
    restarting: list[str]  # the servers to restart, in order, with the leader last
    postponed_restarts: list[str]  # the outdated servers whose restart is postponed
    may_lack_data_key: list[str]  # the sealed or stopped servers that may have missed a new data key
    new_members: list[str]  # the hosts that are no members yet, and that the run joins
    predicted_members: list[str]  # In check mode, those that an earlier playbook of the run would have joined.
    rotating: list[str]  # the hosts that get a new static seal key
    leaving: list[str]  # the node IDs of the members to remove
    leaving_hosts: list[str]  # the hosts of those members
    wiped_urls: list[str]  # the API addresses of the servers that the run has wiped
    removes_leader: bool  # The leader is one of those members.
    removal_error: str  # the reason why a shrink fails at its end, or empty
    restored_file: str  # the controller's snapshot or dump to restore, or empty if it is fetched
    standby_error: str  # the description of the standbys that keep the old state, or empty
    old_plan: Options  # the plan for the old cluster's hosts


def kept(plan: PlanT) -> PlanT:
    """Return an earlier plan without its time and without the keys that Ansible adds to a task's result."""
    of_ansible = ("warnings", "changed", "failed", "deprecations", "exception", "ansible_facts")
    dropped = ("made_at", *of_ansible)
    return t.cast(PlanT, {name: value for name, value in plan.items() if name not in dropped})
