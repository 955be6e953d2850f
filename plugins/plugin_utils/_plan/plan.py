# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The structure of the plan, which the playbooks read as the variable holdfast_plan. It holds no secret."""

from __future__ import annotations

import typing as t

from ...module_utils._base.results import ClusterInfo

Options = t.Dict[str, t.Any]  # the arguments for a module
ModuleResult = t.Dict[str, t.Any]
PlanT = t.TypeVar("PlanT", bound="Plan")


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


class StateBefore(t.TypedDict):
    """The wanted hosts by the status of their servers before a run's first change."""

    leaders: list[str]
    sealed: list[str]
    unsealed: list[str]
    serving: list[str]
    seal_type: str  # empty unless all initialized servers report the same one


class Plan(t.TypedDict, total=False):
    """The keys that several features use. Each feature adds its own in its plan.py.

    In all these types, lists of strings name inventory hosts, unless a comment differs.
    """

    made: float
    playbook: str
    builds: bool
    policies: list[str]  # those that the playbook's token needs
    overridable: list[str]  # the names of the playbook's own checks
    name: str
    group: str
    home: str
    ca: str
    certificate_dir: str
    has_own_ca: bool  # The playbooks create and renew the CA.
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
    all_hosts: list[str]
    warnings: list[str]  # Ansible shows them.
    summary: list[str]  # the lines to show
    # The runner checks where these new keys are stored.
    pki: Options
    certificates_due: bool
    seal_key_due: bool
    client_files: dict[str, str]  # the clients' deadline for each of their files that the run changes, by path
    # The check of the possible successors, if the run moves the leadership
    successor_hosts: list[str]  # the hosts that try what a leader needs, before the first change
    retried_successors: list[str]  # the hosts that try it after the run has changed them
    audit_devices: Options  # the devices that they try, without secrets
    departing_leader: str  # the host whose restart or demotion moves the leadership, or empty
    sealing_namespaces: list[str]  # the paths of the namespaces that the change of leader seals
    # The summary and the closing check read these from any playbook that sets them.
    closing: list[str]  # the hosts of the run
    before: StateBefore
    initialized: bool
    settled: bool  # No API work is due, and no host changes.
    info: ClusterInfo
    versions: list[str]  # the servers' versions before the run
    checks_policies: bool
    installing: list[str]  # the wanted hosts on which something may have to change
    restarting: list[str]
    waiting: list[str]
    returning: list[str]  # the sealed or stopped servers that may have missed a new data key
    new_members: list[str]  # the hosts that are no members yet, and that the run joins
    standby_setting: str  # the value of disable_standby_reads for the servers that have none of their own yet
    rotating: list[str]
    leaving: list[str]  # node IDs
    leaving_hosts: list[str]  # the hosts of those members
    wiped_urls: list[str]  # the API addresses of the servers that the run has wiped
    removes_leader: bool
    removal_error: str
    restored_file: str
    standby_error: str  # the description of the standbys that keep the old state, or empty
    lost_token: bool
    old_plan: Options  # the plan for the old cluster's hosts


def kept(plan: PlanT) -> PlanT:
    """Return an earlier plan without its time and without the keys that Ansible adds to a task's result."""
    dropped = ("made", "warnings", "changed", "failed", "deprecations", "exception", "ansible_facts")
    return t.cast(PlanT, {name: value for name, value in plan.items() if name not in dropped})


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
