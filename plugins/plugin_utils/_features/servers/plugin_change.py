# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps that keep the mounts working while a run changes holdfast_plugins, or the version that lacks their types.

A mount can ask only for a version that the leader has registered. With OpenBao 2.7, it asks for `latest` before the
restarts. Otherwise every server first restarts with its old version, and with both the old and the new plugins.
"""

from __future__ import annotations

import functools
import typing as t

from ....module_utils._base import managed_plugins, overrides
from ....module_utils._base.errors import ApiError, Forbidden, NothingChanged, RaftError
from ....module_utils._base.products import version_numbers
from ....module_utils._base.results import Preflight
from ....module_utils._base.text import shortened
from ....module_utils._cluster import capabilities, module_base, plugin_mounts
from ....module_utils._cluster.plugin_mounts import LATEST, MAX_PATHS, Mount, PluginMounts, Versions
from ..._plan import command_line
from ..._plan.inventory.values import RunVariables
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult
from ..._plan.run_inputs import RunInputs
from ..status import leaders
from . import version_change
from .plan import BuildPlan


def wanted_versions(inputs: RunInputs) -> Versions:
    """Return the versions of the plugins that serve mounts. Raise Refused unless all hosts have the same."""
    versions = {}
    for host in inputs.wanted:
        plugins = managed_plugins.parse(RunVariables(inputs.hostvars[host]).value(managed_plugins.VARIABLE))
        versions[host] = managed_plugins.versions_by_type(plugins)
        if versions[host] != versions[inputs.wanted[0]]:
            raise NothingChanged(
                f"{managed_plugins.VARIABLE} has other plugins or versions for {host} than for {inputs.wanted[0]}, so "
                "a mount would fail after an election. Give all servers the same"
            )
    return versions[inputs.wanted[0]]


def plan_change(
    inputs: RunInputs, run_module: RunModule, preflight: Preflight, starting: list[str], restarting: list[str]
) -> BuildPlan:
    """Plan the moves of the mounts. Raise RaftError if they could not be made."""
    versions = wanted_versions(inputs)
    if not versions or not preflight["initialized"]:
        return {}
    is_complete = set(inputs.wanted) <= set(inputs.play_hosts) and not preflight["postponed_restarts"]
    plan: BuildPlan = {"moves_mounts": is_complete and bool(preflight["token"])}
    new_version = version_change.detect(inputs, [*starting, *restarting])
    with_other_plugins = version_change.with_other_plugins(inputs, [*starting, *restarting])
    changing = versions if new_version.hosts else _with_other_versions(inputs, with_other_plugins, versions)
    uses_latest = plugin_mounts.has_latest(preflight["versions"])
    replaces_types = any(managed_plugins.replacement(kind, name) for kind, name in versions)
    loses_types = replaces_types and not uses_latest and plugin_mounts.has_latest(new_version.new_builds)
    plan["strands_mounts"] = bool(changing) and (loses_types or _drops_a_version(inputs, versions))
    plan["plugin_versions"] = _describe_versions(inputs, with_other_plugins)
    if not (changing and preflight["has_leader"] and preflight["token"]):
        return plan

    survey = run_module(functools.partial(_survey, versions=changing))
    if survey.denied and not inputs.use_override(overrides.MOUNT_TYPES):
        raise RaftError(
            f"The mounts may have to move to the plugins of {managed_plugins.VARIABLE}, and the token may not read "
            f"{shortened(survey.denied, MAX_PATHS)}. Nothing was changed. Run the playbook policies, and give the "
            f"token holdfast-upgrade. {overrides.MOUNT_TYPES.setting} skips this check"
        )
    if is_complete:
        _check_catalog(inputs, survey, versions)
    _check_token(run_module, survey.mounts)
    at_risk = []
    for mount in survey.mounts:
        could_fail = mount.pinned not in (mount.wanted, LATEST) and (mount.pinned or new_version.hosts)
        if could_fail and not (uses_latest and mount.pinned and mount.kind != "database"):
            at_risk.append(mount)
    plan["preparing_mounts"] = list(inputs.play_hosts)
    plan["changing_plugins"] = [list(kind_and_name) for kind_and_name in changing]
    plan["mounts_at_risk"] = [mount.label for mount in at_risk]
    plan["hidden_mounts"] = survey.sealed if plan["strands_mounts"] else []
    if at_risk:
        _check_first_round(preflight, at_risk, is_complete)
    if at_risk and not inputs.check_mode:
        plan["adding_plugins"] = restarting
        plan["handing_over"] = restarting[-1:] if restarting[1:] else []
        plan["rollback_candidates"] = restarting[:-1]
    return plan


def _declared(inputs: RunInputs) -> list[list[str]]:
    """Return the kind, name and version of each plugin that a host's installed configuration registers."""
    declared: list[list[str]] = []
    for host in inputs.wanted:
        declared += inputs.registered(host).inspection.get("registered_plugins", ())
    return declared


def _installed_versions(inputs: RunInputs, host: str, kind: str, name: str) -> set[str]:
    declared = inputs.registered(host).inspection.get("registered_plugins", ())
    return {plugin[2] for plugin in declared if plugin[:2] == [kind, name]}


def _with_other_versions(inputs: RunInputs, hosts: t.Sequence[str], versions: Versions) -> Versions:
    """Return the plugins whose change on these hosts concerns the mounts. Another file does not."""
    changing = {}
    for (kind, name), version in versions.items():
        if any(_installed_versions(inputs, host, kind, name) != {version} for host in hosts):
            changing[kind, name] = version
    return changing


def _describe_versions(inputs: RunInputs, hosts: t.Sequence[str]) -> list[str]:
    """Return the old and the new version of each plugin that gets another one on these hosts."""
    lines = set()
    for host in hosts:
        for plugin in managed_plugins.parse(RunVariables(inputs.hostvars[host]).value(managed_plugins.VARIABLE)):
            for version in _installed_versions(inputs, host, plugin.kind, plugin.types[0]) - {plugin.version}:
                lines.add(f"{plugin.name}: {version[1:]} -> {plugin.version[1:]}")
    return sorted(lines)


def _is_changing(plan: BuildPlan, mount: Mount) -> bool:
    return [mount.kind, mount.name] in plan.get("changing_plugins", ())


def _drops_a_version(inputs: RunInputs, versions: Versions) -> bool:
    return any(versions.get((kind, name), version) != version for kind, name, version in _declared(inputs))


def _check_catalog(inputs: RunInputs, survey: PluginMounts, versions: Versions) -> None:
    """Refuse a version from the API. If it is the wanted one, no server could lead. A newer one would be `latest`.

    The catalog's list does not tell the origin, so the hosts' configurations do.
    """
    declared = _declared(inputs)
    for plugin in survey.catalog:
        wanted = versions.get((plugin["type"], plugin["name"]))
        version = "" if plugin.get("builtin") else plugin.get("version", "")
        is_from_api = version and [plugin["type"], plugin["name"], version] not in declared
        if wanted and is_from_api and version_numbers(version[1:]) >= version_numbers(wanted[1:]):
            raise NothingChanged(
                f"the {plugin['type']} plugin {plugin['name']} {plugin['version']} is registered through the API. Give "
                f"{managed_plugins.VARIABLE} a newer version, or leave that plugin out"
            )


def _check_token(run_module: RunModule, mounts: t.Sequence[Mount]) -> None:
    needs = {mount.settings_path: capabilities.UPDATE for mount in mounts}
    needs.update({mount.namespace + plugin_mounts.RELOAD: capabilities.UPDATE for mount in mounts})

    def check(caller: module_base.Caller) -> None:
        try:
            capabilities.check(module_base.cluster_of(caller).leader(), needs)
        except Forbidden as exc:
            raise NothingChanged(
                f"the mounts cannot be moved to their plugins ({exc}). Give the token a policy for that "
                "(docs/start/openbao.md#plugins)"
            ) from None

    run_module(check)


def _check_first_round(preflight: Preflight, mounts: t.Sequence[Mount], is_complete: bool) -> None:
    """Refuse a run that cannot give every running server the plugins of these mounts."""
    paths = shortened([mount.label for mount in mounts], MAX_PATHS)
    if min(map(version_numbers, preflight["versions"])) < managed_plugins.OLDEST_SERVER:
        raise NothingChanged(
            f"{paths} can move to a plugin only from OpenBao 2.6 on. First upgrade to 2.6, without "
            f"{managed_plugins.VARIABLE}"
        )
    if not is_complete:
        raise NothingChanged(
            f"{paths} can move only when every server has the plugin. Run without --limit and holdfast_restart=false"
        )


def prepare_mounts(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Let the mounts ask for versions that the restarted servers have, and return the plan entries for the restarts."""
    if inputs.check_mode:
        return {"entries": {}}
    nodes = leaders.read_nodes(inputs, run_module, inputs.wanted)
    uses_latest = plugin_mounts.has_latest(node.version for node in nodes.values() if node.version)

    def prepare(caller: module_base.Caller) -> list[str]:
        survey = _survey(caller, wanted_versions(inputs))
        for mount in survey.mounts:
            if mount.pinned in (mount.wanted, LATEST) or not _is_changing(plan, mount):
                continue
            if survey.is_registered(mount, mount.wanted):
                survey.move(mount, uses_latest)
            elif uses_latest and mount.kind != "database" and survey.is_registered(mount, mount.pinned):
                survey.tune(mount, uses_latest)
            elif mount.label in plan["mounts_at_risk"]:
                raise RaftError(
                    f"{mount.label} cannot move to {mount.name} {mount.wanted}, because the leader has not registered "
                    "that plugin. Run again"
                )
        seen = [mount.label for mount in survey.mounts]
        return [label for label in plan["mounts_at_risk"] if label not in seen]

    # The first round of restarts seals a namespace that has its own seal.
    entries: BuildPlan = {"hidden_mounts": [*plan["hidden_mounts"], *run_module(prepare)]}
    if not plan.get("adding_plugins"):
        return {"entries": entries}
    leading = [host for host, node in nodes.items() if node.is_leader]
    restarting = sorted(plan["restarting"], key=lambda host: host in leading)
    entries.update({"restarting": restarting, "handing_over": [], "departing_leader": "".join(leading[:1])})
    if plan.get("retried_successors"):  # The former leader is a possible successor now.
        entries["retried_successors"] = [host for host in restarting if host not in leading]
    return {"entries": entries}


def move_mounts(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Let every mount run the version of holdfast_plugins. With an `error`, the run goes on, and fails at its end."""
    versions = wanted_versions(inputs)
    if not versions or (inputs.check_mode and not plan.get("changing_plugins")):
        return {"moved": []}
    nodes = leaders.read_nodes(inputs, run_module, inputs.wanted)
    uses_latest = plugin_mounts.has_latest(node.version for node in nodes.values() if node.version)
    moved: list[str] = []

    def move(caller: module_base.Caller) -> list[str]:
        survey = _survey(caller, versions)
        # A standby that serves reads has loaded its plugins before the new leader registered them.
        reloading = [mount for mount in survey.mounts if uses_latest and _is_changing(plan, mount)]
        if inputs.check_mode:  # The leader has not registered the new versions.
            moved.extend(mount.label for mount in survey.mounts if mount in reloading or not mount.is_current)
            return []
        errors = []
        for mount in dict.fromkeys([*reloading, *survey.outdated()]):
            try:
                survey.move(mount, uses_latest)
            except ApiError as exc:
                errors.append(f"{mount.label} was not moved to {mount.name} {mount.wanted} ({exc})")
                continue
            moved.append(mount.label)
            if mount.pinned and not uses_latest and not survey.is_registered(mount, mount.pinned):
                inputs.warn(plugin_mounts.READ_ONLY.format(mount.label))
        return [*errors[:MAX_PATHS], *_describe_unseen(inputs, plan, survey)]

    errors = run_module(move)
    return {"changed": bool(moved), "moved": moved, "error": with_command(inputs, errors) if errors else ""}


def _describe_unseen(inputs: RunInputs, plan: BuildPlan, survey: PluginMounts) -> t.Iterator[str]:
    """Yield an error for the mounts that may have lost their plugin in this run, and that the survey does not show."""
    if not plan.get("strands_mounts"):
        return
    # A run that began without a leader has seen no namespace.
    hidden = [path for path in plan.get("hidden_mounts", survey.sealed) if path.startswith(tuple(survey.sealed))]
    if hidden:
        yield plugin_mounts.describe_sealed(hidden)
    if survey.denied and not inputs.use_override(overrides.MOUNT_TYPES):
        yield f"Mounts may lack their plugins, and the token may not read {shortened(survey.denied, MAX_PATHS)}"


def with_command(inputs: RunInputs, errors: t.Sequence[str]) -> str:
    """Return the error with which a run ends that has left mounts without their plugins."""
    command = command_line.for_this_inventory("build", inputs.variables)
    return f"{'. '.join(errors)}. {plugin_mounts.FINISH}:\n{command}"


def _survey(caller: module_base.Caller, versions: Versions) -> PluginMounts:
    leader = module_base.cluster_of(caller).leader()
    return PluginMounts(lambda path: leader.get(path).data, leader.put, versions)
