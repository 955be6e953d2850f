# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the rules for scheduled snapshots: valid settings, file names, and when a snapshot is due."""

from __future__ import annotations

import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import names
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.record import Record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import job, timer
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot.target import Target

NOW = 1_800_000_000


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"to": ":s3:bucket/path/"}, Schedule(":s3:bucket/path", 3600, 0)),
        ({"to": "/mnt/backups/", "every": "1d", "keep": "7"}, Schedule("/mnt/backups", 86400, 7)),
        (
            {"to": "offsite:", "every": 600, "environment": {"A": True, "B": 1}},
            Schedule("offsite:", 600, 0, {"A": "true", "B": "1"}),
        ),
    ],
)
def test_valid_schedules(given: object, expected: Schedule) -> None:
    assert Schedule.parse(given) == expected


@pytest.mark.parametrize(
    ("given", "message"),
    [
        (True, "must be a dictionary"),
        ({"every": "1h"}, "needs `to`"),
        ({"to": "/a\nExecStart=x"}, "needs `to`"),
        ({"to": "backups"}, "absolute path"),
        ({"to": "--config=x:"}, "absolute path"),
        ({"to": "s3://key:s3cret@bucket"}, "is a URL"),
        ({"to": ":s3,secret_access_key=s3cret:bucket"}, "process list"),
        ({"to": "/a", "evry": "1h"}, "did you mean every"),
        ({"to": "/a", "keep:48": None}, "put a space after its colon"),
        ({"to": "/a", "every": 24}, "needs a unit"),
        ({"to": "/a", "every": "9s"}, "at least 10s"),
        ({"to": "/a", "every": "hourly"}, "not a duration"),
        ({"to": "/a", "keep": -1}, "keep must be"),
        ({"to": "/a", "environment": "KEY=s3cret"}, "must be a dictionary"),
        ({"to": "/a", "environment": {"KEY": ["s3cret"]}}, "must be text"),
    ],
)
def test_invalid_schedules_are_refused_without_their_secrets(given: object, message: str) -> None:
    with pytest.raises(RaftError, match=message) as refusal:
        Schedule.parse(given)
    assert "s3cret" not in str(refusal.value)


@pytest.mark.parametrize(
    ("to", "message"),
    [
        ("/tmp/backups", "below /tmp"),
        ("/var/tmp", "below /var/tmp"),
        ("/usr/../tmp/backups", "below /tmp"),
        ("/var/lib/holdfast-snapshot/c", "below /var/lib/holdfast-snapshot"),
        ("/tmp-missing/backups", "Create or mount it first"),
    ],
)
def test_a_directory_that_would_lose_the_snapshots_is_refused(to: str, message: str) -> None:
    installation = timer.Timer(types.SimpleNamespace(check_mode=True), "c", "")
    with pytest.raises(RaftError, match=message):
        installation.install(job.Settings("c", "u", "", "", "s", Schedule(to)), b"", "")
    assert not installation.changes.done


def test_credentials_are_not_in_the_diff_or_in_errors() -> None:
    schedule = Schedule(":s3:b", environment={"RCLONE_S3_SECRET_ACCESS_KEY": "s3cret", "RCLONE_S3_PROVIDER": "AWS"})
    assert "s3cret" not in timer.without_environment(job.Settings("c", "u", "", "", "s", schedule).text())
    assert (
        Target(schedule)._reason(b"2026/01/01 00:00:00 one\n2026/01/01 00:00:01 AWS\n\trefuses s3cret")
        == "AWS refuses (hidden)"
    )


def test_only_complete_snapshots_of_the_name_and_of_the_past_count() -> None:
    def name(cluster: str, age: int) -> names.SnapshotName:
        return names.SnapshotName.new(cluster, "0123abcd-ef", NOW - age)

    marked = [name("a/b", 5), name("a/b", 9), name("a/b", -60), name("a/b", -9999), name("a/b-2", 1)]
    files = [found.file + ending for found in marked for ending in ("", ".sha256")]
    files += [name("a/b", 1).file, f"{name('a/b', 2).file}.sha256", "a_b-0123abcd-20261399T000000Z.snap"]
    assert names.complete(files, "a/b", NOW) == [name("a/b", 9), name("a/b", 5), name("a/b", -60)]


@pytest.mark.parametrize(
    ("age", "known", "asked", "due"),
    [
        (NOW, Record(), None, True),
        (3000, Record(), None, False),
        (3460, Record(), None, True),
        (60, Record(), job.Request(NOW, snapshot=True), True),
        (0, Record(), job.Request(NOW, snapshot=True), False),
        (60, Record(), job.Request(NOW, snapshot=False), False),
        (60, Record(begun=NOW - 30, error="the upload failed"), None, True),
        (60, Record(begun=NOW - 30), None, False),
        (60, Record(begun=NOW - 60, error="the list failed"), None, False),
        (60, Record(begun=NOW + 9999, error="from a wrong clock"), None, False),
    ],
)
def test_when_a_snapshot_is_due(age: int, known: Record, asked: job.Request | None, due: bool) -> None:
    assert job.is_due(Schedule("/a"), NOW - age, known, asked, NOW) is due


CUT, OLDER = "prod-aaaaaaaa-20260101T120000Z.snap", "prod-bbbbbbbb-20250101T000000Z.snap"


@pytest.mark.parametrize(
    ("file", "own", "is_left_over"),
    [
        (CUT, CUT, True),
        (f"{CUT}.1a2b3c4d.partial", CUT, True),
        (f"{CUT}.sha256.1a2b3c4d.partial", CUT, True),
        (f"{CUT}.1a2b3c4d.partial", "", False),  # Another host may still be uploading it.
        (f"{OLDER}.1a2b3c4d.partial", "", True),
        (OLDER, CUT, False),
        (f"other-{OLDER}.1a2b3c4d.partial", CUT, False),
    ],
)
def test_what_a_cut_upload_has_left(file, own, is_left_over):
    assert names.leftovers([file], "prod", own, before=1767225600) == [file] * is_left_over
    assert names.leftovers([CUT, f"{CUT}.sha256"], "prod", CUT, before=2e9) == []
