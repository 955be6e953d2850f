# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a limit without effect is refused only if it is new."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure import misplaced
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.change import Change
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.entries import Entry

TABLE = {"team/": {"type": "kv", "options": {"version": "2", "max_versions": "20"}}, "db/": {"type": "database"}}
SECRET = Entry("team/data/a", {"data": {"a": 1}, "options": {"max_versions": 3}})
CONNECTION = Entry("db/config/a", {"max_ttl": "1h"})


def outcome(check: t.Callable[[], list[str]]) -> str:
    try:
        return "warning" if check() else "silent"
    except RaftError:
        return "refused"


@pytest.mark.parametrize(
    ("path", "options", "expected"),
    [
        ("team", {"version": 2}, "silent"),
        ("team", {"max_versions": 20}, "warning"),
        ("team", {"max_versions": 5}, "refused"),
        ("team", {"max_versions": 20, "cas_required": True}, "refused"),
        ("new", {"max_versions": 20}, "refused"),
        ("new", {"max_versions": 0, "cas_required": False}, "warning"),
    ],
)
def test_an_option_of_a_mount(path: str, options: dict[str, t.Any], expected: str) -> None:
    entry = Entry(f"sys/mounts/{path}", {"type": "kv", "options": options})
    assert outcome(lambda: misplaced.check_mount(entry, TABLE)) == expected


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (Change(SECRET, None), "refused"),
        (Change(SECRET, {"data": {"a": 2}}, ["data"]), "warning"),
        (Change(Entry("team/data/a", {"data": {}, "max_versions": 0}), None), "warning"),
        (Change(Entry("team/data/a", {"data": {}, "options": {"cas": 1}}), None), "silent"),
        (Change(Entry("team/metadata/a", {"max_versions": 3}), None), "silent"),
        (Change(CONNECTION, None), "refused"),
        (Change(CONNECTION, {"max_ttl": "1h"}), "warning"),
        (Change(CONNECTION, {"max_ttl": "2h"}, ["max_ttl"]), "refused"),
    ],
)
def test_a_field_of_an_object(change: Change, expected: str) -> None:
    assert outcome(lambda: misplaced.check_object(change.entry, TABLE, lambda: change)) == expected
