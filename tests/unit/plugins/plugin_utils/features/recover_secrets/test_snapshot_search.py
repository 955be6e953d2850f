# SPDX-License-Identifier: GPL-3.0-or-later
"""The names that recover_secrets accepts, and its search for their snapshots."""

from __future__ import annotations

import base64
import zlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.selection import Selection
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets import transfer
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.journal import Journal
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.names import Wanted
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.report import time_limit
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_secrets import rules
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_secrets.snapshot_search import (
    Snapshot,
    search,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables

CONTENTS = {
    "has": {"secrets": {"a/b": {"versions": {"1": "{}"}, "created": {"1": "Monday"}}}},
    "metadata": {"secrets": {"a/b": {"versions": {}, "created": {}}}},
    "deleted": {"absent": "deleted", "deleted": {"a/b": 1}},
    "changed-and-deleted": {"absent": "deleted", "deleted": {"a/b": 2}},
    "unreadable": {"secrets": {}, "unreadable": {"a/b": "status 500"}},
    "lacks": {"absent": "did you mean b/?"},
    "empty": {"secrets": {}},
}


@pytest.mark.parametrize(
    ("items", "to", "targets"),
    [
        ("a/b c, /a/d/\n", "", {"a/b c": "a/b c", "a/d/": "a/d/"}),
        (["sys/policy/Ops"], "sys/policies/acl/old", {"sys/policies/acl/ops": "sys/policies/acl/old"}),
        ("a/b", "c/", {"a/b": "c/b"}),
        ("a/b/", "c/d/", {"a/b/": "c/d/"}),
        ("a/b/, a/c, e/", "c/", {"a/b/": "c/b/", "a/c": "c/c", "e/": "c/e/"}),
    ],
)
def test_targets(items, to, targets):
    assert Wanted.parse(items, to).targets == targets


@pytest.mark.parametrize(
    ("items", "to", "message"),
    [
        (None, "", "must list"),
        ({"a": 1}, "", "must list"),
        ('["a/b"]', "", "without brackets"),
        ([None], "", "takes paths"),
        ("a/b", "a/../sys/mounts/x", "takes paths"),
        ("auth/userpass/", "", "only KV"),
        ("a/b", "sys/policies/acl/b", "Use a run for each"),
        ("a/b/", "a/c", "did you mean a/c/"),
        ("a/x, b/x", "c/", "same name"),
    ],
)
def test_invalid_items(items, to, message):
    with pytest.raises(RaftError, match=message):
        Wanted.parse(items, to)


def test_the_report_shows_the_time_with_its_minutes():
    before = rules.time_limit(RunVariables({"holdfast_items_before": "1970-01-02T15.30+01:00"}))
    assert "before 1970-01-02 14:30:00 UTC" in time_limit(before)


@pytest.mark.parametrize("text", ["2026-03-01T09:30", "2026-03-01", "yesterday"])
def test_a_time_without_a_zone_is_refused(text):
    with pytest.raises(RaftError, match=f"holdfast_items_before: {text}"):
        rules.time_limit(RunVariables({"holdfast_items_before": text}))


def test_a_time_selects_among_the_running_clusters_snapshots():
    names = [
        SnapshotName(time, "c", identity * 8).file for time, identity in ((10, "a"), (20, "a"), (25, "b"), (30, "a"))
    ]
    files = {name + ending: 1 for name in names for ending in ("", ".sha256")}
    found = Selection.of(files, "there", "c", "", "a" * 8, 99, before=30)
    assert (found.name.file, found.older) == (names[1], names[:1])
    assert not Selection.of(files, "there", "c", names[3], "a" * 8, 99).older
    with pytest.raises(RaftError, match="The oldest is"):
        Selection.of(files, "there", "c", "", "a" * 8, 99, before=10)


def searched(stored):
    kinds, warnings = stored.split(), []
    names = [str(index) for index in range(len(kinds))]

    def open_snapshot(name, items):
        index = int(name or 0)
        snapshot = Snapshot(str(index), older=[] if name else names[1:])
        if kinds[index] in CONTENTS:
            return snapshot._replace(items=dict.fromkeys(items, CONTENTS[kinds[index]]))
        return snapshot._replace(error=kinds[index], is_damaged=kinds[index] == "damaged")

    chosen = search(open_snapshot, ["a/"], 3, warnings.append)["a/"]
    assert chosen.older == names[int(chosen.file) + 1 :]
    return int(chosen.file), len(warnings)


@pytest.mark.parametrize(
    ("stored", "index", "warnings"),
    [
        ("has has", 0, 0),
        ("lacks lacks has", 2, 0),
        ("damaged has", 1, 1),
        ("empty has", 1, 0),
        ("metadata has has has", 1, 0),
        ("metadata lacks", 0, 0),
        ("deleted has", 1, 0),
        ("changed-and-deleted has", 1, 1),
        ("unreadable has", 0, 0),
        ("empty empty", 0, 0),
        ("empty keys", 0, 1),
    ],
)
def test_the_newest_snapshot_with_the_item_is_chosen(stored, index, warnings):
    assert searched(stored) == (index, warnings)


@pytest.mark.parametrize(
    ("stored", "message"),
    [
        ("lacks", r"0 does not have a/ \(did you mean b/\?\)$"),
        ("lacks lacks lacks has", "none of 3 snapshots.*holdfast_items_max_snapshots"),
        ("lacks keys has", "did you mean.*1 cannot be opened: keys"),
        ("damaged", "0 cannot be opened"),
        ("damaged damaged", "are damaged"),
    ],
)
def test_a_failed_search_says_why(stored, message):
    with pytest.raises(RaftError, match=message):
        searched(stored)


def test_the_journal_belongs_to_one_set_of_items(tmp_path):
    Journal(str(tmp_path), Wanted.parse("a/, b/")).begin(7, ["a/x"])
    assert not Journal(str(tmp_path), Wanted.parse("a/")).before
    again = Journal(str(tmp_path), Wanted.parse("b/, a/"))
    assert (again.before, again.unfinished) == (7, {"a/x"})
    again.path.write_text('{"before": 7}')
    assert not Journal(str(tmp_path), Wanted.parse("a/, b/")).before, "a damaged record does not count"
    again.end()
    assert not list(tmp_path.iterdir())


def test_a_transfer_cannot_be_read_without_its_key():
    with pytest.raises(zlib.error):
        zlib.decompress(base64.b64decode(transfer.encrypt(transfer.new_key(), [{"a": "value"}])[0]))


def test_the_parts_of_a_transfer_have_their_own_key_streams_and_are_merged():
    key = transfer.new_key()
    encrypted = transfer.encrypt(key, [{"kv/": {"secrets": {name: 1}}} for name in "aab"])
    assert encrypted[0] != encrypted[1]
    assert transfer.decrypt(key, encrypted) == {"kv/": {"secrets": {"a": 1, "b": 1}}}
