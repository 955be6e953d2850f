# SPDX-License-Identifier: GPL-3.0-or-later
"""The drill's rules that need no server.

These are memory limits, the choice of a snapshot and of seal keys, and the comparison of data.
"""

from __future__ import annotations

import pathlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import CHECKSUM, SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.contents import Contents
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.host import seal_keys_for
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.selection import Selection
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import memory

NOW = 1_800_000_000
LOST, REBUILT = SnapshotName(NOW - 900, "a", "11111111"), SnapshotName(NOW - 60, "a", "22222222")


@pytest.mark.parametrize(
    ("group", "files", "free"),
    [
        ("0::/a/b", {}, 1024000),
        ("0::/a/b", {"a/b/memory.max": "max", "a/b/memory.current": "100"}, 1024000),
        (
            "0::/a/b",
            {"a/b/memory.max": "900", "a/b/memory.current": "100", "a/memory.max": "500", "a/memory.current": "200"},
            300,
        ),
        (
            "0::/a",
            {
                "a/memory.high": "500",
                "a/memory.current": "450",
                "a/memory.stat": "shmem 90\nactive_file 5\ninactive_file 20\n",
            },
            75,
        ),
        ("0::/", {"memory.max": "500", "memory.current": "600"}, 0),
        (
            "4:memory:/docker/1\n0::/",
            {"memory/memory.limit_in_bytes": "500", "memory/memory.usage_in_bytes": "100"},
            400,
        ),
    ],
)
def test_the_tightest_memory_limit_counts(tmp_path: pathlib.Path, group: str, files: dict[str, str], free: int) -> None:
    given = {"proc/meminfo": "MemTotal: 9000 kB\nMemAvailable:   1000 kB\n", "proc/self/cgroup": group}
    for name, text in {**given, **{f"sys/fs/cgroup/{name}": text for name, text in files.items()}}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert memory.available(tmp_path) == free


def selected(wanted: str = "", running: str = REBUILT.cluster_id, lost_size: int = 150) -> Selection:
    files = {LOST.file: lost_size, REBUILT.file: 100, LOST.file + CHECKSUM: 1, REBUILT.file + CHECKSUM: 1}
    return Selection.of(files, "/store", "a", wanted, running, NOW)


@pytest.mark.parametrize(("lost_size", "secrets"), [(150, 0), (201, 3), (201, None)])
def test_a_rebuilt_cluster_is_noticed(lost_size: int, secrets: int | None) -> None:
    with pytest.raises(RaftError, match="new, empty cluster"):
        selected(lost_size=lost_size).check_not_empty(secrets)
    selected(REBUILT.cluster_id, lost_size=lost_size).check_not_empty(secrets)


def test_after_the_restore_the_empty_cluster_is_only_a_warning() -> None:
    selection = selected(running=LOST.cluster_id)
    selection.check_not_empty(0)
    assert selection.name == LOST
    assert REBUILT.file in selection.warnings[0]


def test_a_dead_cluster_is_not_guessed() -> None:
    with pytest.raises(RaftError, match=f"{LOST.file}.*{REBUILT.file}.*holdfast_drill_from"):
        selected(running="")


def test_a_dead_clusters_only_snapshot_is_taken() -> None:
    assert Selection.of({LOST.file: 1, LOST.file + CHECKSUM: 1}, "/store", "a", "", "", NOW).name == LOST


def test_only_the_newest_snapshot_can_be_overdue() -> None:
    selected(LOST.cluster_id).check_schedule(450, LOST.time, NOW)
    selected(LOST.file).check_schedule(449, LOST.time, NOW)
    selected(f"@{LOST.time}", running=LOST.cluster_id).check_schedule(449, LOST.time, NOW)
    with pytest.raises(RaftError, match="overdue: it is 15 min old"):
        selected(LOST.cluster_id).check_schedule(449, LOST.time, NOW)


def test_the_data_must_be_as_new_as_the_name() -> None:
    with pytest.raises(RaftError, match="older than its name says"):
        selected().check_schedule(3600, LOST.time, NOW)


@pytest.mark.parametrize(
    ("key_id", "keys"),
    [
        ("new", [("new", "1"), ("old", "2")]),
        ("old", [("old", "2"), ("new", "1")]),
        ("own", [("own", "1"), ("old", "2")]),
    ],
)
def test_the_seal_key_of_the_snapshot_comes_first(key_id: str, keys: list[tuple[str, str]]) -> None:
    assert list(seal_keys_for(key_id, {"new": "1", "old": "2"}).items()) == keys
    with pytest.raises(Refused, match="needs a static seal key"):
        seal_keys_for(key_id, {})


def contents(hashes: dict[str, bytes], *policies: str) -> Contents:
    return Contents(
        {"mounts": set(), "auth_methods": set(), "policies": set(policies)}, hashes=hashes, expiring={"b": 1.0}
    )


@pytest.mark.parametrize(
    ("later", "fault"),
    [
        (contents({"a": b"9", "b": b"2"}, "web"), "differ: a"),
        (contents({"a": b"1", "b": b"9"}, "web"), "differ: b"),
        (contents({"b": b"2"}, "web"), "differ: a"),
        (contents({"a": b"1", "b": b"2"}), "missing: policy web"),
    ],
)
def test_a_new_version_may_add_but_not_lose(later: Contents, fault: str) -> None:
    before = contents({"a": b"1", "b": b"2"}, "web")
    before.check_kept_in(contents({"a": b"1"}, "web", "added"))
    with pytest.raises(RaftError, match=fault):
        before.check_kept_in(later)
