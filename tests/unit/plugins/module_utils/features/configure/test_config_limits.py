# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a limit without effect is refused, also if the cluster has stored it."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure import misplaced
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.entries import Entry

TABLE = {"team/": {"type": "kv", "options": {"version": "2", "max_versions": "20"}}, "db/": {"type": "database"}}


def is_refused(check: t.Callable[[], None]) -> bool:
    try:
        check()
    except RaftError:
        return True
    return False


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"version": 2}, False),
        ({"max_versions": 20}, True),
        ({"max_versions": 0, "cas_required": True}, True),
        ({"max_versions": 0, "cas_required": False}, False),
    ],
)
def test_an_option_of_a_mount(options: dict[str, t.Any], expected: bool) -> None:
    entry = Entry("sys/mounts/team", {"type": "kv", "options": options})
    assert is_refused(lambda: misplaced.check_mount(entry)) == expected


@pytest.mark.parametrize(
    ("entry", "expected"),
    [
        (Entry("team/data/a", {"data": {"a": 1}, "options": {"max_versions": 3}}), True),
        (Entry("team/data/a", {"data": {}, "max_versions": 0}), False),
        (Entry("team/data/a", {"data": {}, "options": {"cas": 1}}), False),
        (Entry("team/metadata/a", {"max_versions": 3}), False),
        (Entry("db/config/a", {"max_ttl": "1h"}), True),
    ],
)
def test_a_field_of_an_object(entry: Entry, expected: bool) -> None:
    assert is_refused(lambda: misplaced.check_object(entry, TABLE)) == expected
