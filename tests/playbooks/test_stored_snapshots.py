# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbooks status and restore with snapshots that the real job has stored."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import time
import typing as t

import pytest
from framework import ROOT, quorum_loss, s3_server
from framework.processes import FAST
from framework.products import LIVE, PRODUCTS
from framework.scheduled import ScheduledJob, needs_rclone
from framework.single_server import HOLDFAST, Api, SingleServer
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import record
from tools import live_server
from tools.local_cluster import LocalCluster, free_base

pytestmark = [needs_rclone]


def play(stored: ScheduledJob, playbook: str, *arguments: str, fails: bool = False, **variables: t.Any) -> str:
    """Run a playbook for the job's server, without systemd or root."""
    given = {
        "holdfast_snapshot_schedule": stored.schedule,
        "holdfast_node_service_manager": "process",
        "holdfast_node_become": False,
        "holdfast_status_hosts": False,
        "ansible_python_interpreter": sys.executable,
        "ansible_remote_tmp": stored.home / "remote",
    }
    return stored.server.play(playbook, *arguments, fails=fails, **{**given, **variables})


def write(server: Api, value: str) -> None:
    server.request("POST", "sys/mounts/kv", {"type": "kv"})
    server.request("POST", "kv/a", {"v": value}).raise_for_status()


def read(server: Api) -> str:
    return str(server.request("GET", "kv/a").json()["data"]["v"])


@pytest.fixture(params=PRODUCTS)
def stored(request: pytest.FixtureRequest, tmp_path: pathlib.Path) -> t.Iterator[ScheduledJob]:
    """Provide the job of a server that has stored one snapshot, in which `kv/a` is "kept"."""
    with SingleServer(request.param, tmp_path / "server") as server:
        found = ScheduledJob(server, tmp_path / "job", {"to": str(tmp_path / "store")})
        write(server, "kept")
        found.run()
        yield found


@pytest.mark.gate
def test_status_fails_for_an_overdue_snapshot_until_one_is_restored(
    stored: ScheduledJob, tmp_path: pathlib.Path
) -> None:
    server, known = stored.server, stored.record
    write(server, "later")
    server.request(
        "PUT",
        record.PATH,
        dataclasses.asdict(dataclasses.replace(known, stored=known.stored - 9000, error="no bucket")),
    )
    said = play(stored, "status", fails=True)
    assert "The job's error: no bucket" in said
    assert "holdfast.raft.snapshot_schedule" in said

    said = play(stored, "restore", holdfast_restore_from="latest")
    assert f"the snapshot to restore is {known.file}" in said
    assert "problem:" not in said  # The restored record knows of no stored snapshot.
    assert read(server) == "kept"
    assert {path.parent.name for path in tmp_path.rglob("*") if path.suffix in (".snap", ".fetched")} == {
        "store",
        "snapshots",
    }


@pytest.mark.gate
def test_status_with_an_older_policy_or_without_a_record(stored: ScheduledJob) -> None:
    server, policy = stored.server, (ROOT / "playbooks" / "files" / "policies" / "status.hcl").read_text()
    server.request(
        "PUT", "sys/policies/acl/status", {"policy": policy.replace(record.PATH, "other")}
    ).raise_for_status()
    token = server.request("POST", "auth/token/create", {"policies": ["status"]}).json()["auth"]["client_token"]
    assert "not checked: the scheduled snapshots: the token may not read" in play(
        stored, "status", holdfast_token=token
    )
    assert "scheduled snapshots" not in play(stored, "status", holdfast_token=token, holdfast_snapshot_schedule=None)
    server.request("PUT", "sys/policies/acl/status", {"policy": policy}).raise_for_status()
    assert "scheduled snapshots" not in play(stored, "status", holdfast_token=token)
    server.request("DELETE", "sys/mounts/holdfast").raise_for_status()
    assert "no snapshot job has reported" in play(stored, "status", holdfast_token=token, fails=True)
    assert "is healthy" in play(stored, "status", holdfast_token=token, holdfast_snapshot_schedule=None)


@pytest.mark.gate
def test_the_command_of_a_dry_run_restores_its_snapshot_although_a_newer_one_arrives(stored: ScheduledJob) -> None:
    chosen = stored.record.file
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    output = play(stored, "restore", "--check", holdfast_restore_from="latest")
    (name,) = re.findall(r"holdfast\.raft\.restore -e holdfast_restore_from=([\w.-]+)", output)
    assert name == chosen

    time.sleep(1)  # Names have a resolution of one second.
    token = stored.server.request("POST", "auth/token/create", {}).json()["auth"]["client_token"]
    write(stored.server, "damaged")
    stored.run(snapshot=True)
    refusal = play(stored, "restore", holdfast_restore_from=now, holdfast_token=token, fails=True)
    assert f"holdfast_restore_from={chosen}" in refusal
    play(stored, "restore", holdfast_restore_from=name)
    assert read(stored.server) == "kept"


@pytest.mark.gate
def test_check_mode_and_a_damaged_snapshot_change_nothing(stored: ScheduledJob, tmp_path: pathlib.Path) -> None:
    write(stored.server, "later")
    file, left = stored.record.file, stored.home / "remote" / "ansible-tmp-killed" / "holdfast-holdfast.fetched"
    left.parent.mkdir(parents=True)
    left.touch()
    assert f"the snapshot to restore is {file}" in play(stored, "restore", "--check", holdfast_restore_from="latest")
    (tmp_path / "store" / file).write_bytes(b"damaged")
    assert "does not match its checksum" in play(stored, "restore", holdfast_restore_from=file, fails=True)
    assert read(stored.server) == "later"
    assert not list(tmp_path.rglob("*.fetched"))


class Leader(Api):
    """The leader of a local cluster, with the token in `keys`, as the server of a ScheduledJob."""

    def __init__(self, cluster: LocalCluster, keys: pathlib.Path, asked: str = "n1") -> None:
        super().__init__(cluster.url(asked), json.loads(keys.read_text())["root_token"], cluster.ca_cert)
        self.url = self.request("GET", "sys/leader").json()["leader_address"]

    def options(self, **more: object) -> dict[str, t.Any]:
        return {"url": [self.url], "token": self.token, "ca_cert": str(self.ca_cert), **more}

    def store(self, home: pathlib.Path, schedule: dict[str, t.Any]) -> str:
        """Run the snapshot job once, and return the name of the stored file."""
        found = ScheduledJob(t.cast(SingleServer, self), home, schedule, "local")
        found.run(snapshot=True)
        return found.record.file


REBUILDS = [
    pytest.param(
        HOLDFAST, None, id="holdfast-shamir", marks=pytest.mark.promise("a lost cluster is rebuilt from its target")
    ),
    pytest.param(HOLDFAST, {"static": {}}, id="holdfast-static", marks=pytest.mark.gate),
]
if LIVE:
    REBUILDS.append(pytest.param(LIVE, None, id="live-shamir", marks=[pytest.mark.live, pytest.mark.gate]))
if LIVE and not LIVE.endswith("vault"):  # Vault has no static seal.
    REBUILDS.append(pytest.param(LIVE, {"static": {}}, id="live-static", marks=[pytest.mark.live, pytest.mark.gate]))


@pytest.mark.parametrize(("program", "seal"), REBUILDS)
def test_a_lost_cluster_is_rebuilt_from_s3(program: str, seal: object, archive: str, tmp_path: pathlib.Path) -> None:
    """Follow the steps that the manual of 0.4.0 gave for a rebuild."""
    if not (weed := live_server.seaweedfs()):
        pytest.skip("there is no micromamba or conda to install an S3 server")
    release = archive if program == HOLDFAST else str(live_server.release(program, tmp_path))
    lost, new = (LocalCluster(tmp_path / name, release) for name in ("lost", "new"))
    (tmp_path / "s3").mkdir()
    with s3_server.running(weed, tmp_path / "s3", free_base()) as endpoint:
        schedule = {"to": f":s3:{s3_server.BUCKET}/lost", "environment": s3_server.credentials(endpoint)}
        for cluster in (lost, new):
            cluster.variables = {"holdfast_seal": seal, "holdfast_node_storage_settings": FAST}
        try:
            lost.play("build")
            write(Leader(lost, lost.shares_file), "kept")
            file = Leader(lost, lost.shares_file).store(tmp_path / "job1", schedule)
            shutil.copytree(lost.shares_file.parent, new.shares_file.parent)
        finally:
            lost.archive = ""
            lost.clean()
        keys, temporary = new.shares_file.read_bytes(), new.shares_file.with_name("rebuild.json")
        rebuilding = ("-e", f"holdfast_shares_file={temporary}")
        restoring = (
            *rebuilding,
            "-e",
            f"holdfast_restore_shares_file={new.shares_file}",
            "-e",
            "holdfast_take_over=true",
        )
        restoring += ("-e", json.dumps({"holdfast_snapshot_schedule": schedule, "holdfast_restore_from": "latest"}))
        try:
            assert "Rebuild a lost cluster" in " ".join(new.play("build", fails=True).output.split())
            new.play("build", *rebuilding)
            empty = Leader(new, temporary).store(tmp_path / "job2", schedule)
            keys_of_empty = temporary.read_bytes()
            said = new.play("restore", *restoring, "-vvv").output
            assert f"the snapshot to restore is {file}" in said
            assert s3_server.SECRET_KEY not in said.replace(restoring[-1], "")
            assert (read(Leader(new, new.shares_file)), new.shares_file.read_bytes()) == ("kept", keys)

            said = " ".join(new.play("restore", *restoring, fails=True).output.split())
            assert f"(the running cluster) has {file}" in said
            assert empty in said
            temporary.write_bytes(keys_of_empty)  # as after an interruption right after the upload
            assert file in new.play("restore", *restoring, "-e", f"holdfast_restore_from={file.split('-')[1]}").output
            temporary.unlink()
            assert "keys: proven" in new.play("build").output
        finally:
            new.archive = ""
            new.play("clean", *(rebuilding if temporary.exists() else ()), nodes=5)


@pytest.mark.gate
def test_a_rebuild_lists_both_sides_and_takes_the_named_one(
    built_cluster: LocalCluster, tmp_path: pathlib.Path
) -> None:
    """The host scenario `quorum` does this with the timers."""
    cluster = built_cluster
    cluster.use_hosts("n1", "n2", "n3")
    keys = cluster.shares_file
    target = tmp_path / "target"
    schedule = {"to": str(target), "keep": 1}
    write(Leader(cluster, keys), "old")
    Leader(cluster, keys).store(tmp_path / "before", schedule)
    until(lambda: cluster.get("holdfast/snapshot", "n3")["data"]["stored"])
    old_side = [cluster.pid(name) for name in ("n1", "n2")]
    try:
        for pid in old_side:
            os.kill(pid, signal.SIGSTOP)
        quorum_loss.disconnect(cluster, "n1", "n2")
        quorum_loss.wait_for_no_leader(cluster, "n3")
        variables = "holdfast_confirm=local holdfast_remove=n1,n2 holdfast_recover_despite_quorum=true"
        cluster.play("recover_quorum", "-e", variables)
        write(Leader(cluster, keys, "n3"), "recovered")
        recovered = Leader(cluster, keys, "n3").store(tmp_path / "recovered", schedule)
        quorum_loss.destroy(cluster, "n3")
    finally:
        for pid in old_side:
            os.kill(pid, signal.SIGCONT)
    quorum_loss.write(cluster, "n1", "kv/a", {"v": "old side"})
    of_old_side = Leader(cluster, keys).store(tmp_path / "old", schedule)
    assert {path.name for path in target.glob("*.snap")} == {recovered, of_old_side}

    for name in ("n1", "n2"):
        cluster.stop(name)
    cluster.use_hosts("n3")
    rebuild = ("rebuild", "-e", f"holdfast_confirm=local holdfast_snapshot_dir={target}")
    refusal = " ".join(cluster.play(*rebuild, fails=True).output.split())
    assert re.search(rf"{re.escape(recovered)} of .* and {re.escape(of_old_side)} of [-: \d]+ UTC is newer", refusal)
    said = " ".join(cluster.play(*rebuild, "-e", f"holdfast_restore_from={recovered}").output.split())
    rebuilt = Leader(cluster, keys, "n3")
    assert read(rebuilt) == "recovered"
    assert "does not know the token" not in said
    assert "the valid ones from now on" not in said
    assert said.count("is healthy") == 1
    newest = rebuilt.store(tmp_path / "rebuilt", schedule)
    assert {path.name for path in target.glob("*.snap")} == {recovered, of_old_side, newest}
