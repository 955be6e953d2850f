# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the backup that a repeated restore names, and of the history of the restored data."""

from __future__ import annotations

import os
import pathlib

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._features.restore import aftermath, attempts
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line, restore_record
from ansible_collections.holdfast.raft.tests.unit.plugins import fake_share
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, step


@pytest.fixture
def restore(tmp_path, monkeypatch):
    """Provide a function that runs a restore up to a point, and returns its backup and its messages."""
    monkeypatch.setattr(attempts.closing, "check_result", lambda *_arguments, **_options: {})

    def run(until="upload", file="/a.snap", stored="", saves=True, **variables):
        source = {"snapshot": stored, "cluster_id": "1a2b3c4d", "lineage": ""}
        earlier = {"source": source, "restored_file": file, "backup": saves, "resumed": False}
        variables.update(holdfast_snapshot_dir=str(tmp_path), holdfast_home=str(tmp_path / "prod"))
        begun = step("restore", "begin_restore")(run_inputs("restore", **variables), Servers(), earlier)
        backup = tmp_path / begun["backup_name"]
        if saves and until != "refusal":
            backup.touch()
        if until == "refusal after the backup":
            step("restore", "forget_attempt")(run_inputs("restore", result=begun, **variables), Servers(), earlier)
        restored = run_inputs("restore", result={"backup_file": str(backup)}, **variables)
        report = step("restore", "report_restore")(restored, Servers(), earlier)
        if until == "end":
            step("restore", "check_result")(restored, Servers(), earlier)
        return str(backup), begun["summary"], report

    return run


def test_the_backup_is_named_before_the_upload(restore):
    backup, announcement, report = restore()
    assert announcement.endswith(backup)
    assert report["summary"] == f"the state before the restore is in {backup}"


def test_make_restore_repeats_the_name_only_in_its_command(restore, monkeypatch):
    monkeypatch.setenv(command_line.MAKE_RESTORE, "make restore")
    first, announcement, report = restore()
    undo_line = f"to undo the restore: {command_line.restore_by_make(first)}"
    assert announcement.endswith(first)
    assert report["summary"] == undo_line
    own, _announcement, report = restore()
    assert report["summary"].endswith(f"{own}\n{undo_line}")


@pytest.mark.parametrize("snapshot", [{}, {"file": "", "stored": "latest"}])
def test_every_repetition_names_the_first_backup_and_its_own(restore, snapshot):
    first, _announcement, first_report = restore(**snapshot)
    for _repetition in range(2):
        own, announcement, report = restore(**snapshot)
        assert announcement.endswith(first)
        assert report["summary"].startswith(f"the state before the restore is in {first} (saved by")
        assert report["summary"].endswith(own)
        assert (report["backup_file"], report["old_keys_file"]) == (first, first_report["old_keys_file"])


@pytest.mark.parametrize(
    "earlier_run",
    [
        {"until": "end"},
        {"until": "refusal"},
        {"until": "refusal after the backup"},
        {"file": "/b.snap"},
        {"check_mode": True},
    ],
)
def test_other_runs_are_no_first_attempt(restore, earlier_run):
    restore(**earlier_run)
    own, _announcement, report = restore()
    assert report["summary"] == f"the state before the restore is in {own}"


def test_a_refused_repetition_keeps_the_first_attempt(restore):
    first, _announcement, _report = restore()
    restore(until="refusal after the backup")
    assert restore()[2]["backup_file"] == first


@pytest.mark.parametrize(
    ("runs", "is_unfinished"),
    [
        ([{}], True),
        ([{"saves": False}], True),
        ([{}, {"until": "refusal after the backup"}], True),
        ([{}, {"until": "refusal after the backup", "file": "/b.snap"}], True),
        ([{}, {"until": "end", "check_mode": True}], True),
        ([{}, {"until": "end"}], False),
        ([{}, {"_hf_nested": True, "saves": False}], False),
        ([{"until": "refusal"}], False),
        ([{"until": "refusal after the backup", "saves": False}], False),
        ([{"check_mode": True}], False),
    ],
)
def test_runs_that_leave_a_restore_unfinished(restore, tmp_path, runs, is_unfinished):
    for options in runs:
        restore(**options)
    assert restore_record.is_unfinished(run_inputs("status", holdfast_snapshot_dir=str(tmp_path))) is is_unfinished


def test_a_share_with_fixed_modes_keeps_the_record(restore, monkeypatch):
    fake_share.fix_modes(monkeypatch)
    first, _announcement, _report = restore()
    assert restore(until="end")[2]["backup_file"] == first


@pytest.mark.parametrize("until", ["end", "refusal after the backup"])
@pytest.mark.parametrize("call", ["fsync", "replace", "unlink"])
def test_the_record_never_stops_a_restore(restore, tmp_path, monkeypatch, call, until):
    with monkeypatch.context() as patch:
        fake_share.refuse(patch, call)
        restore(until=until)
    assert not restore_record.is_unfinished(run_inputs("status", holdfast_snapshot_dir=str(tmp_path)))


def test_a_rewritten_record_keeps_the_age_of_its_backup(restore):
    os.utime(restore()[0], (0, 0))
    own, _announcement, report = restore()
    assert report["backup_file"] == own


def test_an_attempt_of_yesterday_is_not_repeated(restore, tmp_path):
    restore()
    (note,) = tmp_path.glob(".unfinished-restore-*")
    yesterday = note.stat().st_mtime - attempts.LIFETIME_S - 1
    os.utime(note, (yesterday, yesterday))
    own, _announcement, report = restore()
    assert report["backup_file"] == own


@pytest.mark.parametrize(("stored_keys", "is_reused"), [("first", True), ("rekeyed", False), (None, False)])
def test_a_repetition_never_replaces_the_keys_of_the_first_backup(restore, tmp_path, stored_keys, is_reused):
    saved = pathlib.Path(restore()[2]["old_keys_file"])
    saved.parent.mkdir(parents=True)
    saved.write_text("first")
    if stored_keys:
        (tmp_path / "prod" / "secrets").mkdir(parents=True)
        (tmp_path / "prod" / "secrets" / "init.json").write_text(stored_keys)
    assert (restore()[2]["old_keys_file"] == str(saved)) == is_reused


@pytest.mark.parametrize(
    ("id_before", "lineage", "id_after", "option"),
    [
        ("1a2b3c4d", [], "1a2b3c4d", None),
        ("1a2b3c4d", ["h000000010000"], "1a2b3c4d", "remembered"),
        ("1a2b3c4d", ["h000000010000"], "ffffffff", "started"),
        ("1a2b3c4d", ["h000000010000"], "", None),
        ("", [], "ffffffff", None),
    ],
)
def test_only_another_clusters_data_starts_a_history(tmp_path, id_before, lineage, id_after, option):
    run = run_inputs("restore", holdfast_home=str(tmp_path), result={"cluster_id": id_before, "lineage": lineage})
    servers = Servers(raft_info={"nodes": [{"cluster_id": id_after}]}, update_record=None)
    result = step("restore", "keep_history")(run, servers, {})
    calls = [list(options) for module, options in servers.asked if module == "update_record"]
    assert calls == ([[option]] if option else [])
    assert bool(result["history"]) == (option == "started")


def test_a_lost_server_is_not_asked_before_the_standbys_reload():
    hosts = {"n1": {"_hf_restored": {"lost": ["https://n2:8200"]}}, "n2": {}}
    run = run_inputs("restore", hosts=hosts, result={"cluster_id": "1a2b3c4d", "lineage": []})
    servers = Servers(raft_info={})
    step("restore", "keep_history")(run, servers, {})
    assert [options["url"] for _module, options in servers.asked] == [["https://n1:8200"]]


@pytest.mark.parametrize("replaces_keys", [True, False])
def test_an_untested_root_token_is_named_before_the_upload(tmp_path, replaces_keys):
    source = {"snapshot": "", "cluster_id": "1a2b3c4d", "lineage": ""}
    plan = {"source": source, "restored_file": "/a.snap", "backup": False, "resumed": False, "uses_given_token": False}
    plan.update(other_shares="/old.json", replaces_keys=replaces_keys)
    inputs = run_inputs("restore", holdfast_snapshot_dir=str(tmp_path), holdfast_home=str(tmp_path / "prod"))
    summary = step("restore", "begin_restore")(inputs, Servers(), plan)["summary"]
    assert ("the root token in /old.json, which cannot be tested" in summary) == replaces_keys


@pytest.mark.parametrize("standby_error", ["", "n3 is stale"])
def test_snapshot_schedule_finishes_a_restore_that_has_stopped_for_a_login(restore, tmp_path, standby_error):
    variables = {"holdfast_snapshot_dir": str(tmp_path), "holdfast_home": str(tmp_path / "prod")}
    scheduling = run_inputs("snapshot_schedule", **variables)

    def awaits_snapshot():
        return step("snapshot_schedule", "find_restore")(scheduling, Servers(), {})["awaits_snapshot"]

    restore()
    assert not awaits_snapshot()
    plan = {"schedule": "present", "standby_error": standby_error, "login_error": ""}
    command = str(aftermath.login_error(run_inputs("restore", **variables), plan)).splitlines()[-1]
    assert ("snapshot_schedule" in command, "rolling_restart" in command) == (True, bool(standby_error))
    assert awaits_snapshot()
    step("snapshot_schedule", "finish_restore")(scheduling, Servers(), {})
    assert not awaits_snapshot()
    assert restore_record.is_unfinished(scheduling) == bool(standby_error)
