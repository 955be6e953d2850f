# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The search for the host that has a scheduled snapshot, if the target is a directory that the hosts may not share."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import time
import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.backup import names
from ....module_utils._cluster.backup.elsewhere import Elsewhere
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Options
from ..._plan.run_inputs import RunInputs
from . import histories

# Takes the files of all hosts, and returns the name of the snapshot that the run will probably choose.
Choose = t.Callable[[t.Mapping[str, int]], str]


class Listing(t.TypedDict):
    """The work of tasks/list_snapshots.yml."""

    directory: str  # the target of the schedule, or empty if that is no directory
    hosts: list[str]  # the hosts that list it


class Holder(t.NamedTuple):
    """The host that opens the snapshot, and the fields of its `Elsewhere`."""

    host: str
    elsewhere: Options


def listing(inputs: RunInputs, uses_target: bool) -> Listing:
    """Return which hosts list which directory."""
    directory = inputs.schedule.host_directory if uses_target and inputs.schedule else ""
    hosts = [host for host in inputs.wanted if directory and host in inputs.play_hosts]
    return {"directory": directory, "hosts": hosts}


def find(
    inputs: RunInputs, run_module: RunModule, hosts: t.Sequence[str], choose: Choose, reads_record: bool
) -> Holder:
    """Return the first of `hosts` that has the snapshot, after tasks/list_snapshots.yml.

    That host makes the final choice, because its job may know the cluster's history better.
    """
    results = _results(inputs)
    listed = {host: result["sizes"] for host, result in results.items() if "sizes" in result}
    files = {file: size for sizes in listed.values() for file, size in sizes.items()}
    holders = []
    with contextlib.suppress(RaftError):  # The host reports that.
        file = choose(files)
        holders = [host for host in hosts if {file, file + names.CHECKSUM} <= set(listed.get(host, ()))]
    host = [*holders, *(host for host in hosts if host in listed), *hosts][0]

    owners = {file: owner for owner, sizes in listed.items() for file in sizes if file not in listed.get(host, ())}
    elsewhere = Elsewhere({file: files[file] for file in owners}, owners, _unlisted(inputs, results))
    record = histories.recorded(run_module) if reads_record else None
    if record and inputs.schedule and record.target == inputs.schedule.to:
        elsewhere = dataclasses.replace(elsewhere, recorded=record.file, begun=record.begun)
    return Holder(host, dataclasses.asdict(elsewhere))


def _results(inputs: RunInputs) -> dict[str, ModuleResult]:
    """Return the listing or the error of each host that has tried to list the directory."""
    results: dict[str, ModuleResult] = {}
    for host in listing(inputs, uses_target=True)["hosts"]:
        result = inputs.registered(host).snapshots
        if "sizes" in result:
            results[host] = {"sizes": json.loads(result["sizes"]), "is_network": result["is_network"]}
        elif "error" in result:
            results[host] = {"error": result["error"]}
    return results


def _unlisted(inputs: RunInputs, results: t.Mapping[str, ModuleResult]) -> dict[str, str]:
    """Return the reason for each host that may have snapshots which no other host has listed."""
    listings = [result for result in results.values() if "sizes" in result]
    if not results or _is_shared(inputs.name, listings):
        return {}
    reasons = {}
    for host in inputs.groups[inputs.group]:
        if host not in results:
            reasons[host] = "this run leaves it out"
        elif "sizes" not in results[host]:
            reasons[host] = results[host]["error"]
    return reasons


def _is_shared(cluster: str, listings: t.Sequence[ModuleResult]) -> bool:
    """Return whether the newest snapshot is on a network file system, or on several hosts. Only one has written it."""
    counts: collections.Counter[names.SnapshotName] = collections.Counter()
    on_network = set()
    for result in listings:
        snapshots = names.complete(result["sizes"], cluster, time.time())
        counts.update(snapshots)
        if result["is_network"]:
            on_network.update(snapshots)
    if not counts:
        return False
    newest = max(counts)
    return counts[newest] > 1 or newest in on_network
