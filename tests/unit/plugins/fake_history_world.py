# SPDX-License-Identifier: GPL-3.0-or-later
"""One cluster ID with its sides, controllers and stored snapshots. Naming, `keep` and the choice are the real code."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import shutil
import time
import types

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import history, record
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import job, job_state
from ansible_collections.holdfast.raft.plugins.modules import snapshot_fetch
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill import inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.rebuild import steps as rebuild_steps
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.restore.snapshot_fetch import with_commands
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import show
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_snapshot_site import HOUR, ID, NOW, Site
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs, run_step, step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import as_returned, named

SCHEDULE = {"to": ":s3:backups"}
SNAPSHOT_FACTS = {"product": "holdfast", "seal_type": "shamir", "secret_shares": 1, "secret_threshold": 1}


@dataclasses.dataclass
class Side:
    """A running copy of the cluster with one job, and the directories of its controller."""

    host: str
    site: Site
    home: pathlib.Path
    snapshots: pathlib.Path
    newest: str = ""
    may_read_record: bool = True
    standbys: tuple[str, ...] = ()

    def module(self, target, tolerate=False, **options):
        name, _options = named(target, options)
        if name == "raft_snapshot":
            return SNAPSHOT_FACTS
        if name in ("raft_info", "statuses"):
            node = {"url": f"https://{self.host}:8200", "cluster_id": ID, "reachable": True, "is_leader": True}
            node["leader_address"] = node["url"]
            standbys = [{**node, "url": f"https://{host}:8200", "is_leader": False} for host in self.standbys]
            return as_returned(name, {"nodes": [node, *standbys]})
        if name == "read_kind_obstacle":  # The runs have a service token.
            return ""
        if not self.may_read_record:
            raise RaftError("permission denied")
        return target(types.SimpleNamespace(check_mode=False, leader=lambda: self))

    def get(self, path):
        return types.SimpleNamespace(data=self.site.request("GET", path)["data"])

    def put(self, path, body):
        self.site.request("PUT", path, body)


class World:
    """The side that clients use is `live`. With a schedule, the jobs share a target. Without, the controllers save."""

    def __init__(self, directory, monkeypatch, is_scheduled, keep=0):
        self.directory = directory
        self.monkeypatch = monkeypatch
        self.is_scheduled = is_scheduled
        self.keep = keep
        self.now = NOW
        self.target = set()
        self.written_at = {}
        self.record_in = {}  # the cluster's record inside each snapshot
        self.warnings = []  # of the last run of the playbook snapshot
        monkeypatch.setattr(time, "time", lambda: self.now)
        monkeypatch.setattr(os, "fsync", lambda _descriptor: None)
        monkeypatch.setattr(job.shutil, "disk_usage", lambda _path: types.SimpleNamespace(free=10**12, total=10**12))
        monkeypatch.setattr(module_base, "cluster_of", lambda module: module)
        monkeypatch.setattr(show, "show", lambda *_arguments: ({"key_fault": ""}, types.SimpleNamespace(nodes=[])))
        self.live = self.new_side(self.new_directory(), self.new_directory())
        self.build(self.live, initialized=False)
        self.other_home = shutil.copytree(self.live.home, self.directory / "other-home")
        self.snapshot()

    def new_directory(self):
        self.now += 1
        path = self.directory / str(self.now)
        path.mkdir()
        return path

    def new_side(self, home, snapshots):
        site = Site(self.new_directory() / "prod")
        site.state.mkdir()
        site.stored = self.target
        return Side(f"n{self.now}", site, home, snapshots)

    def plan(self, side, playbook, **variables):
        return run_inputs(
            playbook,
            hosts={host: {"_hf_data": {"members": [], "damage": ""}} for host in (side.host, *side.standbys)},
            holdfast_cluster_name="prod",
            holdfast_home=str(side.home),
            holdfast_snapshot_dir=str(side.snapshots),
            holdfast_snapshot_schedule=SCHEDULE if self.is_scheduled else None,
            **variables,
        )

    def run(self, side, playbook, name, earlier=None, **variables):
        return step(playbook, name)(self.plan(side, playbook, **variables), side.module, earlier or {})

    def build(self, side, initialized=True):
        """Run the playbook build. It joins the standbys."""
        planned = {"initialized": initialized, "new_members": list(side.standbys)}
        run_step(self.plan(side, "build"), "show", planned, side.module)

    def files(self):
        return set(self.target if self.is_scheduled else os.listdir(self.live.snapshots))

    def delete(self, file):
        self.target.discard(file)
        (self.live.snapshots / file).unlink(missing_ok=True)
        self.written_at.pop(file, None)

    # Events

    def snapshot(self, side=None):
        side = side or self.live
        self._note_times()
        self.now += HOUR
        if self.is_scheduled:
            self.monkeypatch.setattr(job, "Api", lambda *_settings: side.site)
            self.monkeypatch.setattr(job, "Target", lambda _schedule: side.site)
            side.site.run(self.keep)
            side.newest = side.site.record.file
            self.record_in[side.newest] = side.site.record_in_snapshot
        else:
            planned = self.run(side, "snapshot", "plan", holdfast_snapshot_keep=self.keep)
            pathlib.Path(planned["snapshot_file"]).touch()
            for path in self.run(side, "snapshot", "report_snapshot", planned)["surplus"]:
                os.unlink(path)
            side.newest = os.path.basename(planned["snapshot_file"])
            self.warnings = planned.get("warnings")
        self._note_times()

    def _note_times(self):
        for file in self.files():
            self.written_at.setdefault(file, self.now)

    def recover(self):
        """Recover the quorum. The job of the old side stores one more snapshot."""
        old_side = self.new_side(self.live.home, self.live.snapshots)
        old_side.site.answers = dict(self.live.site.answers)
        history_id = history.new_id(self.now)
        (self.live.site.state / job.STARTED_HISTORY).write_text(history_id)
        self.run(self.live, "recover_quorum", "start_history", {"history": history_id})
        self.snapshot()
        if self.is_scheduled:
            self.snapshot(old_side)

    def discard_failover(self, joins_by_hand=False, keeps_host=True):
        """Recover another site as a test, and empty it. The old side goes on, and takes the host if `keeps_host`."""
        test = self.new_side(self.live.home, self.live.snapshots)
        test.host = f"standby-of-{self.live.host}"
        self.live.standbys = (test.host,)
        self.build(self.live)
        test.site.answers = dict(self.live.site.answers)
        shutil.copytree(self.live.site.state, test.site.state, dirs_exist_ok=True)
        history_id = history.new_id(self.now)
        (test.site.state / job.STARTED_HISTORY).write_text(history_id)
        self.run(test, "recover_quorum", "start_history", {"history": history_id})
        self.snapshot(test)
        self.live.standbys = (test.host,) if keeps_host else ()
        if not joins_by_hand:
            self.build(self.live)
        return test

    def try_failover(self):
        self.discard_failover()
        self.snapshot()

    def interrupt_restore(self):
        """Begin a restore of the first snapshot, and end the run once the cluster has its data."""
        source = {"holdfast_snapshot_file": "first.snap"}
        self.run(self.live, "restore", "begin_restore", self.run(self.live, "restore", "plan", **source), **source)
        self.restore_first_snapshot()

    def lose_job(self):
        self.live.site.state = self.new_directory() / "prod"
        self.live.site.state.mkdir()

    def rebuild(self):
        self.live = self._rebuilt(self.live.home, self.live.snapshots)

    def rebuild_in_place(self):
        self.live = self._rebuilt(self.live.home, self.live.snapshots, self.live.host)

    def rehearse(self):
        """Rebuild a copy from another controller, and abandon it. Its files end up beside those of the live side."""
        copy = self._rebuilt(self.new_directory(), self.new_directory())
        for path in copy.snapshots.iterdir():
            if not (self.live.snapshots / path.name).exists():
                shutil.copy(path, self.live.snapshots)
        self.snapshot()
        return copy

    def _rebuilt(self, home, snapshots, host=""):
        side = self.new_side(home, snapshots)
        side.host = host or side.host
        path = str(self.live.snapshots / self.live.newest)
        history_id = self._plan_rebuild(side, holdfast_snapshot_file=path)["rebuild"]["history"]
        self._load(side, self.live.newest)
        (side.site.state / job.STARTED_HISTORY).write_text(history_id)
        self.run(side, "rebuild", "start_history", result={"history": history_id})
        self.build(side)
        self.snapshot(side)
        return side

    def _load(self, side, file):
        if self.is_scheduled:
            side.site.answers[record.PATH] = self.record_in[file]

    def restore_first_snapshot(self):
        """Restore with a token that cannot put the cluster's record right afterwards."""
        self._load(self.live, next(iter(self.record_in), ""))

    def lose_controller(self):
        self.live.home = self.new_directory()
        self.build(self.live)

    def switch_controller(self):
        """Go on from the other of two controllers, which share only the snapshots' directory."""
        self.live.home, self.other_home = self.other_home, self.live.home

    def copy_snapshots(self):
        """Move to a place that gets only the snapshots."""
        for file in self.files():
            if ".from-" in file:
                self.delete(file)

    def prune(self, age):
        """Delete the files that were written `age` seconds or more before the newest snapshot."""
        limit = self.written_at[self.live.newest] - age
        for file in self.files():
            if self.written_at.get(file, self.now) <= limit:
                self.delete(file)

    # Each choice returns the file, or "" after a refusal, and the text of the warnings or the refusal.

    def latest_for_running_cluster(self, wanted="latest"):
        try:
            if self.is_scheduled:
                source = self.run(self.live, "restore", "plan", holdfast_restore_from=wanted)["source"]
                result = self._fetch(source)
                return result["file"], " ".join(result.get("passed_over", ()))
            options = self.run(
                self.live, "drill", "plan", {"inspecting": [self.live.host]}, holdfast_drill_from=wanted
            )["drill"]
            _path, selection = inputs.local_snapshot({**options, "cluster_name": "prod"})
            return selection.name.file, " ".join(selection.warnings)
        except RaftError as exc:
            return "", with_commands({"msg": str(exc), **exc.details}, RunVariables({}))["msg"]

    def dry_run_of_rebuild(self, **variables):
        return self._plan_rebuild(self.live, check_mode=True, **variables)

    def latest_for_rebuild(self, **variables):
        try:
            planned = self.dry_run_of_rebuild(**variables)
        except RaftError as exc:
            return "", str(exc)
        return os.path.basename(planned["summary"][-1].rpartition("=")[2]), " ".join(planned["warnings"])

    def _plan_rebuild(self, side, **variables):
        def without_servers(name, **options):
            if named(name, options)[0] == "statuses":
                return []
            return SNAPSHOT_FACTS if name == "raft_snapshot" else as_returned("raft_info", {})

        self.monkeypatch.setattr(rebuild_steps, "as_message", list)  # It reads a setting of Ansible's callback.
        run = self.plan(side, "rebuild", **variables)
        planned = step("rebuild", "plan")(run, without_servers, {})
        if planned["source"]["snapshot"]:
            fetched = self._fetch(planned["source"])
            run = dataclasses.replace(run, result={**fetched, "path": fetched["file"]})
        return step("rebuild", "plan_phases")(run, without_servers, planned)

    def _fetch(self, source):
        target = types.SimpleNamespace(place="there", files=self.live.site.files, download=lambda *_arguments: "")
        self.monkeypatch.setattr(snapshot_fetch, "Target", lambda _schedule: target)
        self.monkeypatch.setattr(job_state, "STATE_ROOT", str(self.live.site.state.parent))
        action_data = {"environment": {}, "now": self.now, "directory": str(self.new_directory())}
        return snapshot_fetch.download({**source, "cluster_name": "prod", "schedule": SCHEDULE}, action_data)
