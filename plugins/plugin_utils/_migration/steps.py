# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of a migration. Each acts only at certain stages of the record, so a repeated run continues an interrupted one.

Between two steps, the playbook stops the hosts in `stopping` and then starts those in `starting`.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
import tempfile
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._products import KINDS
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot import compatibility, conversion
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration import record, rules
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration.clusters import Clusters, token_of
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import restore

SNAPSHOT_ATTEMPTS = 3
POLL_INTERVAL_S = 0.5


class Migration:
    """One run of the playbook migrate. Each public method is a step, and returns its entries for the plan."""

    def __init__(self, clusters: Clusters, earlier: PlanResult) -> None:
        self._clusters, self._old, self._new, self._earlier = clusters, clusters.old, clusters.new, earlier
        self._directory = self._new.paths.migration
        self._record = record.Record.load(self._directory)
        self._back = self._new.variables.flag("holdfast_back")
        self._snapshot, self._converted, self._inventory = (f"{self._directory}/{name}" for name in ("old.snap", "new.snap", "inventory"))
        self.changed = False

    def plan(self) -> PlanResult:
        """Check the run, and prepare the servers for continuing an interrupted one."""
        stage, old, new = self._record.stage, self._old, self._new
        _refuse(rules.record_error(self._record, self._back, old, new) or rules.host_error(old) or rules.host_error(new))
        if stage in ("none", "begun") and not self._back:
            return self._look()
        if stage in record.HAS_COPY and not self._back:
            self._require_stopped(old, "It may have newer data than the copy. Return to it with holdfast_back=true")
        if new.check_mode:
            self.changed = stage != ("returned" if self._back else "done")
            return {
                "said": [f"the migration is at the stage {stage}, and a run would {'go back' if self._back else 'continue'} from there"]
            }
        if self._back:
            self._advance(record.BACK.get(stage, stage))
            return {}
        if stage == "stopping":
            return {"starting": old.wanted}
        # OpenBao and Vault may need a restart before they accept the restored keys.
        down = [host for host, node in self._clusters.nodes(new).items() if node["sealed"]] if stage in record.HAS_COPY else []
        return {"stopping": down, "starting": down} if stage != "done" else {}

    def _look(self) -> PlanResult:
        """Examine both clusters, and report what moves. Raise RaftError if anything forbids the move."""
        clusters, old, new = self._clusters, self._old, self._new
        api = restore.restore(new, clusters.on_new, {})["api"]
        token = {**token_of(new), "token_file": api["token_file"], "token_command": api["token_command"]}
        infos = [clusters.on_old("raft_info", True, probe=False), clusters.on_new("raft_info", True, probe=False, **token)]
        _refuse(rules.cluster_error(old, infos[0]) or rules.cluster_error(new, infos[1]) or rules.version_error(old, new, infos))
        seal_key = new.seal_key or None
        stored = clusters.on_old("raft_info", True, probe=False, token="", token_file=clusters.keys, token_command=[])
        facts = rules.Facts(
            old_proofs=clusters.on_old("raft_keys_info", shares_file=clusters.keys, seal_key_file=seal_key),
            new_proofs=clusters.on_new("raft_keys_info", seal_key_file=seal_key, **token),
            contents=clusters.on_new("migration_target", **token)["contents"],
            keeps_token=bool(stored.get("members")) or token_of(old) == token_of(new),
        )
        _refuse(rules.move_error(old, new, facts))
        self._record.source, self._record.target = (info["nodes"][0]["product"] for info in infos)
        report = self._check()
        if self._converts:
            with tempfile.TemporaryDirectory(prefix="holdfast-") as directory:
                clusters.on_old("raft_snapshot", path=f"{directory}/old.snap", allow_ephemeral=True)
                report = _merged(report, clusters.convert(f"{directory}/old.snap", self._record.target))
        said = [f"from {old.name} ({self._record.source}) to {new.name} ({self._record.target})", *conversion.describe(report)]
        if fault := conversion.refusal(report):
            raise RaftError("\n".join([*said, f"{fault}. Nothing was changed"]))
        self.changed = new.check_mode
        files = [path for path in report.get("audit_files") or () if os.path.isabs(path)]
        said.append("stop all writers first: a write between the last snapshot and the stop of the old cluster does not move")
        return {"said": said, "audit_dirs": sorted(set(map(os.path.dirname, files)))}

    def _check(self) -> conversion.Report:
        """Return what the old cluster's API shows about the move."""
        found = self._clusters.on_old("migration_check", to=self._record.target.lower(), leave_behind=self._clusters.leave_behind)
        return {name: value for name, value in found.items() if name not in ("changed", "failed", "warnings", "deprecations")}

    def save(self) -> PlanResult:
        """Create the canaries, save the snapshot and the inventory for the proof, and have the old cluster stopped."""
        clusters, found = self._clusters, self._record
        if found.stage not in ("none", "begun", "stopping"):
            return {}
        if found.stage == "stopping":
            _remove(self._old.paths.out_of_service)
            self._open(self._old)
            self._advance("begun")
            self._look()
        found.run_id, found.old_home = found.run_id or secrets.token_hex(8), self._old.paths.home
        found.source, found.target = (next(iter(clusters.nodes(plan).values()))["product"] for plan in (self._old, self._new))
        found.report = self._check()
        _refuse(conversion.refusal(found.report))
        self._advance("begun")
        clusters.on_old("migration_canaries", state="present", run_id=found.run_id)
        # The inventory comes second, so that the proof notices a write that the snapshot has missed.
        for _attempt in range(SNAPSHOT_ATTEMPTS):
            found.index = clusters.on_old("raft_snapshot", path=self._snapshot, force=True, allow_ephemeral=True)["index"]
            clusters.on_old("migration_proof", state="recorded", path=self._inventory, run_id=found.run_id, report=found.report)
            if self._index() <= found.index:
                break
        self._advance("stopping")
        record.write(self._old.paths.out_of_service, found.run_id)
        return {"stopping": self._old.wanted}

    def _index(self) -> int:
        return max(int(node["committed_index"] or 0) for node in self._clusters.nodes(self._old).values())

    def restore(self) -> PlanResult:
        """Convert the snapshot and restore it into the new cluster, once no old server responds."""
        found = self._record
        if found.stage not in ("stopping", "stopped"):
            return {}
        self._require_stopped(self._old, "Stop it, and run again")
        if found.stage == "stopping":
            last = max(int(self._old.hostvars[host]["_hf_stopped"]["last_index"]) for host in self._old.wanted)
            found.late_entries = max(0, last - found.index)
        with self._or_go_back():
            if self._converts and found.stage == "stopping":
                report = self._clusters.convert(self._snapshot, found.target, dest=self._converted, run_id=found.run_id)
                _refuse(conversion.refusal(report))
                found.report = _merged(found.report, report)
            self._advance("stopped")
            return self._send()
        return {}

    def _send(self) -> PlanResult:
        """Restore the snapshot. After an interruption, the new cluster may be sealed, with its own keys or with the old cluster's."""
        clusters, new = self._clusters, self._new
        if any(node["sealed"] for node in clusters.nodes(new).values()) and clusters.unseal(new, tolerate=True).get("failed"):
            clusters.unseal(new, shares_file=new.paths.keys.shares_file, shares_command=new.paths.keys.shares_command)
        self._wait_for_leader(new)
        plan = restore.restore(new, clusters.on_new, {})
        result = clusters.on_new(
            "raft_snapshot",
            tolerate=True,
            **{**token_of(new), **plan["restore_token"]},
            path=self._converted if self._converts else self._snapshot,
            state="restored",
            force=True,
            take_over=True,
            backup=False,
            shares_file=clusters.keys,
            seal_key_file=new.seal_key or None,
            wait_timeout=new.variables.number("holdfast_restore_timeout", 600),
        )
        restarting = new.wanted if result.get("needs_restart") else []
        if restarting:
            # A server seals itself when it has the restored data. Restarted earlier, it would still need its own keys.
            self._wait(new, "to receive the snapshot", lambda nodes: all(node["sealed"] for node in nodes))
        elif result.get("failed"):
            raise RaftError(result["msg"])
        self._advance("restored")
        return {"stopping": restarting, "starting": restarting}

    def unseal(self) -> PlanResult:
        """Unseal the new cluster with the old cluster's keys, and plan the replacement of its stored keys."""
        if self._record.stage in ("restored", "proven"):
            with self._or_go_back():
                self._open(self._new)
        return {**restore.restore(self._new, self._clusters.on_new, {}), "keys_due": True} if self._record.stage == "restored" else {}

    def prove(self) -> PlanResult:
        """Compare the new cluster with the inventory of the old one. If the run goes back, have the new cluster stopped."""
        found, said = self._record, []
        if found.stage == "restored":
            with self._or_go_back():
                self._clusters.on_copy("migration_target", remove=found.report.get("remove_after") or [])
                proof = self._clusters.on_copy(
                    "migration_proof", state="compared", path=self._inventory, run_id=found.run_id, report=found.report
                )
                said = describe_proof(proof)
                self._advance("proven")
        if found.stage != "returning":
            return {"said": said}
        record.write(self._new.paths.out_of_service, found.run_id)
        return {"stopping": self._new.wanted}

    def release(self) -> PlanResult:
        """Have the old cluster started if the run goes back, once no server with a copy of its data responds."""
        if self._record.stage not in record.GOING_BACK:
            return {}
        if self._record.stage == "returning":
            self._require_stopped(self._new, "Stop it, and run again")
        _remove(self._old.paths.out_of_service)
        return {"starting": self._old.wanted}

    def end(self) -> PlanResult:
        """Remove the canaries from the cluster that serves, and say what the operator must do next."""
        clusters, found, old, new = self._clusters, self._record, self._old, self._new
        if found.stage == "proven":
            clusters.on_copy("migration_canaries", state="absent", run_id=found.run_id)
            self._advance("done")
        elif found.stage in record.GOING_BACK:
            self._open(old)
            clusters.on_old("migration_canaries", state="absent", run_id=found.run_id)
            self._advance("returned" if found.stage == "returning" else "none")
        _remove(self._snapshot, self._converted, self._inventory)
        if found.stage == "done":
            return {"moved": new.wanted, "said": self._next_steps()}
        said = f"the cluster {old.name} is in service again, and {new.name} is still empty"
        if found.stage == "none":
            shutil.rmtree(self._directory)
        else:
            said = f"the cluster {old.name} is in service again, and {new.name} is stopped. Before another attempt, clean and build it"
        fault = f"The migration failed: {found.fault.rstrip('.') or 'an earlier run had begun to go back'}. So {said}"
        return {"said": [said]} if self._back else {"fault": fault}

    def _next_steps(self) -> list[str]:
        old, new = self._old, self._new
        sources = list(map(str, new.variables.value("ansible_inventory_sources") or ()))
        back = f"migrate -e holdfast_migrate_from={old.group} -e holdfast_confirm={old.name} -e holdfast_back=true"
        return [
            f"the cluster {new.name} has taken over, with the keys of {old.name}, which is stopped and disabled",
            *conversion.describe(self._record.report),
            f"note: Raft log entries after the snapshot, which did not move: {self._record.late_entries}. Servers write a few themselves",
            f"point the clients to {', '.join(new.api()['url'])}, with the CA {new.paths.certificates.trusted or 'of the system'}",
            f"to go back, without the writes since now: {command_line.command(back, new.variables.text('playbook_dir'), sources)}",
        ]

    @property
    def _converts(self) -> bool:
        return compatibility.needs_conversion(KINDS.get(self._record.source), KINDS.get(self._record.target))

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
            self._advance(record.BACK[self._record.stage])

    def _require_stopped(self, plan: Plan, advice: str) -> None:
        """Raise RaftError if any server of a cluster responds."""
        if running := [host for host, node in self._clusters.nodes(plan).items() if not node["silent"]]:
            raise RaftError(f"The cluster {plan.name} must be stopped now, and it responds on {', '.join(running)}. {advice}")

    def _open(self, plan: Plan) -> None:
        """Unseal a cluster with the old cluster's keys, and wait for its leader."""
        self._clusters.unseal(plan)
        self._wait_for_leader(plan)

    def _wait_for_leader(self, plan: Plan) -> None:
        self._wait(plan, "to elect a leader", lambda nodes: any(node["is_leader"] for node in nodes))

    def _wait(self, plan: Plan, what: str, reached: t.Callable[[t.Iterable[ModuleResult]], bool]) -> None:
        """Wait until the status of a cluster's servers satisfies `reached`, or raise RaftError."""
        deadline = time.monotonic() + plan.variables.number("holdfast_wait_timeout", 120)
        while not reached(self._clusters.nodes(plan).values()):
            if time.monotonic() > deadline:
                raise RaftError(f"timed out waiting for the servers of the cluster {plan.name} {what}; see their logs")
            time.sleep(POLL_INTERVAL_S)


def describe_proof(proof: ModuleResult) -> list[str]:
    """Return the lines that say what migration_proof has found equal, and what it has not compared."""
    equal, excused = (", ".join(f"{name}: {count}" for name, count in proof[key].items()) for key in ("counts", "not_compared"))
    mounts, fields = (", ".join(proof[key]) for key in ("settings_only", "fields_not_compared"))
    return [
        f"equal in both clusters ({equal})",
        *([f"not compared ({excused})"] if excused else []),
        *([f"not compared, so test them yourself: the contents of {mounts}"] if mounts else []),
        *([f"not compared, because only one product has these fields ({fields})"] if fields else []),
    ]


def _merged(checked: conversion.Report, converted: conversion.Report) -> conversion.Report:
    """Combine the reports of migration_check and of the converter. Lists are joined, and otherwise the converter's entries count."""
    both = [name for name, value in converted.items() if isinstance(value, list) and isinstance(checked.get(name), list)]
    joined = {name: [*converted[name], *(item for item in checked[name] if item not in converted[name])] for name in both}
    return {**checked, **converted, **joined}


def _refuse(fault: str) -> None:
    if fault:
        raise RaftError(fault)


def _remove(*paths: str) -> None:
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
