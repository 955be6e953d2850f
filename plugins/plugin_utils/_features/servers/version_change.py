# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The safeguards of every run that starts a server with another version.

Such a run first saves a snapshot, because OpenBao and Vault have no other rollback. If it cannot, it stops. It
refuses a version that lacks the type of a mount or of the seal, or in which a policy or role would stop working or
grant more. leaderless.py decides when a run without a leader comes here. It then only warns.
"""

from __future__ import annotations

import functools
import os
import typing as t

from ....module_utils._base import ephemeral, overrides
from ....module_utils._base.errors import NothingChanged, RaftError, Refused
from ....module_utils._base.products import HOLDFAST, version_numbers
from ....module_utils._base.results import Preflight
from ....module_utils._cluster.behaviour.model import Server
from ....module_utils._cluster.contents.version_changes import needs_check
from ....module_utils._features.servers import data_format
from ....module_utils._features.servers.version_checks import check_version, read_mounts
from ..._plan import installed
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..snapshot import steps
from .plan import BuildPlan, RollbackSnapshot


class VersionChange(t.NamedTuple):
    """The hosts whose servers start with another version, and the cluster's builds before and after that."""

    hosts: list[str]
    old_builds: set[str]
    new_builds: set[str]

    def describe(self) -> str:
        """Return both versions, such as `1.0.0 -> 1.1.0`. If they are equal, name the builds."""
        old = _versions(self.old_builds)
        new = _versions(self.new_builds)
        if old == new:
            old = sorted(self.old_builds)
            new = sorted(self.new_builds)
        return f"{', '.join(old)} -> {', '.join(new)}"


def detect(inputs: RunInputs, starting: t.Iterable[str], running_versions: t.Iterable[str] = ()) -> VersionChange:
    """Compare the cluster's version with the one that the servers of the hosts `starting` will run."""
    old_builds = {}
    for host in inputs.play_hosts:
        inspection = inputs.registered(host).inspection
        if inspection.get("has_data") and inspection.get("previous_version"):
            old_builds[host] = _build(inspection["previous_version"])
    # With --limit, only the API tells the version of the other members.
    cluster_builds = set(old_builds.values()) or set(running_versions)

    new_builds = {}
    for host in starting:
        build = _build(inputs.registered(host).inspection.get("version", ""))
        if not build or not cluster_builds:
            continue
        if host in old_builds:
            if build != old_builds[host]:
                new_builds[host] = build
        elif _version(build) not in _versions(cluster_builds):  # A new member can become the leader, too.
            new_builds[host] = build
    return VersionChange(list(new_builds), cluster_builds, set(new_builds.values()))


def with_other_plugins(inputs: RunInputs, starting: t.Iterable[str]) -> list[str]:
    """Return those of the hosts `starting` whose servers have data, and get other plugins from holdfast_plugins."""
    inspections = {host: inputs.registered(host).inspection for host in starting}
    return [host for host, result in inspections.items() if result.get("has_data") and result.get("changes_plugins")]


def older_version_error(inputs: RunInputs, running_versions: t.Iterable[str] = ()) -> str:
    """Return holdfast_node's refusal of an older version, or "" if there is none or a server still has that version.

    An upgrade restarts the leader last. So while one server has the old version, the new one has not led.
    """
    inspections = [inputs.registered(host).inspection for host in inputs.play_hosts]
    refused = [inspection for inspection in inspections if inspection.get("version_loss")]
    if not refused:
        return ""
    installed_versions = [result.get("previous_version", "") for result in inspections if result.get("has_data")]
    wanted = version_numbers(refused[0]["version"])
    if any(version and version_numbers(version) <= wanted for version in (*installed_versions, *running_versions)):
        return ""
    return refused[0]["version_loss"]


def accepted_losses(inputs: RunInputs, running_versions: t.Iterable[str]) -> list[str]:
    """Return the losses that holdfast_node need not refuse. Raise its refusal now, before any host has changed."""
    if not any(inputs.registered(host).inspection.get("version_loss") for host in inputs.play_hosts):
        return []
    error = older_version_error(inputs, running_versions)
    if error and not inputs.use_override(overrides.OLDER_VERSION):
        raise NothingChanged(error)
    return [overrides.OLDER_VERSION.name]


def plan_safeguards(
    inputs: RunInputs, run_module: RunModule, preflight: Preflight, starting: list[str], restarting: list[str]
) -> BuildPlan:
    """Plan the snapshot and the checks, if the version changes. Other plugins get only the check of the types.

    The hosts `starting` start their servers at once. The hosts `restarting` follow when the cluster has a leader.
    """
    change = detect(inputs, [*starting, *restarting], preflight["versions"])
    if preflight.get("old_format"):
        _check_same_build(inputs, [*starting, *restarting], change)
    hosts = list(dict.fromkeys([*change.hosts, *with_other_plugins(inputs, [*starting, *restarting])]))
    if not hosts or not preflight["initialized"]:
        return {}
    unseals_first = inputs.playbook.builds and set(hosts) <= set(restarting)
    checks = _plan_checks(inputs, change, hosts, preflight, unseals_first)
    if not change.hosts:
        return checks
    obstacle = ci_obstacle(inputs)
    if inputs.playbook.upgrades and not obstacle:  # It has saved a snapshot already.
        return {"new_versions": _versions(change.new_builds), **checks}
    path = steps.rollback_path(inputs, run_module)
    can_save_now = preflight["has_leader"] or inputs.in_database
    if installed.write_error(inputs, [path]):
        obstacle = f"{inputs.paths.snapshots} is inside an installed collection. Set holdfast_snapshot_dir"
    elif not can_save_now and not unseals_first:
        obstacle = "no leader responds"
    elif preflight["has_leader"] and not preflight["token"] and not inputs.in_database:
        obstacle = "the run has no token"

    has_leader = preflight["has_leader"] or (unseals_first and not inputs.leave_sealed)
    is_required = has_leader and not inputs.reboots  # A reboot starts the old version.
    snapshot = RollbackSnapshot(path=path, versions=change.describe(), obstacle=obstacle, is_required=is_required)
    safeguards: BuildPlan = {"rollback_snapshot": snapshot}
    if can_save_now or obstacle:
        safeguards["saving_first"] = change.hosts[:1]
    else:
        safeguards["saving_after_unseal"] = change.hosts[:1]
    return {**plan_report(inputs, change, preflight["versions"]), **safeguards, **checks}


def ci_obstacle(inputs: RunInputs) -> str:
    """Return why a CI job would lose the snapshot for the rollback, or ""."""
    place = inputs.paths.snapshots
    if inputs.playbook.upgrades:
        place = inputs.variables.path("holdfast_snapshot_file") or place
    reason = ephemeral.ci_loss_reason(place)
    if not reason or inputs.variables.flag("holdfast_allow_ephemeral"):
        return ""
    return f"{reason}. Set holdfast_snapshot_dir to a directory that outlasts the job, and list it in those paths"


def _check_same_build(inputs: RunInputs, hosts: list[str], change: VersionChange) -> None:
    """Refuse to start another build beside servers with an old data format. A reboot starts the same one."""
    builds = {_build(inputs.registered(host).inspection.get("version", "")) for host in hosts}
    if not inputs.reboots and builds - {""} - change.old_builds:
        raise Refused(
            f"The cluster {inputs.name} {data_format.PROBLEM}. Nothing was changed. {data_format.ADVICE}. "
            "Or save a snapshot, stop all servers, and run the playbook build"
        )


def _plan_checks(
    inputs: RunInputs, change: VersionChange, hosts: list[str], preflight: Preflight, unseals_first: bool
) -> BuildPlan:
    """Plan the checks of the types and the differences. On a sealed cluster, they follow the unsealing if they can."""
    stays_sealed = inputs.check_mode or inputs.leave_sealed
    after_unseal = not preflight["has_leader"] and unseals_first and not stays_sealed
    checks = _plan_type_check(inputs, hosts, preflight, after_unseal)
    checks.update(_plan_difference_check(inputs, change, preflight, after_unseal))
    if checks and after_unseal:
        checks["checking_version_after_unseal"] = checks.get("checking_after_unseal") or change.hosts[:1]
    return checks


def _plan_type_check(inputs: RunInputs, hosts: list[str], preflight: Preflight, after_unseal: bool) -> BuildPlan:
    """Plan where and when the new version tries the settings and the types of the mounts and the seal."""
    if inputs.reboots or inputs.use_override(overrides.MOUNT_TYPES):  # A reboot starts the old version.
        return {}
    if after_unseal:
        return {"checking_after_unseal": hosts, "mounts_optional": False}
    return {"checking_types": hosts, "mounts_optional": not (preflight["has_leader"] and preflight["token"])}


def _differing_version(inputs: RunInputs, change: VersionChange) -> str:
    """Return the new version if the table of differences separates it from an old one or lacks it, or else ""."""
    if not change.hosts:
        return ""
    product = inputs.registered(change.hosts[0]).inspection["server"].partition(" ")[0].lower()
    target = Server(product, max(_versions(change.new_builds), key=version_numbers))
    differs = any(needs_check(Server(product, version), target) for version in _versions(change.old_builds))
    return target.version if differs else ""


def _plan_difference_check(
    inputs: RunInputs, change: VersionChange, preflight: Preflight, after_unseal: bool
) -> BuildPlan:
    """Plan where and when the run looks for objects that the new version treats differently."""
    version = _differing_version(inputs, change)
    if inputs.reboots or not version:
        return {}
    has_access = preflight["has_leader"] and preflight["token"]
    return {
        "checking_differences": [] if after_unseal else change.hosts[:1],
        "differing_version": version,
        "differences_optional": not (has_access or after_unseal),
    }


def plan_program_checks(inputs: RunInputs, hosts: list[str]) -> BuildPlan:
    """Plan the checks of unmanaged servers, whose program may have been replaced."""
    checks_types = bool(hosts) and not inputs.use_override(overrides.MOUNT_TYPES)
    accepts_differences = overrides.DIFFERENCES.name in inputs.override_names
    return {
        "inspecting_programs": hosts if checks_types or not accepts_differences else [],
        "checking_programs": hosts if checks_types else [],
    }


def plan_report(inputs: RunInputs, change: VersionChange, running_versions: t.Sequence[str] = ()) -> Plan:
    """Plan the report of the old versions, and of the policies that a new version of holdfast would widen."""
    if not change.hosts:
        return {}
    product = inputs.registered(change.hosts[0]).inspection["server"]
    return {
        "versions": list(running_versions) or _versions(change.old_builds),
        "new_versions": _versions(change.new_builds),
        "checks_policies": product == HOLDFAST.name and not inputs.check_mode,
    }


def list_mounts(_inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Return the `mounts` that the new version must serve."""
    return {"mounts": run_module(functools.partial(read_mounts, optional=plan["mounts_optional"]))}


def list_program_mounts(_inputs: RunInputs, run_module: RunModule, _plan: BuildPlan) -> ModuleResult:
    """Return the `mounts` that the replaced program of an unmanaged server must serve."""
    return {"mounts": run_module(read_mounts)}


def check_differences(_inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Check the policies and roles for the version that the run installs."""
    check = functools.partial(check_version, version=plan["differing_version"], overridden=plan["overrides"])
    run_module(functools.partial(check, optional=plan["differences_optional"]))
    return {}


def check_program_differences(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Check the policies and roles for a replaced program. `result` is that of program_check."""
    run_module(functools.partial(check_version, version=inputs.result["version"], overridden=plan["overrides"]))
    return {}


def report_rollback_snapshot(inputs: RunInputs, _run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Return a line that names both versions and the snapshot. Raise RaftError if a required one is missing."""
    rollback = plan["rollback_snapshot"]
    # After a reboot, the inventory's version is installed only if the old one does not come back.
    verb = "may change" if inputs.reboots else "changes"
    change = f"the version {verb} ({rollback['versions']})"
    error = rollback["obstacle"]
    if not error and inputs.check_mode:
        return {"line": f"{change}, so a snapshot would be saved first"}
    if not error and not os.path.isfile(rollback["path"]):
        error = inputs.result.get("msg") or "no file was written"
    if not error:
        return {"line": f"{change}, and this snapshot was saved first: {rollback['path']}"}
    problem = f"No snapshot was saved before {change}: {error.rstrip('.')}"
    if rollback["is_required"] and not inputs.use_override(overrides.ROLLBACK_SNAPSHOT):
        raise RaftError(
            f"{problem}. No server was restarted. Remove the cause, and run again. To go on without a rollback, "
            f"set {overrides.ROLLBACK_SNAPSHOT.setting}",
            overrides.ROLLBACK_SNAPSHOT.symptom,
        )
    warning = f"{problem}. The run goes on, so keep your newest snapshot for a rollback"
    return {"line": f"{change} without a snapshot", "warnings": [warning]}


def _build(installation: str) -> str:
    """Return an installation's name without its Python, which an update of the host can change."""
    return installation.partition("-cpython-")[0]


def _version(build: str) -> str:
    return ".".join(map(str, version_numbers(build)))


def _versions(builds: t.Iterable[str]) -> list[str]:
    return sorted({_version(build) for build in builds})
