# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the snapshot job's contact with its host: rclone, the server's API, and systemd."""

from __future__ import annotations

import hashlib
import json
import os
import sys
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    ApiError,
    ArchiveError,
    RaftError,
    Unreachable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import job, target, timer
from ansible_collections.holdfast.raft.plugins.module_utils._host.changes import Changes
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import text_of
from ansible_collections.holdfast.raft.plugins.module_utils._http.host_client import Api
from ansible_collections.holdfast.raft.plugins.modules import snapshot_job
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub, server_context

CONTENT = b"a snapshot"
DIGEST = hashlib.sha256(CONTENT).hexdigest()
# As with S3, reading a missing file succeeds and gives nothing.
RCLONE = """#!/bin/sh
command=$1
while [ "$1" != -- ]; do shift; done
[ -z "$BEFORE" ] || eval "$BEFORE"
case $command in
  copyto) cp "$2" "$3" ;;
  cat) cat "$2" || true ;;
  deletefile) rm "$2" ;;
esac
"""


@pytest.fixture
def store(tmp_path, monkeypatch):
    """Provide a function that returns a target in `tmp_path`, whose rclone first runs a shell command."""
    (tmp_path / "rclone").write_text(RCLONE)
    (tmp_path / "rclone").chmod(0o755)
    (tmp_path / "local").write_bytes(CONTENT)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(target, "ACCOUNT", "no-such-account")
    return lambda before="": target.Target(Schedule(str(tmp_path), environment={"BEFORE": before}))


def test_a_snapshot_is_stored_with_its_checksum(store, tmp_path):
    store().upload(str(tmp_path / "local"), "a.snap", DIGEST)
    with pytest.raises(ArchiveError, match=r"has no checksum file.*s3:GetObject"):
        store().download("a.snap", len)
    store().mark_complete("a.snap", DIGEST)
    assert (tmp_path / "a.snap.sha256").read_text() == f"{DIGEST}  a.snap\n"
    pieces = []
    assert (store().download("a.snap", pieces.append), pieces) == (DIGEST, [CONTENT])
    store().delete("a.snap")
    with pytest.raises(ArchiveError, match=r"does not match its checksum.*Use another snapshot"):
        store().download("a.snap", len)


@pytest.mark.parametrize(
    ("before", "message"),
    [
        ("[ $command = cat ] || exit 0", "returns nothing"),
        ("[ $command = copyto ] || exit 0", "returns nothing.*s3:GetObject"),
        ('[ $command = copyto ] || echo damage >> "$2"', "differs from what was uploaded"),
    ],
)
def test_an_upload_is_judged_by_what_is_read_back(store, tmp_path, before, message):
    with pytest.raises(ArchiveError, match=message):
        store(before).upload(str(tmp_path / "local"), "a.snap", DIGEST)
    with pytest.raises(ArchiveError, match=message):
        store(before).mark_complete("a.snap", DIGEST)


@pytest.mark.parametrize(
    ("before", "message"),
    [("echo denied >&2; exit 1", "cannot list .*: denied"), ("kill -9 $$", "was killed"), ("true", "cannot be read")],
)
def test_only_a_missing_directory_counts_as_empty(store, before, message):
    assert store("""echo '[{"Name": "a.snap", "Size": 7}]'""").files() == {"a.snap": 7}
    assert store("exit 3").files() == {}
    with pytest.raises(RaftError, match=message):
        store(before).files()


@pytest.mark.parametrize(
    ("to", "environment", "is_synced"),
    [
        ("{}", {}, True),
        (":local:{}", {}, True),
        ("disk:{}", {"RCLONE_CONFIG_DISK_TYPE": "local"}, True),
        ("disk:{}", {"RCLONE_CONFIG_DISK_TYPE": "sftp"}, False),
    ],
)
def test_a_directory_has_the_snapshot_on_disk_before_its_checksum_exists(
    store, tmp_path, monkeypatch, to, environment, is_synced
):
    synced = []
    checksum = tmp_path / "a.snap.sha256"
    monkeypatch.setattr(target.durable, "sync", lambda path: synced.append((path, checksum.exists())))
    monkeypatch.setattr(target.Target, "_path", lambda _target, name: str(tmp_path / name))
    place = target.Target(Schedule(to.format(tmp_path), environment=environment))
    place.upload(str(tmp_path / "local"), "a.snap", DIGEST)
    place.mark_complete("a.snap", DIGEST)
    expected = {(str(path), False) for path in (tmp_path / "a.snap", tmp_path, tmp_path.parent)}
    expected |= {(str(checksum), True), (str(tmp_path), True)}
    assert expected <= set(synced) if is_synced else synced == []


def test_a_checksum_that_a_power_cut_has_emptied_is_not_listed(store):
    listing = json.dumps([{"Name": "a.snap", "Size": 7}, {"Name": "a.snap.sha256", "Size": 0}])
    assert store(f"echo '{listing}'").files() == {"a.snap": 7}


def test_a_transfer_that_hangs_is_ended(store, tmp_path, monkeypatch):
    monkeypatch.setattr(target, "TRANSFER_TIMEOUT_S", 0.01)
    with pytest.raises(RaftError, match="was killed, or took more than"):
        store("exec sleep 60").upload(str(tmp_path / "local"), "a.snap", DIGEST)


@pytest.fixture
def server(tls):
    """Provide a server that gives each path the status, body and headers in its `answers`, and 204 by default."""

    def respond(request):
        path = request.path.removeprefix("/v1/")
        stub.requests.append(f"{request.command} {path} {request.headers['X-Vault-Token']}")
        status, body, headers = stub.answers.get(path, (204, "", {}))
        return status, body.encode(), {"Connection": "close", **headers}

    with HttpStub(respond, server_context(tls)) as stub:
        stub.answers = {}
        stub.requests = []
        stub.api = Api(stub.url, "token", (tls / "ca.pem").read_text())
        yield stub


def test_the_token_goes_only_to_a_verified_server(server):
    for api in (Api(server.api.url, "token"), Api(server.api.url, "token", server.api.ca, "other.test")):
        with pytest.raises(Unreachable, match="certificate verify failed"):
            api.request("GET", "a")
    assert server.requests == []


@pytest.mark.parametrize(
    ("scheme", "download", "requests"), [("https", False, 2), ("http", False, 1), ("https", True, 1)]
)
def test_a_redirect_is_followed_once_and_never_to_plain_http(server, scheme, download, requests):
    server.answers["a"] = (307, "", {"Location": f"{scheme}://127.0.0.1:{server.server_port}/v1/a"})
    with pytest.raises(ApiError, match="answered 307"):
        server.api.download("a", len) if download else server.api.request("GET", "a")
    assert len(server.requests) == requests


def test_a_download_that_ends_early_fails(server):
    server.answers["a"] = (200, "half", {"Content-Length": 8})
    with pytest.raises(Unreachable, match="is incomplete"):
        server.api.download("a", len)


@pytest.mark.parametrize(
    ("answers", "works"),
    [
        ({}, True),
        ({record.PATH: (404, '{"errors": []}', {})}, True),
        ({record.PATH: (404, '{"errors": ["no handler for route"]}', {})}, False),
        ({record.PATH: (403, "", {})}, False),
        ({"auth/token/lookup-self": (403, "", {})}, False),
    ],
)
def test_a_token_is_kept_only_if_it_works(server, answers, works):
    server.answers = answers
    assert timer.token_works(server.api) is works
    assert not timer.token_works(Api(server.api.url))


@pytest.fixture
def host(tmp_path, monkeypatch, server):
    """Provide a host whose directories are below `tmp_path`.

    It records the calls of systemctl, and the accounts that are removed.
    """
    found = types.SimpleNamespace(
        check_mode=False, commands=[], requests=[], accounts=[], status=0, settings=tmp_path / "etc" / "prod"
    )

    found.shown, found.get_bin_path = "", str

    def run_command(command):
        found.commands.append(" ".join(command[1:]))
        if command[1] != "start":
            return 0, found.shown, ""
        found.requests.append(job.Request.read(found.settings))
        return found.status, "", ""

    def write(changes, path, text, _owner, **_options):
        if edited := text_of(path) != text:
            changes.do(path, lambda: (tmp_path / path).write_text(text))
        return edited

    def install(program=b"program", **schedule):
        settings = job.Settings(
            "prod", server.api.url, server.api.ca, "", "", Schedule(**{"to": ":s3:backups", **schedule})
        )
        return found.timer().install(settings, program, "token")

    for name, place in {"SETTINGS_ROOT": "etc", "STATE_ROOT": "lib", "SYSTEMD": "", "METRICS_DIR": ""}.items():
        monkeypatch.setattr(timer, name, str(tmp_path / place))
    monkeypatch.setattr(timer, "TEMPORARY", ())
    monkeypatch.setattr(timer, "SYSTEM_PYTHON", sys.executable)
    monkeypatch.setattr(Changes, "account", lambda *_arguments: None)
    monkeypatch.setattr(Changes, "own_group", lambda *_arguments: None)
    monkeypatch.setattr(Changes, "no_account", lambda _changes, name, _home: found.accounts.append(name))
    monkeypatch.setattr(Changes, "directory", lambda _changes, path, _owner: os.makedirs(path, exist_ok=True))
    monkeypatch.setattr(Changes, "file", write)
    found.run_command, found.install, found.timer = run_command, install, lambda: timer.Timer(found, "prod", "")
    return found


@pytest.mark.parametrize(
    ("state", "status", "fault"),
    [
        ("active", 200, ""),
        ("active", 500, ""),
        ("active", 503, ""),
        ("active", 403, "the cluster rejects the token of its snapshot job"),
        ("inactive", 200, "its host has no active timer holdfast-snapshot-prod.timer"),
    ],
)
def test_a_job_needs_an_active_timer_and_a_valid_token(host, server, state, status, fault):
    host.install()
    host.shown = f"ActiveState={state}"
    server.answers = {"auth/token/lookup-self": (status, "{}", {})}
    assert host.timer().fault() == fault


@pytest.fixture
def set_up_job(host, server, clock, monkeypatch):
    """Provide a function that runs the module's work for an installed job, whose server first knows no leader."""
    is_directory = os.path.isdir
    monkeypatch.setattr(os.path, "isdir", lambda path: path == "/run/systemd/system" or is_directory(path))
    host.install()
    given = {"environment": {}, "ca": server.api.ca, "tls_server_name": "", "token": "", "program": ""}
    host.params = {"cluster_name": "prod", "url": server.api.url, "schedule": {"to": ":s3:backups"}}
    host.params.update(_given=json.dumps(given), history="", snapshot_now=False, replaces="")

    def run(failures):
        statuses = iter([500] * failures)
        server.answers = types.SimpleNamespace(get=lambda _path, _default: (next(statuses, 200), "{}", {}))
        return snapshot_job.present(host, host.timer())

    return run


def test_the_job_waits_for_a_server_that_knows_no_leader_yet(host, set_up_job):
    assert set_up_job(failures=3) == {"leader": False}
    with pytest.raises(RaftError, match="reaches no working leader"):
        set_up_job(failures=10_000)
    host.check_mode = True
    assert set_up_job(failures=10_000) == {}


def test_a_server_that_waits_for_the_key_holders_gets_its_job(host, server, set_up_job):
    host.params["_given"] = json.dumps({**json.loads(host.params["_given"]), "token": "new"})
    server.answers = {"sys/leader": (503, "{}", {})}
    assert snapshot_job.present(host, host.timer()) == {"leader": False}
    assert host.timer().token == "new"


def test_a_new_target_or_new_credentials_are_reported(host):
    assert host.install()
    assert "enable holdfast-snapshot-prod.timer" in host.commands
    assert not host.install(keep=3)
    assert host.install(environment={"RCLONE_S3_ACCESS_KEY_ID": "new"})
    assert host.install(to=":s3:other", environment={"RCLONE_S3_ACCESS_KEY_ID": "new"})


def test_an_installation_gives_the_job_its_program_directory_and_metrics(host, tmp_path):
    host.install(b"old")
    with pytest.raises(RaftError, match="Install the node exporter first"):
        host.install(metrics_dir=str(tmp_path / "metrics"))
    (tmp_path / "metrics").mkdir()
    host.install(b"new", to=str(tmp_path / "backups"), metrics_dir=str(tmp_path / "metrics"))
    assert (host.settings / timer.PROGRAM).read_bytes() == b"new"
    assert f'"-{tmp_path}/backups"' in (tmp_path / "holdfast-snapshot-prod.service").read_text()
    links = {path.parent.name: os.readlink(path) for path in tmp_path.rglob("*") if path.is_symlink()}
    assert links == {"metrics": f"{tmp_path}/lib/prod/{job.METRICS}"}
    assert timer.Timer(host, "prod", "n2").unit == "holdfast-snapshot-prod.n2"


@pytest.mark.parametrize(
    ("shown", "every", "restarts"),
    [
        ("ActiveState=active UnitFileState=enabled", 3600, False),
        ("ActiveState=active UnitFileState=enabled", 60, True),
        ("ActiveState=inactive UnitFileState=enabled", 3600, True),
        ("ActiveState=active UnitFileState=disabled", 3600, True),
        ("ActiveState=active UnitFileState=enabled NeedDaemonReload=yes", 3600, True),
    ],
)
def test_a_timer_that_is_stopped_or_changed_is_started(host, shown, every, restarts):
    host.install()
    host.shown, host.commands = shown, []
    host.install(every=every)
    started = ["daemon-reload", "enable holdfast-snapshot-prod.timer", "restart holdfast-snapshot-prod.timer"]
    assert [command for command in host.commands if not command.startswith("show")] == (started if restarts else [])


def test_a_run_in_progress_does_not_answer_a_request(host):
    host.install()
    host.shown = "ActiveState=activating"
    host.timer().run(snapshot=True)
    assert [bool(request) for request in host.requests] == [False, True]


def test_a_host_without_a_job_has_nothing_to_remove(host, server):
    assert (host.timer().remove([server.api.url], ends_schedule=True), host.commands, server.requests) == ([], [], [])


def test_a_crash_is_quoted_from_the_journal(host):
    host.install()
    host.status, host.shown = 1, "AttributeError: no such flag\n"
    with pytest.raises(RaftError, match=r"fails: AttributeError: no such flag \(see journalctl"):
        host.timer().run(snapshot=True)


@pytest.mark.parametrize(
    ("system", "status", "chosen"),
    [(sys.executable, 1, True), ("/bin/sh", 0, True), ("/bin/sh", 1, False), ("gone", 0, False)],
    ids=["same", "other", "old", "missing"],
)
def test_the_job_uses_a_path_that_outlasts_the_version_of_python(host, tmp_path, monkeypatch, system, status, chosen):
    link = tmp_path / "python3"
    link.symlink_to(system)
    monkeypatch.setattr(timer, "SYSTEM_PYTHON", str(link))
    host.run_command = lambda command: (status if command[0] == str(link) else 0, "", "")
    host.install()
    assert (
        f'ExecStart="{link if chosen else os.path.realpath(sys.executable)}" '
        in (tmp_path / "holdfast-snapshot-prod.service").read_text()
    )


@pytest.mark.parametrize(("groups", "is_added"), [({timer.ACCOUNT: 7}, False), ({timer.ACCOUNT: 8}, True), ({}, True)])
def test_an_account_with_a_shared_primary_group_gets_the_jobs_group(host, tmp_path, monkeypatch, groups, is_added):
    monkeypatch.setattr(timer.pwd, "getpwnam", lambda _name: types.SimpleNamespace(pw_gid=7))
    monkeypatch.setattr(timer.grp, "getgrnam", lambda name: types.SimpleNamespace(gr_gid=groups[name]))
    host.install()
    unit = (tmp_path / "holdfast-snapshot-prod.service").read_text()
    assert ("\nSupplementaryGroups=holdfast-snapshot\n" in unit) == is_added


def test_a_failed_job_fails_the_playbook(host, tmp_path):
    host.install()
    host.timer().run(snapshot=False)
    (tmp_path / "lib" / "prod" / job.ERROR).write_text("access denied")
    host.status = 1
    with pytest.raises(RaftError, match="is installed, but fails: access denied"):
        host.timer().run(snapshot=True)
    assert [request.snapshot for request in host.requests] == [False, True]
    assert job.Request.read(host.settings) is None


@pytest.mark.parametrize("ends_schedule", [False, True])
@pytest.mark.parametrize("to_directory", [False, True])
def test_a_removal_keeps_the_snapshots_and_their_owner(host, server, tmp_path, ends_schedule, to_directory):
    host.install(to=str(tmp_path / "backups") if to_directory else ":s3:backups")
    assert host.timer().remove([server.api.url], ends_schedule) == []
    assert server.requests == [
        *[f"GET {record.PATH} token", f"DELETE {record.PATH} token"] * ends_schedule,
        "PUT auth/token/revoke-self token",
    ]
    assert "disable --now holdfast-snapshot-prod.timer" in host.commands
    assert (os.listdir(tmp_path), host.accounts) == ((["backups"], []) if to_directory else ([], [target.ACCOUNT]))


@pytest.mark.parametrize(("status", "warns"), [(403, False), (503, True)])
def test_a_token_that_stays_valid_causes_a_warning(host, server, status, warns):
    host.install()
    server.answers["auth/token/revoke-self"] = (status, json.dumps({"errors": ["refused"]}), {})
    assert bool(host.timer().remove([server.api.url], ends_schedule=False)) is warns


def test_check_mode_removes_and_revokes_nothing(host, server):
    host.install()
    host.check_mode, host.commands = True, []
    removal = host.timer()
    removal.remove([server.api.url], ends_schedule=True)
    assert removal.changes.done
    assert (removal.token, server.requests, host.commands) == ("token", [], [])


def test_a_timer_that_systemd_rejects_fails_the_installation(host):
    host.run_command = lambda _command: (1, "", "Unit is masked.")
    with pytest.raises(RaftError, match="failed: Unit is masked"):
        host.install()


def test_a_job_that_cannot_get_the_new_history_is_stopped(host, tmp_path):
    host.install()
    (tmp_path / "lib" / "prod" / job.STARTED_HISTORY).mkdir()
    warnings = []
    params = {"_given": json.dumps({"program": ""}), "history": "h000000010000"}
    snapshot_job.forked(types.SimpleNamespace(params=params, warn=warnings.append), host.timer())
    assert host.commands[-1] == "stop holdfast-snapshot-prod.timer holdfast-snapshot-prod.service"
    assert ["the snapshot job was stopped" in warning for warning in warnings] == [True]


def test_a_recovery_replaces_the_program_of_an_installed_job_and_installs_none(host, tmp_path):
    assert not host.timer().update_program(b"new")
    assert not host.settings.exists()
    host.install(b"old")
    assert host.timer().update_program(b"new")
    host.timer().start_history("h000000010000")
    assert (host.settings / timer.PROGRAM).read_bytes() == b"new"
    assert (tmp_path / "lib" / "prod" / job.STARTED_HISTORY).read_text() == "h000000010000"


def test_the_history_outlasts_the_end_of_a_schedule(host, server):
    host.install()
    server.answers[record.PATH] = (200, json.dumps({"data": {"every": 60, "lineage": "h000000010000"}}), {})
    host.timer().remove([server.api.url], ends_schedule=True)
    assert server.requests[:2] == [f"GET {record.PATH} token", f"PUT {record.PATH} token"]
