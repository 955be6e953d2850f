# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of a migration.

Each acts only at certain stages of the record, so a repeated run continues an interrupted one.

Between two steps, the playbook stops the hosts in `stopping` and then starts those in `starting`.
"""

from __future__ import annotations

import contextlib
import os
import re
import secrets
import shutil
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._duration import unix_time
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST
from ansible_collections.holdfast.raft.plugins.module_utils._results import NodeStatus
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot import conversion
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration import record, rules
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration.clusters import Clusters, token_of
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration.trial import OpenCopy
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.modules import raft_info
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, Options, PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import restore
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps.migrate_check import Examination, converts, merged

SNAPSHOT_ATTEMPTS = 3
# Vault writes its own counters every few minutes, so a longer attempt seldom ends without a write.
LONGEST_REPEATED_S = 60
POLL_INTERVAL_S = 0.5


class Migration:
    """One run of the playbook migrate. Each public method is a step, and returns its entries for the plan."""

    def __init__(self, clusters: Clusters, earlier: PlanResult, open_copy: OpenCopy) -> None:
        self._clusters, self._old, self._new, self._earlier = clusters, clusters.old, clusters.new, earlier
        self._open_copy = open_copy
        self._directory = self._new.paths.migration
        self._record = record.Record.load(self._directory)
        self._back = self._new.variables.flag("holdfast_back")
        self._snapshot, self._converted, self._inventory = (
            f"{self._directory}/{name}" for name in ("old.snap", "new.snap", "inventory")
        )
        self.changed = False
        if self._first and self._record.stage != "done":
            clusters.fill_only(self._first)

    def plan(self) -> PlanResult:
        """Check the run, and prepare the servers for continuing an interrupted one."""
        stage, old, new, filled = self._record.stage, self._old, self._new, self._clusters.filled
        _refuse(
            rules.record_error(self._record, self._back, old, new)
            or rules.host_error(old)
            or rules.host_error(new, self._first)
        )
        if stage in ("none", "begun") and not self._back:
            return self._look()
        if stage in record.HAS_COPY and not self._back:
            self._require_stopped(old, "It may have newer data than the copy. Return to it with holdfast_back=true")
        if new.check_mode:
            self.changed = stage != ("returned" if self._back else "done")
            return {
                "summary": [
                    f"the migration is at the stage {stage}, and a run would {'go back' if self._back else 'continue'} "
                    "from there"
                ]
            }
        if self._back:
            self._advance(record.BACK.get(stage, stage))
            return {}
        if stage == "stopping":
            return {"starting": old.wanted}
        # OpenBao and Vault may need a restart before they accept the restored keys.
        down = (
            [host for host, node in self._clusters.nodes(filled).items() if node["sealed"]]
            if stage in record.HAS_COPY
            else []
        )
        return {"stopping": down, "starting": down} if stage != "done" else {}

    def _look(self) -> PlanResult:
        """Examine both clusters, and report what moves and what forbids the move."""
        self.changed = self._new.check_mode
        return Examination(self._clusters, self._open_copy).result()

    def save(self) -> PlanResult:
        """Create the canaries, save the snapshot and the inventory for the proof, and have the old cluster stopped."""
        clusters, found = self._clusters, self._record
        if found.stage not in ("none", "begun", "stopping"):
            return {}
        examined = self._earlier
        if found.stage == "stopping":
            _remove(self._old.paths.out_of_service)
            self._open(self._old)
            self._advance("begun")
            examined = Examination(clusters, self._open_copy).result()
        _refuse(examined.get("refusal", ""))
        found.run_id, found.old_home = found.run_id or secrets.token_hex(8), self._old.paths.home
        source, target = (next(iter(clusters.nodes(plan).values())) for plan in (self._old, self._new))
        found.source, found.target = source["product"], target["product"]
        found.report = clusters.check(found.target)
        _refuse(conversion.refusal(found.report))
        found.report.update(findings=examined.get("findings", []), empty_cluster_id=target["cluster_id"])
        self._advance("begun")
        clusters.on_old("migration_canaries", state="present", run_id=found.run_id)
        # The inventory comes second, so that the proof notices a write that the snapshot has missed.
        for _attempt in range(SNAPSHOT_ATTEMPTS):
            began = time.monotonic()
            found.index = clusters.on_old("raft_snapshot", path=self._snapshot, force=True, allow_ephemeral=True)[
                "index"
            ]
            clusters.on_old(
                "migration_proof", state="recorded", path=self._inventory, run_id=found.run_id, report=found.report
            )
            if self._index() <= found.index or time.monotonic() - began > LONGEST_REPEATED_S:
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
            last = max(int(self._old.registered(host).data_after_stop["last_index"]) for host in self._old.wanted)
            found.late_entries = max(0, last - found.index)
        with self._or_go_back():
            if self._converts and found.stage == "stopping":
                report = self._clusters.convert(self._snapshot, found.target, dest=self._converted, run_id=found.run_id)
                _refuse(conversion.refusal(report))
                found.report = merged(found.report, report)
            self._advance("stopped")
            return self._send()
        return {}

    def _send(self) -> PlanResult:
        """Restore the snapshot.

        After an interruption, the new cluster may be sealed, with its own keys or with the old cluster's.
        """
        clusters, new = self._clusters, self._clusters.filled
        if any(node["sealed"] for node in clusters.nodes(new).values()) and clusters.unseal(new, tolerate=True).get(
            "failed"
        ):
            clusters.unseal(new, shares_file=new.paths.keys.shares_file, shares_command=new.paths.keys.shares_command)
        self._wait_for_leader(new)
        token = {**token_of(new), **restore.restore(new, clusters.on_new, {})["restore_token"]}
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

    def _remove_followers(self, token: Options) -> None:
        """Leave the leader as the only member.

        OpenBao and Vault do not wait for a slow follower during a restore, and then reject it.
        """
        clusters, ids = self._clusters, restore.node_ids(self._new, lambda registered: registered.data)
        if not self._first:
            nodes = clusters.nodes(self._new)
            self._record.report["first"] = max(
                nodes, key=lambda host: (nodes[host]["is_leader"], not self._new.members[host].non_voter)
            )
            self._record.store(self._directory)
            clusters.fill_only(self._first)
        clusters.on_new(
            "raft_peer", node_ids=[ids[host] for host in ids if host != self._first], state="absent", **token
        )

    def unseal(self) -> PlanResult:
        """Unseal the new cluster with the old cluster's keys, and plan the replacement of its stored keys."""
        if self._record.stage in ("restored", "proven"):
            with self._or_go_back():
                self._open(self._clusters.filled)
        return (
            {**restore.restore(self._new, self._clusters.on_new, {}), "keys_due": True}
            if self._record.stage == "restored"
            else {}
        )

    def prove(self) -> PlanResult:
        """Compare the new cluster with the inventory of the old one."""
        found, said = self._record, []
        if found.stage == "restored":
            with self._or_go_back():
                self._clusters.on_copy("migration_target", remove=found.report.get("remove_after") or [])
                proof = self._clusters.on_copy(
                    "migration_proof", state="compared", path=self._inventory, run_id=found.run_id, report=found.report
                )
                said = describe_proof(proof)
                self._advance("proven")
        return {"summary": said}

    def settle(self) -> PlanResult:
        """Have the new cluster completed if the move is proven, or stopped if the run goes back."""
        found = self._record
        if found.stage != "returning":
            return self._join() if found.stage == "proven" and self._first else {}
        if found.report.get("rotations") is None:
            found.report["rotations"] = self._clusters.on_copy("migration_target", True, timeout=5).get("rotations")
            found.store(self._directory)
        record.write(self._new.paths.out_of_service, found.run_id)
        return {"stopping": self._new.wanted}

    def _join(self) -> PlanResult:
        """Have the servers that lack the snapshot emptied and joined."""
        clusters, new, ids = self._clusters, self._new, restore.node_ids(self._new, lambda registered: registered.data)
        members = [member["node_id"] for member in raft_info(clusters.on_copy, probe=False)["members"]]
        if ids[self._first] not in members:
            raise RaftError(
                f"The data has moved, but the membership of {new.name} cannot be read on {self._first}. Run this again"
            )
        others, api = (
            [host for host in new.wanted if host != self._first],
            restore.restore(new, clusters.on_new, {})["api"],
        )
        found = restore.rejoin(new, ids, others, new.members[self._first].url, api)
        # An interrupted run has joined the rest.
        return {**found, "emptied": [host for host in others if ids[host] not in members]}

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
        warnings: list[str] = []
        if found.stage == "proven":
            clusters.on_copy("migration_canaries", state="absent", run_id=found.run_id)
            clusters.on_copy("migration_target", revoke_jobs_of=old.wanted)
            self._advance("done")
        elif found.stage in record.GOING_BACK:
            self._open(old)
            clusters.on_old("migration_canaries", state="absent", run_id=found.run_id)
            warnings = self._rotated_passwords() if found.stage == "returning" else []
            self._advance("returned" if found.stage == "returning" else "none")
        _remove(self._snapshot, self._converted, self._inventory)
        if found.stage == "done":
            return {
                "moved": new.wanted,
                "summary": self._next_steps(),
                "empty_cluster_id": found.report.get("empty_cluster_id", ""),
            }
        said = f"the cluster {old.name} is in service again, and {new.name} is still empty"
        if found.stage == "none":
            shutil.rmtree(self._directory)
        else:
            said = (
                f"the cluster {old.name} is in service again, and {new.name} is stopped. Before another attempt, clean "
                "and build it"
            )
        lines = [said, *warnings]
        fault = (
            f"The migration failed: {found.fault.rstrip('.') or 'an earlier run had begun to go back'}. So "
            f"{'. '.join(lines)}"
        )
        return {"summary": lines} if self._back else {"fault": fault}

    def _rotated_passwords(self) -> list[str]:
        """Return a warning about the static roles whose password the old cluster no longer knows, or nothing."""
        ours, theirs = self._clusters.on_old("migration_target")["rotations"], self._record.report.get("rotations")
        paths = [
            path
            for path in sorted(ours)
            if theirs is None or unix_time(ours[path]) != unix_time(theirs.get(path, ours[path]))
        ]
        commands = ", ".join(re.sub(r"/static-roles?/", "/rotate-role/", path, count=1) for path in paths)
        return [
            f"WARNING: {self._new.name} {'may have' if theirs is None else 'has'} changed the passwords of "
            f"{', '.join(paths)}, so those that {self._old.name} returns no longer work. To replace them, write to "
            f"{commands}"
        ] * bool(paths)

    def _next_steps(self) -> list[str]:
        old, new = self._old, self._new
        sources = list(map(str, new.variables.value("ansible_inventory_sources") or ()))
        back = f"migrate -e holdfast_migrate_from={old.group} -e holdfast_confirm={old.name} -e holdfast_back=true"
        return [
            f"the cluster {new.name} has taken over, with the keys of {old.name}, which is stopped and disabled",
            *conversion.describe(self._record.report),
            f"note: Raft log entries after the snapshot, which did not move: {self._record.late_entries}. Servers "
            "write a few themselves",
            f"point the clients to {', '.join(new.api()['url'])}, with the CA "
            f"{new.paths.certificates.trusted or 'of the system'}",
            "to go back, without the writes since now: "
            f"{command_line.command(back, new.variables.text('playbook_dir'), sources)}",
        ]

    def plays(self) -> PlanResult:
        """Return the hosts of the plays that have work at this stage, so that no other play is announced."""
        stage, hosts = self._record.stage, [] if self._new.check_mode else self._new.wanted
        return {
            "moving": hosts if stage in record.MOVING else [],
            "returning": hosts if stage in record.GOING_BACK else [],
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
            self._advance(record.BACK[self._record.stage])

    def _require_stopped(self, plan: Plan, advice: str) -> None:
        """Raise RaftError if any server of a cluster responds."""
        if running := [host for host, node in self._clusters.nodes(plan).items() if not node["silent"]]:
            raise RaftError(
                f"The cluster {plan.name} must be stopped now, and it responds on {', '.join(running)}. {advice}"
            )

    def _open(self, plan: Plan) -> None:
        """Unseal a cluster with the old cluster's keys, and wait for its leader."""
        self._clusters.unseal(plan)
        self._wait_for_leader(plan)

    def _wait_for_leader(self, plan: Plan) -> None:
        self._wait(plan, "to elect a leader", lambda nodes: any(node["is_leader"] for node in nodes))

    def _wait(self, plan: Plan, what: str, reached: t.Callable[[t.Iterable[NodeStatus]], bool]) -> None:
        """Wait until the status of a cluster's servers satisfies `reached`, or raise RaftError."""
        deadline = time.monotonic() + plan.variables.number("holdfast_wait_timeout", 120)
        while not reached(self._clusters.nodes(plan).values()):
            if time.monotonic() > deadline:
                raise RaftError(f"timed out waiting for the servers of the cluster {plan.name} {what}; see their logs")
            time.sleep(POLL_INTERVAL_S)


def describe_proof(proof: ModuleResult) -> list[str]:
    """Return the lines that say what migration_proof has found equal, and what it has not compared."""
    equal, excused = (
        ", ".join(f"{name}: {count}" for name, count in proof[key].items()) for key in ("counts", "not_compared")
    )
    mounts = ", ".join(proof["settings_only"])
    return [
        f"equal in both clusters ({equal})",
        *([f"not compared ({excused})"] if excused else []),
        *([f"not compared, so test them yourself: the contents of {mounts}"] if mounts else []),
    ]


def _refuse(fault: str) -> None:
    if fault:
        raise RaftError(fault)


def _remove(*paths: str) -> None:
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
