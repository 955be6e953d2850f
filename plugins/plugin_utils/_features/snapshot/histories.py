# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's part in a cluster's histories: starting one, and finding the current one. See decision 66."""

from __future__ import annotations

import contextlib
import functools
import os
import typing as t

from ....module_utils._base import durable, ephemeral
from ....module_utils._base.address import have_common_url
from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.backup import history, names, record
from ....module_utils._cluster.backup.history import Lineage
from ....module_utils._cluster.models import Node
from ..._plan import members, restore_record
from ..._plan.modules import RunModule, cluster_id_of, raft_info
from ..._plan.plan import ModuleResult
from ..._plan.run_inputs import RunInputs
from .history_record import update_record


class Recorded(t.NamedTuple):
    """The lineage in a cluster's record, and those of its other fields that describe the newest snapshot."""

    lineage: Lineage
    stored: int = 0
    begun: int = 0
    file: str = ""
    target: str = ""


class Current(t.NamedTuple):
    """The history of a running cluster.

    - `lineage`: the one under which its snapshots are saved.
    - `is_known`: that is more than a guess, so it may decide which snapshot is restored.
    - `doubt`: the reason why that history's files may be another side's, and must not be deleted.
    - `contradiction`: the lineage in the cluster's record, if that is as likely to be right as `lineage`.
    """

    lineage: Lineage
    is_known: bool = False
    doubt: str = ""
    contradiction: Lineage | None = None

    @property
    def option(self) -> str:
        """Return the history for snapshot_fetch, which leaves a contradiction to the job on its host."""
        if self.contradiction is None:
            return history.to_option(self.known)
        return history.to_option(self.contradiction, unconfirmed=self.lineage)

    @property
    def known(self) -> Lineage | None:
        return self.lineage if self.is_known else None

    @property
    def is_certain(self) -> bool:
        return self.is_known and not self.doubt


def location(inputs: RunInputs) -> tuple[str, str]:
    """Return the directory of the controller's snapshots, and the cluster's name in theirs. It may contain a slash."""
    name = os.path.expandvars(inputs.name)  # Ansible does the same to every option that is a path.
    return os.path.split(f"{inputs.paths.snapshots}/{name}")


def read_nodes(run_module: RunModule) -> list[Node]:
    """Return the servers' statuses, or none. A database can be dumped while its servers are down."""
    return list(raft_info(run_module, probe=False, tolerate=True, timeout=5).nodes)


def running_cluster_id(run_module: RunModule) -> str:
    """Return the cluster's ID, or an empty string."""
    return cluster_id_of(read_nodes(run_module))


def recorded(run_module: RunModule) -> Recorded | None:
    """Return the history in the cluster's record, or None if there is none or it cannot be read."""
    try:
        stored = run_module(update_record)
    except RaftError:
        return None
    if stored is None:
        return None
    return Recorded(
        history.parse(stored.lineage), stored.stored, begun=stored.begun, file=stored.file, target=stored.target
    )


def current(inputs: RunInputs, run_module: RunModule, nodes: t.Sequence[Node]) -> Current:
    """Ask the cluster for its history, and remember the result, because a restore replaces the cluster's record."""
    cluster_id = cluster_id_of(nodes)
    if inputs.in_database or not cluster_id:
        return Current(())
    result = find(inputs, nodes, recorded(run_module))
    if result.is_certain:
        memory = members.read_if_intact(inputs.paths.mark)
        # A snapshot of another cluster or side must not replace the record.
        if memory and memory.cluster_id in ("", cluster_id) and not _is_other_side(memory, nodes):
            with contextlib.suppress(OSError):
                _remember(inputs, memory._replace(cluster_id=cluster_id, lineage=result.lineage))
    return result


def find(inputs: RunInputs, nodes: t.Sequence[Node], in_cluster: Recorded | None) -> Current:
    """Return the history that follows from the cluster's record, cluster.json and the controller's snapshots."""
    cluster_id = cluster_id_of(nodes)
    recorded_lineage = in_cluster.lineage if in_cluster else None
    doubt = ""
    try:
        memory = members.read(inputs.paths.mark)
    except (OSError, ValueError):
        memory = None
        doubt = f"{inputs.paths.mark} cannot be read. The playbook build writes it again"
    if memory and memory.cluster_id not in ("", cluster_id):
        memory = None
    is_other_side = memory is not None and _is_other_side(memory, nodes)
    if recorded_lineage is None and inputs.schedule_state != "present":
        stored = _from_files(inputs, nodes, memory, is_other_side)
        if stored:
            return stored._replace(doubt=doubt or stored.doubt)
    if memory and memory.lineage is not None and not is_other_side:
        if in_cluster and memory.lineage and history.id_of(memory.lineage) not in in_cluster.lineage:
            return _record_or_memory(inputs, nodes, in_cluster, memory.lineage)
        return Current(history.resolve(recorded_lineage or (), memory.lineage), is_known=True)

    directory, cluster = location(inputs)
    files = _listed(directory)
    derived = history.newest_descendant(recorded_lineage or (), history.derived_ancestors(files, cluster, cluster_id))
    if in_cluster:
        if is_other_side or derived == in_cluster.lineage:
            return Current(in_cluster.lineage, is_known=True, doubt=doubt)
        result = _record_or_memory(inputs, nodes, in_cluster, derived)
        is_known = result.lineage == in_cluster.lineage  # The files alone give only a guess.
        return result._replace(is_known=is_known, doubt=doubt or result.doubt)
    if memory and is_other_side:
        other_lineage = memory.lineage or derived
        if other_lineage:
            doubt = f"the leader is none of the servers in {inputs.paths.mark}, so it may be an old side"
        return Current(other_lineage[:-1], doubt=doubt)
    return Current(derived, doubt=doubt)  # The snapshot job knows better.


def _record_or_memory(inputs: RunInputs, nodes: t.Sequence[Node], in_cluster: Recorded, remembered: Lineage) -> Current:
    """Choose the current history, if the controller remembers one that the cluster's record does not have.

    After a restore, the record is out of date, and the controller is right. After a discarded failover test, the record
    is right. Two signs of a restore decide for the controller, none for the record, and one leaves a doubt.
    """
    cluster_id = cluster_id_of(nodes)
    history_id = history.id_of(remembered)
    attempt = restore_record.read(inputs)
    servers = _active_servers(nodes) or _inventory_servers(inputs)

    is_being_restored = attempt is not None and history_id in attempt.lineage
    record_is_older = in_cluster.stored <= history.start_time(history_id)
    has_same_servers = servers <= _servers_of(inputs, cluster_id, history_id)
    sign_count = sum((is_being_restored, record_is_older, has_same_servers))
    if sign_count == 0:
        return Current(in_cluster.lineage, is_known=True)
    lineage = history.resolve(in_cluster.lineage, remembered)
    if sign_count > 1:
        return Current(lineage, is_known=True)
    doubt = f"the cluster's record lacks the history {history_id}, after either a restore or a discarded failover test"
    # Go on with the remembered history. It descends from the recorded one, and a rebuild takes the descendant.
    # So a rebuild finds the next snapshot, whether the cause was a restore or a failover test.
    return Current(lineage, doubt=doubt, contradiction=in_cluster.lineage)


def _from_files(
    inputs: RunInputs, nodes: t.Sequence[Node], memory: members.Members | None, is_other_side: bool
) -> Current | None:
    """Derive the history of a cluster that has no record from the files on the controller.

    The search begins with the history in cluster.json. That file may be older than a recovery or a rebuild, so a later
    history of the same servers replaces it. Return None if the servers may be those that a failover has left behind.
    """
    directory, cluster = location(inputs)
    cluster_id = cluster_id_of(nodes)
    servers = _active_servers(nodes) or _inventory_servers(inputs)
    snapshots = names.of_cluster(_listed(directory), cluster, cluster_id)
    remembered = memory.lineage if memory else None
    start_lineage = remembered or ()
    possible = _possible_histories(inputs, cluster_id, servers)
    confirmed = {}
    for history_id, ancestors in possible.items():
        has_these_servers = servers <= _servers_of(inputs, cluster_id, history_id)
        if has_these_servers and not _has_outlived(history.id_of(start_lineage), history_id, snapshots):
            confirmed[history_id] = ancestors
    lineage = history.newest_descendant(start_lineage, confirmed)
    if is_other_side and lineage == start_lineage:
        return None

    latest = history.newest_descendant(lineage, possible)
    if latest != lineage and remembered is None:
        return Current(latest)
    if latest != lineage:
        doubt = f"no record says whether the later history {history.id_of(latest)} is that of these servers"
        return Current(lineage, is_known=True, doubt=doubt)
    if lineage or remembered is not None:
        return Current(lineage, is_known=True)
    has_original_snapshot = any(not name.history for name in snapshots)
    return Current((), is_known=memory is not None and has_original_snapshot)


def of_old_home(inputs: RunInputs) -> str:
    """Return the history in use if the home is as 0.6.0 has stored it, or else an empty string.

    Its cluster.json has no lineage, and its records of histories name no servers. The last one is then that of the
    servers in cluster.json.
    """
    memory = members.read_if_intact(inputs.paths.mark)
    if not memory or memory.lineage is not None or not have_common_url(memory.servers, inputs.api()["url"]):
        return ""
    directory, cluster = location(inputs)
    ancestors = history.derived_ancestors(_listed(directory), cluster, memory.cluster_id)
    history_id = history.id_of(history.newest_descendant((), ancestors))
    return history_id if history_id and not _servers_of(inputs, memory.cluster_id, history_id) else ""


def _possible_histories(inputs: RunInputs, cluster_id: str, servers: set[str]) -> dict[str, set[str]]:
    """Return the ancestors of each history on the controller, unless its record names only other servers."""
    directory, cluster = location(inputs)
    possible = {}
    for history_id, ancestors in history.derived_ancestors(_listed(directory), cluster, cluster_id).items():
        recorded_servers = _servers_of(inputs, cluster_id, history_id)
        if not recorded_servers or recorded_servers & servers:
            possible[history_id] = ancestors
    return possible


def _has_outlived(ancestor: str, descendant: str, snapshots: t.Sequence[names.SnapshotName]) -> bool:
    """Return whether an ancestor was in use last, as when production has taken over the hosts of a rehearsal."""
    times = [name.time for name in snapshots if name.history == descendant]
    last_use = max(times, default=history.start_time(descendant))
    return any(name.history == ancestor and name.time > last_use for name in snapshots)


def _servers_of(inputs: RunInputs, cluster_id: str, history_id: str) -> set[str]:
    """Return the servers in a history's record, or none if that cannot be read."""
    directory, cluster = location(inputs)
    (file,) = names.ancestor_records(cluster, cluster_id, (history_id,))
    try:
        with open(f"{directory}/{file}", encoding="utf-8") as stream:
            return names.recorded_servers(stream.read())
    except (OSError, ValueError):
        return set()


def _inventory_servers(inputs: RunInputs) -> set[str]:
    return {url.rstrip("/") for url in inputs.api()["url"]}


def _active_servers(nodes: t.Sequence[Node]) -> set[str]:
    """Return the API addresses of the leader and its followers."""
    leaders = [node for node in nodes if node.is_leader]
    addresses = {node.leader_address for node in leaders} - {"", None}
    return {node.url for node in nodes if node in leaders or node.leader_address in addresses}


def _is_other_side(memory: members.Members, nodes: t.Sequence[Node]) -> bool:
    """Return whether the leader is none of the recorded servers, and none of them follows it."""
    urls = _active_servers(nodes)
    return bool(urls) and not have_common_url(urls, memory.servers)


def note_origin(inputs: RunInputs, snapshot_path: str) -> None:
    """Record the history of a snapshot that was copied here, so that the next history descends from it."""
    name = names.SnapshotName.parse(os.path.basename(snapshot_path))
    if name and name.history:
        with contextlib.suppress(OSError):  # Recording the next history then fails too, with a warning.
            record_ancestors(inputs, name.cluster_id, (name.history,))


def start(inputs: RunInputs, run_module: RunModule, history_id: str, is_copy: bool = True) -> ModuleResult:
    """Record a new history in the cluster and on the controller, unless an earlier run has. Return a step's result.

    A cluster that `is_copy` has its data from a snapshot, which may be of any history.
    """
    if not history_id or inputs.check_mode:
        return {}
    cluster_id = running_cluster_id(run_module)
    stored = None
    warnings = []
    try:
        stored = run_module(functools.partial(update_record, started=history_id))
    except RaftError as exc:
        warnings.append(
            f"the new history of the snapshots was not written to {record.PATH}: {exc}. A snapshot job that is "
            "installed later may not learn of it"
        )
    if stored:
        lineage = history.parse(stored.lineage)
    else:
        lineage = (*sorted(_predecessors(inputs, cluster_id, is_copy) - {history_id}), history_id)
    failures = []
    try:
        _remember(inputs, members.Members(inputs.name, cluster_id, inputs.api()["url"], lineage))
    except OSError as exc:
        failures.append(f"{inputs.paths.mark}: {exc.strerror}")
    try:
        record_ancestors(inputs, cluster_id, lineage, with_servers=True)
    except OSError as exc:
        failures.append(f"{inputs.paths.snapshots}: {exc.strerror}")
    if failures:
        warnings.append(
            f"the new history of the snapshots was not recorded in {', or in '.join(failures)}. The snapshots that "
            "this controller saves may continue the old history"
        )
    return {"changed": stored is not None, "warnings": warnings}


def _predecessors(inputs: RunInputs, cluster_id: str, is_copy: bool) -> set[str]:
    """Return the ancestors of a new history, for a cluster that has no record."""
    memory = members.read_if_intact(inputs.paths.mark)
    remembered = memory.lineage if memory and memory.cluster_id == cluster_id else None
    if is_copy:
        directory, cluster = location(inputs)
        derived = history.newest_descendant((), history.derived_ancestors(_listed(directory), cluster, cluster_id))
        return {*(remembered or ()), *derived}
    possible = _possible_histories(inputs, cluster_id, _inventory_servers(inputs))
    if memory and memory.discarded:
        possible = {history: possible[history] for history in possible if history not in memory.discarded}
    if remembered is None:
        return set(history.newest_descendant((), possible))
    missed = {history: possible[history] for history in possible if _servers_of(inputs, cluster_id, history)}
    return {*remembered, *history.newest_descendant(remembered, missed)}


def _remember(inputs: RunInputs, memory: members.Members) -> None:
    """Write cluster.json, if the cluster has a lasting directory on this controller. Raises OSError."""
    has_home = os.path.isdir(inputs.paths.home) and not ephemeral.loss_error(inputs.paths.home)
    if has_home and memory.cluster_id and not inputs.check_mode:
        earlier = members.read_if_intact(inputs.paths.mark)
        merged = memory.after(earlier)
        memory = memory._replace(wiped=merged.wiped, discarded=merged.discarded, lost=merged.lost)
        members.write(inputs.paths.mark, memory)


def record_ancestors(inputs: RunInputs, cluster_id: str, lineage: Lineage, with_servers: bool = False) -> None:
    """Write the files that list a history's ancestors, beside the controller's snapshots. Raise OSError on failure.

    With `with_servers`, they also name the history's servers. Other controllers rely on that, so use it only if the
    history is certain.
    """
    directory, cluster = location(inputs)
    if not cluster_id or not lineage or inputs.check_mode or ephemeral.loss_error(directory):
        return
    servers = _inventory_servers(inputs) if with_servers else set()
    is_outdated = with_servers and servers != _servers_of(inputs, cluster_id, history.id_of(lineage))
    for file, text in names.ancestor_records(cluster, cluster_id, lineage, servers).items():
        if is_outdated or not os.path.exists(f"{directory}/{file}"):
            durable.make_directories(directory)
            durable.write_note(f"{directory}/{file}", text)


def stored_descendants(
    inputs: RunInputs, nodes: t.Sequence[Node], job_record: record.Record | None
) -> tuple[dict[str, str], str]:
    """Return where snapshots of later histories are stored, by history, and any doubt about the current one.

    The controller may be unable to read the schedule's target. So `job_record` lists the histories there.
    """
    job_record = job_record or record.Record()
    in_cluster = Recorded(history.parse(job_record.lineage), job_record.stored) if job_record.is_ours else None
    running = find(inputs, nodes, in_cluster)
    places = {}
    for history_id in history.parse(job_record.descendants):
        if history_id not in (running.known or ()):
            places[history_id] = job_record.target
    directory, cluster = (inputs.schedule.directory, inputs.name) if inputs.schedule else location(inputs)
    if running.is_known:
        ancestors = history.derived_ancestors(_listed(directory), cluster, cluster_id_of(nodes))
        places.update(dict.fromkeys(history.descendants(running.lineage, ancestors), directory))
    return places, running.doubt


def descendant_warnings(inputs: RunInputs, name: names.SnapshotName) -> list[str]:
    """Warn if a new snapshot will rank below another history's. This controller may have missed the start of that."""
    directory, cluster = location(inputs)
    ancestors = history.derived_ancestors(_listed(directory), cluster, name.cluster_id)
    descendants = history.descendants(history.parse(name.history), ancestors)
    if not descendants:
        return []
    return [
        f"{directory} has the later history {descendants[-1]}, whose snapshots a rebuild would prefer to this one. If "
        "another controller has recovered or rebuilt these servers, save a snapshot from there, or copy its "
        f"cluster.json to {inputs.paths.mark}. See docs/reference/histories.md"
    ]


def _listed(directory: str) -> list[str]:
    return os.listdir(directory) if os.path.isdir(directory) and os.access(directory, os.R_OK) else []
