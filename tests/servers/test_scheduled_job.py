# SPDX-License-Identifier: GPL-3.0-or-later
"""The scheduled snapshot job with real servers, the real rclone and a real S3 server.

The scenario `backups` covers its timer.
"""

from __future__ import annotations

import hashlib
import os
import pathlib
import shlex
import shutil
import subprocess
import time
import typing as t

import pytest
from framework import s3_server
from framework.products import PRODUCTS
from framework.scheduled import ScheduledJob, needs_rclone
from framework.single_server import HOLDFAST, Api, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, ArchiveError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import choice, history
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import job as program
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot.target import Target
from ansible_collections.holdfast.raft.plugins.module_utils._http import host_client as api
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import snapshot_token
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot.history_record import update_record
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction
from tools import live_server
from tools.local_cluster import free_base

pytestmark = [pytest.mark.slow, needs_rclone]
# The product makes no difference.
any_product = pytest.mark.parametrize("server", [HOLDFAST], indirect=True, ids=["holdfast"])


@pytest.fixture(scope="module", params=PRODUCTS)
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[SingleServer]:
    with SingleServer(request.param, tmp_path_factory.mktemp("server")) as found:
        yield found


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[str]:
    if not (weed := live_server.seaweedfs()):
        pytest.skip("there is no micromamba or conda to install an S3 server")
    with s3_server.running(weed, tmp_path_factory.mktemp("s3"), free_base()) as found:
        yield found


@pytest.fixture
def store(tmp_path: pathlib.Path) -> pathlib.Path:
    (tmp_path / "store").mkdir()
    return tmp_path / "store"


@pytest.fixture
def job(server: SingleServer, tmp_path: pathlib.Path, store: pathlib.Path) -> ScheduledJob:
    found = ScheduledJob(server, tmp_path / "job", {"to": str(store), "keep": 1})
    server.request("DELETE", "holdfast/snapshot")
    return found


def contents(store: pathlib.Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in store.iterdir()}


def wrap_rclone(job: ScheduledJob, script: str) -> None:
    """Put a shell script in front of rclone. In it, `real` runs rclone, and `last` is the last argument."""
    wrapper = job.home / "bin" / "rclone"
    wrapper.parent.mkdir(exist_ok=True)
    wrapper.write_text(
        f'#!/bin/sh\nreal() {{ {shlex.quote(str(shutil.which("rclone")))} "$@"; }}\nfor last; do :; done\n{script}\n'
    )
    wrapper.chmod(0o755)
    job.path = f"{wrapper.parent}:{os.environ['PATH']}"


def test_one_snapshot_per_interval_and_only_our_own_are_deleted(job: ScheduledJob, store: pathlib.Path) -> None:
    identity, now = job.server.request("GET", "sys/seal-status").json()["cluster_id"], time.time()
    others = [
        SnapshotName.new("holdfast", "0" * 8, now - 9),
        SnapshotName.new("other", identity, now),
        SnapshotName.new("holdfast", identity, now + 9999),
    ]
    foreign = {name.file + ending: b"x" for name in others for ending in ("", ".sha256")}
    foreign |= {SnapshotName.new("holdfast", identity, now - 9999).file: b"saved by hand", "notes.txt": b"x"}
    for name, content in foreign.items():
        (store / name).write_bytes(content)

    assert "stored holdfast-" in job.run()
    first = job.record
    assert (first.every, first.begun, first.error) == (3600, first.stored, "")
    subprocess.run(["sha256sum", "--check", f"{first.file}.sha256"], cwd=store, check=True, capture_output=True)
    assert (
        f'_stored_timestamp_seconds{{cluster="holdfast"}} {first.stored}\n'
        in (job.home / "state" / "metrics.prom").read_text()
    )

    job.server.request("DELETE", "holdfast/snapshot")  # A restore brings back an older record.
    assert job.run() == ""
    assert job.record.file == first.file
    job.run(snapshot=True)
    assert set(contents(store)) == {*foreign, job.record.file, f"{job.record.file}.sha256"}
    assert job.record.file != first.file
    assert os.listdir(job.home / "state") == ["metrics.prom"]


def test_the_job_follows_the_history_that_the_controller_records(job: ScheduledJob, store: pathlib.Path) -> None:
    update = StepFunction(update_record)
    assert run_module(update, job.server.options(started=history.new_id(time.time()))) is None
    job.run()
    original = contents(store)
    started = history.new_id(time.time())
    options = job.server.options(started=started)
    assert run_module(update, options, check=True).lineage == started
    assert run_module(update, job.server.options()).lineage == ""
    assert [run_module(update, options).lineage for _run in range(2)] == [started, started]
    job.run()
    assert original.items() < contents(store).items()
    newest = choice.choose(contents(store), "holdfast", "latest", time.time())
    assert (newest.file, newest.history) == (job.record.file, started)


@any_product
@pytest.mark.parametrize(
    ("script", "message"),
    [
        ('real "$@"; [ "$1" = copyto ] && truncate -s 100 "$last"; true', "differs from what was uploaded"),
        ('[ "$1" = copyto ] && exit 0; real "$@" || true', "reading it returns nothing"),
        ('[ "$1" = copyto ] && { echo half > "$last"; echo no space left >&2; exit 1; }; real "$@"', "no space left"),
        (
            '[ "$1" = copyto ] && { echo half > "$last"; kill $PPID; exec sleep 60; }; real "$@"',
            "stopped before it had finished",
        ),
    ],
    ids=["cut", "lost", "full", "stopped"],
)
def test_a_failed_upload_deletes_nothing_and_is_repeated(
    job: ScheduledJob, store: pathlib.Path, script: str, message: str
) -> None:
    job.run()
    before, good = contents(store), job.record
    wrap_rclone(job, script)
    assert message in job.run(snapshot=True, fails=True)
    assert before.items() <= contents(store).items()
    assert (job.record.file, message in job.record.error) == (good.file, True)
    wrap_rclone(job, 'real "$@"')
    assert "stored" in job.run()
    assert set(contents(store)) == {job.record.file, f"{job.record.file}.sha256"}
    assert not job.record.error


# Runs the job, and stops it from the hook that Python calls after it has forked for rclone.
STOP_IN_A_HOOK = """
import os, runpy, signal, sys, time
os.register_at_fork(after_in_parent=lambda: (os.kill(os.getpid(), signal.SIGTERM), time.sleep(1)))
del sys.argv[0]
runpy.run_path(sys.argv[0], run_name="__main__")
"""


@any_product
def test_a_stop_is_not_lost_where_python_ignores_exceptions(job: ScheduledJob, store: pathlib.Path) -> None:
    wrap_rclone(job, 'sleep 1; real "$@"')
    *python, archive, home = job.command(snapshot=True)
    command = [*python, "-c", STOP_IN_A_HOOK, archive, home]
    done = subprocess.run(command, env={"PATH": job.path}, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (1, "the job was stopped before it had finished\n")
    assert contents(store) == {}


@pytest.mark.gate
@any_product
def test_a_snapshot_that_another_leader_stores_meanwhile_wins(job: ScheduledJob, store: pathlib.Path) -> None:
    other = SnapshotName.new(
        "holdfast", job.server.request("GET", "sys/seal-status").json()["cluster_id"], time.time()
    ).file
    wrap_rclone(job, f'[ "$1" = copyto ] && echo a | tee {store}/{other} >{store}/{other}.sha256; real "$@"')
    assert "another leader" in job.run()
    assert set(contents(store)) == {other, f"{other}.sha256"}


@any_product
def test_a_full_disk_is_reported_in_the_record(job: ScheduledJob) -> None:
    command = ["sh", "-c", 'ulimit -f 0; exec "$@"', "sh", *job.command()]
    done = subprocess.run(command, env={"PATH": job.path}, cwd=job.home, capture_output=True, text=True, check=False)
    assert "Traceback" not in done.stderr
    assert (done.returncode, "make room" in job.record.error) == (1, True)


@pytest.mark.gate
@any_product
def test_a_snapshot_is_stored_although_the_token_cannot_be_renewed(
    job: ScheduledJob, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A renewal is a write, which a cluster with full disks refuses."""
    real = api.Api.request

    def request(client: api.Api, method: str, path: str, body: api.Body | None = None) -> api.Body:
        if path == "auth/token/renew-self":
            raise ApiError("no space left on device", 500, path, [])
        return real(client, method, path, body)

    monkeypatch.setattr(api.Api, "request", request)
    monkeypatch.setattr(program, "RENEW_AFTER_SHARE", -1)
    job.command()
    assert "stored" in program.Job(program.Settings.read(job.home), job.token, None).run()


@pytest.mark.gate
@any_product
def test_a_time_from_a_wrong_clock_does_not_stay_in_the_metric(job: ScheduledJob) -> None:
    job.server.request(
        "PUT", "holdfast/snapshot", {"every": 3600, "stored": int(time.time()) + 86400}
    ).raise_for_status()
    wrap_rclone(job, "exit 1")
    job.run(fails=True)
    assert '_stored_timestamp_seconds{cluster="holdfast"} 0\n' in (job.home / "state" / "metrics.prom").read_text()


@pytest.mark.gate
@any_product
def test_a_name_from_a_clock_that_was_ahead_does_not_displace_the_last_snapshot(
    job: ScheduledJob, store: pathlib.Path
) -> None:
    job.run()
    last = SnapshotName.parse(job.record.file)
    for ending in ("", ".sha256"):
        (store / (SnapshotName(last.time + 200, last.cluster, last.cluster_id).file + ending)).write_text("older data")
    job.run()
    assert {last.file, f"{last.file}.sha256"} <= set(contents(store))


def test_the_token_may_do_nothing_else(job: ScheduledJob) -> None:
    client = Api(job.server.url, job.token)
    token = client.request("GET", "auth/token/lookup-self").json()["data"]
    assert (token["policies"], token["orphan"], token["period"]) == (["holdfast-snapshot"], True, 768 * 3600)
    for method, path in (
        ("GET", "sys/mounts"),
        ("PUT", "sys/storage/raft/snapshot"),
        ("PUT", "holdfast/x"),
        ("PUT", "cubbyhole/x"),
    ):
        assert client.request(method, path, {"a": "b"}).status_code == 403
    assert client.request("PUT", "auth/token/renew-self", {}).ok
    assert client.request("PUT", "auth/token/revoke-self", {}).ok
    assert "run the playbook holdfast.raft.snapshot_schedule" in job.run(fails=True)


@pytest.mark.gate
def test_another_mount_at_the_path_of_the_record_is_left_alone(server: SingleServer, tmp_path: pathlib.Path) -> None:
    server.request("DELETE", "sys/mounts/holdfast")
    server.request("POST", "sys/mounts/holdfast", {"type": "kv-v2"}).raise_for_status()
    with pytest.raises(ModuleFailed, match="Move the mount that is there"):
        ScheduledJob(server, tmp_path, {})
    server.request("DELETE", "sys/mounts/holdfast").raise_for_status()


@pytest.mark.gate
@any_product
def test_snapshots_reach_s3_and_a_wrong_key_is_reported(job: ScheduledJob, endpoint: str) -> None:
    job.schedule = {"to": f":s3:{s3_server.BUCKET}/job", "keep": 1, "environment": s3_server.credentials(endpoint)}
    target = Target(Schedule.parse(job.schedule))
    wrap_rclone(job, f'echo "$@" >> {job.home}/arguments; real "$@"')
    job.run()
    job.run(snapshot=True)
    stored, pieces = job.record.file, list[bytes]()
    assert set(target.files()) == {stored, f"{stored}.sha256"}
    assert target.download(stored, pieces.append) == hashlib.sha256(b"".join(pieces)).hexdigest()
    with pytest.raises(ArchiveError, match="is missing"):
        target.download("missing.snap", pieces.append)

    job.schedule["environment"] = s3_server.credentials(endpoint, "reader")
    output = job.run(snapshot=True, fails=True)
    assert "rclone cannot write to :s3:backups/job" in job.record.error
    job.schedule["environment"]["RCLONE_S3_SECRET_ACCESS_KEY"] = f"wrong-{s3_server.SECRET_KEY}"
    output += job.run(fails=True)
    assert "rclone cannot list" in job.record.error
    assert set(target.files()) == {stored, f"{stored}.sha256"}
    assert s3_server.SECRET_KEY not in output + job.record.error + (job.home / "arguments").read_text()


@pytest.mark.gate
@any_product
def test_a_users_own_secret_at_the_path_of_the_record_is_not_exposed(job: ScheduledJob) -> None:
    def is_users() -> bool:
        return snapshot_token.has_users_secret(
            Client(job.server.url, Settings(token=job.server.token, user_urls=(job.server.url,)))
        )

    job.run()
    assert not is_users()
    job.server.request("POST", "holdfast/snapshot", {"password": "own"}).raise_for_status()
    assert is_users()
    assert "holdfast/snapshot is a secret of your own" in job.server.play("policies", fails=True)
    job.server.request("DELETE", "sys/mounts/holdfast").raise_for_status()
    assert not is_users()
    job.server.request("POST", "sys/mounts/holdfast", {"type": "kv", "options": {"version": "2"}}).raise_for_status()
    assert not is_users()
    job.server.request("DELETE", "sys/mounts/holdfast").raise_for_status()
