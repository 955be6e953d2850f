# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of a migration.

Each acts only at certain stages of the record, so a repeated run continues an interrupted one.

Between two steps, the playbook stops the hosts in `stopping` and then starts those in `starting`.
"""

from __future__ import annotations

import contextlib
import functools
import os
import re
import secrets
import shutil
import typing as t

from ....module_utils._base import symptoms
from ....module_utils._base.duration import unix_time
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.text import counted, playbook_arguments
from ....module_utils._base.waiter import Waiter
from ....module_utils._cluster.models import Node
from ....module_utils._cluster.seal.unseal import SHAMIR
from ....module_utils._cluster.snapshot import conversion
from ....module_utils._features.migrate import logins
from ....module_utils._features.migrate import record as inventories
from ..._ansible.result_channel import warning_line
from ..._plan import advice, command_line
from ..._plan.modules import raft_info
from ..._plan.plan import ModuleResult, Options
from ..._plan.run_inputs import RunInputs
from ..restore import steps
from . import activity, record, rules, server_work
from .clusters import Clusters, token_of
from .examination import Examination, converts, merged
from .plan import MigrationPlan
from .trial import OpenCopy, describe_not_compared

NEWER_DATA = "It may have newer data than the copy. Return to it with holdfast_back=true"
SNAPSHOT_ATTEMPTS = 3
POLL_INTERVAL_S = 0.5


class Migration:
    """One run of the playbook migrate. Each public method is a step, and returns its entries for the plan."""

    def __init__(self, clusters: Clusters, plan: MigrationPlan, open_copy: OpenCopy) -> None:
        self._clusters = clusters
        self._old = clusters.old
        self._new = clusters.new
        self._plan = plan
        self._open_copy = open_copy
        self._directory = self._new.paths.migration
        self._record = record.Record.load(self._directory)
        self._back = self._new.variables.flag("holdfast_back")
        self._snapshot = f"{self._directory}/old.snap"
        self._converted = f"{self._directory}/new.snap"
        self._inventory = f"{self._directory}/inventory"
        self.changed = False
        if self._first and self._record.stage != "done":
            clusters.fill_only(self._first)

    @property
    def is_finished(self) -> bool:
        """Return whether the migration has reached the stage that this run aims at."""
        return self._record.stage == ("returned" if self._back else "done")

    def plan(self) -> MigrationPlan:
        """Check the run, and prepare the servers for continuing an interrupted one."""
        stage = self._record.stage
        old = self._old
        new = self._new
        filled = self._clusters.filled
        _refuse(
            rules.record_error(self._record, self._back, old, new)
            or rules.host_error(old)
            or rules.host_error(new, self._first)
        )
        if stage in ("none", "begun") and not self._back:
            return self._examine()
        if stage in record.HAS_COPY and not self._back:
            self._require_stopped(old, NEWER_DATA)
            if stage != "done":
                self._require_no_later_entries()
        if new.check_mode:
            self.changed = not self.is_finished
            action = "go back" if self._back else "continue"
            return {"summary": [f"the migration is at the stage {stage}, and a run would {action} from there"]}
        if self._back:
            self._advance(record.BACK.get(stage, stage))
            return {}
        if stage == "stopping":
            return {"starting": old.wanted}
        if stage == "restored" and self._keeps_cluster_keys():  # The earlier run may have ended before this restart.
            return {"stopping": filled.wanted, "starting": filled.wanted}
        # OpenBao and Vault may need a restart before they accept the restored keys.
        sealed_hosts = []
        if stage in record.HAS_COPY:
            sealed_hosts = [host for host, node in self._clusters.nodes(filled).items() if node.sealed]
        if stage == "done":
            return {}
        return {"stopping": sealed_hosts, "starting": sealed_hosts}

    def _examine(self) -> MigrationPlan:
        """Examine both clusters, and report what moves and what forbids the move."""
        self.changed = self._new.check_mode
        return Examination(self._clusters, self._open_copy).result()

    def save(self) -> MigrationPlan:
        """Create the canaries, save the snapshot and the inventory for the proof, and have the old cluster stopped."""
        clusters = self._clusters
        progress = self._record
        if progress.stage not in ("none", "begun", "stopping"):
            return {}
        examined = self._plan
        if progress.stage == "stopping":
            _remove(self._old.paths.out_of_service)
            self._open(self._old)
            self._advance("begun")
            examined = Examination(clusters, self._open_copy).result()
        _refuse(examined.get("refusal", ""))
        progress.run_id = progress.run_id or secrets.token_hex(8)
        progress.old_home = self._old.paths.home
        source = clusters.nodes(self._old)[self._old.wanted[0]]
        target = clusters.nodes(self._new)[self._new.wanted[0]]
        progress.source = source.product
        progress.target = target.product
        types = examined.get("target_types", {})
        progress.report = clusters.check(progress.target, types, examined.get("known_secrets"))
        _refuse(conversion.refusal(progress.report))
        progress.report.update(findings=examined.get("findings", []), empty_cluster_id=target.cluster_id)
        progress.report["shown"] = examined.get("summary", [])
        self._advance("begun")
        clusters.on_old("migration_canaries", state="present", run_id=progress.run_id)
        if refusal := self._save_snapshot():
            clusters.on_old("migration_canaries", state="absent", run_id=progress.run_id)
            shutil.rmtree(self._directory)
            raise RaftError(f"{refusal}. The cluster {self._old.name} is still in service, and nothing has moved")
        self._advance("stopping")
        record.write(self._old.paths.out_of_service, progress.run_id)
        return {"stopping": self._old.wanted}

    def _save_snapshot(self) -> str:
        """Save a snapshot and then an inventory. Return why the snapshot must not be used, or "".

        If the cluster is in use, the inventories before and after a snapshot show what that snapshot may lack.
        """
        clusters = self._clusters
        progress = self._record
        earlier = None
        refusal = ""
        for _attempt in range(SNAPSHOT_ATTEMPTS):
            snapshot = clusters.on_old("raft_snapshot", path=self._snapshot, force=True, allow_ephemeral=True)
            progress.index = snapshot["index"]
            clusters.on_old(
                "migration_proof",
                state="recorded",
                path=self._inventory,
                run_id=progress.run_id,
                report=progress.report,
            )
            if self._index() <= progress.index:
                return ""
            inventory = inventories.load(self._inventory)
            if earlier:
                logins.mark(inventory, earlier)
                refusal = activity.refusal(earlier, inventory, progress.report, clusters.leave_behind)
                if not refusal:
                    inventories.save(inventory, self._inventory)
                    return ""
            earlier = inventory
        return refusal

    def _index(self) -> int:
        return max(int(node.committed_index or 0) for node in self._clusters.nodes(self._old).values())

    def restore(self) -> MigrationPlan:
        """Convert the snapshot and restore it into the new cluster, once all old servers have stopped."""
        progress = self._record
        if progress.stage not in ("stopping", "stopped"):
            return {}
        self._require_stopped(self._old, "Stop it, and run again")
        if progress.stage == "stopping":
            last = max(int(self._old.registered(host).data_after_stop["last_index"]) for host in self._old.wanted)
            progress.late_entries = max(0, last - progress.index)
        with self._or_go_back():
            if self._converts and progress.stage == "stopping":
                report = self._clusters.convert(
                    self._snapshot, progress.target, dest=self._converted, run_id=progress.run_id
                )
                _refuse(conversion.refusal(report))
                progress.report = merged(progress.report, report)
            self._advance("stopped")
            return self._send()
        return {}

    def _send(self) -> MigrationPlan:
        """Restore the snapshot.

        After an interruption, the new cluster may be sealed, with its own keys or with the old cluster's.
        """
        clusters = self._clusters
        new = self._clusters.filled
        is_sealed = any(node.sealed for node in clusters.nodes(new).values())
        if is_sealed and clusters.unseal(new, tolerate=True).get("failed"):
            clusters.unseal(new, shares_file=new.paths.keys.shares_file, shares_command=new.paths.keys.shares_command)
        self._wait_for_leader(new)
        token = {**token_of(new), **steps.restore(new, clusters.on_new, {})["restore_token"]}
        if self._record.target != HOLDFAST.name and len(self._new.wanted) > 1:
            self._remove_followers(token)
            new = clusters.filled
        result = clusters.on_new(
            "raft_snapshot",
            tolerate=True,
            **token,
            path=self._converted if self._converts else self._snapshot,
            state="restored",
            force=True,
            take_over=True,
            allow_missing_plugins=True,  # The examination has judged the mounts and the versions.
            allow_older_version=True,
            backup=False,
            shares_file=clusters.keys,
            seal_key_file=new.seal_key or None,
            wait_timeout=new.variables.number("holdfast_restore_timeout", 600),
        )
        restarting = new.wanted if result.get("needs_restart") else []
        if restarting:
            # A server seals itself when it has the restored data. Restarted earlier, it would still need its own keys.
            self._wait(new, "to receive the snapshot", lambda nodes: all(node.sealed for node in nodes))
        elif result.get("failed"):
            raise RaftError(result["msg"], *symptoms.of_result(result))
        elif self._keeps_cluster_keys():
            restarting = new.wanted
        self._advance("restored")
        return {"stopping": restarting, "starting": restarting}

    def _keeps_cluster_keys(self) -> bool:
        """Return whether the restored server may keep its old keys for the cluster port until it restarts.

        No other server could join it. See decision 65.
        """
        if self._record.target == HOLDFAST.name:
            return False
        nodes = self._clusters.nodes(self._clusters.filled).values()
        return any(node.seal_type != SHAMIR for node in nodes)

    def _remove_followers(self, token: Options) -> None:
        """Leave the leader as the only member.

        OpenBao and Vault do not wait for a slow follower during a restore, and then reject it.
        """
        clusters = self._clusters
        ids = steps.node_ids(self._new, lambda registered: registered.data)
        if not self._first:
            nodes = clusters.nodes(self._new)
            self._record.report["first"] = max(
                nodes, key=lambda host: (nodes[host].is_leader, not self._new.members[host].non_voter)
            )
            self._record.store(self._directory)
            clusters.fill_only(self._first)
        follower_ids = [ids[host] for host in ids if host != self._first]
        clusters.on_new("raft_peer", node_ids=follower_ids, state="absent", **token)

    def unseal(self) -> MigrationPlan:
        """Unseal the new cluster with the old cluster's keys, and plan the replacement of its stored keys."""
        if self._record.stage in ("restored", "proven"):
            with self._or_go_back():
                self._open(self._clusters.filled)
        if self._record.stage != "restored":
            return {}
        entries: MigrationPlan = {"keys_due": True}
        return {**steps.restore(self._new, self._clusters.on_new, {}), **entries}

    def prove(self) -> MigrationPlan:
        """Compare the new cluster with the inventory of the old one."""
        progress = self._record
        summary = []
        if progress.stage == "restored":
            with self._or_go_back():
                remove = progress.report.get("remove_after") or []
                settings = progress.report.get("changed_settings") or []
                self._clusters.on_copy(functools.partial(server_work.tidy_copy, remove=remove, settings=settings))
                proof = self._clusters.on_copy(
                    "migration_proof",
                    state="compared",
                    path=self._inventory,
                    run_id=progress.run_id,
                    report=progress.report,
                )
                summary = describe_proof(proof)
                self._advance("proven")
        return {"summary": summary}

    def settle(self) -> MigrationPlan:
        """Have the new cluster completed if the move is proven, or stopped if the run goes back."""
        progress = self._record
        if progress.stage == "proven" and self._first:
            return self._join()
        if progress.stage != "returning":
            return {}
        if progress.report.get("rotations") is None:
            with contextlib.suppress(RaftError):
                progress.report["rotations"] = self._clusters.on_copy(server_work.read_rotations, timeout=5)
            progress.store(self._directory)
        record.write(self._new.paths.out_of_service, progress.run_id)
        return {"stopping": self._new.wanted}

    def _join(self) -> MigrationPlan:
        """Have the servers that lack the snapshot emptied and joined."""
        clusters = self._clusters
        new = self._new
        ids = steps.node_ids(self._new, lambda registered: registered.data)
        members = [member.node_id for member in raft_info(clusters.on_copy, probe=False).members]
        if ids[self._first] not in members:
            raise RaftError(
                f"The data has moved, but the membership of {new.name} cannot be read on {self._first}. Run this again"
            )
        followers = [host for host in new.wanted if host != self._first]
        api = steps.restore(new, clusters.on_new, {})["api"]
        rejoin_plan = steps.rejoin(new, ids, followers, new.members[self._first].url, api)
        # An interrupted run has joined the rest.
        entries: MigrationPlan = {"emptied": [host for host in followers if ids[host] not in members]}
        return {**rejoin_plan, **entries}

    def release(self) -> MigrationPlan:
        """Have the old cluster started if the run goes back, once all servers with a copy of its data have stopped."""
        if self._record.stage not in record.GOING_BACK:
            return {}
        if self._record.stage == "returning":
            self._require_stopped(self._new, "Stop it, and run again")
        _remove(self._old.paths.out_of_service)
        return {"starting": self._old.wanted}

    def end(self) -> MigrationPlan:
        """Remove the canaries from the cluster that serves, and say what the operator must do next."""
        clusters = self._clusters
        progress = self._record
        old = self._old
        new = self._new
        warnings: list[str] = []
        if progress.stage == "proven":
            clusters.on_copy("migration_canaries", state="absent", run_id=progress.run_id)
            clusters.on_copy(functools.partial(server_work.revoke_jobs, hosts=old.wanted))
            self._advance("done")
        elif progress.stage in record.GOING_BACK:
            self._open(old)
            clusters.on_old("migration_canaries", state="absent", run_id=progress.run_id)
            if progress.stage == "returning":
                warnings = self._rotated_passwords()
                self._advance("returned")
            else:
                self._advance("none")
        _remove(self._snapshot, self._converted, self._inventory)
        if progress.stage == "done":
            return {
                "migrated_hosts": new.wanted,
                "summary": self._next_steps(),
                "empty_cluster_id": progress.report.get("empty_cluster_id", ""),
            }
        outcome = f"the cluster {old.name} is in service again, and {new.name} is still empty"
        if progress.stage == "none":
            shutil.rmtree(self._directory)
        else:
            outcome = (
                f"the cluster {old.name} is in service again, and {new.name} is stopped. Before another attempt, clean "
                f"and build {new.name}"
            )
        lines = [outcome, *warnings]
        if self._back:
            return {"summary": lines}
        cause = progress.fault.rstrip(".") or "an earlier run had begun to go back"
        failed_with = symptoms.of_result({"symptoms": progress.symptoms})
        advised = advice.with_advice(cause, failed_with, new.described(), new.variables)
        if advised != cause:  # The advice may end with a command.
            return {"rollback_reason": f"The migration failed, so {'. '.join(lines)}. The cause: {advised}"}
        return {"rollback_reason": f"The migration failed: {cause}. So {'. '.join(lines)}"}

    def _rotated_passwords(self) -> list[str]:
        """Return a warning about the static roles whose password the old cluster no longer knows, or nothing."""
        old_rotations = self._clusters.on_old(server_work.read_rotations)
        new_rotations = self._record.report.get("rotations")
        paths = []
        for path, old_time in sorted(old_rotations.items()):
            if new_rotations is None or unix_time(old_time) != unix_time(new_rotations.get(path, old_time)):
                paths.append(path)
        if not paths:
            return []
        commands = ", ".join(re.sub(r"/static-roles?/", "/rotate-role/", path, count=1) for path in paths)
        verb = "may have" if new_rotations is None else "has"
        warning = (
            f"{self._new.name} {verb} changed the passwords of {', '.join(paths)}, so those that "
            f"{self._old.name} returns no longer work. To replace them, write to {commands}"
        )
        return [warning_line(warning)]

    def _next_steps(self) -> list[str]:
        old = self._old
        new = self._new
        back = playbook_arguments("migrate", migrate_from=old.group, confirm=old.name, back="true")
        report: conversion.Report = {**self._record.report, "moves": None}  # The proof has printed the final counts.
        return [
            f"the cluster {new.name} has taken over, with the keys of {old.name}, which is stopped and disabled",
            *(line for line in conversion.describe(report) if line not in report.get("shown", ())),
            f"note: Raft log entries after the snapshot, which did not move: {self._record.late_entries}. Servers "
            "write a few themselves",
            f"point the clients to {', '.join(new.api()['url'])}, with the CA "
            f"{new.paths.certificates.trusted or 'of the system'}",
            f"to go back, which loses all writes to {new.name}: {command_line.for_this_inventory(back, new.variables)}",
        ]

    def plays(self) -> MigrationPlan:
        """Return the hosts of the plays that have work at this stage, so that no other play is announced."""
        stage = self._record.stage
        hosts = [] if self._new.check_mode else self._new.wanted
        return {
            "migrating_hosts": hosts if stage in record.MOVING else [],
            "rolling_back": hosts if stage in record.GOING_BACK else [],
        }

    @property
    def _first(self) -> str:
        """Return the only new host that gets the snapshot, or "" if all of them do."""
        return str(self._record.report.get("first", ""))

    @property
    def _converts(self) -> bool:
        return converts(self._record.source, self._record.target)

    def _advance(self, stage: record.Stage) -> None:
        """Record a stage."""
        self.changed = self.changed or stage != self._record.stage
        self._record.stage = stage
        self._record.store(self._directory)

    @contextlib.contextmanager
    def _or_go_back(self) -> t.Iterator[None]:
        """Turn an error into the decision to go back, which the later steps carry out."""
        try:
            yield
        except RaftError as exc:
            self._record.fault = str(exc)
            self._record.symptoms = [list(symptom) for symptom in symptoms.with_connections(exc.symptoms)]
            self._advance(record.BACK[self._record.stage])

    def _require_stopped(self, inputs: RunInputs, advice: str) -> None:
        """Raise RaftError unless each host reports its server as stopped, and none responds.

        Silence alone proves nothing, because a proxy or a firewall may be its cause.
        """
        if running := [host for host, node in self._clusters.nodes(inputs).items() if not node.silent]:
            raise RaftError(
                f"The cluster {inputs.name} must be stopped now, and it responds on {', '.join(running)}. {advice}"
            )
        reports = {
            host: inputs.registered(host).data_after_stop or inputs.registered(host).data for host in inputs.wanted
        }
        if running := [host for host, report in reports.items() if report.get("running", True)]:
            raise RaftError(
                f"The cluster {inputs.name} must be stopped now, and its service has not stopped on "
                f"{', '.join(running)}, although it does not respond. {advice}"
            )

    def _require_no_later_entries(self) -> None:
        """Raise RaftError if the old cluster's log has grown since the migration stopped it."""
        old = self._old
        last_index = max(int(old.registered(host).data["last_index"]) for host in old.wanted)
        if last_index > self._record.index + self._record.late_entries:
            raise RaftError(f"The cluster {old.name} has run since the migration stopped it. {NEWER_DATA}")

    def _open(self, inputs: RunInputs) -> None:
        """Unseal a cluster with the old cluster's keys, and wait for its leader."""
        self._clusters.unseal(inputs)
        self._wait_for_leader(inputs)

    def _wait_for_leader(self, inputs: RunInputs) -> None:
        self._wait(inputs, "to elect a leader", lambda nodes: any(node.is_leader for node in nodes))

    def _wait(self, inputs: RunInputs, what: str, reached: t.Callable[[t.Iterable[Node]], bool]) -> None:
        """Wait until the status of a cluster's servers satisfies `reached`, or raise RaftError."""
        for _round in Waiter(inputs.wait_timeout).rounds(POLL_INTERVAL_S):
            if reached(self._clusters.nodes(inputs).values()):
                return
        raise RaftError(f"timed out waiting for the servers of the cluster {inputs.name} {what}; see their logs")


def describe_proof(proof: ModuleResult) -> list[str]:
    """Return the lines that say what migration_proof has found equal, and what it has not compared."""
    lines = [f"equal in both clusters ({counted(proof['counts'])})"]
    if proof["not_compared"]:
        lines.append(f"not compared ({counted(proof['not_compared'])})")
    if proof["settings_only"]:
        lines.append(describe_not_compared(proof["settings_only"]))
    return lines


def _refuse(error: str) -> None:
    if error:
        raise RaftError(error)


def _remove(*paths: str) -> None:
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
