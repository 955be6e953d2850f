# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how a drill reaches its verdict. The target, the sandbox and the temporary server are fakes."""

from __future__ import annotations

import dataclasses
import hashlib
import io
import json
import os
import sys
import time
import types
from unittest import mock

import pytest
from framework.fake_api import FakeApi

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    ApiError,
    Forbidden,
    NotFound,
    RaftError,
    Refused,
    Sealed,
)
from ansible_collections.holdfast.raft.plugins.module_utils._base.overrides import DIFFERENCES, POSSIBLE_DIFFERENCES
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import CHECKSUM, SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.version_changes import Obstacle
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill import host, inside
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.contents import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.report import Report
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import copy
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import isolation as sandbox
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import memory, program
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.order import Order
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.program import places
from ansible_collections.holdfast.raft.plugins.module_utils._host.seal.key_service import Rejected
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal, archive

SEAL = Seal.make(1, 1)
ORDER = Order("prod", "OpenBao", "/usr/bin/bao", [], "a.snap", 60, shares=["s3cret-share"])
SCHEDULE = {"to": ":s3:backups", "every": 3600, "environment": {"RCLONE_S3_SECRET_ACCESS_KEY": "s3cret-key"}}
OLD = "prod-aaaaaaaa-20200101T000000Z.snap"
RESTORED = {"restore_seconds": 1.0, "version": "2.6.2", "counts": {"secrets": 3}}


def snapshot(seal="shamir", product="openbao"):
    return archive(SEAL.state(product, seal), "key")


@pytest.fixture
def drill(monkeypatch, capsys):
    """Provide a function that runs the host's program, and returns its report.

    `drill.sent` has what the sandbox was given.
    """
    monkeypatch.setattr(host, "_end_with_the_controller", lambda: None)
    monkeypatch.setattr(host.resource, "setrlimit", lambda *_limit: None)
    monkeypatch.setattr(host.pathlib.Path, "write_text", lambda *_text, **_options: None)

    def run(content=None, found=None, stored=None, free=1 << 40, package_content=b"", **changes):
        content, run.sent = snapshot() if content is None else content, []
        found = RESTORED if found is None else found

        def in_sandbox(order, files):
            run.sent += [order, {name: file.seek(0) or file.read() for name, file in files.items()}]
            return found

        target = types.SimpleNamespace(
            place="/backups", files=lambda: stored, download=lambda _name, write: str(write(content))
        )
        sent = b"" if stored else content
        source = {"schedule": SCHEDULE, "snapshot": ""} if stored else {}
        order = dataclasses.replace(
            ORDER, **{"sizes": {"snapshot": len(sent), "package": len(package_content)}, **source, **changes}
        )
        monkeypatch.setattr(host, "Target", lambda _schedule: target)
        monkeypatch.setattr(sandbox, "run", in_sandbox)
        monkeypatch.setattr(memory, "available", lambda: free)
        monkeypatch.setattr(
            sys, "stdin", types.SimpleNamespace(buffer=io.BytesIO(order.line() + sent + package_content))
        )
        host.main(io.BytesIO())
        output = capsys.readouterr().out
        assert "s3cret" not in output
        return Report(**json.loads(output))

    return run


@pytest.mark.parametrize(
    ("given", "verdict", "reason"),
    [
        ({}, "passed", ""),
        ({"content": snapshot("static"), "seal_keys": {"one": "s3cret-seal"}}, "passed", ""),
        ({"content": snapshot("awskms")}, "archive_only", "it was not restored, because neither the configuration"),
        ({"content": snapshot("gcpckms")}, "archive_only", "and not that of gcpckms"),
        ({"content": snapshot("awskms"), "package": "bao.zip"}, "archive_only", "the upgrade was not rehearsed"),
        ({"content": snapshot("awskms")[:-30]}, "failed", "a.snap"),
        ({"content": snapshot(product="holdfast")}, "failed", "holdfast"),
        ({"content": archive(SEAL.state("openbao", "awskms")[:-3], "key")}, "failed", "a.snap"),
        ({"sizes": {"snapshot": 1 << 20}}, "failed", "ended early"),
        ({"sizes": {"snapshot": 1 << 40}}, "refused", "MiB of memory"),
        ({"stored": {OLD: 1 << 40, OLD + CHECKSUM: 1}}, "refused", "MiB of memory"),
        ({"found": {"error": "s3cret-share is wrong", "refused": False}}, "failed", "(hidden) is wrong"),
        ({"found": {**RESTORED, "error": "Do not upgrade", "refused": False}}, "failed", "Do not upgrade"),
        ({"found": {"error": "no audit device works", "refused": True}}, "refused", "no audit device works"),
        ({"content": snapshot("static")}, "refused", "needs a static seal key"),
        ({"shares": []}, "refused", "no readable unseal or recovery keys"),
        ({"key_error": "the key command failed"}, "refused", "the key command failed"),
        ({"free": memory.BASE + memory.MIB}, "passed", ""),
        ({"free": memory.BASE}, "refused", "MiB of memory"),
        ({"content": archive(SEAL.state() * 200, "key"), "free": memory.BASE + 300_000}, "refused", "MiB of memory"),
        (
            {"free": memory.BASE + memory.MIB, "package": "bao.zip", "package_content": b"new"},
            "refused",
            "MiB of memory",
        ),
    ],
)
def test_the_verdict(drill, given, verdict, reason):
    report = drill(**given)
    assert (report.verdict, report.is_good) == (verdict, verdict in ("passed", "archive_only"))
    assert reason in report.reason if reason else not report.reason
    assert bool(drill.sent) == (verdict == "passed" or "found" in given)


@pytest.mark.parametrize(("error", "verdict"), [(Rejected, "failed"), (Refused, "archive_only")])
def test_a_key_service_that_rejects_the_server_fails_the_drill(drill, monkeypatch, error, verdict):
    def encrypt():
        raise error("the key service has failed")

    monkeypatch.setattr(host, "key_service", lambda *_settings: types.SimpleNamespace(encrypt=encrypt))
    report = drill(snapshot("transit"))
    assert report.verdict == verdict
    assert "the key service has failed" in report.reason


def test_the_sandbox_gets_the_files_and_its_findings_are_reported(drill):
    content, found = snapshot(), {**RESTORED, "sealed": ["team/"], "upgrade": {"version": "2.7.0", "added": []}}
    report = drill(content, found, package="bao.zip", package_content=b"new", seal_keys={"unused": "s3cret-seal"})
    order, files = drill.sent
    assert (files[sandbox.SNAPSHOT], files["bao.zip"], order.seal_keys) == (content, b"new", {})
    assert (report.sha256, report.counts) == (hashlib.sha256(content).hexdigest(), {"secrets": 3})
    assert report.recovery_seconds >= 1
    assert report.lines()[-2:] == ["read: secrets 3", "upgrade: OpenBao 2.7.0 reads the same secrets"]
    assert report.warnings == ["the namespace team/ has a seal of its own, and was not read"]


@pytest.mark.parametrize(
    ("age", "data_age", "secrets", "reason"),
    [
        (600, 600, 3, ""),
        (7300, 7300, 3, "overdue"),
        (600, 4200, 3, "older than its name says"),
        (600, 600, 0, "new, empty cluster"),
    ],
)
def test_a_scheduled_snapshot_must_be_the_backup_that_the_operator_needs(drill, age, data_age, secrets, reason):
    now = int(time.time())
    own, lost = SnapshotName(now - age, "prod", "aaaaaaaa").file, SnapshotName(now - 9000, "prod", "bbbbbbbb").file
    stored = {own: 100, lost: 150, own + CHECKSUM: 1, lost + CHECKSUM: 1}
    report = drill(
        found={**RESTORED, "counts": {"secrets": secrets}, "begun": now - data_age}, stored=stored, running="aaaaaaaa"
    )
    assert (report.verdict, report.file) == ("failed" if reason else "passed", own)
    assert reason in report.reason
    assert report.age_seconds >= age
    assert drill.sent[0].schedule is None, "the sandbox gets no credentials of the target"


@pytest.mark.parametrize("content", [bytes(range(32)), bytes(range(32)).hex().encode() + b"\n"])
def test_a_seal_key_is_read_from_its_file_on_the_host(drill, tmp_path, content):
    (tmp_path / "key").write_bytes(content)
    drill(snapshot("static"), seal_keys={"one": f"file://{tmp_path}/key"})
    assert list(drill.sent[0].seal_keys.values()) == [bytes(range(32)).hex()]


def test_the_sandbox_gets_every_link_that_leads_to_the_interpreter(tmp_path):
    (tmp_path / "real").touch()
    (tmp_path / "local").symlink_to("real")
    (tmp_path / "venv").symlink_to(tmp_path / "local")
    assert places(None, str(tmp_path / "venv")) == [str(tmp_path / name) for name in ("local", "real", "venv")]


def test_the_sandbox_shares_nothing_and_can_write_to_nothing():
    words = sandbox.command(["/opt/bao", "/opt/bao/bin", "/opt/bao2"], {"snapshot": 7})
    assert {word for word in words if word.startswith("--")} == {
        *("--unshare-all", "--die-with-parent", "--as-pid-1", "--new-session", "--cap-drop"),
        *("--dev", "--dir", "--chdir", "--ro-bind-try", "--file"),
    }
    visible = {words[place + 1] for place, word in enumerate(words) if word == "--ro-bind-try"}
    assert {"/opt/bao", "/opt/bao2"} <= visible
    assert not visible & {"/", "/etc", "/usr", "/usr/local", "/var", "/run", "/home"}


@pytest.mark.parametrize(
    ("script", "changes", "free", "error", "message"),
    [
        ("echo 'bwrap: no permission' >&2; exit 1", {}, 1 << 40, Refused, "cannot be created"),
        ("echo '{}'; kill -9 $$", {}, 1 << 40, Refused, "ended early"),
        ("echo 'OSError: [Errno 28] No space left on device' >&2; exit 1", {}, 1 << 40, Refused, "limit of the host"),
        (
            "echo 'python: libz.so.1: cannot open shared object file' >&2; exit 127",
            {},
            1 << 40,
            Refused,
            "limit of the host",
        ),
        ("echo '{}'; echo 'KeyError: data' >&2; exit 1", {}, 1 << 40, RaftError, "ended early: KeyError"),
        ("exec sleep 60", {"timeout": 0}, 1 << 40, RaftError, "was stopped after 0 s"),
        ("exec sleep 60", {}, 0, Refused, "ran short of memory"),
    ],
)
def test_a_sandbox_that_does_not_finish_gives_no_findings(tmp_path, monkeypatch, script, changes, free, error, message):
    (tmp_path / "bwrap").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "bwrap").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(memory, "available", lambda: free)
    with pytest.raises(RaftError, match=message) as failure:
        sandbox.run(dataclasses.replace(ORDER, **changes), {})
    assert failure.type is error


PAST, FUTURE = "2020-01-01T00:00:00Z", "2099-01-01T00:00:00Z"
ANSWERS = {
    "sys/mounts": {"kv/": {"type": "kv", "options": {"version": "2"}}},
    "sys/auth": {"token/": {}},
    "sys/policies/acl/": {"keys": ["default"]},
    "kv/metadata/": {"keys": ["a"]},
    "kv/metadata/a": {"versions": {"1": {"deletion_time": "", "destroyed": False}}},
    "kv/data/a": {"data": {"v": "1"}},
}


class Api(FakeApi):
    """A server with one secret. `changes` replaces the data at a path, removes it with None, or makes it an error."""

    def __init__(self, changes=()):
        self.answers = {**ANSWERS, **dict(changes)}

    def request(self, _method, path):
        answer = self.answers.get(path.partition("?")[0])
        if answer is None or isinstance(answer, Exception):
            raise answer or NotFound("not found", 404, path)
        return {"data": answer}


def version(deletion_time):
    return {"kv/metadata/a": {"versions": {"1": {"deletion_time": deletion_time, "destroyed": False}}}}


@pytest.mark.parametrize(
    ("changes", "path"),
    [
        ({"kv/data/a": None}, "kv/data/a"),
        ({"kv/data/a": ApiError("", 500, ""), **version(PAST)}, "kv/data/a"),
        ({"kv/metadata/a": None}, "kv/metadata/a"),
        ({"kv/metadata/": NotFound("", 404, "", ["no handler for route"])}, "kv/metadata/"),
        ({"kv/metadata/": Forbidden("", 403, "")}, "kv/metadata/"),
        ({"sys/namespaces/": {"keys": ["team/"]}, "team/sys/mounts": ApiError("", 500, "")}, "team/sys/mounts"),
    ],
)
def test_a_secret_that_cannot_be_read_fails_the_drill(changes, path):
    with pytest.raises(RaftError, match=f"{path} cannot be read"):
        Reader(Api(changes)).read()


def test_a_deleted_version_and_a_sealed_namespace_are_excused():
    changes = {
        "kv/data/a": None,
        **version(PAST),
        "sys/namespaces/": {"keys": ["team/"]},
        "team/sys/namespaces/": Sealed("", 503, ""),
    }
    found = Reader(Api(changes)).read()
    assert (found.secrets, found.sealed) == (0, ["team/"])


def test_namespaces_are_read():
    found = Reader(
        Api({"sys/namespaces/": {"keys": ["team/"]}, **{f"team/{path}": data for path, data in ANSWERS.items()}})
    ).read()
    assert found.counts == {"secrets": 2, "mounts": 2, "auth_methods": 2, "policies": 2}


@pytest.fixture
def restored(tmp_path, monkeypatch):
    """Provide a temporary server that has the data `api`, and the data `upgraded` once the new version runs."""
    server = types.SimpleNamespace(api=Api(), upgraded=Api(), version="2.6.2", restore=lambda: None)
    server.reopen = lambda _program: vars(server).update(api=server.upgraded, version="2.7.0")
    monkeypatch.chdir(tmp_path)
    (tmp_path / inside.LOG).touch()
    monkeypatch.setattr(inside, "Server", lambda *_order: server)
    monkeypatch.setattr(inside, "_install", lambda _order: ("new", ""))
    return server


def test_only_the_copy_of_a_migration_keeps_the_plugin_versions_of_its_mounts(restored, monkeypatch):
    move_mounts = mock.Mock()
    monkeypatch.setattr(inside, "_move_mounts", move_mounts)
    for name in ("Copy", "Browser", "Survey", "Hasher", "pack"):
        monkeypatch.setattr(copy, name, mock.MagicMock())
    task = dict.fromkeys(("key", "products", "left_behind", "samples"))
    copy.survey(dataclasses.replace(ORDER, task=task), {})
    assert not move_mounts.called
    inside.drill(ORDER, {})
    assert move_mounts.called


@pytest.mark.parametrize(
    ("upgraded", "message"),
    [
        ({"kv/data/a": {"data": {"v": "2"}}}, "these secrets differ"),
        ({"kv/metadata/": None}, "these secrets differ"),
        ({"kv/data/a": None}, "cannot be read"),
        ({"sys/auth": {}}, "missing: auth method token/"),
    ],
)
def test_an_upgrade_that_loses_data_fails_the_drill(restored, upgraded, message):
    restored.upgraded, found = Api(upgraded), {}
    with pytest.raises(RaftError, match=f"the snapshot is good, but the upgrade.*{message}.*Do not upgrade"):
        inside.drill(dataclasses.replace(ORDER, package="bao.zip"), found)
    assert (found["counts"]["secrets"], "upgrade" in found) == (1, False)


def test_an_object_that_stops_working_fails_the_drill_unless_that_is_accepted(restored, monkeypatch):
    def examine(copy, version):
        return [Obstacle(f"web differs between {copy.version} and {version}.")], []

    monkeypatch.setattr(inside, "_install", lambda _order: ("new", "2.7.0"))
    monkeypatch.setattr(inside.version_changes, "examine", examine)
    order = dataclasses.replace(ORDER, package="bao.zip")
    with pytest.raises(RaftError, match=f"web differs between 2.6.2 and 2.7.0.*{DIFFERENCES.setting}"):
        inside.drill(order, {})
    findings = {}
    inside.drill(dataclasses.replace(order, accepts_differences=True), findings)
    assert len(findings["obstacles"]) == 1


def test_a_difference_that_may_matter_has_its_own_override(restored, monkeypatch):
    obstacles = [Obstacle("web differs.", is_certain=False)]
    monkeypatch.setattr(inside, "_install", lambda _order: ("new", "2.7.0"))
    monkeypatch.setattr(inside.version_changes, "examine", lambda _copy, _version: (obstacles, []))
    with pytest.raises(RaftError, match=POSSIBLE_DIFFERENCES.setting):
        inside.drill(dataclasses.replace(ORDER, package="bao.zip"), {})
    accepting = dataclasses.replace(ORDER, package="bao.zip", accepts_possible=True)
    inside.drill(accepting, {})
    obstacles.append(Obstacle("billing breaks."))
    with pytest.raises(RaftError, match=DIFFERENCES.setting):
        inside.drill(accepting, {})


def test_an_upgrade_may_add_objects(restored):
    restored.upgraded, found = Api({"sys/policies/acl/": {"keys": ["default", "new"]}}), {}
    inside.drill(dataclasses.replace(ORDER, package="bao.zip"), found)
    assert (found["version"], found["upgrade"]) == ("2.6.2", {"version": "2.7.0", "added": ["policy new"]})


@pytest.mark.parametrize(
    ("log", "refused"), [("[ERROR] core: failed to audit request", True), ("[ERROR] storage is corrupt", False)]
)
def test_only_an_audit_device_excuses_a_server_that_does_not_answer(
    restored, tmp_path, monkeypatch, capsys, log, refused
):
    restored.api = Api({"sys/mounts": ApiError("", 500, "")})
    (tmp_path / inside.LOG).write_text(log)
    monkeypatch.setattr(inside, "_discard_syslog", lambda: None)
    monkeypatch.setattr(inside.threading, "Timer", lambda *_limit: types.SimpleNamespace(start=lambda: None))
    monkeypatch.setattr(sys, "stdin", types.SimpleNamespace(buffer=io.BytesIO(ORDER.line())))
    inside.main()
    found = json.loads(capsys.readouterr().out)
    assert (bool(found["error"]), found["refused"]) == (True, refused)


def test_the_drill_uses_the_program_that_the_server_runs(tmp_path, monkeypatch):
    def server(pid):
        return types.SimpleNamespace(program=str(tmp_path / "new" / "bao"), service=types.SimpleNamespace(pid=pid))

    with pytest.raises(Refused, match="this host has no program"):
        program.executable(server(0))
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "bao").touch(0o755)
    monkeypatch.setattr(program, "text_of", lambda _path: f"/bin/sh\0{tmp_path}/old/bao\0server")
    assert [program.executable(server(pid)) for pid in (os.getpid(), 0)] == [
        f"{tmp_path}/old/bao",
        f"{tmp_path}/new/bao",
    ]


@pytest.mark.parametrize("output", ["", "Consul v1.20.0"])
def test_an_unknown_program_is_refused(output):
    def product(text):
        return program.product(types.SimpleNamespace(run_command=lambda *_words, **_options: (0, text, "")), "bao")

    assert product("OpenBao v2.6.2 (abc)")[1] == "2.6.2"
    with pytest.raises(Refused, match="does not tell its version"):
        product(output)


def test_asking_for_the_version_leaves_no_temporary_directory(tmp_path):
    def vault(_command, environ_update):
        temporary = tmp_path / environ_update.get("TMPDIR", ".")
        if temporary.is_dir():
            (temporary / "library").mkdir()
        return 0, "Vault v2.0.1", ""

    assert program.product(types.SimpleNamespace(run_command=vault), "vault")[1] == "2.0.1"
    assert not list(tmp_path.iterdir())


DEAD = {"sys/auth": {"staff/": {}}, "auth/staff/": NotFound("", 404, "", ["backend is nil"])}


@pytest.mark.parametrize("package", ["", "bao.zip"])
def test_a_mount_that_serves_nothing_fails_the_drill(restored, package):
    restored.api = restored.upgraded = Api(DEAD)
    with pytest.raises(RaftError, match="serve nothing: auth/staff/"):
        inside.drill(dataclasses.replace(ORDER, package=package), {})


def test_an_upgrade_may_repair_a_mount(restored):
    restored.api = Api(DEAD)
    restored.upgraded = Api({**DEAD, "auth/staff/": {}})
    findings = {}
    inside.drill(dataclasses.replace(ORDER, package="bao.zip"), findings)
    assert findings["repaired"] == ["auth/staff/"]


@pytest.mark.parametrize(
    "changes",
    [
        {"auth/token/": ApiError("", 502, "")},
        {"sys/policies/acl/": NotFound("", 404, "", ["no handler"])},
        {"kv/metadata/": {"keys": ["sys/"]}, "kv/metadata/sys/": NotFound("", 404, "", ["no handler"])},
        {"sys/namespaces/": {"keys": ["team/"]}, "team/sys/mounts": {}, "team/sys/auth": Sealed("", 503, "")},
    ],
)
def test_an_unexpected_error_is_not_excused(changes):
    with pytest.raises(RaftError, match="cannot be read"):
        Reader(Api(changes)).read()


def test_a_refused_rehearsal_does_not_hide_a_dead_mount(restored):
    def refuse(_program):
        raise Refused("out of memory")

    restored.api = Api(DEAD)
    restored.reopen = refuse
    with pytest.raises(RaftError, match="serve nothing: auth/staff/"):
        inside.drill(dataclasses.replace(ORDER, package="bao.zip"), {})
